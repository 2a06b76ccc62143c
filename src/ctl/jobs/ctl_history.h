/* Reads the history of jobs: asks every member, and merges their answers (ADR 36).
 *
 * Owns:     the connections, and the last pages.
 * Threads:  one; calls block.
 * Errors:   false, with one line in `error`, if no member's history can be read. */
#ifndef CB_CTL_JOBS_CTL_HISTORY_H
#define CB_CTL_JOBS_CTL_HISTORY_H

#include "common/wire/wire_history.h"
#include "ctl/client/ctl_targets.h"
#include "ctl/jobs/ctl_filter.h"

struct ctl_history;

typedef void (*ctl_record_fn)(void *data, const struct wire_record *record);

/* The first call finds the members. `targets` must outlive the result. */
struct ctl_history *ctl_history_open(const struct ctl_targets *targets);
/* NULL is none. */
void ctl_history_close(struct ctl_history *h);

/* What the last answer covers. */
struct ctl_coverage {
    bool exists;       /* false: no member was asked, as for a beanstalkd */
    bool is_readable;  /* on some member */
    bool is_recording; /* on some member that is up to date */
    uint64_t since_ms; /* from when no step is missing; the present, unless it is recording */
    uint64_t kept_ms;  /* the `keep` of the query's tube */
    /* "NAME: CAUSE; ..." for the members that could not be read or record nothing. */
    struct cb_buf problems;
};

/* The result stays at its address, and changes with each call. */
const struct ctl_coverage *ctl_history_coverage(const struct ctl_history *h);
/* Fails if no member could be read for the last answer. */
bool ctl_history_check(const struct ctl_history *h, struct cb_buf *error);

/* Returns a job's record, which is borrowed until the next call, or NULL. If there is none and the
 * caller `insists`, it waits for members that are slow to reply too. */
const struct wire_record *ctl_history_find(struct ctl_history *h, uint64_t id, bool insists);

struct ctl_history_listing {
    struct wire_history_query query;
    const struct ctl_filter *filter; /* its text may also be in an error */
    uint64_t limit;
    uint64_t until_ns; /* the listing stops early at this monotonic time; 0: never */
};

/* Visits finished jobs. `query.from` then says where to go on; 0: there are no more. */
CB_MUST_USE bool ctl_history_list(struct ctl_history *h,
                                  struct ctl_history_listing *l,
                                  ctl_record_fn visit,
                                  void *data,
                                  struct cb_buf *error);
/* Gives each job its last error text, which is borrowed until the next call. Jobs stay without one
 * if no member answers. */
void ctl_history_add_errors(struct ctl_history *h, struct wire_job_row *jobs, size_t n);
/* After that call: returns whether a job has no text, but failed when the history was not
 * complete. */
bool ctl_history_may_lack_error(const struct ctl_history *h, const struct wire_job_row *job);
/* Sets for each job whether that schedule has put it. */
CB_MUST_USE bool ctl_history_find_runs(struct ctl_history *h,
                                       const struct wire_job_row *jobs,
                                       size_t n,
                                       const char *schedule,
                                       bool *is_run,
                                       struct cb_buf *error);

/* The state of each member's history. */
struct ctl_history_survey {
    struct ctl_history_state {
        char name[CB_ADDRESS_MAX];
        char trouble[WIRE_HISTORY_TROUBLE_MAX + 1]; /* why it records nothing, or is unreadable */
        char trimmed_tube[CB_TUBE_NAME_MAX + 1];    /* these two are as in HistoryPage */
        uint64_t trimmed_to_ms;
    } members[CB_CLUSTER_NODES_MAX];
    unsigned n;
    bool is_in_use; /* some member has a record */
    /* The one of several members that alone has the oldest records; empty: there is none. */
    char sole_holder[CB_ADDRESS_MAX];
    char sole_period[64]; /* "from TIME to TIME" */
};

/* Leaves out the members that do not reply, or whose release has no history. */
void ctl_history_survey(const struct ctl_targets *targets, struct ctl_history_survey *out);

#endif
