/* The jobs of one moment, on their way from a source to a sink.
 *
 * A cluster, a backup file, a node's directory and beanstalkd's binlog can each be either end:
 * backup, restore, import, export and recover are pairs of them. Times are nanoseconds since 1970,
 * so a job that was due at nine is due at nine wherever it arrives.
 * Owns:     nothing; what a sink is handed is borrowed for the call.
 * Threads:  one.
 * Errors:   false, with one line in the buffer that both ends were given. */
#ifndef CB_CTL_ARCHIVE_ARCHIVE_H
#define CB_CTL_ARCHIVE_ARCHIVE_H

#include <limits.h>
#include <stdio.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_types.h"

enum archive_count {
    ARCHIVE_RESERVES,
    ARCHIVE_TIMEOUTS,
    ARCHIVE_RELEASES,
    ARCHIVE_BURIES,
    ARCHIVE_KICKS,
    ARCHIVE_COUNTS
};

struct archive_job {
    uint64_t id;
    enum cb_state state;
    uint32_t pri, delay_s, ttr_s;
    uint64_t created_ns;
    uint64_t due_ns; /* of a delayed job */
    uint64_t rank;   /* of a buried job: the lowest is kicked first */
    uint32_t counts[ARCHIVE_COUNTS];
    struct cb_span tube, body;
    struct cb_span extras; /* valid bytes of cb_extras_put, without the unique key */
};

/* Returns the tube that a dead letter came from; empty for other jobs. */
struct cb_span archive_job_origin(const struct archive_job *job);
/* Takes the job's edits out of its counts, for a target that cannot store its extras. Their
 * releases would otherwise make it a retrying job. */
void archive_job_uncount_edits(struct archive_job *job);

struct archive_head {
    uint64_t cluster, index; /* where the jobs come from; 0: from no cluster */
    uint64_t taken_ns;
    uint64_t next_id;      /* every job has a lower one */
    struct cb_span pauses; /* see archive_pause_add */
};

/* A source calls `begin` once, then `job` in the order of the ids, then archive_give_policies,
 * archive_give_schedules and archive_give_caps. These come last because a node's dump has them
 * there. Whoever made the sink calls `end`, which frees it. Unless `is_whole` it takes back what it
 * can, and returns false. */
struct archive_sink {
    bool (*begin)(struct archive_sink *s, const struct archive_head *head);
    bool (*job)(struct archive_sink *s, const struct archive_job *job);
    bool (*end)(struct archive_sink *s, bool is_whole);
    bool (*policies)(struct archive_sink *s, struct cb_span set);   /* may be NULL */
    bool (*schedules)(struct archive_sink *s, struct cb_span list); /* may be NULL */
    bool (*caps)(struct archive_sink *s, struct cb_span list);      /* may be NULL */
};

/* `set` is the encoding of a valid set of cb_policy.h. */
static inline bool archive_give_policies(struct archive_sink *s, struct cb_span set)
{
    return set.len == 0 || s == NULL || s->policies == NULL || s->policies(s, set);
}

/* `list` is a valid list of cb_schedule.h. */
static inline bool archive_give_schedules(struct archive_sink *s, struct cb_span list)
{
    return list.len == 0 || s == NULL || s->schedules == NULL || s->schedules(s, list);
}

/* `list` is a valid list of cb_caps.h. */
static inline bool archive_give_caps(struct archive_sink *s, struct cb_span list)
{
    return list.len == 0 || s == NULL || s->caps == NULL || s->caps(s, list);
}

struct archive_pause {
    struct cb_span tube; /* or a pattern */
    uint64_t until_ns;
    struct cb_span group; /* empty: the tube is paused */
};

bool archive_pause_is_pattern(const struct archive_pause *pause);
void archive_pause_add(struct cb_buf *pauses, const struct archive_pause *pause);
/* Takes the first one off `pauses`. False at their end, or before bytes that are none. */
bool archive_pause_next(struct cb_span *pauses, struct archive_pause *out);

/* The source of a copy may have issued more ids since the copy was made, and applications may have
 * stored them. Whoever continues from the copy skips this many ids by default. */
#define ARCHIVE_ID_GAP 10000000

/* Returns `id` + `gap`, or a lower id if that would use more than half of the remaining ones. */
uint64_t archive_skip_ids(uint64_t id, uint64_t gap);

/* Rounded up, so that nothing comes early; 0 when the time has passed. */
uint32_t archive_seconds_until(uint64_t then_ns, uint64_t now_ns);

/* Appends "cannot VERB PATH: " and the text of errno, and returns false. */
bool archive_fail_errno(struct cb_buf *error, const char *verb, const char *path);
/* Makes the names in a directory durable. */
bool archive_sync_dir(const char *path, struct cb_buf *error);
/* A path that is too long ends the process. */
void archive_path(char out[static PATH_MAX], const char *fmt, ...) CB_PRINTF(2, 3);
/* Returns a file without a name in $TMPDIR or /var/tmp (/tmp is often in memory). NULL: see
 * `error`. */
FILE *archive_temporary_file(struct cb_buf *error);
/* Appends the error of a failed read or write of such a file, and returns false. */
bool archive_fail_temporary(struct cb_buf *error);

#endif
