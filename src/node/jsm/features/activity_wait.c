/* Measures how long a ready job has waited since it last became ready. */
#include "node/jsm/features/activity.h"
#include "node/jsm/features/edit.h"

/* Values of `ready_s` that are no time. */
enum { NOT_READY, LOADED, EARLIEST_S };

void jsm_activity_job_enters(struct jsm_job *j, enum jsm_transition why)
{
    if (why == JSM_BY_LOAD) {
        j->ready_s = LOADED;
    } else if (j->stored_state == CB_STATE_READY && j->ready_s == NOT_READY) {
        /* This rounds up, so that no job is late too soon. */
        uint64_t now_s = (j->tube->machine->now_ns + CB_NS_PER_S - 1) / CB_NS_PER_S;
        j->ready_s = (uint32_t)cb_max(now_s, EARLIEST_S);
    }
}

/* A job that is ready again at once has got a new priority or body, and has not stopped waiting. */
void jsm_activity_job_leaves(struct jsm_job *j, enum jsm_transition why)
{
    bool is_new_priority = why == JSM_BY_EDIT && jsm_extras_of(j)->editable_from == CB_STATE_READY;
    if (j->stored_state != CB_STATE_READY && !is_new_priority) {
        jsm_activity_restart_wait(j);
    }
}

void jsm_activity_restart_wait(struct jsm_job *j)
{
    j->ready_s = NOT_READY;
}

/* The records show when a job was first due, but not when it became ready again. */
uint64_t jsm_activity_wait_ns(const struct jsm_job *j, uint64_t due_age_ns, uint64_t elapsed_ns)
{
    const struct jsm *m = j->tube->machine;
    CB_ASSERT(j->stored_state == CB_STATE_READY && j->ready_s != NOT_READY);
    if (j->ready_s != LOADED) {
        return cb_excess(m->now_ns + elapsed_ns, jsm_seconds(j->ready_s));
    }
    if (j->kicks == 0 && jsm_edit_is_untried(j)) {
        return cb_excess(jsm_job_age_ns(j) + elapsed_ns, due_age_ns);
    }
    return m->now_ns + elapsed_ns - m->activities->loaded_ns;
}
