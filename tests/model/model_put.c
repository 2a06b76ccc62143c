/* A put, and the policies that can refuse or absorb it. */
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/model_group.h"
#include "model/model_work.h"

struct put {
    struct model_conn *conn;
    struct model_tube *tube;
    uint64_t request;
    struct cb_command q;
    uint64_t delay_ns;
    uint64_t waited; /* under `debounce`: since the first put of the jobs that it has matched */
    bool is_debounced;
    struct cb_span group;
    uint8_t group_bytes[CB_GROUP_NAME_MAX];
    bool is_tracked, is_current;
    uint64_t body_order;
    uint64_t id;
    bool has_job;               /* some job got its body */
    struct model_resend source; /* the remembered put that gave it its id */
};

static bool fits(const struct model *m, uint64_t jobs, uint64_t bytes)
{
    return !m->short_of_space &&
           (m->limits.jobs == 0 || jobs == 0 || m->n_jobs + jobs <= m->limits.jobs) &&
           (m->limits.bytes == 0 || model_body_bytes(m) + bytes <= m->limits.bytes);
}

bool model_has_room(const struct model *m, const struct cb_command *q)
{
    return fits(m, 1, q->body.len);
}

static bool admit(struct model *m, const struct put *p, uint64_t jobs, uint64_t bytes)
{
    const struct cb_policy_value *cap = model_cap(m, p->tube, jobs, bytes);
    if (p->conn == NULL || jobs + bytes == 0) {
        return true;
    }
    if (fits(m, jobs, bytes) && !model_has_too_many_tubes(m, p->tube)) {
        if (cap != NULL) {
            model_count(m, cap, CB_ACTION_REFUSED);
        } else if (model_fits_namespace(m, model_span(p->tube->name), jobs, bytes)) {
            return true;
        } else {
            m->n_capped++;
        }
    }
    model_answer_plain(m, p->conn, p->request, JSM_OUT_OF_MEMORY);
    return false;
}

static void reply(struct model *m, struct put *p, uint64_t id, bool is_new)
{
    p->id = id;
    if (p->conn == NULL) {
        m->n_loaded += is_new;
        return;
    }
    m->n_absorbed += !is_new;
    const struct jsm_result r = {
        .request = p->request, .outcome = JSM_INSERTED, .id = id, .count = p->is_tracked};
    model_answer(m, p->conn, r);
}

static void make_due(struct model *m, struct model_job *j, uint64_t delay_ns)
{
    if (delay_ns == 0) {
        model_make_ready(m, j);
    } else {
        j->state = CB_STATE_DELAYED;
        j->deadline = m->now + delay_ns;
    }
}

static void create(struct model *m, struct put *p)
{
    struct model_job *j = cb_calloc(1, sizeof *j);
    j->id = ++m->last_id;
    j->tube = p->tube;
    j->pri = p->q.pri;
    j->delay = (uint32_t)((p->delay_ns + CB_NS_PER_S - 1) / CB_NS_PER_S);
    j->ttr = p->q.ttr;
    j->created = cb_excess(m->now, p->q.age_ns);
    j->body = model_copy(p->q.body);
    j->due_age = j->delay * CB_NS_PER_S;
    if (p->is_debounced) {
        j->created = m->now - cb_max(m->now - j->created, p->waited);
        model_restart_times(m, j, p->delay_ns);
        m->n_debounce_heirs++;
    }
    model_set_key(m, j);
    j->body_order = p->body_order;
    j->is_current = p->is_current;
    j->group = model_copy(p->group);
    j->is_last = model_marks_last(m, j);
    j->place =
        p->conn == NULL && p->group.len > 0 && !j->is_last && p->delay_ns == 0 ? p->request : 0;
    model_group_enter_tube(m, j);
    PUSH(m->jobs, m->n_jobs, j);
    j->tube->total_jobs++;
    m->total_jobs++;
    model_namespace_count(m, j->tube, 1, 0);
    p->has_job = true;
    reply(m, p, j->id, true);
    make_due(m, j, p->delay_ns);
}

/* ---- unique ---- */

static bool is_abandoned(const struct model *m, const struct model_job *j)
{
    return m->level >= JSM_LEVEL_RECEIPTS && (j->open_runs > 0 || j->timeouts > 0);
}

