/* The declaration of a command, and one run of it. Parsing, --help, the manual page and shell
 * completion are all derived from struct cli_command.
 *
 * Owns:     the options, the output and what cli_own returned, until the command ends.
 * Threads:  one.
 * Errors:   a command leaves its message in `error`, and cli_run prints it. */
#ifndef CB_CTL_CLI_CLI_H
#define CB_CTL_CLI_CLI_H

#include <jansson.h>
#include <limits.h>
#include <stdio.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_options.h"

#define CLI_NAMESPACE_VARIABLE "COOLBEANS_NAMESPACE"
#define CLI_TIMEOUT_RANGE .min = CB_NS_PER_S, .max = (CB_NS_PER_S * 3600 * 24)
#define CLI_OPTIONS_MAX 32          /* of one command, the shared ones included */
#define CLI_BEANSTALKD "beanstalkd" /* under this name, the tool acts as `serve` */

enum cli_exit {
    CLI_DONE = 0,
    CLI_FAILED = 1,
    CLI_USAGE = 2,
    CLI_UNAVAILABLE = 3, /* health checks: there is no leader, or an error was found */
    CLI_UNKNOWN = 4,     /* the change may or may not take effect */
    CLI_TOO_OLD = 5,     /* upgrade-plan: the cluster cannot be upgraded one host at a time */
};

/* What a command connects to. Any of these gives it --nodes, --proxy and --dir. */
enum cli_needs {
    CLI_NODES = 1,
    CLI_PROXY = 2,
    CLI_ANY_SERVER = 4,    /* with CLI_PROXY: --proxy may name a plain beanstalkd */
    CLI_ANY_ROLE = 16,     /* it runs read-only with a viewer's certificate */
    CLI_PREFERS_NODES = 8, /* with CLI_PROXY: it needs no proxy where the nodes can do its work */
};

/* The resolver names the target cluster on stderr for every effect except CLI_READS. */
enum cli_effect {
    CLI_READS = 1,
    CLI_SAVES,   /* copies a cluster's data to files */
    CLI_CHANGES, /* changes a cluster, or files and processes on this host */
};

/* How a command honors --namespace. */
enum cli_scope {
    CLI_WHOLE_CLUSTER, /* it cannot, and refuses the option */
    CLI_SCOPED,        /* the nodes show it only that namespace, under the names inside it */
    CLI_SCOPES_ITSELF, /* it sees the whole cluster, and selects or translates names itself */
};

struct cli;

struct cli_command {
    const char *name;     /* one word, or a group and a word: "member add" */
    const char *alias;    /* another name, or NULL */
    const char *operands; /* for the usage line; NULL if it takes none */
    int least, most;      /* the number of operands */
    const char *summary;  /* one line for the list of commands */
    const char *description;
    const char *examples; /* one command line on each line */
    enum cli_effect effect;
    enum cli_scope scope;
    unsigned needs;      /* bits of enum cli_needs */
    const char *timeout; /* the default of --timeout; NULL: it has no such option */
    bool has_json, has_yes;
    bool reads_environment;          /* COOLBEANS_NAME sets --name; only without operands */
    const struct cb_option *options; /* set these three with CLI_OPTIONS */
    size_t n_options, options_size;
    enum cli_exit (*run)(struct cli *cli);
};

#define CLI_OPTIONS(type, table)                                                                   \
    .options = (table), .n_options = sizeof(table) / sizeof((table)[0]),                           \
    .options_size = sizeof(struct type)
/* Starts a row of options whose value is stored in `member` of `struct type`. */
#define CLI_OPTION(type, member, name, option_kind, argument)                                      \
    .long_name = (name), .kind = CB_OPTION_##option_kind, .arg = (argument),                       \
    .offset = offsetof(struct type, member)

struct cli {
    const struct cli_command *command;
    const char *program; /* the prefix of error messages */
    char **operands;     /* ends with NULL */
    void *options;       /* the command's own struct; NULL if it has no options */
    unsigned needs;      /* the command's, unless its arguments need something else */

    const char *nodes, *proxy, *dir; /* NULL if not given */
    const char *ns;                  /* a valid namespace, or NULL */
    uint64_t timeout_ns;
    uint64_t given_timeout_ns; /* 0 unless the command line has the shared --timeout */
    bool json, yes;
    bool given[CLI_OPTIONS_MAX]; /* see cli_has_flag */

    struct cb_buf out; /* for stdout */
    struct cb_buf error;
    bool is_misused;
    struct cli_owned *owned;
};

/* A command's own and shared options. It points into itself, so it must not be copied. */
struct cli_spec {
    struct cb_options options;
    struct cb_option rows[CLI_OPTIONS_MAX];
    char program[64];
};

/* `tool` is the name of the program, or NULL if the command is a program by itself. */
void cli_spec_init(struct cli_spec *spec, const char *tool, const struct cli_command *c);
/* Parses argv[1] onwards, runs the command and prints its output. Returns the exit status. */
int cli_run(const char *tool, const struct cli_command *c, int argc, char **argv);
void cli_print_help(const char *tool, const struct cli_command *c);
/* Returns the number of leading words that spell a shared option with its argument, or 0. */
int cli_match_shared(char **words);

/* Returns zeroed memory that is freed when the command ends, after `fini` if that is not NULL. */
void *cli_own(struct cli *cli, size_t size, void (*fini)(void *data));
/* Reports a mistake in the command line. The exit status is then CLI_USAGE, which it returns. */
enum cli_exit cli_usage(struct cli *cli, const char *message);
/* Returns whether the command line has --NAME. */
bool cli_has_flag(const struct cli *cli, const char *name);
/* Returns whether a flag selects a cluster. */
static inline bool cli_names_cluster(const struct cli *cli)
{
    return cli->nodes != NULL || cli->proxy != NULL || cli->dir != NULL;
}

/* Writes `out`. Exits if that fails, silently if the reader of a pipe has gone. */
void cli_flush(struct cli *cli);
/* On a terminal, shows this line on stderr twice a second, from half a second after the first call.
 * End it before any other text goes there. */
void cli_progress(const char *fmt, ...) CB_PRINTF(1, 2);
void cli_progress_end(void);
/* Prints and clears `error`, for a command that continues after a failure. */
void cli_print_error(struct cli *cli);
/* Appends `value` as one line of ASCII, which is safe for a terminal, and frees it. */
void cli_json_append(struct cb_buf *out, json_t *value);
/* Appends `value` and a line end to the output, and frees it. */
void cli_print_json(struct cli *cli, json_t *value);
/* Returns where text for people goes: with --json, stdout is reserved for the result. */
FILE *cli_notes(const struct cli *cli);

enum cli_prompt {
    CLI_ASK_IF_INTERACTIVE, /* scripts proceed without --yes */
    CLI_ASK,
    CLI_ASK_STRICTLY, /* "y" is not enough */
};

/* Returns whether the user agrees, or gave --yes. Sets `error` otherwise. */
CB_MUST_USE bool cli_confirm(struct cli *cli, enum cli_prompt prompt, const char *question);

#endif
