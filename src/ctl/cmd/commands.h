/* The command table, built from commands.def.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_CTL_CMD_COMMANDS_H
#define CB_CTL_CMD_COMMANDS_H

#include "ctl/cli/cli_dispatch.h"

extern const struct cli_entry ctl_commands[];

/* Runs the command that the program's name and arguments select. Returns the exit status. */
int ctl_commands_run(int argc, char **argv);

#endif