static bool updates(const struct model *m, const struct model_tube *t)
{
    return model_policy(m, t, CB_POLICY_UNIQUE) != NULL &&
           model_policy(m, t, CB_POLICY_ON_DUPLICATE) != NULL;
}

static struct model_job *find_waiting(const struct model *m,
                                      const struct model_tube *t,
                                      struct cb_span path,
                                      struct cb_span key,
                                      const struct model_job *except)
{
    struct model_job *found = NULL;
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        struct model_job *j = m->jobs[i];
        if (j != except && j->tube == t && j->key.ptr != NULL &&
            (j->state == CB_STATE_READY || j->state == CB_STATE_DELAYED) &&
            cb_span_eq(model_span(j->key), key) && cb_span_eq(model_span(j->key_path), path) &&
            (found == NULL || (is_abandoned(m, found) && !is_abandoned(m, j)))) {
            found = j;
        }
    }
    return found;
}

static struct model_job *
find_twin(const struct model *m, const struct put *p, const struct model_job *except)
{
    const struct cb_policy_value *unique = model_policy(m, p->tube, CB_POLICY_UNIQUE);
    struct cb_span key;
    return model_key_of(unique, p->q.body, &key)
               ? find_waiting(m, p->tube, unique->text, key, except)
               : NULL;
}

static bool has_same_key(const struct model_job *j, const struct model_job *twin)
{
    return j->key.ptr != NULL && cb_span_eq(model_span(j->key), model_span(twin->key)) &&
           cb_span_eq(model_span(j->key_path), model_span(twin->key_path));
}

static bool has_group_of(const struct model_job *j, const struct put *p)
{
    return cb_span_eq(model_span(j->group), p->group);
}

/* Returns the job that may absorb the put under `ordered`. `twin` would do so otherwise. */
static struct model_job *
ordered_twin(const struct model *m, const struct put *p, struct model_job *twin)
{
    struct model_job *last = model_group_last(m, p->tube, p->group);
    if (last != NULL && (last->state == CB_STATE_READY || last->state == CB_STATE_DELAYED) &&
        !model_awaits_worker(last) && has_same_key(last, twin)) {
        return last;
    }
    bool are_unordered =
        p->group.len == 0 ||
        (twin->place == 0 &&
         (p->delay_ns > 0 || model_policy(m, p->tube, CB_POLICY_ON_DUPLICATE) != NULL));
    return are_unordered && has_group_of(twin, p) ? twin : NULL;
}

static void count_unique(struct model *m, const struct put *p, enum cb_policy_action action)
{
    model_count(m, model_policy(m, p->tube, CB_POLICY_UNIQUE), action);
}

static void supersede(struct model *m, const struct put *p, struct model_job *j)
{
    count_unique(m, p, CB_ACTION_SUPERSEDED);
    m->n_removed++;
    model_forget_job(m, j->id, !cb_span_eq(model_span(j->body), p->q.body));
    model_delete_job(m, j);
}

static void absorb(struct model *m, struct put *p, struct model_job *j)
{
    if (m->level >= JSM_LEVEL_RECEIPTS) {
        model_settle(m, j);
        model_reset_counts(m, j);
        j->attempts = j->attempts_before = 0;
    }
    j->matches += m->level >= JSM_LEVEL_ALLOWANCE;
    count_unique(m, p, CB_ACTION_DUPLICATE);
    reply(m, p, j->id, false);
}

static void merge(const struct model *m, struct put *p, const struct model_job *j)
{
    uint64_t left_ns = j->state == CB_STATE_DELAYED ? cb_excess(j->deadline, m->now) : 0;
    p->delay_ns = cb_min(p->delay_ns, left_ns);
    p->q.pri = (uint32_t)cb_min(p->q.pri, j->pri);
    p->q.ttr = (uint32_t)cb_max(p->q.ttr, j->ttr);
}

