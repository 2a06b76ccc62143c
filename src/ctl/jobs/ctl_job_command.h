/* What all commands about jobs share: the options that find the cluster, --json, --help, output and
 * the exit status.
 *
 * Owns:     the queue and the output while a command runs.
 * Threads:  one.
 * Errors:   what a command leaves in `queue.error` is printed. */
#ifndef CB_CTL_JOBS_CTL_JOB_COMMAND_H
#define CB_CTL_JOBS_CTL_JOB_COMMAND_H

#include "common/sys/cb_options.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_queue.h"

#define CTL_JOB_OPTIONS_MAX 8

enum ctl_exit { CTL_EXIT_DONE, CTL_EXIT_FAILED, CTL_EXIT_USAGE };

/* One run of a command. Of the options it has those that its table names. */
struct ctl_job_run {
    const char *program;
    char **words; /* the operands, then NULL */
    struct ctl_queue queue;
    struct cb_buf out; /* for standard output */

    struct ctl_where where;
    bool json, raw, yes;
    const char *state, *sort, *tube, *older_than, *delay, *ttr;
    uint64_t limit, from, priority, body_bytes, interval_ns, port;
};

/* The start of a row of options. */
#define CTL_JOB_OPTION(name, type, member, argument)                                               \
    .long_name = (name), .kind = CB_OPTION_##type, .arg = (argument),                              \
    .offset = offsetof(struct ctl_job_run, member)

struct ctl_job_command {
    const char *program, *operands, *summary; /* as in struct cb_options */
    int least, most;                          /* operands */
    bool names_tube;                          /* the first operand does */
    bool lists;                               /* it asks the nodes... */
    bool changes; /* ...and changes what they list, so it needs their proxy too */
    struct cb_option options[CTL_JOB_OPTIONS_MAX]; /* its own, up to one without a name */
    enum ctl_exit (*run)(struct ctl_job_run *r);
};

int ctl_job_command_run(const struct ctl_job_command *c, int argc, char **argv);

/* Writes `out`. Ends the process when that fails, silently if the reader of a pipe has gone. */
void ctl_job_flush(struct ctl_job_run *r);
/* Prints `queue.error`, if there is one, and forgets it. */
void ctl_job_complain(struct ctl_job_run *r);
/* Appends `value` and a line end to `out`, and frees it. */
void ctl_job_print_json(struct ctl_job_run *r, json_t *value);

#endif
