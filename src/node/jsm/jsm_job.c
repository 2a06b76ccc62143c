/* Jobs: the four states, and the one place that moves a job between them. */
#include "common/base/cb_math.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_window.h"

/* ---- orders of the queues; each is total ---- */

bool jsm_ready_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_job *x = CB_CONTAINER(a, const struct jsm_job, node);
    const struct jsm_job *y = CB_CONTAINER(b, const struct jsm_job, node);
    return x->pri != y->pri ? x->pri < y->pri : x->id < y->id;
}

bool jsm_held_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_job *x = CB_CONTAINER(a, const struct jsm_job, node);
    const struct jsm_job *y = CB_CONTAINER(b, const struct jsm_job, node);
    return x->deadline_ns != y->deadline_ns ? x->deadline_ns < y->deadline_ns : x->id < y->id;
}

/* ---- life ---- */

struct jsm_job *jsm_job_create(struct jsm *m, uint64_t id, struct jsm_tube *t, struct jsm_body *b)
{
    struct jsm_job *j = cb_pool_take(&m->job_pool);
    jsm_stored_init(&j->stored, JSM_RECORD_JOB);
    j->id = id;
    j->tube = t;
    j->body = b;
    m->body_bytes += b != NULL ? b->len : 0;
    t->body_bytes += b != NULL ? b->len : 0;
    cb_heap_node_init(&j->expiry);
    cb_heap_node_init(&j->node);
    cb_map_put(&m->jobs, id, j);
    jsm_catalog_add(&t->catalog, j);
    if (b != NULL) {
        jsm_failure_read_body(j, jsm_body_bytes_of(b));
    }
    return j;
}

struct jsm_job *jsm_job_get(const struct jsm *m, uint64_t id)
{
    return cb_map_get(&m->jobs, id);
}

void jsm_job_destroy(struct jsm_job *j)
{
    struct jsm *m = j->tube->machine;
    if (j->extras != NULL) {
        jsm_extras_drop(j);
    }
    if (j->body != NULL) { /* NULL only after a load that failed */
        j->tube->body_bytes -= j->body->len;
        m->body_bytes -= j->body->len;
        jsm_body_unlist(m, j->body);
        jsm_body_unref(m, j->body, j->id);
    }
    cb_pool_give(&m->job_pool, j);
}

/* ---- queues ---- */

static void count_state(struct jsm_job *j, enum jsm_job_state state, int by)
{
    struct jsm *m = j->tube->machine;
    uint64_t one = by > 0 ? 1 : UINT64_MAX; /* adding UINT64_MAX takes one off */
    m->n_state[state] += one;
    if (state == JSM_JOB_READY && j->pri < JSM_URGENT_BELOW) {
        j->tube->n_urgent += one;
        m->n_urgent += one;
    }
    if (state == JSM_JOB_RESERVED) {
        j->tube->n_reserved += one;
        j->holder->session->n_held += j->holder->handback == NULL ? one : 0;
    }
}

static struct cb_heap *ready_heap(struct jsm_job *j)
{
    const struct jsm_member *member = j->tube->groups != NULL ? jsm_member_of(j) : NULL;
    return member != NULL ? &member->group->ready : &j->tube->ready;
}

static void enter_queue(struct jsm_job *j)
{
    switch ((enum jsm_job_state)j->state) {
    case JSM_JOB_READY:
        cb_heap_insert(ready_heap(j), &j->node);
        return;
    case JSM_JOB_DELAYED:
        jsm_row_insert(&j->tube->delayed, j);
        return;
    case JSM_JOB_RESERVED:
        cb_heap_insert(&j->holder->held, &j->node);
        return;
    case JSM_JOB_BURIED:
        jsm_row_insert(&j->tube->buried, j);
        return;
    }
    CB_UNREACHABLE("state of job");
}

static void leave_queue(struct jsm_job *j)
{
    switch ((enum jsm_job_state)j->state) {
    case JSM_JOB_READY:
        cb_heap_remove(ready_heap(j), &j->node);
        return;
    case JSM_JOB_DELAYED:
        jsm_row_remove(&j->tube->delayed, j);
        return;
    case JSM_JOB_RESERVED:
        cb_heap_remove(&j->holder->held, &j->node);
        return;
    case JSM_JOB_BURIED:
        jsm_row_remove(&j->tube->buried, j);
        return;
    }
    CB_UNREACHABLE("state of job");
}

static void update_timers(struct jsm_job *j)
{
    if (j->state == JSM_JOB_DELAYED) {
        jsm_tube_update_timer(j->tube);
    } else if (j->state == JSM_JOB_RESERVED) {
        jsm_conn_update_timer(j->holder);
    }
}