static void merge_or_postpone(struct model *m, struct put *p, const struct model_job *j)
{
    const struct cb_policy_value *max = model_policy(m, p->tube, CB_POLICY_DEBOUNCE);
    uint64_t asked_ns = p->delay_ns;
    merge(m, p, j);
    if (max == NULL || j->state != CB_STATE_DELAYED || !model_is_untried(j)) {
        return;
    }
    uint64_t allowed_ns = cb_excess(max->n * CB_NS_PER_S, m->now - j->created);
    p->is_debounced = true;
    p->waited = cb_max(p->waited, m->now - j->created);
    if (cb_min(asked_ns, allowed_ns) > p->delay_ns) {
        p->delay_ns = cb_min(asked_ns, allowed_ns);
        m->n_debounced++;
        m->n_debounce_limits += allowed_ns < asked_ns;
    }
    m->debounced_keys |= model_keys_of(m, p->tube);
}

static void update(struct model *m, struct put *p, struct model_job *j, struct model_job *second)
{
    merge_or_postpone(m, p, j);
    if (second != NULL) {
        merge_or_postpone(m, p, second);
        supersede(m, p, second);
    }
    if (is_abandoned(m, j) || model_is_in_result(m, j->id) || !has_group_of(j, p)) {
        supersede(m, p, j);
        create(m, p);
        return;
    }
    model_settle(m, j);
    model_group_leave_state(m, j);
    j->body_order = p->body_order;
    j->is_current = p->is_current;
    cb_free(j->body.ptr);
    j->body = model_copy(p->q.body);
    j->pri = p->q.pri;
    j->ttr = p->q.ttr;
    j->due_age = cb_clamp(m->now + p->delay_ns - j->created, 1, CB_CLUSTER_CLOCK_MAX);
    if (p->is_debounced) {
        model_restart_times(m, j, p->delay_ns);
    }
    model_forget_job(m, j->id, true);
    p->has_job = true;
    absorb(m, p, j);
    make_due(m, j, p->delay_ns);
}

static void keep(struct model *m, struct put *p, struct model_job *j)
{
    if (m->level >= JSM_LEVEL_RENEWAL && model_policy(m, p->tube, CB_POLICY_EXPIRE) != NULL) {
        model_settle(m, j);
        uint64_t due = j->state == CB_STATE_DELAYED ? j->deadline : m->now;
        j->due_age = cb_max(j->due_age, cb_clamp(due - j->created, 1, CB_CLUSTER_CLOCK_MAX));
    }
    absorb(m, p, j);
}

static bool holds_twin(const struct model *m, const struct put *p, struct cb_span key)
{
    struct cb_span path = model_policy(m, p->tube, CB_POLICY_UNIQUE)->text;
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        const struct model_job *j = m->jobs[i];
        if (j->state == CB_STATE_RESERVED && p->conn != NULL && j->holder == p->conn &&
            j->tube == p->tube && j->key.ptr != NULL && cb_span_eq(model_span(j->key), key) &&
            cb_span_eq(model_span(j->key_path), path)) {
            return true;
        }
    }
    return false;
}

