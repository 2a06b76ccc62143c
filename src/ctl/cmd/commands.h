/* The command table, built from commands.def. */
#ifndef CB_CTL_CMD_COMMANDS_H
#define CB_CTL_CMD_COMMANDS_H

#include "ctl/cli/cli_dispatch.h"

extern const struct cli_entry ctl_commands[];

#endif
