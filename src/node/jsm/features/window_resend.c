/* resend-window: which earlier put a new one may repeat.
 *
 * A put is open from its reply until the proxy reports that reply's fate. Receipt makes the state
 * machine forget the put, and a failed connection leaves it in doubt. A resend can overtake the
 * report, so an open put is a candidate too once its connection shows signs of a failure. */
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/window.h"

/* A resend is matched with the most doubtful of its candidates. */
enum doubt {
    DOUBT_NONE,
    DOUBT_DETACHED,    /* the proxy may have crashed */
    DOUBT_HALF_CLOSED, /* the client may have closed its socket */
    DOUBT_FAILED,
};

/* ---- candidates: a heap for each digest ---- */

static struct jsm_tracked *tracked_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, struct jsm_tracked, node);
}

static bool candidate_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_tracked *x = tracked_of(a);
    const struct jsm_tracked *y = tracked_of(b);
    return x->doubt != y->doubt ? x->doubt > y->doubt : x->put.seq < y->put.seq;
}

static void set_doubt(struct jsm *m, struct jsm_tracked *t, enum doubt doubt)
{
    if (t->doubt == doubt) {
        return;
    }
    uint64_t slot = jsm_digest_slot(t->put.digest);
    struct cb_heap *heap = cb_map_get(&m->windows->candidates, slot);
    if (heap == NULL) {
        heap = cb_account_malloc(&m->memory.windows, sizeof(*heap));
        cb_heap_init(heap, candidate_less, &m->memory.windows);
        cb_map_put(&m->windows->candidates, slot, heap);
    }
    if (t->doubt != DOUBT_NONE) {
        cb_heap_remove(heap, &t->node);
    }
    t->doubt = (uint8_t)doubt;
    if (doubt != DOUBT_NONE) {
        cb_heap_node_init(&t->node);
        cb_heap_insert(heap, &t->node);
    } else if (heap->len == 0) {
        cb_heap_fini(heap);
        cb_account_free(&m->memory.windows, cb_map_remove(&m->windows->candidates, slot),
                        sizeof(*heap));
    }
}

static enum doubt doubt_of(const struct jsm_conn *c)
{
    if (c == NULL) {
        return DOUBT_FAILED;
    }
    if (c->is_half_closed) {
        return DOUBT_HALF_CLOSED;
    }
    return c->session->is_detached ? DOUBT_DETACHED : DOUBT_NONE;
}

static void update_doubt(struct jsm *m, struct jsm_tracked *t)
{
    set_doubt(m, t, t->has_arrived ? DOUBT_NONE : doubt_of(t->conn));
}

static void
compute_digest(struct cb_span tube, const struct cb_command *put, uint8_t digest[CB_SHA256_SIZE])
{
    enum { NUMBERS_SIZE = 3 * sizeof(uint32_t) };
    uint8_t label[NUMBERS_SIZE + CB_TUBE_NAME_MAX];
    cb_store_le(label, put->pri, sizeof(uint32_t));
    cb_store_le(label + sizeof(uint32_t), put->delay, sizeof(uint32_t));
    cb_store_le(label + 2 * sizeof(uint32_t), put->ttr, sizeof(uint32_t));
    memcpy(label + NUMBERS_SIZE, tube.ptr, tube.len);
    cb_sha256_labelled(cb_span(label, NUMBERS_SIZE + tube.len), put->body, digest);
}

/* The put of `c` proves that its own connection and its own proxy are alive. */
static bool may_have_failed(const struct jsm_tracked *t, const struct jsm_conn *c)
{
    return t->conn != c && (t->doubt != DOUBT_DETACHED || t->conn->session != c->session);
}

/* Returns the most doubtful valid candidate with this digest, or NULL. */
static struct jsm_tracked *find_candidate(struct jsm *m, const uint8_t digest[CB_SHA256_SIZE])
{
    enum { STALE_MAX = 256 }; /* limits the work of one put; purging removes the others */
    for (unsigned n = 0; n < STALE_MAX; n++) {
        const struct cb_heap *heap = cb_map_get(&m->windows->candidates, jsm_digest_slot(digest));
        if (heap == NULL) {
            return NULL;
        }
        struct jsm_tracked *t = tracked_of(cb_heap_top(heap));
        if (jsm_remembered_is_valid(m, &t->put)) {
            return memcmp(t->put.digest, digest, CB_SHA256_SIZE) == 0 ? t : NULL;
        }
        jsm_remembered_forget(m, &t->put);
    }
    return NULL;
}

static struct jsm_tracked *find_first(const struct jsm_conn *c,
                                      const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm_tracked *t = find_candidate(c->session->machine, digest);
    bool matches =
        t != NULL && may_have_failed(t, c) && jsm_remembered_absorbs(&t->put, c->used, c);
    return matches ? t : NULL;
}

