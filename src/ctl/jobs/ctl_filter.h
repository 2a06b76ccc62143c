/* Selects jobs by their group, their times and their body. The tool compares times and bodies
 * itself, so that no release of a node can ignore those parts of a filter. ctl_queue.c refuses a
 * leader that ignores the group.
 *
 * Owns:     nothing; its texts are borrowed. A zeroed filter selects every job.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_CTL_FILTER_H
#define CB_CTL_JOBS_CTL_FILTER_H

#include "common/base/cb_json_path.h"
#include "common/sys/cb_options.h"
#include "common/wire/wire_jobs.h"

#define CTL_FILTER_TEXTS_MAX (2 * CB_OPTION_LIST_MAX)

struct ctl_filter_field {
    uint8_t path[CB_JSON_PATH_MAX];
    uint8_t value[CB_GROUP_NAME_MAX]; /* as the name of a group */
    size_t path_len, value_len;
    const char *text; /* borrowed; it can also be a framework's argument */
};

/* Unix times, both included. 0 leaves that end open. */
struct ctl_period {
    uint64_t since_ms, until_ms;
};

static inline bool ctl_period_is_set(struct ctl_period p)
{
    return p.since_ms != 0 || p.until_ms != 0;
}

/* A job must match all parts. */
struct ctl_filter {
    const char *group;    /* NULL: any */
    const char *schedule; /* that put the job, as the history knows; NULL: any */
    const char *grep[CB_OPTION_LIST_MAX + 1]; /* up to the first NULL */
    struct ctl_filter_field fields[CB_OPTION_LIST_MAX];
    size_t n_fields;
    struct ctl_filter_field or_field;  /* if set, a job with this field needs no match of `grep` */
    uint64_t min_age_ms, age_below_ms; /* since the first put; 0: any */
    struct ctl_period put, failed;     /* of the first put, and of the last failure */
    bool has_time;                     /* one of these four was given, if only as an age of 0 */
    uint64_t below_id; /* 0: any. It ends a listing from the oldest job while producers continue. */
    /* NULL: any. It gets a listed job with its body and its error text. */
    bool (*accepts)(const void *data, const struct wire_job_row *job);
    const void *data;
    bool searches_errors; /* `grep` does so even without a condition */
    bool needs_errors;    /* that fails if no member's history can be read */
};

/* What a list shows and an action takes. */
struct ctl_selection {
    const char *tube;   /* "": all, which needs a condition */
    uint32_t state;     /* 0: any */
    uint32_t condition; /* enum cb_condition; failed jobs include the tube's dead letters */
    struct ctl_filter filter;
};

/* Returns the part of a selection that the leader evaluates. */
struct wire_job_query ctl_selection_query(const struct ctl_selection *s);

/* These take PATH=VALUE. They return NULL, or change nothing and return why it is invalid. */
const char *ctl_filter_parse_field(struct ctl_filter_field *field, const char *text);
const char *ctl_filter_add_field(struct ctl_filter *f, const char *text);
bool ctl_filter_needs_bodies(const struct ctl_filter *f);

enum ctl_time_match { CTL_TIME_MATCHES, CTL_TIME_DIFFERS, CTL_TIME_UNKNOWN /* of the failure */ };

/* For both, `now_ms` is the Unix time up to which the row's ages count. */
enum ctl_time_match
ctl_filter_match_times(const struct ctl_filter *f, const struct wire_job_row *job, uint64_t now_ms);
/* Returns true if the filter selects old jobs, and this one failed or became due more recently. */
bool ctl_filter_is_recent(const struct ctl_filter *f,
                          const struct wire_job_row *job,
                          uint64_t now_ms);

/* Takes the next part of a searched text that every matching job has literally, however its body
 * is escaped. Returns an empty span at the end. */
struct cb_span ctl_filter_take_literal(struct cb_span *text);
/* Returns the number of texts whose literals the body of every matching job has. Without
 * `with_grep` it leaves out those that an error text can have instead. */
size_t ctl_filter_required_texts(const struct ctl_filter *f,
                                 bool with_grep,
                                 struct cb_span out[static CTL_FILTER_TEXTS_MAX]);
/* Sets the query's `words` to the first of these literals. */
void ctl_filter_set_words(const struct ctl_filter *f, bool with_grep, struct wire_job_query *query);
/* Takes as much of the body as there is, out of `size` bytes. `grep` may also be in the job's
 * arguments, as ctl_payload.h shows them, or in the error text. */
bool ctl_filter_matches(const struct ctl_filter *f,
                        struct cb_span body,
                        uint64_t size,
                        struct cb_span error);

#endif
