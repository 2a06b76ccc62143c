/* The puts that dedup-window and resend-window remember: one array, searched each time. */
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/model_work.h"

static void free_put(const struct model_resend *r)
{
    cb_free(r->tube.ptr);
    cb_free(r->body.ptr);
}

static void drop_standby(struct model *m, uint32_t i)
{
    free_put(&m->standbys[i].put);
    TAKE_OUT(m->standbys, m->n_standbys, i);
}

static void drop_recent(struct model *m, uint32_t i)
{
    free_put(&m->recent[i].put);
    TAKE_OUT(m->recent, m->n_recent, i);
}

static bool equals_open_put(const struct model *m, const struct model_resend *put)
{
    for (uint32_t i = 0; i < m->n_resends; i++) {
        const struct model_resend *r = &m->resends[i];
        if (r->conn != NULL && r->pri == put->pri && r->delay == put->delay && r->ttr == put->ttr &&
            cb_span_eq(model_span(r->tube), model_span(put->tube)) &&
            cb_span_eq(model_span(r->body), model_span(put->body))) {
            return true;
        }
    }
    return false;
}

static void drop_retained(struct model *m)
{
    for (uint32_t i = m->n_recent; i-- > 0;) {
        if (m->recent[i].is_retained && !equals_open_put(m, &m->recent[i].put)) {
            drop_recent(m, i);
        }
    }
}

void model_forget(struct model *m, const struct model_resend *r)
{
    uint32_t i = (uint32_t)(r - m->resends);
    free_put(r);
    TAKE_OUT(m->resends, m->n_resends, i);
    drop_retained(m);
}

void model_windows_fini(struct model *m)
{
    while (m->n_resends > 0) {
        model_forget(m, &m->resends[m->n_resends - 1]);
    }
    while (m->n_standbys > 0) {
        drop_standby(m, 0);
    }
    while (m->n_recent > 0) {
        drop_recent(m, 0);
    }
    cb_free(m->recent);
    cb_free(m->resends);
    cb_free(m->standbys);
}

static enum cb_policy_key key_of(const struct model_resend *r)
{
    return r->is_tracked ? CB_POLICY_RESEND_WINDOW : CB_POLICY_DEDUP_WINDOW;
}

static bool has_body(const struct model_resend *r, const struct model_tube *t, struct cb_span body)
{
    return cb_span_eq(model_span(r->tube), model_span(t->name)) &&
           cb_span_eq(model_span(r->body), body);
}

/* ---- the limits ---- */

static bool is_valid(const struct model *m, const struct model_resend *r)
{
    return m->now < r->until && !r->is_closed;
}

static void evict(struct model *m, const struct model_resend *r)
{
    const struct cb_policy_value *cause = model_policy_in(&m->policies, r->tube, key_of(r));
    if (r->window != 0 && is_valid(m, r) && cause != NULL) {
        model_count(m, cause, CB_ACTION_FORGOTTEN);
    }
    model_forget(m, r);
}

static const struct model_resend *first_to_end(const struct model *m)
{
    const struct model_resend *first = &m->resends[0];
    for (uint32_t i = 1; i < m->n_resends; i++) {
        first = m->resends[i].until < first->until ? &m->resends[i] : first;
    }
    return first;
}

static uint64_t window_size(const struct model *m, uint64_t window)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < m->n_resends; i++) {
        n += m->resends[i].window == window;
    }
    return n;
}

/* Returns the oldest put of the largest of the windows that are closed, or else of those of the
 * largest namespace. */
static const struct model_resend *oldest_of_largest(const struct model *m)
{
    const struct model_tube *largest = model_most_remembered(m);
    const struct model_resend *best = NULL;
    uint64_t best_size = 0;
    for (uint32_t i = 0; i < m->n_resends; i++) {
        const struct model_resend *r = &m->resends[i];
        if ((i > 0 && r->window == m->resends[i - 1].window) ||
            (best != NULL && r->is_closed < best->is_closed) ||
            (m->level >= JSM_LEVEL_ORDER && !r->is_closed && model_share_of(m, r) != largest)) {
            continue;
        }
        uint64_t size = window_size(m, r->window);
        if (best == NULL || r->is_closed > best->is_closed || size > best_size ||
            (size == best_size && r->window < best->window)) {
            best = r;
            best_size = size;
        }
    }
    CB_ASSERT(best != NULL);
    return best;
}

