/* A put: the limits and policies that can refuse or absorb it, and the job that it creates. */
#include "common/base/cb_math.h"
#include "node/jsm/jsm_internal.h"

bool jsm_is_within_limits(const struct jsm *m, uint64_t body_len)
{
    const struct jsm_limits *l = &m->limits;
    bool fits =
        l->bytes == 0 || (m->body_bytes <= l->bytes && body_len <= l->bytes - m->body_bytes);
    return fits && (l->jobs == 0 || m->jobs.len < l->jobs);
}

bool jsm_admit(struct jsm *m, uint64_t body_len)
{
    bool fits = !m->is_short_of_space && jsm_is_within_limits(m, body_len);
    m->puts_refused += !fits;
    return fits;
}

static bool is_tube_full(struct jsm_tube *t, uint64_t body_len)
{
    const struct cb_policy_value *jobs = cb_policy_get(t->policy, CB_POLICY_MAX_JOBS);
    const struct cb_policy_value *bytes = cb_policy_get(t->policy, CB_POLICY_MAX_BYTES);
    const struct cb_policy_value *reached = jobs != NULL && jsm_tube_n_jobs(t) >= jobs->n ? jobs
                                            : bytes != NULL && t->body_bytes + body_len > bytes->n
                                                ? bytes
                                                : NULL;
    if (reached != NULL) {
        jsm_policy_count(t->machine, reached, CB_ACTION_REFUSED);
    }
    return reached != NULL;
}

/* Replies, and returns the id; 0 if the put was refused. */
static uint64_t create_job(struct jsm_conn *c,
                           uint64_t request,
                           const struct cb_command *cmd,
                           struct cb_span unique_key)
{
    struct jsm_tube *t = c->used;
    struct jsm *m = t->machine;
    if (!jsm_admit(m, cmd->body.len) || is_tube_full(t, cmd->body.len)) {
        jsm_result(c, request, JSM_OUT_OF_MEMORY, 0, 0, NULL);
        return 0;
    }
    struct jsm_job *j = jsm_job_create(m, m->next_job_id++, t, jsm_body_create(m, cmd->body));
    j->pri = cmd->pri;
    j->delay = cmd->delay;
    j->ttr = cmd->ttr > 0 ? cmd->ttr : 1;
    j->created_ns = cb_excess(m->now_ns, cmd->age_ns);
    if (unique_key.len > 0) {
        jsm_extras_set(j, &(struct cb_extras){.unique_key = unique_key});
    }
    m->total_jobs++;
    t->total_jobs++;
    jsm_mark(m, &t->stored);
    jsm_result(c, request, JSM_INSERTED, j->id, 0, NULL);
    if (cmd->delay > 0) {
        jsm_job_to_delayed(j, jsm_seconds(cmd->delay));
    } else {
        jsm_job_to_ready(j);
        jsm_offer(j);
    }
    return j->id;
}

/* Replies, and returns the id of a new job; 0 if the put created none. */
static uint64_t put_unique(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_tube *t = c->used;
    uint8_t bytes[CB_SHA256_SIZE];
    struct cb_span key = jsm_unique_key(t, cmd->body, bytes);
    const struct jsm_job *twin = key.len > 0 ? jsm_unique_find(t, key) : NULL;
    /* An overdue job will never run, so it cannot stand in for this one. */
    if (twin == NULL || jsm_is_overdue(twin)) {
        return create_job(c, request, cmd, key);
    }
    jsm_policy_count(t->machine, cb_policy_get(t->policy, CB_POLICY_UNIQUE), CB_ACTION_DUPLICATE);
    jsm_expiry_renew(t, twin->id);
    jsm_result(c, request, JSM_INSERTED, twin->id, 0, NULL);
    return 0;
}

static void put_once(struct jsm_conn *c,
                     uint64_t request,
                     const struct cb_command *cmd,
                     const struct cb_policy_value *window)
{
    struct jsm *m = c->session->machine;
    uint8_t digest[CB_SHA256_SIZE];
    cb_sha256_labelled(cb_span(c->used->name, c->used->name_len), cmd->body, digest);
    uint64_t id = jsm_resend_find(m, digest, window->n * CB_NS_PER_S);
    if (id != 0) {
        jsm_policy_count(m, window, CB_ACTION_RESEND);
        jsm_result(c, request, JSM_INSERTED, id, 0, NULL);
        return;
    }
    /* A body that `unique` has absorbed never ran, so it must not block a later put. */
    id = put_unique(c, request, cmd);
    if (id != 0) {
        jsm_resend_remember(m, digest, window->n * CB_NS_PER_S, id);
    }
}

void jsm_put(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    const struct cb_policy_value *window = cb_policy_get(c->used->policy, CB_POLICY_DEDUP_WINDOW);
    jsm_conn_set_producer(c);
    /* While space is short the leader logs puts without their bodies, so none can be compared. */
    if (c->used->policy == NULL || c->session->machine->is_short_of_space) {
        (void)create_job(c, request, cmd, CB_SPAN_NULL);
    } else if (window != NULL) {
        put_once(c, request, cmd, window);
    } else {
        (void)put_unique(c, request, cmd);
    }
}