void jsm_resend_use_up(struct jsm *m, const struct cb_command *put)
{
    uint8_t digest[CB_SHA256_SIZE];
    compute_digest(put->tube, put, digest);
    struct jsm_tracked *first = find_candidate(m, digest);
    if (first != NULL) {
        jsm_remembered_forget(m, &first->put);
    }
}

static bool stands_by(const struct jsm_put *p, struct jsm_conn *c, uint64_t request)
{
    return jsm_job_fits(p->tube->machine, jsm_tube_name(p->tube), p->body.len) &&
           jsm_standby_create(p, c, request);
}

/* Returns true if it has replied, because an equal put may have come while this one was late. */
static bool absorb_late(struct jsm_put *p, const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm *m = p->tube->machine;
    const struct jsm_recent *resend = jsm_recent_find(m, digest);
    const struct cb_policy_value *window = cb_policy_get(p->tube->policy, CB_POLICY_RESEND_WINDOW);
    uint64_t late_ns = cb_min(p->command->left_ns, window->n * CB_NS_PER_S);
    /* If its resend may be forgotten, it runs and absorbs nothing. */
    p->is_late = resend == NULL
                     ? jsm_recent_has_gap(m, p->command->left_ns)
                     : resend->conn_seq != p->conn->seq && m->now_ns - resend->put_ns < late_ns;
    /* It could replace a newer body whose put was acknowledged, now or as a standby. */
    if (p->is_late && cb_policy_updates(p->tube->policy)) {
        jsm_policy_count(m, window, CB_ACTION_RESEND);
        jsm_reply(p->conn, p->request, JSM_OUT_OF_MEMORY);
        return true;
    }
    if (!p->is_late || resend == NULL || !stands_by(p, p->conn, p->request)) {
        return false;
    }
    jsm_put_reply(p, resend->id);
    return true;
}

bool jsm_resend_absorb(struct jsm_put *p,
                       uint8_t digest[CB_SHA256_SIZE],
                       struct jsm_slow_workers *slow)
{
    struct jsm_tube *t = p->tube;
    struct jsm *m = t->machine;
    bool may_be_late = p->command->op == CB_OP_PUT_LATE && jsm_has(m, JSM_RULE_LATE_REPORTS);
    if (may_be_late && !p->conn->is_half_closed) {
        jsm_conn_half_close(p->conn); /* its resend may come before the proxy reports that */
    }
    /* An older proxy reports no receipt, so its crash would leave all of its puts in doubt. */
    p->awaits_receipt = p->command->op != CB_OP_PUT;
    compute_digest(jsm_tube_name(t), p->command, digest);
    struct jsm_tracked *first = find_first(p->conn, digest);
    /* A put that has not failed yet may be the resend, and this one its original. */
    if (may_be_late && (first == NULL || first->conn != NULL) && absorb_late(p, digest)) {
        return true;
    }
    if (first == NULL || p->is_late) {
        return false;
    }
    p->is_resend = true;
    p->first_seq = first->put.seq;
    if (first->conn == NULL) {
        jsm_policy_count(m, cb_policy_get(t->policy, CB_POLICY_RESEND_WINDOW), CB_ACTION_RESEND);
    } else if (cb_policy_updates(t->policy) || !stands_by(p, first->conn, first->request)) {
        /* It might be new work, and cannot be kept. Under on-duplicate=update a standby could
         * become a job after a newer body of its key has run. */
        return false;
    }
    *slow = jsm_remembered_slow(&first->put);
    jsm_put_reply(p, first->put.id);
    jsm_remembered_forget(m, &first->put);
    return true;
}

/* ---- a connection's open puts, oldest first ---- */

static struct jsm_tracked *first_open(const struct jsm_conn *c)
{
    struct cb_list *first = cb_list_first(&c->open_puts);
    return first != NULL ? CB_CONTAINER(first, struct jsm_tracked, link) : NULL;
}

static void set_conn(struct jsm *m, struct jsm_tracked *t, struct jsm_conn *c)
{
    if (t->conn != NULL) {
        cb_list_remove(&t->link);
        m->windows->n_open--;
        jsm_recent_remove_open(m, t);
    }
    t->conn = c;
    if (c != NULL) {
        cb_list_push_back(&c->open_puts, &t->link);
        m->windows->n_open++;
        jsm_recent_add_open(m, t);
    }
}

void jsm_tracked_unlink(struct jsm *m, struct jsm_tracked *t)
{
    set_doubt(m, t, DOUBT_NONE);
    set_conn(m, t, NULL);
}

/* A resend that had to run at once leaves the first put, which would absorb another one later. */
static void use_up_first(const struct jsm_put *p, const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm_tracked *first = find_first(p->conn, digest);
    if (first != NULL && first->put.seq == p->first_seq) {
        jsm_remembered_forget(p->tube->machine, &first->put);
    }
}

