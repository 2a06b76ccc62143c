/* Finds a command in the command table, lists the table, and suggests names for typos.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   a message on stderr and CLI_USAGE. */
#ifndef CB_CTL_CLI_CLI_DISPATCH_H
#define CB_CTL_CLI_CLI_DISPATCH_H

#include "ctl/cli/cli.h"

#define CLI_TOOL "coolbeans"

/* A row of the command table, which ends with a zeroed row. */
struct cli_entry {
    const char *section; /* its heading in the list of commands */
    const struct cli_command *command;
};

/* Runs the command that argv[1] onwards names. Returns the exit status. */
int cli_dispatch(const struct cli_entry *table, int argc, char **argv);
/* Prints the help of the command or group in `words`, or without words an overview. */
enum cli_exit cli_help(const struct cli_entry *table, char **words);
/* Prints each command of `group` with its summary, or all commands if `group` is NULL. */
void cli_list(const struct cli_entry *table, const char *group, FILE *out);

#endif
