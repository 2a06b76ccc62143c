/* A put: the limits and policies that can refuse or absorb it, and the job that it creates.
 * resend-window is asked first, then dedup-window, then unique. */
#include "node/jsm/jsm_put.h"

#include "common/base/cb_math.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_window.h"

/* ---- limits ---- */

static bool is_within(const struct jsm *m, uint64_t jobs, uint64_t bytes)
{
    const struct jsm_capacity *l = &m->limits;
    bool fits = l->bytes == 0 || (m->body_bytes <= l->bytes && bytes <= l->bytes - m->body_bytes);
    return fits && (l->jobs == 0 || jobs == 0 || m->jobs.len + jobs <= l->jobs);
}

bool jsm_is_within_capacity(const struct jsm *m, uint64_t body_len)
{
    return is_within(m, 1, body_len);
}

static bool admit(struct jsm *m, uint64_t jobs, uint64_t bytes)
{
    bool fits = !m->is_short_of_space && is_within(m, jobs, bytes);
    m->puts_refused += !fits;
    return fits;
}

bool jsm_admit(struct jsm *m, uint64_t body_len)
{
    return admit(m, 1, body_len);
}

/* Returns the tube's cap that would be exceeded, or NULL. */
static const struct cb_policy_value *
exceeded_cap(const struct jsm_tube *t, uint64_t jobs, uint64_t bytes)
{
    const struct cb_policy_value *max_jobs = cb_policy_get(t->policy, CB_POLICY_MAX_JOBS);
    const struct cb_policy_value *max_bytes = cb_policy_get(t->policy, CB_POLICY_MAX_BYTES);
    if (max_jobs != NULL && jobs > 0 && jsm_tube_n_jobs(t) + jobs > max_jobs->n) {
        return max_jobs;
    }
    return max_bytes != NULL && t->body_bytes + bytes > max_bytes->n ? max_bytes : NULL;
}

bool jsm_put_fits(const struct jsm *m, struct cb_span tube, uint64_t body_len)
{
    const struct jsm_tube empty = {.policy = cb_policies_match(&m->policies.set, tube)};
    const struct jsm_tube *t = jsm_tube_find(m, tube);
    return !m->is_short_of_space && is_within(m, 1, body_len) &&
           exceeded_cap(t != NULL ? t : &empty, 1, body_len) == NULL;
}

static bool exceeds_tubes(const struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    return t->catalog.root == NULL && jsm_has(m, JSM_RULE_TUBE_LIMIT_FOR_PUTS) &&
           jsm_exceeds(m, JSM_LIMIT_TUBES, m->n_kept_by[JSM_KEPT_BY_JOBS] + 1);
}

bool jsm_put_admit(struct jsm_put *p, uint64_t jobs, uint64_t bytes)
{
    struct jsm *m = p->tube->machine;
    if (p->conn == NULL || jobs + bytes == 0) {
        return true;
    }
    if (admit(m, jobs, bytes) && !exceeds_tubes(p->tube)) {
        const struct cb_policy_value *cap = exceeded_cap(p->tube, jobs, bytes);
        if (cap == NULL) {
            return true;
        }
        jsm_policy_count(m, cap, CB_ACTION_REFUSED);
    }
    jsm_result(p->conn, p->request, JSM_OUT_OF_MEMORY, 0, 0, NULL);
    return false;
}

/* ---- the job ---- */

void jsm_put_reply(struct jsm_put *p, uint64_t id)
{
    p->id = id;
    if (p->conn != NULL) {
        jsm_result(p->conn, p->request, JSM_INSERTED, id, p->is_tracked, NULL);
    }
}

void jsm_put_create(struct jsm_put *p)
{
    struct jsm_tube *t = p->tube;
    struct jsm *m = t->machine;
    struct jsm_job *j = jsm_job_create(m, m->next_job_id++, t, jsm_body_create(m, p->body));
    j->pri = p->pri;
    j->delay = (uint32_t)((p->delay_ns + CB_NS_PER_S - 1) / CB_NS_PER_S);
    j->ttr = p->ttr;
    j->created_ns = cb_excess(m->now_ns, p->age_ns);
    if (p->unique_key.len > 0 || p->group.len > 0) {
        jsm_extras_set(
            j, &(struct cb_extras){.unique_key = p->unique_key,
                                   .group = p->group,
                                   .place = p->group.len > 0 && p->delay_ns == 0 ? p->place : 0});
    }
    if (j->body_condition == CB_CONDITION_RETRYING) {
        jsm_activity_add_failure(t);
    } else if (j->body_condition == CB_CONDITION_FAILED) {
        m->activities.failures++; /* the body does not name the tube in which it ran */
    }
    m->total_jobs++;
    t->total_jobs++;
    jsm_namespace_count_job(t);
    jsm_mark(m, &t->stored);
    jsm_put_reply(p, j->id);
    jsm_make_due_in(j, p->delay_ns);
}

static void put_plain(struct jsm_put *p)
{
    if (jsm_put_admit(p, 1, p->body.len)) {
        jsm_put_create(p);
    }
}

/* ---- policies ---- */

static void put_unique(struct jsm_put *p)
{
    uint8_t key[CB_SHA256_SIZE];
    p->unique_key = jsm_unique_key(p->tube, p->body, key);
    uint8_t name[CB_GROUP_NAME_MAX];
    p->group = jsm_group_name(p->tube, p->body, name);
    const struct cb_policy_value *path = cb_policy_get(p->tube->policy, CB_POLICY_GROUP);
    if (path != NULL && p->group.len == 0) {
        jsm_policy_count(p->tube->machine, path, CB_ACTION_GROUP_MISSING);
    }
    if (!jsm_unique_put(p)) {
        put_plain(p);
    }
    p->unique_key = p->group = CB_SPAN_NULL;
}