static void put_unique(struct model *m, struct put *p)
{
    const struct cb_policy_value *unique = model_policy(m, p->tube, CB_POLICY_UNIQUE);
    struct model_job *twin = find_twin(m, p, NULL);
    struct model_job *second = twin != NULL ? find_twin(m, p, twin) : NULL;
    const struct cb_policy_value *path = model_policy(m, p->tube, CB_POLICY_GROUP);
    p->group = model_group_of(m, p->tube, p->q.body, p->group_bytes);
    if (path != NULL && p->group.len == 0) {
        model_count(m, path, CB_ACTION_GROUP_MISSING);
        if (m->level >= JSM_LEVEL_ORDER && model_is_ordered(m, p->tube)) {
            model_count(m, model_policy(m, p->tube, CB_POLICY_ORDERED), CB_ACTION_UNORDERED);
        }
    }
    if (twin != NULL && model_is_ordered(m, p->tube)) {
        twin = ordered_twin(m, p, twin);
        second = second != NULL && p->group.len + second->group.len == 0 ? second : NULL;
    }
    struct cb_span key;
    bool has_key = model_key_of(unique, p->q.body, &key);
    if (unique != NULL && m->level >= JSM_LEVEL_RECEIPTS && !has_key) {
        count_unique(m, p, CB_ACTION_KEY_MISSING);
    }
    bool is_update = has_key && updates(m, p->tube);
    bool is_retry = is_update && holds_twin(m, p, key);
    bool is_standby = p->conn == NULL && p->request != 0;
    if (is_update && m->level >= JSM_LEVEL_ORDER) {
        p->body_order = is_standby ? p->request : ++m->last_order;
        p->is_current = !is_retry;
    }
    bool is_live = twin != NULL && !model_is_overdue(m, twin) && !(is_retry && second == NULL);
    uint64_t growth = is_live ? cb_excess(p->q.body.len, twin->body.len) : 0;
    if (is_live && is_update && twin->is_current && twin->body_order > p->body_order) {
        count_unique(m, p, CB_ACTION_DUPLICATE);
        twin->matches += m->level >= JSM_LEVEL_ALLOWANCE;
        reply(m, p, twin->id, false);
    } else if (is_live && is_update) {
        if (admit(m, p, 0, growth)) {
            update(m, p, twin, second);
        }
    } else if (is_live && !is_abandoned(m, twin)) {
        keep(m, p, twin);
    } else if (is_live && second != NULL) {
        if (admit(m, p, 0, growth)) {
            supersede(m, p, twin);
            create(m, p);
        }
    } else if (admit(m, p, 1, p->q.body.len)) {
        create(m, p);
    }
}

bool model_may_be_superseded(const struct model *m, const struct model_job *j)
{
    return m->level >= JSM_LEVEL_ORDER && j->key.ptr != NULL && updates(m, j->tube) &&
           !(model_is_ordered(m, j->tube) && j->group.len > 0);
}

static struct model_job *newer_job(const struct model *m, const struct model_job *j)
{
    bool is_ordered = model_is_ordered(m, j->tube);
    if (!model_may_be_superseded(m, j)) {
        return NULL;
    }
    struct model_job *twin = NULL;
    for (int tries = 0; tries < 2; tries++) {
        twin = find_waiting(m, j->tube, model_span(j->key_path), model_span(j->key), twin);
        if (twin != NULL && twin->is_current && twin->body_order > j->body_order) {
            return (is_ordered && twin->group.len > 0) || model_is_overdue(m, twin) ? NULL : twin;
        }
    }
    return NULL;
}

bool model_supersede_retry(struct model *m, struct model_job *j, uint64_t delay_ns)
{
    struct model_job *newer = newer_job(m, j);
    if (newer == NULL) {
        return false;
    }
    struct put both = {.tube = j->tube, .q = {.pri = j->pri, .ttr = j->ttr}, .delay_ns = delay_ns};
    count_unique(m, &both, CB_ACTION_SUPERSEDED);
    m->n_removed++;
    m->n_retries_superseded++;
    model_forget_job(m, j->id, false);
    model_delete_job(m, j);
    merge(m, &both, newer);
    model_settle(m, newer);
    newer->pri = both.q.pri;
    newer->ttr = both.q.ttr;
    make_due(m, newer, both.delay_ns);
    return true;
}

uint64_t model_put_scheduled(struct model *m, const struct cb_command *q)
{
    struct put p = {.tube = model_tube_make(m, q->tube), .q = *q};
    m->kept_tube = p.tube;
    put_unique(m, &p);
    m->kept_tube = NULL;
    model_tube_maybe_die(m, p.tube);
    return p.id;
}

/* ---- windows ---- */

static void put_deduplicated(struct model *m, struct put *p)
{
    const struct cb_policy_value *window = model_policy(m, p->tube, CB_POLICY_DEDUP_WINDOW);
    const struct model_resend *first = model_find_duplicate(m, p->conn, p->tube, p->q.body);
    if (first != NULL) {
        model_count(m, window, CB_ACTION_RESEND);
        p->source = *first;
        reply(m, p, first->id, false);
        return;
    }
    put_unique(m, p);
    if (window != NULL && p->has_job) {
        model_remember(m, (struct model_resend){.id = p->id}, p->tube, p->q.body);
    }
}

