/* Measures how long jobs wait and run. jsm_activity.h explains the figures, and has the reads.
 *
 * Owns:     the measurements.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_ACTIVITY_H
#define CB_NODE_JSM_FEATURES_ACTIVITY_H

#include "node/jsm/jsm_activity.h"
#include "node/jsm/queue/queue.h"

/* Has the buckets of a struct histogram in half the memory. */
struct jsm_durations {
    uint64_t min_ns, max_ns;
    uint32_t counts[HISTOGRAM_BUCKETS];
};

struct jsm_period {
    struct jsm_durations of[JSM_DURATION_END];
    uint64_t failures;
};

#define JSM_SLICE_S 10
#define JSM_SLICES (60 / JSM_SLICE_S + 1)

/* A part of the last minute. */
struct jsm_slice {
    uint32_t first_s, ready; /* the time of its first event, and the ready jobs then */
    uint32_t runs, failures, max_pri;
};

struct jsm_activity {
    uint64_t until_ns; /* the end of `current` */
    struct jsm_period current, previous;
    uint64_t since_ns;
    uint64_t earlier_runs, earlier_failures; /* before `current` */
    struct jsm_slice slices[JSM_SLICES];     /* a ring */
    uint64_t worker_session, worker_conn;    /* of the last run */
    uint64_t repeated_job;
    uint64_t ended_run_ns; /* the `last_run_ns` of the tube that has ended */
    struct cb_list link;
    struct jsm_tube *tube; /* while it is live */
    uint64_t name_hash;    /* after that */
    uint8_t name_len;
    char name[];
};

struct jsm_activities {
    struct jsm_times times;
    struct cb_list live; /* by the end of their period */
    uint32_t n_live;
    struct cb_list ended; /* by the end of their tube */
    struct cb_map ended_by_name;
    uint64_t failures;
    uint64_t elected_ns; /* the end of the last outage */
    bool follows_resume;
};

void jsm_activities_init(struct jsm *m);
/* All tubes must have ended. */
void jsm_activities_fini(struct jsm *m);
/* `gap_ns` is the time since the previous entry. */
void jsm_activity_entry_begins(struct jsm *m, bool is_resume, uint64_t gap_ns);
void jsm_activity_tube_begins(struct jsm_tube *t);
void jsm_activity_tube_ends(struct jsm_tube *t);
/* `due_age_ns` is the job's age when it was first due. */
void jsm_activity_run_starts(struct jsm_job *j, uint64_t due_age_ns);
/* Returns true if the connection has reserved a job of the tube in the last ten minutes, and since
 * then of fewer than four others. */
bool jsm_activity_has_served(const struct jsm_conn *c, struct cb_span tube);
/* The connection has sent an error text for this job. */
void jsm_activity_note_error(struct jsm_conn *c, uint64_t id);
/* These four need a reserved job. */
bool jsm_activity_has_error(const struct jsm_job *j);
void jsm_activity_touch(struct jsm_job *j);
void jsm_activity_run_ends(const struct jsm_job *j);
uint64_t jsm_activity_running_ns(const struct jsm_job *j);
void jsm_activity_job_returns(const struct jsm_job *j, bool has_failed);
/* A framework has put a job whose body reports a failure. */
void jsm_activity_add_reported_failure(struct jsm_tube *t, enum cb_condition condition);

/* The tube had no job for a reserve until now. `throttle` is the limit that caused that, or 0. */
static inline void jsm_activity_was_closed(struct jsm_tube *t, unsigned throttle)
{
    t->last_closed_ns = t->machine->now_ns;
    t->last_throttle = (uint8_t)throttle;
}

#endif
