/* Parses a command line with the tool's command table, and runs nothing.
 *
 *   parse_command whole|part WORD...
 *
 * With `part` the operands may be missing, as when a sentence names a command. */
#include "common/base/cb_mem.h"
#include "ctl/cmd/commands.h"

static enum cli_exit run_nothing(struct cli *cli)
{
    (void)cli;
    return CLI_DONE;
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        return CLI_USAGE;
    }
    size_t n = 0;
    while (ctl_commands[n].command != NULL) {
        n++;
    }
    struct cli_command *commands = cb_calloc(n, sizeof(*commands));
    struct cli_entry *table = cb_calloc(n + 1, sizeof(*table));
    for (size_t i = 0; i < n; i++) {
        commands[i] = *ctl_commands[i].command;
        commands[i].run = run_nothing;
        commands[i].least = strcmp(argv[1], "part") == 0 ? 0 : commands[i].least;
        table[i] = (struct cli_entry){ctl_commands[i].section, &commands[i]};
    }
    int status = cli_dispatch(table, argc - 1, argv + 1);
    cb_free(table);
    cb_free(commands);
    return status;
}
