#include "node/jsm/features/event.h"

#include "common/base/cb_namespace.h"
#include "common/base/cb_peer.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/group.h"
#include "node/jsm/features/keep.h"
#include "node/jsm/features/namespace.h"
#include "node/jsm/features/policy.h"

/* The step for a job that has entered a state. The end of a run has its own event. */
static const uint8_t entering_steps[JSM_TRANSITION_END] = {
    [JSM_BY_PUT] = CB_STEP_PUT,
    [JSM_BY_RESTORE] = CB_STEP_RESTORED,
    [JSM_BY_UPDATE] = CB_STEP_UPDATED,
    [JSM_BY_RESERVE] = CB_STEP_RESERVED,
    [JSM_BY_RESERVE_JOB] = CB_STEP_RESERVED,
    [JSM_BY_BULK_REQUEUE] = CB_STEP_DISCONNECTED,
    [JSM_BY_EXHAUST] = CB_STEP_EXHAUSTED,
    [JSM_BY_OPERATOR_BURY] = CB_STEP_BURIED_BY_OTHER,
    [JSM_BY_DEAD_LETTER] = CB_STEP_DEAD_LETTERED,
    [JSM_BY_KICK] = CB_STEP_KICKED,
    [JSM_BY_OPERATOR_KICK] = CB_STEP_KICKED,
    [JSM_BY_REDRIVE] = CB_STEP_REDRIVEN,
    [JSM_BY_MOVE] = CB_STEP_MOVED,
    [JSM_BY_TRANSFER] = CB_STEP_MOVED,
    [JSM_BY_REPRIORITIZE] = CB_STEP_MOVED,
};

/* The step for the end of a run or of the job. */
static const uint8_t ending_steps[JSM_TRANSITION_END] = {
    [JSM_BY_RELEASE] = CB_STEP_RELEASED,           [JSM_BY_BURY] = CB_STEP_BURIED,
    [JSM_BY_TIMEOUT] = CB_STEP_TIMED_OUT,          [JSM_BY_DISCONNECT] = CB_STEP_DISCONNECTED,
    [JSM_BY_PROXY_LOST] = CB_STEP_CONNECTION_LOST, [JSM_BY_DELETE] = CB_STEP_DELETED_BY_OTHER,
    [JSM_BY_CLEAR] = CB_STEP_DELETED_BY_OTHER,     [JSM_BY_EXPIRE] = CB_STEP_EXPIRED,
    [JSM_BY_SUPERSEDE] = CB_STEP_SUPERSEDED,       [JSM_BY_EDIT] = CB_STEP_RELEASED,
};

void jsm_events_init(struct jsm *m)
{
    m->listener = cb_account_calloc(&m->memory.jobs, sizeof(*m->listener));
}

void jsm_events_fini(struct jsm *m)
{
    cb_account_free(&m->memory.jobs, m->listener, sizeof(*m->listener));
}

void jsm_set_listener(struct jsm *m, jsm_event_fn fn, void *data)
{
    m->listener->fn = fn;
    m->listener->data = data;
}

uint64_t jsm_read_foreign_errors(const struct jsm *m)
{
    return m->listener->foreign_errors;
}

static bool is_only_edited(const struct jsm_job *j)
{
    return j->reserves > 0 && jsm_runs_of(j) == 0;
}

static struct jsm_event event_of(const struct jsm_job *j, enum cb_step step, struct cb_span kept)
{
    const struct jsm_namespace *ns = kept.len == 0 || kept.ptr == jsm_tube_name(j->tube).ptr
                                         ? jsm_namespace_of(j->tube)
                                         : jsm_namespace_for(j->tube->machine, kept);
    return (struct jsm_event){.step = step,
                              .id = j->id,
                              .attempt = j->reserves,
                              .tube = jsm_tube_name(j->tube),
                              .kept_in = kept,
                              .ns = jsm_namespace_name(ns),
                              .group = jsm_group_name_of(j),
                              .body = jsm_body_span(j->body),
                              .created_ns = j->created_ns,
                              .pri = j->pri,
                              .is_only_edited = is_only_edited(j)};
}

static void send(const struct jsm *m, struct jsm_event *event, const struct jsm_conn *worker)
{
    event->now_ns = m->now_ns;
    if (worker != NULL) {
        event->worker = cb_peer_address(worker->peer);
        event->host = cb_peer_host(worker->peer);
    }
    if (m->listener->fn != NULL) {
        m->listener->fn(m->listener->data, event);
    }
}

