/* A daemon's options from its command line and its configuration file, at start and on SIGHUP.
 *
 * The keys of the file are the long names in the table of options, and a flag overrides the file.
 * The file is that of --config. Without it, the daemon looks where the service manager says
 * ($CONFIGURATION_DIRECTORY), so that one started by hand never takes the service's settings.
 *
 * Owns:     the text of the file, into which the parsed strings point.
 * Threads:  one.
 * Errors:   one line that names the file, the line and what to write instead. */
#ifndef CB_COMMON_SYS_CB_CONFIG_H
#define CB_COMMON_SYS_CB_CONFIG_H

#include <limits.h>

#include "common/sys/cb_addr.h"
#include "common/sys/cb_options.h"

#define CB_CONFIG_DIR "/etc/coolbeans"
#define CB_CONFIG_SIZE_MAX 65536

/* The first member of the daemon's struct of options. */
struct cb_config {
    const char *path_given;
    bool only_check;
    const char *log_level;

    char path[PATH_MAX]; /* of the file that was read; empty: none */
    char text[CB_CONFIG_SIZE_MAX + 1];
    char reloaded_text[CB_CONFIG_SIZE_MAX + 1]; /* for the strings that a reload has set */
    int argc;                                   /* to parse them again */
    char **argv;
    const struct cb_options *spec; /* the table that was parsed, for the manual pages */
};

/* The rows of the table for it; `file` is the file's usual name. */
/* clang-format off */
#define CB_CONFIG_OPTIONS(file)                                                                    \
    {.long_name = "config", .kind = CB_OPTION_STRING, .arg = "FILE", .flag_only = true,            \
     .offset = offsetof(struct cb_config,        path_given),                                      \
     .help = "read options from FILE, as lines of 'name = value'; a flag overrides the file "      \
             "(default for the service and for --check-config: " CB_CONFIG_DIR "/" file ")"},      \
    {.long_name = "check-config", .kind = CB_OPTION_FLAG, .flag_only = true,                       \
     .offset = offsetof(struct cb_config,        only_check),                                      \
     .help = "check the options and the file, and exit"},                                          \
    {.long_name = "log-level", .kind = CB_OPTION_STRING, .arg = "LEVEL", .def = "info",            \
     .reloads = true, .offset = offsetof(struct cb_config,        log_level),                      \
     .help = "error, warn, info or debug"}
/* clang-format on */

/* As cb_options_parse, for the zeroed struct that begins with `c`. `file` is the
 * file's usual name. `text` receives the help or the error. */
CB_MUST_USE enum cb_options_result cb_config_parse(struct cb_config *c,
                                                   const struct cb_options *spec,
                                                   const char *file,
                                                   int argc,
                                                   char **argv,

                                                   struct cb_buf *text);

/* Sets each key that `given` does not mark from its environment variable, if that is not empty.
 * With the prefix "APP_", APP_DATA_DIR sets --data-dir. Logs a warning for APP_DATADIR. */
CB_MUST_USE bool cb_config_take_environment(const struct cb_options *spec,
                                            const char *prefix,
                                            const bool *given,
                                            void *values,
                                            struct cb_buf *error);

/* Parses the value of --http, in which ":PORT" means all addresses. `formatted` gets ADDR:PORT. */
CB_MUST_USE bool cb_config_http(const char *text,
                                struct cb_addr *out,
                                char formatted[static CB_ADDRESS_MAX],
                                struct cb_buf *error);

/* Names the file at the end of an `error` that the daemon's own checks have found. */
void cb_config_blame(const struct cb_config *c, struct cb_buf *error);
/* Prints the answer to --check-config when all is well. */
void cb_config_approve(const struct cb_config *c, const char *program);
/* Sets the level of the log; `verbose` makes it debug. */
void cb_config_set_log_level(const struct cb_config *c, bool verbose);

/* Returns whether `o` is a key of the file and has different values in the two parsed structs. */
bool cb_config_differs(const struct cb_option *o,
                       const struct cb_config *a,
                       const struct cb_config *b);
/* Copies the options that are marked `reloads` from `fresh` to `running`, and logs which have
 * changed and which others wait for a restart. */
void cb_config_take_up(const struct cb_options *spec,
                       struct cb_config *running,
                       const struct cb_config *fresh);
/* Logs that a reload has changed nothing, and why. */
void cb_config_refuse(const struct cb_buf *error);

#endif