static uint64_t since_ns(const struct jsm_job *j, uint64_t then_ns)
{
    uint64_t now_ns = j->tube->machine->now_ns;
    return now_ns > then_ns ? now_ns - then_ns : 0;
}

/* The deadline tells when it was reserved or last touched, so a job needs no further stamp. */
uint64_t jsm_job_reserved_for_ns(const struct jsm_job *j)
{
    return j->touched_ms * CB_NS_PER_MS + since_ns(j, j->deadline_ns - jsm_seconds(j->ttr));
}

/* Leaves its queue; a new job is in none. */
static void leave(struct jsm_job *j)
{
    if (jsm_is_lazy(j)) {
        jsm_settle(j);
    }
    jsm_mark(j->tube->machine, &j->stored);
    if (j->state == 0) {
        return;
    }
    j->tube->machine->work.jobs++;
    if (j->state == JSM_JOB_RESERVED) {
        jsm_activity_add(j->tube, JSM_RAN, jsm_job_reserved_for_ns(j));
    }
    if (cb_heap_node_is_in(&j->expiry)) {
        jsm_expiry_remove(j);
    }
    if (j->tube->policy != NULL && j->tube->waiters.len > 0) {
        jsm_gate_recheck(j->tube);
    }
    if (j->tube->groups != NULL) {
        jsm_group_leave(j);
    }
    leave_queue(j);
    count_state(j, (enum jsm_job_state)j->state, -1);
    update_timers(j);
    j->holder = NULL;
    j->deadline_ns = 0;
    j->seq = 0;
    jsm_catalog_set_state(j, 0);
}

static void update_indexes(struct jsm_job *j)
{
    if (j->extras != NULL) {
        jsm_extras_placed(j);
        jsm_group_enter(j);
    }
    if (j->tube->policy != NULL) {
        jsm_expiry_add(j);
    }
}

void jsm_job_place(struct jsm_job *j, enum jsm_job_state state)
{
    CB_ASSERT(j->state == 0);
    CB_ASSERT((j->holder != NULL) == (state == JSM_JOB_RESERVED));
    jsm_catalog_set_state(j, (uint8_t)state);
    enter_queue(j);
    count_state(j, state, 1);
    update_timers(j);
    update_indexes(j);
}

/* A job that had no group is older than the policy, so it goes before those that have one. */
static void restore_group(const struct jsm_tube *t,
                          const struct jsm_job_view *job,
                          struct cb_extras *x,
                          uint8_t name[CB_GROUP_NAME_MAX])
{
    if (x->group.len == 0) {
        x->group = jsm_group_name(t, job->body, name);
        x->place = x->group.len > 0 && (job->state != JSM_JOB_DELAYED || job->reserves > 0);
    }
    x->place = cb_min(x->place, INT64_MAX); /* next_seq must not overflow */
    t->machine->next_seq = cb_max(t->machine->next_seq, x->place + 1);
}

struct jsm_job *jsm_job_restore(struct jsm *m, const struct jsm_job_view *job, uint64_t rank)
{
    struct jsm_tube *t = jsm_tube_get_or_make(m, job->tube);
    struct jsm_job *j = jsm_job_create(m, job->id, t, jsm_body_create(m, job->body));
#define CB_STORED(name, type, key, level, tag) j->name = job->name;
#include "common/base/cb_job_stat.def"
    j->created_ns = m->now_ns - job->age_ns;
    uint8_t key[CB_SHA256_SIZE];
    struct cb_extras extras = job->extras;
    extras.unique_key = jsm_unique_key(t, job->body, key);
    uint8_t name[CB_GROUP_NAME_MAX];
    restore_group(t, job, &extras, name);
    jsm_extras_set(j, &extras);
    if (extras.group.len > 0 && cb_policy_is_ordered(t->policy)) {
        jsm_expiry_restart(j); /* the job that held it back may be finished before it arrives */
    }
    if (job->state == JSM_JOB_BURIED) {
        j->seq = rank;
        m->next_seq = rank < m->next_seq ? m->next_seq : rank + 1;
        jsm_job_place(j, JSM_JOB_BURIED);
    } else if (job->state == JSM_JOB_DELAYED && job->left_ns > 0) {
        j->seq = m->next_seq++;
        j->deadline_ns = jsm_time_add(m->now_ns, job->left_ns);
        jsm_job_place(j, JSM_JOB_DELAYED);
    } else {
        jsm_job_place(j, JSM_JOB_READY);
    }
    m->total_jobs++;
    t->total_jobs++;
    jsm_namespace_count_job(t);
    jsm_mark(m, &m->stored);
    jsm_mark(m, &t->stored);
    jsm_mark(m, &j->stored);
    return j;
}