/* A redrive and a move to another tube are always reported, because a job's error texts must not
 * follow it into a namespace. A redrive also restarts the count of attempts. */
static void report(const struct jsm_job *j,
                   enum jsm_transition why,
                   enum cb_step step,
                   const struct jsm_conn *worker)
{
    const struct jsm *m = j->tube->machine;
    bool is_always = why == JSM_BY_REDRIVE || why == JSM_BY_TRANSFER;
    if (step == CB_STEP_NONE || (m->policies->set.n == 0 && !is_always)) {
        return;
    }
    struct cb_span kept = jsm_keep_tube_of(j);
    if (kept.len == 0 && !is_always) {
        return;
    }
    struct jsm_event event = event_of(j, step, kept);
    if (step == CB_STEP_PUT) {
        event.text = m->listener->schedule;
    } else if (step == CB_STEP_REDRIVEN) {
        event.is_return = m->listener->is_return;
    } else if (step == CB_STEP_MOVED) {
        event.text = why == JSM_BY_TRANSFER ? event.tube : CB_SPAN_NULL;
        event.is_move = true;
        event.left_ns = cb_excess(j->deadline_ns, m->now_ns);
    } else if (why == JSM_BY_EDIT && jsm_has(m, JSM_RULE_EDIT_TIMES)) {
        event.is_move = true;
        event.left_ns = jsm_seconds(j->delay);
    }
    send(m, &event, worker);
}

/* A redrive restarts `reserves`, but counts as a kick. */
static bool held_last(const struct jsm_conn *c, const struct jsm_job *j)
{
    return j->holder == c || (c->latest_job == j->id && c->latest_reserves == j->reserves &&
                              c->latest_kicks == j->kicks);
}

/* A redrive has removed the job's origin by the time of its event. */
void jsm_event_job_moved(const struct jsm_job *j)
{
    j->tube->machine->listener->is_return =
        cb_namespace_contains(cb_namespace_of(jsm_tube_name(j->tube)), jsm_failure_origin(j));
}

void jsm_event_job_entered(struct jsm_job *j, enum jsm_transition why)
{
    if (j->holder != NULL) {
        j->holder->latest_job = j->id;
        j->holder->latest_reserves = j->reserves;
        j->holder->latest_kicks = j->kicks;
    }
    report(j, why, (enum cb_step)entering_steps[why], j->holder);
}

void jsm_event_run_ending(const struct jsm_job *j, enum jsm_transition why)
{
    report(j, why, (enum cb_step)ending_steps[why], NULL);
}

void jsm_event_conn_deleting(const struct jsm_conn *c, const struct jsm_job *j)
{
    struct jsm_listener *l = c->session->machine->listener;
    l->is_deleter_worker = held_last(c, j) && !is_only_edited(j);
    l->deleter = c;
}

void jsm_event_job_deleted(const struct jsm_job *j, enum jsm_transition why)
{
    struct jsm_listener *l = j->tube->machine->listener;
    /* A connection remembers only its latest job, and not after a load. The job's record can still
     * find that the deleter was its worker. */
    if (why == JSM_BY_DELETE && l->is_deleter_worker) {
        report(j, why, CB_STEP_DELETED, NULL);
    } else {
        report(j, why, (enum cb_step)ending_steps[why],
               ending_steps[why] == CB_STEP_DELETED_BY_OTHER ? l->deleter : NULL);
    }
    l->deleter = NULL;
}

/* A connection that held the job earlier means that earlier run. */
static bool means_last_run(const struct jsm_conn *c, const struct jsm_job *j)
{
    return held_last(c, j) || (c->latest_job != j->id && jsm_failure_may_report(c, j));
}

void jsm_event_error(const struct jsm_conn *c, const struct cb_command *cmd)
{
    const struct jsm *m = c->session->machine;
    const struct jsm_job *j = jsm_job_get(m, cmd->id);
    if (cmd->body.len == 0) {
        return; /* the leader has left it out */
    }
    if (j != NULL ? !means_last_run(c, j) : c->latest_job != cmd->id) {
        m->listener->foreign_errors++;
        return;
    }
    /* Laravel deletes a job before it reports its last exception. */
    struct jsm_event event = j != NULL ? event_of(j, CB_STEP_ERROR, jsm_keep_tube_of(j))
                                       : (struct jsm_event){.step = CB_STEP_ERROR,
                                                            .id = cmd->id,
                                                            .attempt = c->latest_reserves};
    event.text = cmd->body;
    send(m, &event, c);
}
