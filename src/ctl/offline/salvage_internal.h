/* What the salvage files share. */
#ifndef CB_CTL_OFFLINE_SALVAGE_INTERNAL_H
#define CB_CTL_OFFLINE_SALVAGE_INTERNAL_H

#include "common/base/cb_map.h"
#include "ctl/offline/salvage.h"
#include "node/replica/replica_offline.h"
#include "node/store/store_salvage.h"

struct salvage {
    struct archive_sink collector; /* receives the state machine's jobs */
    struct survivor *survivor;
    struct cb_buf *error;
    uint64_t now_ns;
    struct salvage_report report;
    struct store_salvage *store;
    const struct store_remains *stored;
    struct log_remains log;

    struct archive_head head;
    struct cb_buf pauses, caps;
    struct cb_buf jobs; /* struct archive_job by id; a body without a pointer is in the store */
    uint64_t next_rank;

    struct cb_map corrupt_bodies; /* the keys are job ids */
    struct cb_map used_tubes;     /* hash of session and connection -> name */
    struct cb_buf names;          /* char *, owned */
};

/* Adds a line to the report. */
void salvage_note(struct salvage *v, const char *fmt, ...) CB_PRINTF(2, 3);
/* Returns a copy of the name that lives until salvage_close. */
char *salvage_keep_name(struct salvage *v, struct cb_span name);
/* Records the tube that a connection uses. `name` is from salvage_keep_name. */
void salvage_use_tube(struct salvage *v, uint64_t session, uint64_t conn, char *name);
/* Appends a job. It copies the extras. Ids must rise from call to call. */
void salvage_keep(struct salvage *v, const struct archive_job *job);
/* Like salvage_keep, but buries the job and reports why. */
void salvage_bury(struct salvage *v, struct archive_job job, const char *why);
void salvage_lose(struct salvage *v, uint64_t id, struct cb_span tube);

/* ---- salvage_state.c ---- */

/* Loads the stored state into the survivor's state machine. Returns false unless at most bodies are
 * corrupt. */
bool salvage_load_state(struct salvage *v);
/* Records which tube each stored connection uses. With `with_jobs`, also takes the jobs, pauses,
 * policies, schedules and caps from the records one by one. */
void salvage_take_records(struct salvage *v, bool with_jobs);

#endif
