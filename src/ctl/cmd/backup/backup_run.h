/* What the commands of this folder share: options, the pouring of a source into a sink, and the
 * end.
 *
 * Owns:     a run owns its source.
 * Threads:  one.
 * Errors:   false with one line in `error`, which is printed. */
#ifndef CB_CTL_CMD_BACKUP_BACKUP_RUN_H
#define CB_CTL_CMD_BACKUP_BACKUP_RUN_H

#include "ctl/archive/binlog.h"
#include "ctl/archive/scope.h"
#include "ctl/cli/cli.h"
#include "ctl/client/ctl_targets.h"
#include "ctl/cmd/backup/tally.h"

struct backup_run {
    struct cli *cli;
    const char *operand;
    const char *member, *from, *data_dir, *as;
    struct cb_span ns;           /* of --namespace; empty without it */
    struct cb_option_list tubes; /* by their full names, which may be stored in `joined_tubes` */
    uint8_t joined_tubes[CB_OPTION_LIST_MAX][CB_TUBE_NAME_MAX + 1];
    const char *again, *id_map;
    uint64_t rate, id_gap;
    bool add, allow_partial, no_policies, no_schedules;
    struct cb_option_list assume_lost;
    bool salvage, overwrite;
    char served_dir[PATH_MAX]; /* `data_dir` may point here */

    /* The source. */
    bool (*read)(struct backup_run *r, struct archive_sink *sink);
    FILE *file;
    const char *file_name;
    struct binlog *binlog;
    const struct ctl_targets *led_cluster; /* if that is a running cluster with a leader */

    struct tally tally; /* of the last pouring */
    struct scope scope; /* the same */
    struct cb_buf caps; /* the same: the list of the selected caps */
    /* Of a load: how many of the tally's jobs an earlier run loaded, and how many have new ids. */
    uint64_t already_loaded, renumbered;
    uint64_t still_present;       /* dead letters that were skipped, as in load_present.h */
    uint64_t job_size_max;        /* the highest of the source cluster's proxies; 0 if unknown */
    uint64_t policies, schedules; /* the numbers that the command saved, found or restored */
    struct cb_buf *error;
};

/* Returns whether a load may go into a cluster that has jobs. */
static inline bool backup_run_adds(const struct backup_run *r)
{
    return r->add || r->tubes.len > 0;
}

/* Returns what a load goes into, for messages. */
static inline const char *backup_run_target(const struct backup_run *r)
{
    return r->ns.len > 0 ? "namespace" : "cluster";
}

/* Runs a command whose options are a struct backup_run. With --json, prints the tally. */
enum cli_exit backup_run(struct cli *cli, bool (*run)(struct backup_run *r));
/* Returns false. */
bool backup_run_misused(struct backup_run *r, const char *sentence);

/* A backup file becomes the source; "-" is standard input. */
CB_MUST_USE bool backup_run_open(struct backup_run *r, const char *path);
/* Returns a chain of sinks that counts the selected part of the source in r->tally, and passes it
 * to `next`, which may be NULL. */
struct archive_sink *backup_run_select(struct backup_run *r, struct archive_sink *next);
/* Reads that part into `sink`, which may be NULL, and ends that. */
CB_MUST_USE bool backup_run_pour(struct backup_run *r, struct archive_sink *sink);
/* The same, where `first` is a chain of sinks that contains r->tally. */
CB_MUST_USE bool backup_run_pour_chain(struct backup_run *r, struct archive_sink *first);
/* Root goes on as the owner of `dir`, if that exists, so that its daemon can read what is
 * written. */
CB_MUST_USE bool backup_run_become_owner(struct backup_run *r, const char *dir);

uint64_t backup_run_now_ns(void);
/* "2026-01-31 10:00:00 UTC, 3m05s ago" and a line end. */
void backup_run_print_time(uint64_t wall_ns, FILE *out);

#endif
