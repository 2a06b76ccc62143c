/* Schedules in the state machine (ADR 30). It knows no calendar: the leader names each due time in
 * a step, and a step applies only to the revision that it was planned for.
 *
 * Owns:     the schedules. Results of reads are borrowed until the next jsm_apply.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_SCHEDULE_H
#define CB_NODE_JSM_JSM_SCHEDULE_H

#include "common/base/cb_schedule.h"
#include "node/jsm/jsm.h"

struct jsm_schedule_view {
    struct cb_schedule_progress progress;
    struct cb_schedule definition;
    struct cb_span bytes; /* of the definition */
    size_t job_len;       /* of its jobs' bodies */
};

struct jsm_schedules_view {
    uint32_t n;
    uint64_t version;                    /* rises with each change of the definitions */
    uint64_t totals[CB_SCHEDULE_EVENTS]; /* including those of removed schedules */
};

const struct jsm_schedules_view *jsm_read_schedules(const struct jsm *m);
/* Returns a schedule by its place in the order of names. */
const struct jsm_schedule_view *jsm_read_schedule(const struct jsm *m, uint32_t index);
/* Returns the number of schedules whose names sort before `name`. */
uint32_t jsm_schedule_seek(const struct jsm *m, struct cb_span name);
/* Returns true if the cluster and the tube have space for the schedule's job. */
bool jsm_schedule_fits(const struct jsm *m, const struct jsm_schedule_view *s);
/* Returns the job that ended last if it has failed for good, and since then no later job was
 * deleted and no operator has acted on it. Returns 0 otherwise, and for a paused schedule. This is
 * not stored, so after a restart it considers only the last job. */
uint64_t jsm_schedule_failed_job(const struct jsm_schedule_view *s);

/* Adds a list to a machine of jsm_seed.h. The schedules start when a leader serves. Returns false
 * if the list is invalid or exceeds a limit. */
bool jsm_schedules_seed(struct jsm *m, struct cb_span list, const char *version);
/* Returns true if a schedule is stored under `key`. */
bool jsm_schedule_is_key(struct cb_span key);
/* Returns the definition in such a record, or an empty span if it is invalid. */
struct cb_span jsm_schedule_in_record(struct cb_span value);

#endif