void jsm_job_settle_ready(struct jsm_job *j)
{
    if (j->tube->groups != NULL) {
        jsm_group_leave(j);
    }
    j->holder = NULL;
    j->deadline_ns = 0;
    j->seq = 0;
    jsm_catalog_set_state(j, JSM_JOB_READY);
    j->tube->n_lazy--;
    j->tube->machine->work.jobs++;
    cb_heap_insert(ready_heap(j), &j->node);
    update_indexes(j);
    jsm_mark(j->tube->machine, &j->stored);
}

void jsm_job_to_ready(struct jsm_job *j)
{
    leave(j);
    jsm_job_place(j, JSM_JOB_READY);
}

void jsm_job_to_delayed(struct jsm_job *j, uint64_t delay_ns)
{
    leave(j);
    j->seq = j->tube->machine->next_seq++;
    j->deadline_ns = jsm_time_add(j->tube->machine->now_ns, delay_ns);
    jsm_job_place(j, JSM_JOB_DELAYED);
}

void jsm_job_to_reserved(struct jsm_job *j, struct jsm_conn *c, uint64_t request)
{
    struct jsm *m = j->tube->machine;
    leave(j);
    j->holder = c;
    j->request = jsm_has(m, JSM_RULE_RESERVING_REQUEST) ? request : 0;
    j->seq = m->next_seq++;
    j->deadline_ns = jsm_time_add(m->now_ns, jsm_seconds(j->ttr));
    j->touched_ms = 0;
    if (j->reserves == 0) {
        uint64_t due_ns = j->extras != NULL ? jsm_extras_due_age_ns(j) : jsm_seconds(j->delay);
        jsm_activity_add(j->tube, JSM_WAITED, cb_excess(jsm_job_age_ns(j), due_ns));
    }
    j->reserves++;
    jsm_unique_count_run(j, true);
    if (j->tube->groups != NULL) {
        jsm_group_take_turn(j);
    }
    jsm_job_place(j, JSM_JOB_RESERVED);
    if (j->tube->policy != NULL) {
        jsm_gate_granted(j->tube);
    }
}

void jsm_job_to_buried(struct jsm_job *j)
{
    leave(j);
    j->seq = j->tube->machine->next_seq++;
    jsm_job_place(j, JSM_JOB_BURIED);
    jsm_windows_forget_job(j->tube->machine, j->id);
}

void jsm_job_move(struct jsm_job *j, struct jsm_tube *to)
{
    struct jsm_tube *from = j->tube;
    leave(j);
    if (to != from) {
        jsm_catalog_remove(&from->catalog, j);
        from->body_bytes -= j->body->len;
        to->body_bytes += j->body->len;
        to->total_jobs++; /* monitors expect it to cover the jobs that a tube holds */
        jsm_mark(to->machine, &to->stored);
        jsm_extras_move(j, to);
        jsm_catalog_add(&to->catalog, j);
        jsm_tube_end_if_unused(from);
    }
}

void jsm_job_replace_body(struct jsm_job *j, struct cb_span bytes)
{
    struct jsm *m = j->tube->machine;
    CB_ASSERT(j->body->refs == 1);
    m->body_bytes += bytes.len - j->body->len;
    j->tube->body_bytes += bytes.len - j->body->len;
    jsm_mark(m, &j->stored);
    m->dirty_bytes += bytes.len; /* the mark counted the old body */
    jsm_body_unlist(m, j->body);
    jsm_body_unref(m, j->body, j->id);
    j->body = jsm_body_create(m, bytes);
    jsm_failure_read_body(j, bytes);
    cb_buf_append(&m->replaced, &j->id, sizeof(j->id));
}

void jsm_job_touch(struct jsm_job *j)
{
    CB_ASSERT(j->state == JSM_JOB_RESERVED);
    j->touched_ms = (uint32_t)(jsm_job_reserved_for_ns(j) / CB_NS_PER_MS);
    j->deadline_ns = jsm_time_add(j->tube->machine->now_ns, jsm_seconds(j->ttr));
    cb_heap_update(&j->holder->held, &j->node);
    jsm_conn_update_timer(j->holder);
    jsm_mark(j->tube->machine, &j->stored);
}

void jsm_job_delete(struct jsm_job *j)
{
    struct jsm_tube *t = j->tube;
    leave(j);
    if (t->groups != NULL && jsm_member_of(j) != NULL) {
        jsm_group_remove(jsm_member_of(j));
    }
    jsm_catalog_remove(&t->catalog, j);
    jsm_forget(t->machine, &j->stored);
    (void)cb_map_remove(&t->machine->jobs, j->id); /* it is there: create put it */
    jsm_job_destroy(j);
    jsm_tube_end_if_unused(t);
}