/* Returns the put that may be the resend of this late one, or NULL. */
static const struct model_resend *
find_early_resend(const struct model *m, const struct put *p, const struct cb_command *q)
{
    const struct model_recent *r = model_find_recent(m, p->tube, q);
    uint64_t window = model_policy(m, p->tube, CB_POLICY_RESEND_WINDOW)->n * CB_NS_PER_S;
    return r != NULL && r->conn_order != p->conn->order && r->put.at + q->left_ns > m->now &&
                   r->put.at + window > m->now
               ? &r->put
               : NULL;
}

static void put_resendable(struct model *m, struct put *p, const struct cb_command *q)
{
    bool may_be_late = q->op == CB_OP_PUT_LATE && m->level >= JSM_LEVEL_ORDER;
    p->conn->half_closed |= may_be_late;
    p->is_tracked = q->op != CB_OP_PUT;
    struct model_resend *first = model_find_resend(m, p->conn, q);
    bool has_room = fits(m, 1, q->body.len) && model_cap(m, p->tube, 1, q->body.len) == NULL &&
                    model_fits_namespace(m, model_span(p->tube->name), 1, q->body.len) &&
                    model_may_stand_by(m, q->body.len);
    struct model_resend r = {.is_tracked = true,
                             .pri = q->pri,
                             .delay = q->delay,
                             .ttr = q->ttr,
                             .conn = p->conn,
                             .request = p->request};
    bool is_first_alive = first == NULL || first->conn != NULL;
    const struct model_resend *resend =
        may_be_late && is_first_alive ? find_early_resend(m, p, q) : NULL;
    bool may_be_forgotten = may_be_late && is_first_alive && m->recent_after != 0 &&
                            m->recent_after + q->left_ns > m->now &&
                            model_find_recent(m, p->tube, q) == NULL;
    if ((resend != NULL || may_be_forgotten) && updates(m, p->tube)) {
        model_count(m, model_policy(m, p->tube, CB_POLICY_RESEND_WINDOW), CB_ACTION_RESEND);
        model_answer_plain(m, p->conn, p->request, JSM_OUT_OF_MEMORY);
        return;
    }
    if (resend != NULL && has_room) {
        model_stand_by_late(m, r, p->tube, q->body);
        model_report(m, MODEL_LATE_PUT_MATCHED, resend->id);
        reply(m, p, resend->id, false);
        return;
    }
    if (resend != NULL || may_be_forgotten) {
        put_deduplicated(m, p);
        model_report(m, MODEL_LATE_PUT_AT_LIMIT, p->id);
        return;
    }
    uint64_t first_order = first != NULL ? first->order : 0;
    if (first == NULL || (first->conn != NULL && (updates(m, p->tube) || !has_room))) {
        put_deduplicated(m, p);
    } else {
        if (first->conn == NULL) {
            model_count(m, model_policy(m, p->tube, CB_POLICY_RESEND_WINDOW), CB_ACTION_RESEND);
        } else {
            model_stand_by(m, first);
        }
        p->source = *first;
        reply(m, p, first->id, false);
        model_forget(m, first);
    }
    r.id = p->id;
    r.n_late = p->source.n_late;
    memcpy(r.late, p->source.late, sizeof(r.late));
    if (p->id != 0 && m->level >= JSM_LEVEL_ORDER) {
        first = first_order != 0 ? model_find_resend(m, p->conn, q) : NULL;
        if (first != NULL && first->order == first_order) {
            model_forget(m, first);
        }
        model_note_recent(m, r, q, first_order == 0);
    }
    if (p->id != 0 && p->is_tracked) {
        model_remember(m, r, p->tube, q->body);
    }
}

void model_put(struct model *m,
               struct model_conn *c,
               struct model_tube *t,
               uint64_t request,
               const struct cb_command *q)
{
    struct put p = {
        .conn = c, .tube = t, .request = request, .q = *q, .delay_ns = q->delay * CB_NS_PER_S};
    p.q.ttr = q->ttr == 0 ? 1 : q->ttr;
    if (c != NULL && m->short_of_space) {
        model_answer_plain(m, c, request, JSM_OUT_OF_MEMORY);
    } else if (c != NULL && model_policy(m, t, CB_POLICY_RESEND_WINDOW) != NULL) {
        put_resendable(m, &p, q);
    } else {
        put_deduplicated(m, &p);
    }
}