static void put_deduplicated(struct jsm_put *p)
{
    struct jsm_tube *t = p->tube;
    struct jsm *m = t->machine;
    const struct cb_policy_value *window = cb_policy_get(t->policy, CB_POLICY_DEDUP_WINDOW);
    uint8_t digest[CB_SHA256_SIZE];
    if (window == NULL) {
        put_unique(p);
        return;
    }
    cb_sha256_labelled(cb_span(t->name, t->name_len), p->body, digest);
    struct jsm_remembered *r = cb_map_get(&m->windows.by_body, jsm_digest_slot(digest));
    /* The window may have changed since the first put. Both must cover this one. */
    if (r != NULL && memcmp(r->digest, digest, CB_SHA256_SIZE) == 0 &&
        jsm_remembered_is_valid(m, r) && m->now_ns - r->put_ns < window->n * CB_NS_PER_S &&
        jsm_remembered_absorbs(r, t, p->conn)) {
        jsm_policy_count(m, window, CB_ACTION_RESEND);
        p->late = jsm_remembered_late(r);
        jsm_put_reply(p, r->id);
        return;
    }
    put_unique(p);
    /* A body that `unique` has absorbed never runs, so it must not block a later put. */
    if (p->id != 0 && !p->is_absorbed) {
        r = cb_map_get(&m->windows.by_body, jsm_digest_slot(digest));
        if (r != NULL) {
            jsm_remembered_forget(m, r);
        }
        (void)jsm_remember(t, CB_POLICY_DEDUP_WINDOW, digest, p->id);
    }
}

/* A standby becomes a put after later ones, so it must not be able to replace their body. */
static bool may_stand_by(const struct jsm_put *p)
{
    const struct jsm_tube *t = p->tube;
    bool updates = cb_policy_get(t->policy, CB_POLICY_UNIQUE) != NULL &&
                   cb_policy_get(t->policy, CB_POLICY_ON_DUPLICATE) != NULL;
    return !updates && is_within(t->machine, 1, p->body.len) &&
           exceeded_cap(t, 1, p->body.len) == NULL;
}

/* Replies with the id of `first`, unless the put might be new work and cannot be kept. */
static bool
take_as_resend(struct jsm_put *p, const struct cb_command *cmd, struct jsm_tracked *first)
{
    struct jsm_tube *t = p->tube;
    struct jsm *m = t->machine;
    if (first->conn == NULL) {
        jsm_policy_count(m, cb_policy_get(t->policy, CB_POLICY_RESEND_WINDOW), CB_ACTION_RESEND);
    } else if (!may_stand_by(p) || !jsm_standby_create(first, t, cmd)) {
        return false;
    }
    p->late = jsm_remembered_late(&first->put);
    jsm_put_reply(p, first->put.id);
    jsm_remembered_forget(m, &first->put);
    return true;
}

static void put_resendable(struct jsm_put *p, const struct cb_command *cmd)
{
    uint8_t digest[CB_SHA256_SIZE];
    jsm_resend_digest(p->tube, cmd, digest);
    struct jsm_tracked *first = jsm_resend_find(p->conn, digest);
    /* An older proxy reports no receipt, so its crash would leave all of its puts in doubt. */
    p->is_tracked = cmd->op == CB_OP_PUT_TRACKED;
    if (first == NULL || !take_as_resend(p, cmd, first)) {
        put_deduplicated(p);
    }
    if (p->id != 0 && p->is_tracked) {
        jsm_resend_track(p->conn, p->request, &p->late, digest, p->id);
    }
}

static struct jsm_put put_of(struct jsm_tube *t, const struct cb_command *cmd)
{
    return (struct jsm_put){.tube = t,
                            .body = cmd->body,
                            .pri = cmd->pri,
                            .ttr = cmd->ttr > 0 ? cmd->ttr : 1,
                            .delay_ns = jsm_seconds(cmd->delay),
                            .age_ns = cmd->age_ns};
}

void jsm_put(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_put p = put_of(c->used, cmd);
    p.conn = c;
    p.request = request;
    jsm_conn_set_producer(c);
    jsm_resend_received(c, cmd->position);
    /* While space is short the leader logs puts without their bodies, so none can be compared. */
    if (p.tube->policy == NULL || p.tube->machine->is_short_of_space) {
        put_plain(&p);
    } else if (cb_policy_get(p.tube->policy, CB_POLICY_RESEND_WINDOW) != NULL) {
        put_resendable(&p, cmd);
    } else {
        put_deduplicated(&p);
    }
}

static uint64_t put_without_client(struct jsm *m,
                                   const struct cb_command *cmd,
                                   uint64_t place,
                                   void (*put)(struct jsm_put *p))
{
    struct jsm_put p = put_of(jsm_tube_get_or_make(m, cmd->tube), cmd);
    p.place = place;
    p.tube->n_using++; /* as a connection would, so that the tube outlives a superseded job */
    put(&p);
    p.tube->n_using--;
    jsm_tube_end_if_unused(p.tube);
    return p.id;
}

void jsm_put_acknowledged(struct jsm *m, const struct cb_command *cmd, uint64_t seq)
{
    (void)put_without_client(m, cmd, seq, put_deduplicated);
}

uint64_t jsm_put_scheduled(struct jsm *m, const struct cb_command *cmd)
{
    return put_without_client(m, cmd, 0, put_unique);
}