void jsm_resend_track(const struct jsm_put *p,
                      const uint8_t digest[CB_SHA256_SIZE],
                      const struct jsm_slow_workers *slow)
{
    struct jsm_conn *c = p->conn;
    struct jsm *m = c->session->machine;
    if (p->id == 0 || p->is_late) {
        return; /* a late put may have had its resend */
    }
    if (p->is_resend && jsm_has(m, JSM_RULE_RESEND_USES_UP_PUT)) {
        use_up_first(p, digest);
    }
    if (jsm_has(m, JSM_RULE_LATE_REPORTS)) {
        jsm_recent_note(p, digest);
    }
    if (!p->awaits_receipt) {
        return;
    }
    if (first_open(c) != NULL && jsm_exceeds(m, JSM_LIMIT_OPEN_PUTS, m->windows->n_open + 1)) {
        jsm_remembered_evict(m, &first_open(c)->put);
    }
    struct jsm_remembered *r = jsm_remember(c->used, CB_POLICY_RESEND_WINDOW, digest, p->id);
    struct jsm_tracked *t = CB_CONTAINER(r, struct jsm_tracked, put);
    jsm_remembered_inherit(m, r, slow);
    t->request = p->request;
    set_conn(m, t, c);
    update_doubt(m, t);
}

void jsm_resend_received(struct jsm_conn *c, uint64_t position)
{
    struct jsm_tracked *t;
    while ((t = first_open(c)) != NULL && t->request < position) {
        jsm_remembered_forget(c->session->machine, &t->put);
    }
    jsm_standbys_release(c, position);
}

void jsm_resend_arrived(struct jsm_conn *c, uint64_t position)
{
    struct jsm *m = c->session->machine;
    if (!jsm_has(m, JSM_RULE_LATE_REPORTS)) {
        return;
    }
    CB_LIST_FOREACH(it, &c->open_puts)
    {
        struct jsm_tracked *t = CB_CONTAINER(it, struct jsm_tracked, link);
        if (t->request < position && !t->has_arrived) {
            t->has_arrived = true;
            update_doubt(m, t);
            jsm_mark(m, &t->put.stored);
        }
    }
    jsm_standbys_release(c, position);
}

/* Returns true if an equal put came while this one showed no sign of a failure, and may have been
 * its resend. Another proxy can be any number of resends ahead. The put's own proxy keeps its
 * reports in order, so it is at most one ahead, and the puts of its session fail together. */
static bool take_resend(const struct jsm_tracked *t, enum jsm_doubt_source source)
{
    struct jsm *m = t->conn->session->machine;
    struct jsm_recent *r = jsm_recent_find(m, t->put.digest);
    if (r == NULL || r->seq < t->put.seq) {
        return false;
    }
    if (r->session != t->conn->session->id) {
        return true;
    }
    if (!r->is_unmatched || r->conn_seq == t->conn->seq || source == JSM_DOUBT_SESSION_ENDED) {
        return false;
    }
    r->is_unmatched = false;
    jsm_mark(m, &r->stored);
    return true;
}

void jsm_resend_doubt(struct jsm_conn *c, enum jsm_doubt_source source)
{
    struct jsm *m = c->session->machine;
    bool is_unreported = source == JSM_DOUBT_SESSION_ENDED;
    struct jsm_tracked *t;
    while ((t = first_open(c)) != NULL) {
        if ((is_unreported && t->has_arrived) || take_resend(t, source)) {
            jsm_remembered_forget(m, &t->put);
            continue;
        }
        t->has_arrived = false;
        set_conn(m, t, NULL);
        update_doubt(m, t);
        jsm_mark(m, &t->put.stored);
    }
    if (is_unreported) {
        jsm_standbys_release_late(c); /* their replies may have arrived */
    }
    jsm_standbys_drop(c);
}

void jsm_resend_review(struct jsm_conn *c)
{
    CB_LIST_FOREACH(it, &c->open_puts)
    {
        update_doubt(c->session->machine, CB_CONTAINER(it, struct jsm_tracked, link));
    }
    if (doubt_of(c) != DOUBT_NONE) {
        return;
    }
    /* The proxy is back. Unless it reports a failure, the client is still connected. */
    if (jsm_has(c->session->machine, JSM_RULE_STANDBY_GRACE)) {
        jsm_standbys_release_soon(c);
    } else {
        jsm_standbys_release(c, UINT64_MAX);
    }
}

/* ---- records ---- */

void jsm_tracked_encode(const struct jsm_tracked *t, struct cb_buf *out)
{
    jsm_request_encode(t->conn, t->request, t->has_arrived, out);
}

bool jsm_tracked_load(struct jsm_load *l, struct jsm_tracked *t)
{
    struct jsm_conn *c = jsm_request_load(l, &t->request, &t->has_arrived);
    set_conn(l->m, t, c);
    update_doubt(l->m, t);
    return !l->r.failed;
}