static void evict_one(struct model *m)
{
    const struct model_resend *first = first_to_end(m);
    evict(m,
          m->level < JSM_LEVEL_RECEIPTS || first->until <= m->now ? first : oldest_of_largest(m));
}

/* Returns false if there is none to give up. */
static bool retire_recent(struct model *m)
{
    uint32_t i = 0;
    while (i < m->n_recent && m->recent[i].is_retained) {
        i++;
    }
    if (i == m->n_recent || (m->now < m->recent[i].put.at + 600 * CB_NS_PER_S &&
                             !model_exceeds(m, JSM_LIMIT_REMEMBERED,
                                            cb_max(m->n_resends + m->n_recent, 4 * m->n_recent)))) {
        return false;
    }
    m->recent_after = m->recent[i].put.at;
    m->recent[i].is_retained = true;
    drop_retained(m);
    return true;
}

void model_purge_windows(struct model *m)
{
    uint32_t retired = 0;
    while (retired < m->steps_max && retire_recent(m)) {
        retired++;
    }
    for (uint32_t step = 0; step < m->steps_max; step++) {
        bool has_invalid = false;
        for (uint32_t i = 0; i < m->n_resends; i++) {
            has_invalid |= !is_valid(m, &m->resends[i]);
        }
        if (!has_invalid && !model_exceeds(m, JSM_LIMIT_REMEMBERED, m->n_resends)) {
            return;
        }
        evict_one(m);
    }
}

static void make_room(struct model *m, const struct model_resend *r)
{
    const struct model_resend *own = NULL;
    uint64_t n_open = 0;
    for (uint32_t i = m->n_resends; i-- > 0;) {
        n_open += m->resends[i].conn != NULL;
        own = r->conn != NULL && m->resends[i].conn == r->conn ? &m->resends[i] : own;
    }
    if (own != NULL && model_exceeds(m, JSM_LIMIT_OPEN_PUTS, n_open + 1)) {
        evict(m, own);
    }
    if (model_exceeds(m, JSM_LIMIT_REMEMBERED, m->n_resends + 1)) {
        evict_one(m);
    }
}

static uint64_t window_of(struct model *m, const struct model_resend *r)
{
    for (uint32_t i = 0; i < m->n_resends; i++) {
        const struct model_resend *other = &m->resends[i];
        if (other->window != 0 && !other->is_closed && other->is_tracked == r->is_tracked &&
            cb_span_eq(model_span(other->tube), model_span(r->tube))) {
            return other->window;
        }
    }
    return ++m->last_order;
}

void model_remember(struct model *m,
                    struct model_resend r,
                    const struct model_tube *t,
                    struct cb_span body)
{
    for (uint32_t i = m->n_resends; i-- > 0;) {
        if (!r.is_tracked && !m->resends[i].is_tracked && has_body(&m->resends[i], t, body)) {
            model_forget(m, &m->resends[i]);
        }
    }
    make_room(m, &r);
    r.tube = model_copy(model_span(t->name));
    r.body = model_copy(body);
    r.at = m->now;
    r.order = ++m->last_order;
    r.until = m->now + model_policy(m, t, key_of(&r))->n * CB_NS_PER_S;
    r.window = m->level < JSM_LEVEL_RECEIPTS ? 0 : window_of(m, &r);
    PUSH(m->resends, m->n_resends, r);
}

/* ---- matching ---- */

static bool is_late(const struct model_resend *r, const struct model_conn *c)
{
    for (uint32_t i = 0; i < r->n_late; i++) {
        if (r->late[i] == c->order) {
            return true;
        }
    }
    return false;
}

