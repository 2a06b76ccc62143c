/* Proves which command runs if one's name is the older name of another, as with `move`. */
#include "ctl/cli/cli_dispatch.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { FOR_JOBS = CLI_DONE, FOR_MEMBERS = CLI_FAILED };

struct options {
    const char *text;
    bool flag;
};

static enum cli_exit run(struct cli *cli)
{
    return cli->command->alias == NULL ? CLI_DONE : CLI_FAILED;
}

static const struct cb_option job_flags[] = {
    {CLI_OPTION(options, text, "delay", STRING, "TIME"), .help = ""},
    {CLI_OPTION(options, text, "priority", STRING, "N"), .help = ""},
    {CLI_OPTION(options, text, "to", STRING, "TUBE"), .help = ""},
    {CLI_OPTION(options, text, "where", STRING, "PATH=VALUE"), .help = ""},
};
static const struct cb_option member_flags[] = {
    {CLI_OPTION(options, flag, "force", FLAG, NULL), .help = ""},
};

#define SHARED                                                                                     \
    .operands = "", .most = INT_MAX, .effect = CLI_CHANGES, .needs = CLI_NODES, .timeout = "5s",   \
    .has_json = true, .run = run

static const struct cli_command for_jobs = {
    .name = "move", .has_yes = true, CLI_OPTIONS(options, job_flags), SHARED};
static const struct cli_command for_members = {
    .name = "member move", .alias = "move", CLI_OPTIONS(options, member_flags), SHARED};

static void expect(int status, const char *line)
{
    static const struct cli_entry table[] = {{"", &for_jobs}, {"", &for_members}, {0}};
    char text[100], *argv[16] = {0}, *rest;
    int argc = 0;
    (void)snprintf(text, sizeof(text), "coolbeans %s", line);
    for (char *word = strtok_r(text, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        argv[argc++] = word;
    }
    if (cli_dispatch(table, argc, argv) != status) {
        fail_msg("'%s' has not ended with %d", line, status);
    }
}

static void a_line_of_the_older_command_keeps_its_meaning(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "move n1=a",           "move 1=a 2=b",       "--json move n1=a",   "move n1=a --t 5",
        "move --t=5 n1=a",     "move --d dir n1=a",  "move --pr a:1 n1=a", "move n1=a --f",
        "move --dir --to 1=a", "move -a a:1 n1=a",   "move -aa:1 n1=a",    "move -- --to=a",
        "move --patience 5 a", "move --json 7 n1=a",
    };
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        expect(FOR_MEMBERS, lines[i]);
    }
}

static void a_line_for_jobs_never_moves_a_member(void **state)
{
    (void)state;
    static const char *const lines[] = {
        "move 17",           "move 17 --dir a=b",      "move a --where b=c", "move --w b=c a",
        "move a --de 5",     "move a --pri=5",         "move a b=c --to d",  "move -y a",
        "move --to b -- -a", "--dir a=b move a --to b"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        expect(FOR_JOBS, lines[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_of_the_older_command_keeps_its_meaning),
        cmocka_unit_test(a_line_for_jobs_never_moves_a_member)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
