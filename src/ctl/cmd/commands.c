#include "ctl/cmd/commands.h"

#include <errno.h>

#define COMMAND(section, command) extern const struct cli_command command;
#include "ctl/cmd/commands.def"
#undef COMMAND

const struct cli_entry ctl_commands[] = {
#define COMMAND(section, command) {section, &(command)},
#include "ctl/cmd/commands.def"
#undef COMMAND
    {NULL, NULL},
};

/* Under the name beanstalkd, a command such as `beanstalkd serve` keeps its usual meaning. */
int ctl_commands_run(int argc, char **argv)
{
    if (strcmp(program_invocation_short_name, CLI_BEANSTALKD) != 0 ||
        (argc > 1 && argv[1][0] != '-')) {
        return cli_dispatch(ctl_commands, argc, argv);
    }
    struct cli_command beanstalkd = cmd_serve;
    beanstalkd.name = CLI_BEANSTALKD;
    return cli_run(NULL, &beanstalkd, argc, argv);
}

static json_t *describe(const struct cli_command *c)
{
    static const char *const effects[] = {
        [CLI_READS] = "reads", [CLI_SAVES] = "saves", [CLI_CHANGES] = "changes"};
    struct cli_spec spec;
    json_t *options = json_array();
    cli_spec_init(&spec, CLI_TOOL, c);
    for (size_t i = 0; i < spec.options.count; i++) {
        json_array_append_new(options, json_string(spec.rows[i].long_name));
    }
    return json_pack("{s:s, s:s?, s:s, s:s, s:b, s:b, s:b, s:o}", "name", c->name, "alias",
                     c->alias, "summary", c->summary, "effect", effects[c->effect], "needs_nodes",
                     (c->needs & CLI_NODES) != 0, "needs_proxy", (c->needs & CLI_PROXY) != 0,
                     "accepts_beanstalkd", (c->needs & CLI_ANY_SERVER) != 0, "options", options);
}

struct help_options {
    bool all;
};

static const struct cb_option help_options[] = {
    {CLI_OPTION(help_options, all, "all", FLAG, NULL), .help = "list every command with a summary"},
};

static enum cli_exit run_help(struct cli *cli)
{
    const struct help_options *o = cli->options;
    if (!cli->json && !o->all) {
        return cli_help(ctl_commands, cli->operands);
    }
    if (cli->operands[0] != NULL) {
        return cli_usage(cli, "--all and --json describe all commands, and take no name");
    }
    if (!cli->json) {
        cli_list(ctl_commands, NULL, stdout);
        return CLI_DONE;
    }
    json_t *commands = json_array();
    for (const struct cli_entry *e = ctl_commands; e->command != NULL; e++) {
        json_array_append_new(commands, describe(e->command));
    }
    cli_print_json(cli, json_pack("{s:o}", "commands", commands));
    return CLI_DONE;
}

const struct cli_command cmd_help = {
    .name = "help",
    .operands = "[COMMAND]",
    .most = 2,
    .summary = "show the options and examples of a command",
    .description = "Shows an overview of the commands, or the help of COMMAND.",
    .examples = "coolbeans help member add\ncoolbeans help --all",
    .effect = CLI_READS,
    .has_json = true,
    CLI_OPTIONS(help_options, help_options),
    .run = run_help,
};