static bool absorbs(const struct model *m,
                    const struct model_resend *r,
                    const struct model_conn *c,
                    const struct model_tube *t)
{
    const struct model_job *j = model_job(m, r->id);
    bool has_failed = j != NULL && (j->tube != t || j->state == CB_STATE_BURIED);
    bool is_own = c != NULL &&
                  ((j != NULL && j->state == CB_STATE_RESERVED && j->holder == c) || is_late(r, c));
    return m->level < JSM_LEVEL_RECEIPTS || !(has_failed || is_own);
}

struct model_resend *model_find_duplicate(struct model *m,
                                          const struct model_conn *c,
                                          const struct model_tube *t,
                                          struct cb_span body)
{
    const struct cb_policy_value *window = model_policy(m, t, CB_POLICY_DEDUP_WINDOW);
    for (uint32_t i = 0; window != NULL && i < m->n_resends; i++) {
        struct model_resend *r = &m->resends[i];
        if (!r->is_tracked && has_body(r, t, body) && absorbs(m, r, c, t) && is_valid(m, r) &&
            m->now < r->at + window->n * CB_NS_PER_S) {
            return r;
        }
    }
    return NULL;
}

static unsigned doubt_of(const struct model_resend *r)
{
    const struct model_conn *c = r->conn;
    return c == NULL ? 3 : r->has_arrived ? 0 : c->half_closed ? 2 : c->session->detached;
}

static bool is_equal(const struct model_resend *r, struct cb_span tube, const struct cb_command *q)
{
    return r->pri == q->pri && r->delay == q->delay && r->ttr == q->ttr &&
           cb_span_eq(model_span(r->body), q->body) && cb_span_eq(model_span(r->tube), tube);
}

static struct model_recent *
find_recent(const struct model *m, struct cb_span tube, const struct cb_command *q)
{
    for (uint32_t i = 0; i < m->n_recent; i++) {
        if (is_equal(&m->recent[i].put, tube, q)) {
            return &m->recent[i];
        }
    }
    return NULL;
}

struct model_recent *
model_find_recent(const struct model *m, const struct model_tube *t, const struct cb_command *q)
{
    return find_recent(m, model_span(t->name), q);
}

void model_note_recent(struct model *m,
                       struct model_resend put,
                       const struct cb_command *q,
                       bool is_unmatched)
{
    const struct model_conn *c = put.conn;
    const struct model_recent *earlier = model_find_recent(m, c->used, q);
    if (earlier != NULL) {
        is_unmatched |= m->level >= JSM_LEVEL_MOVE && earlier->is_unmatched &&
                        equals_open_put(m, &earlier->put);
        drop_recent(m, (uint32_t)(earlier - m->recent));
    }
    put.conn = NULL;
    put.tube = model_copy(model_span(c->used->name));
    put.body = model_copy(q->body);
    put.at = m->now;
    put.order = ++m->last_order;
    PUSH(m->recent, m->n_recent,
         ((struct model_recent){put, c->session->id, c->order, is_unmatched, false}));
}

static struct model_resend *
most_doubtful(struct model *m, struct cb_span tube, const struct cb_command *q)
{
    struct model_resend *best = NULL;
    for (uint32_t i = 0; i < m->n_resends; i++) {
        struct model_resend *r = &m->resends[i];
        if (r->is_tracked && is_equal(r, tube, q) &&
            doubt_of(r) > (best != NULL ? doubt_of(best) : 0)) {
            best = r;
        }
    }
    if (best != NULL && !is_valid(m, best)) {
        model_forget(m, best);
        return most_doubtful(m, tube, q);
    }
    return best;
}

struct model_resend *
model_find_resend(struct model *m, const struct model_conn *c, const struct cb_command *q)
{
    struct model_resend *best = most_doubtful(m, model_span(c->used->name), q);
    if (best == NULL || best->conn == c ||
        (doubt_of(best) == 1 && best->conn->session == c->session)) {
        return NULL;
    }
    return absorbs(m, best, c, c->used) ? best : NULL;
}

