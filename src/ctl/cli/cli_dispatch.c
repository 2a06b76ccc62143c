#include "ctl/cli/cli_dispatch.h"

#include <sys/param.h>

#include "common/base/cb_typo.h"
#include "ctl/cli/ctl_text.h"

#define USAGE "usage: " CLI_TOOL " COMMAND [OPTION...]\n"

static bool is_in_group(const char *name, const char *group)
{
    return strncmp(name, group, strlen(group)) == 0 && name[strlen(group)] == ' ';
}

static bool is_group(const struct cli_entry *table, const char *word)
{
    while (table->command != NULL && !is_in_group(table->command->name, word)) {
        table++;
    }
    return table->command != NULL;
}

/* Returns the number of leading words that spell `name`, or 0. */
static int match(const char *name, char **words)
{
    if (name == NULL || words[0] == NULL) {
        return 0;
    }
    if (is_in_group(name, words[0]) && words[1] != NULL) {
        return strcmp(name + strlen(words[0]) + 1, words[1]) == 0 ? 2 : 0;
    }
    return strcmp(name, words[0]) == 0;
}

static const struct cli_command *find(const struct cli_entry *table, char **words, int *n_words)
{
    for (; table->command != NULL; table++) {
        *n_words = MAX(match(table->command->name, words), match(table->command->alias, words));
        if (*n_words > 0) {
            break;
        }
    }
    return table->command;
}

static void print_row(const struct cli_command *c, FILE *out)
{
    fprintf(out, "  %-16s %s\n", c->name, c->summary);
}

void cli_list(const struct cli_entry *table, const char *group, FILE *out)
{
    const char *section = "";
    fputs(USAGE, out);
    for (; table->command != NULL; table++) {
        if (group != NULL && !is_in_group(table->command->name, group)) {
            continue;
        }
        if (strcmp(section, table->section) != 0) {
            section = table->section;
            fprintf(out, "\n%s:\n", section);
        }
        print_row(table->command, out);
    }
    fputs("\nRun 'coolbeans help COMMAND' for options and examples.\n"
          "Run 'coolbeans --version' for the version.\n",
          out);
}

/* Prints one line for each section, with a group as in "member list|add". */
static void print_sections(const struct cli_entry *table, FILE *out)
{
    for (const struct cli_entry *e = table; e->command != NULL; e++) {
        const char *name = e->command->name;
        size_t n_prefix = strcspn(name, " ") + 1;
        if (e == table || strcmp(e->section, e[-1].section) != 0) {
            fprintf(out, "\n  %-16s %s", e->section, name);
        } else if (strncmp(name, e[-1].command->name, n_prefix) == 0) {
            fprintf(out, "|%s", name + n_prefix);
        } else {
            fprintf(out, ", %s", name);
        }
    }
}

/* Must fit a terminal of 80 by 24 characters, with the prompt. */
static void print_overview(const struct cli_entry *table, FILE *out)
{
    static const char *const first[] = {"dev", "put", "tubes", "dashboard", "status"};
    fputs("coolbeans is a replicated work queue for beanstalkd clients.\n" USAGE "\nStart here:\n",
          out);
    for (size_t i = 0; i < sizeof(first) / sizeof(first[0]); i++) {
        for (const struct cli_entry *e = table; e->command != NULL; e++) {
            if (strcmp(e->command->name, first[i]) == 0) {
                print_row(e->command, out);
            }
        }
    }
    fputs("\nAll commands:", out);
    print_sections(table, out);
    fputs("\n\nFor more, run 'coolbeans help COMMAND', 'help --all' or '--version'.\n", out);
}

static const char *nearest(const struct cli_entry *table, const char typed[static CTL_TYPED_MAX])
{
    const char *best = NULL;
    size_t limit = MIN(CTL_TYPOS_MAX + 1, strlen(typed));
    for (; table->command != NULL; table++) {
        const char *names[] = {table->command->name, table->command->alias};
        for (size_t i = 0; i < 2 && names[i] != NULL; i++) {
            if (cb_typo_distance(typed, names[i]) < limit) {
                best = names[i];
                limit = cb_typo_distance(typed, best);
            }
        }
    }
    return best;
}

static void print_unknown(const struct cli_entry *table, char **words)
{
    char typed[CTL_TYPED_MAX];
    (void)snprintf(typed, sizeof(typed), "%s %s", words[0], words[1] != NULL ? words[1] : "");
    const char *meant = nearest(table, typed);
    if ((meant == NULL || strchr(meant, ' ') == NULL) && !is_group(table, words[0])) {
        (void)snprintf(typed, sizeof(typed), "%s", words[0]);
        meant = nearest(table, typed);
    }
    struct cb_buf shown = CB_BUF_NULL;
    ctl_text_escape(&shown, cb_span_str(typed), SIZE_MAX);
    fprintf(stderr, CLI_TOOL ": unknown command '%.*s'; ", CTL_TEXT(cb_buf_span(&shown)));
    cb_buf_fini(&shown);
    if (meant != NULL) {
        fprintf(stderr, "did you mean '%s'?\n", meant);
    } else if (is_group(table, words[0])) {
        fputs("did you mean one of these?\n", stderr);
        cli_list(table, words[0], stderr);
    } else if (words[0][0] == '-') {
        fputs("put this option after the command, or see 'coolbeans --help'\n", stderr);
    } else {
        fputs("see 'coolbeans --help'\n", stderr);
    }
}

/* Handles words that name no command. */
static enum cli_exit list_or_suggest(const struct cli_entry *table, char **words, bool wants_help)
{
    const char *group = words[0] != NULL && is_group(table, words[0]) ? words[0] : NULL;
    const char *next = words[group != NULL];
    if (next != NULL && strcmp(next, "--help") != 0 && strcmp(next, "-h") != 0) {
        print_unknown(table, words);
        return CLI_USAGE;
    }
    wants_help = wants_help || next != NULL;
    FILE *out = wants_help ? stdout : stderr;
    if (group != NULL) {
        cli_list(table, group, out);
    } else {
        print_overview(table, out);
    }
    return wants_help ? CLI_DONE : CLI_USAGE;
}

enum cli_exit cli_help(const struct cli_entry *table, char **words)
{
    int n_words;
    const struct cli_command *c = find(table, words, &n_words);
    if (c == NULL) {
        return list_or_suggest(table, words, true);
    }
    cli_print_help(CLI_TOOL, c);
    return CLI_DONE;
}

int cli_dispatch(const struct cli_entry *table, int argc, char **argv)
{
    int n_words = 0;
    char **words = argv + 1;
    while (cli_match_shared(words) > 0) {
        words += cli_match_shared(words);
    }
    const struct cli_command *c = find(table, words, &n_words);
    if (c == NULL) {
        return (int)list_or_suggest(table, words, false);
    }
    /* Leading options take the place of the command's name. */
    memmove(argv + 1 + n_words, argv + 1, (size_t)(words - argv - 1) * sizeof(*argv));
    return cli_run(CLI_TOOL, c, argc - n_words, argv + n_words);
}
