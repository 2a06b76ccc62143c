/* Turns transitions into the events of jsm_event.h.
 *
 * Owns:     the listener, and each connection's last job. Neither is stored.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_EVENT_H
#define CB_NODE_JSM_FEATURES_EVENT_H

#include "node/jsm/jsm_event.h"
#include "node/jsm/queue/queue.h"

struct jsm_listener {
    jsm_event_fn fn; /* NULL: nobody listens */
    void *data;
    uint64_t foreign_errors;
    const struct jsm_conn *deleter; /* valid while a client deletes a job */
    bool is_deleter_worker;
    bool is_return;          /* of the job that has moved last, as in its event */
    struct cb_span schedule; /* whose job is being put */
};

void jsm_events_init(struct jsm *m);
void jsm_events_fini(struct jsm *m);
void jsm_event_job_moved(const struct jsm_job *j);
void jsm_event_job_entered(struct jsm_job *j, enum jsm_transition why);
void jsm_event_run_ending(const struct jsm_job *j, enum jsm_transition why);
void jsm_event_conn_deleting(const struct jsm_conn *c, const struct jsm_job *j);
void jsm_event_job_deleted(const struct jsm_job *j, enum jsm_transition why);
/* Applies CB_OP_JOB_ERROR. */
void jsm_event_error(const struct jsm_conn *c, const struct cb_command *cmd);

#endif