/* ---- forgetting ---- */

void model_forget_job(struct model *m, uint64_t id, bool only_dedup)
{
    for (uint32_t i = m->n_resends; m->level >= JSM_LEVEL_RECEIPTS && i-- > 0;) {
        if (m->resends[i].id == id && !(only_dedup && m->resends[i].is_tracked)) {
            model_forget(m, &m->resends[i]);
        }
    }
}

void model_note_taken(struct model *m, const struct model_job *j)
{
    for (uint32_t i = m->n_resends; m->level >= JSM_LEVEL_RECEIPTS && i-- > 0;) {
        struct model_resend *r = &m->resends[i];
        if (r->id != j->id || is_late(r, j->holder)) {
            continue;
        }
        if (r->n_late == sizeof(r->late) / sizeof(r->late[0])) {
            model_forget(m, r);
        } else {
            r->late[r->n_late++] = j->holder->order;
        }
    }
}

static bool loses_dedup_window(const struct cb_policies *from,
                               const struct cb_policies *to,
                               const struct cb_policies *patterns)
{
    for (uint32_t i = 0; i < patterns->n; i++) {
        struct cb_span name = patterns->all[i].pattern;
        if (cb_policy_get(cb_policies_match(from, name), CB_POLICY_DEDUP_WINDOW) != NULL &&
            cb_policy_get(cb_policies_match(to, name), CB_POLICY_DEDUP_WINDOW) == NULL) {
            return true;
        }
    }
    return false;
}

void model_forget_removed_windows(struct model *m, const struct cb_policies *before)
{
    /* The tube of an old put is not stored, so all of them go when any tube loses the key. */
    bool drops_old = loses_dedup_window(before, &m->policies, before) ||
                     loses_dedup_window(before, &m->policies, &m->policies);
    for (uint32_t i = m->n_resends; m->level >= JSM_LEVEL_RECEIPTS && i-- > 0;) {
        struct model_resend *r = &m->resends[i];
        r->is_closed |=
            r->window == 0 ? drops_old : model_policy_in(&m->policies, r->tube, key_of(r)) == NULL;
    }
}

/* ---- the fate of replies ---- */

bool model_may_stand_by(const struct model *m, uint64_t body_len)
{
    for (uint32_t i = 0; i < m->n_standbys; i++) {
        body_len += m->standbys[i].put.body.len;
    }
    return !model_exceeds(m, JSM_LIMIT_STANDBYS, m->n_standbys + 1) &&
           !model_exceeds(m, JSM_LIMIT_STANDBY_BYTES, body_len);
}

void model_stand_by(struct model *m, struct model_resend *first)
{
    struct model_standby s = {.put = *first, .order = ++m->last_order};
    s.put.until = m->now + 600 * CB_NS_PER_S;
    first->tube = first->body = (struct model_bytes){0};
    PUSH(m->standbys, m->n_standbys, s);
    m->n_standbys_kept++;
}

void model_stand_by_late(struct model *m,
                         struct model_resend put,
                         const struct model_tube *t,
                         struct cb_span body)
{
    put.tube = model_copy(model_span(t->name));
    put.body = model_copy(body);
    model_stand_by(m, &put);
    m->standbys[m->n_standbys - 1].is_late = true;
    m->n_late_puts++;
}

static struct cb_command command_of(const struct model_resend *r)
{
    return (struct cb_command){
        .pri = r->pri, .delay = r->delay, .ttr = r->ttr, .body = model_span(r->body)};
}

static void release_standby(struct model *m, struct model_standby *s)
{
    const struct cb_command q = command_of(&s->put);
    struct model_resend *first =
        s->is_late && s->put.conn != NULL ? most_doubtful(m, model_span(s->put.tube), &q) : NULL;
    if (first != NULL) {
        model_forget(m, first);
    }
    s->put.conn = NULL;
    s->put.until = m->now;
}

void model_run_standby(struct model *m, struct model_standby *s)
{
    release_standby(m, s);
    const struct cb_command q = command_of(&s->put);
    struct model_tube *t = model_tube_make(m, model_span(s->put.tube));
    m->n_standbys_run++;
    m->kept_tube = t;
    uint64_t last_id = m->last_id;
    model_put(m, NULL, t, s->order, &q);
    if (s->is_late && m->last_id > last_id) {
        model_report(m, MODEL_LATE_PUT_RELEASED, m->last_id);
    }
    m->kept_tube = NULL;
    model_tube_maybe_die(m, t);
    drop_standby(m, (uint32_t)(s - m->standbys));
}

static void release_standbys(struct model *m, const struct model_conn *c, uint64_t position)
{
    for (uint32_t i = 0; i < m->n_standbys; i++) {
        struct model_resend *put = &m->standbys[i].put;
        if (put->conn == c && put->request < position) {
            release_standby(m, &m->standbys[i]);
        }
    }
}

void model_received(struct model *m, const struct model_conn *c, uint64_t position)
{
    for (uint32_t i = m->n_resends; i-- > 0;) {
        if (m->resends[i].conn == c && m->resends[i].request < position) {
            model_forget(m, &m->resends[i]);
        }
    }
    release_standbys(m, c, position);
}

void model_release_late(struct model *m, const struct model_conn *c)
{
    for (uint32_t i = 0; i < m->n_standbys; i++) {
        struct model_resend *put = &m->standbys[i].put;
        if (put->conn == c && m->standbys[i].is_late) {
            release_standby(m, &m->standbys[i]);
        }
    }
}

void model_arrived(struct model *m, const struct model_conn *c, uint64_t position)
{
    if (m->level < JSM_LEVEL_ORDER) {
        return;
    }
    for (uint32_t i = 0; i < m->n_resends; i++) {
        m->resends[i].has_arrived |= m->resends[i].conn == c && m->resends[i].request < position;
    }
    release_standbys(m, c, position);
}

static bool was_resent(struct model *m, const struct model_resend *r, bool has_session_ended)
{
    const struct cb_command q = command_of(r);
    struct model_recent *later = find_recent(m, model_span(r->tube), &q);
    if (later == NULL || later->put.order < r->order) {
        return false;
    }
    bool is_own = later->session == r->conn->session->id;
    bool takes =
        is_own && later->is_unmatched && !has_session_ended && later->conn_order != r->conn->order;
    later->is_unmatched &= !takes;
    return takes || !is_own;
}

void model_doubt(struct model *m, const struct model_conn *c, bool has_session_ended)
{
    for (uint32_t i = 0; i < m->n_resends; i++) {
        struct model_resend *r = &m->resends[i];
        if (r->conn != c) {
            continue;
        }
        if ((has_session_ended && r->has_arrived) || was_resent(m, r, has_session_ended)) {
            model_forget(m, &m->resends[i--]);
        } else {
            r->conn = NULL;
        }
    }
    drop_retained(m);
    if (has_session_ended) {
        model_release_late(m, c);
    }
    for (uint32_t i = m->n_standbys; i-- > 0;) {
        const struct model_resend *put = &m->standbys[i].put;
        if (put->conn != c) {
            continue;
        }
        const struct cb_policy_value *window =
            model_policy_in(&m->policies, put->tube, CB_POLICY_RESEND_WINDOW);
        if (window != NULL) {
            model_count(m, window, CB_ACTION_RESEND);
        }
        drop_standby(m, i);
    }
}

void model_reattached(struct model *m, const struct model_session *s)
{
    for (uint32_t i = 0; i < m->n_standbys; i++) {
        struct model_resend *put = &m->standbys[i].put;
        if (put->conn == NULL || put->conn->session != s || put->conn->half_closed) {
            continue;
        }
        if (m->level >= JSM_LEVEL_ORDER) {
            put->until = cb_min(put->until, m->now + 3 * CB_NS_PER_S);
        } else {
            release_standbys(m, put->conn, UINT64_MAX);
        }
    }
}
