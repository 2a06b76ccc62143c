#include "node/jsm/queue/session.h"

#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

#define RESULTS_CAP_MIN 16u
/* A larger ring shrinks once it is nearly empty. */
#define RESULTS_CAP_USUAL 4096u

/* ---- pending results ---- */

struct jsm_pending_result *jsm_session_pending(const struct jsm_session *s, uint64_t number)
{
    if (number <= s->acked_result || number > s->last_result) {
        return NULL;
    }
    return s->results[number & (s->results_cap - 1)];
}

static void set_results_cap(struct jsm_session *s, uint32_t cap)
{
    struct cb_account *memory = &s->machine->memory.jobs;
    struct jsm_pending_result **results = cb_account_calloc(memory, cap * sizeof(*results));
    for (uint64_t n = s->acked_result + 1; n <= s->last_result; n++) {
        results[n & (cap - 1)] = s->results[n & (s->results_cap - 1)];
    }
    cb_account_free(memory, s->results, s->results_cap * sizeof(*results));
    s->results = results;
    s->results_cap = cap;
}

void jsm_session_add_result(struct jsm_session *s, uint64_t number, struct jsm_pending_result *k)
{
    CB_ASSERT(number == s->last_result + 1);
    if (s->last_result - s->acked_result == s->results_cap) {
        set_results_cap(s, s->results_cap == 0 ? RESULTS_CAP_MIN : s->results_cap * 2);
    }
    s->last_result = number;
    s->results[number & (s->results_cap - 1)] = k;
    s->result_bytes += k->body != NULL ? k->body->len : 0;
}

static void drop_oldest(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    uint64_t number = s->acked_result + 1;
    struct jsm_pending_result *k = jsm_session_pending(s, number);
    if (number <= s->stored_to) {
        jsm_record_delete_key(m, k->hash, JSM_RECORD_RESULT, s->id, number);
    }
    if (k->body != NULL) {
        s->result_bytes -= k->body->len;
        jsm_body_unref(m, k->body, k->id);
    }
    cb_account_free(&m->memory.jobs, k, sizeof(*k));
    s->acked_result = number;
}

static void drop_results(struct jsm_session *s)
{
    while (s->acked_result < s->last_result) {
        drop_oldest(s);
    }
}

static bool is_over(const struct jsm_session *s)
{
    return jsm_exceeds(s->machine, JSM_LIMIT_RESULTS, s->last_result - s->acked_result) ||
           jsm_exceeds(s->machine, JSM_LIMIT_RESULT_BYTES, s->result_bytes);
}

static bool is_half_free(const struct jsm_session *s)
{
    return s->last_result - s->acked_result <= jsm_limit_now(s->machine, JSM_LIMIT_RESULTS) / 2 &&
           s->result_bytes <= jsm_limit_now(s->machine, JSM_LIMIT_RESULT_BYTES) / 2;
}

static void set_blocked(struct jsm_session *s, bool is_blocked)
{
    s->is_blocked = is_blocked;
    jsm_mark(s->machine, &s->stored);
}

void jsm_session_note_changed(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    if (s->touched_at == m->index) {
        return;
    }
    s->touched_at = m->index;
    if (m->n_touched == m->touched_cap) {
        uint32_t cap = m->touched_cap == 0 ? 16 : m->touched_cap * 2;
        m->touched =
            cb_account_realloc(&m->memory.jobs, m->touched, m->touched_cap * sizeof(*m->touched),
                               cap * sizeof(*m->touched));
        m->touched_cap = cap;
    }
    m->touched[m->n_touched++] = s->id;
}

void jsm_result(struct jsm_conn *c,
                uint64_t request,
                enum jsm_outcome outcome,
                uint64_t id,
                uint32_t count,
                const struct jsm_job *job)
{
    struct jsm_session *s = c->session;
    struct jsm *m = s->machine;
    struct jsm_pending_result *k = cb_account_malloc(&m->memory.jobs, sizeof(*k));
    *k = (struct jsm_pending_result){
        .request = request,
        .conn = c->number,
        .id = id,
        .count = count,
        .outcome = (uint8_t)outcome,
        .body = job != NULL ? jsm_body_ref(job->body) : NULL,
    };
    jsm_session_add_result(s, s->last_result + 1, k);
    jsm_mark(m, &s->stored);
    jsm_session_note_changed(s);
    const uint64_t words[] = {s->id, s->last_result, request, c->number, outcome, id, count};
    jsm_digest_fold(m, words, sizeof(words) / sizeof(words[0]));
    if (!s->is_blocked && is_over(s)) {
        set_blocked(s, true);
    }
}

void jsm_reply(struct jsm_conn *c, uint64_t request, enum jsm_outcome outcome)
{
    jsm_result(c, request, outcome, 0, 0, NULL);
}

/* Serves the waiters of a session that may get jobs again. Many workers can watch the same tubes,
 * so after as many watches as there are tubes it is cheaper to check every tube. */
static void serve_waiters(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    uint64_t n_visits = 0;
    bool checks_all = false;
    if (jsm_session_gets_jobs(s)) {
        jsm_waiters_unpark(s);
    }
    for (const struct cb_list *it = s->conns.next; it != &s->conns && !checks_all; it = it->next) {
        const struct jsm_conn *c = CB_CONTAINER(it, struct jsm_conn, link);
        n_visits += c->wait.active ? c->n_watches : 0;
        checks_all = n_visits > m->n_tubes;
        for (uint32_t i = 0; c->wait.active && !checks_all && i < c->n_watches; i++) {
            jsm_tube_check_waiters(c->watches[i]->tube);
        }
    }
    for (uint32_t i = 0; checks_all && i < m->n_tubes; i++) {
        jsm_tube_check_waiters(m->tubes[i]);
    }
    jsm_match(m);
}

void jsm_session_ack(struct jsm_session *s, uint64_t number)
{
    if (number > s->last_result) {
        number = s->last_result;
    }
    if (number <= s->acked_result) {
        return;
    }
    while (s->acked_result < number) {
        drop_oldest(s);
    }
    jsm_mark(s->machine, &s->stored);
    if (s->results_cap > RESULTS_CAP_USUAL && s->last_result - number < RESULTS_CAP_USUAL / 8) {
        set_results_cap(s, RESULTS_CAP_USUAL);
    }
    if (s->is_blocked && is_half_free(s)) {
        set_blocked(s, false);
        serve_waiters(s);
    }
}

/* Makes both changes in one pass, because a failover visits every connection. */
void jsm_session_set_status(struct jsm_session *s, bool is_suspended, bool is_detached)
{
    struct jsm *m = s->machine;
    bool toggles = s->is_detached != is_detached && jsm_has(m, JSM_RULE_DETACH);
    if (!toggles && s->is_suspended == is_suspended) {
        return;
    }
    s->is_suspended = is_suspended;
    if (toggles) {
        s->is_detached = is_detached;
        m->n_detached = is_detached ? m->n_detached + 1 : m->n_detached - 1;
    }
    jsm_mark(m, &s->stored);
    CB_LIST_FOREACH(it, &s->conns)
    {
        struct jsm_conn *c = CB_CONTAINER(it, struct jsm_conn, link);
        jsm_conn_update_timer(c);
        if (toggles) {
            jsm_on_conn_status_changed(c);
        }
    }
    if (toggles && !is_detached) {
        s->attached_seq = m->next_seq;
        serve_waiters(s);
    }
}

/* ---- opening and ending ---- */

struct jsm_session *
jsm_session_create(struct jsm *m, uint64_t id, struct cb_span name, struct cb_span address)
{
    CB_ASSERT(name.len <= CB_PROXY_NAME_MAX && address.len <= CB_ADDRESS_MAX);
    struct jsm_session *s = cb_account_calloc(&m->memory.jobs, sizeof(*s));
    jsm_stored_init(&s->stored, JSM_RECORD_SESSION);
    s->machine = m;
    s->id = id;
    s->name_len = (uint16_t)name.len;
    s->address_len = (uint16_t)address.len;
    memcpy(s->name, name.ptr, name.len);
    if (address.len > 0) {
        memcpy(s->address, address.ptr, address.len);
    }
    cb_list_init(&s->conns);
    cb_list_init(&s->retired_conns);
    cb_list_init(&s->parked);
    cb_map_init_charged(&s->conn_by_number, &m->memory.connections);
    cb_list_push_back(&m->sessions, &s->link);
    cb_map_put(&m->sessions_by_id, id, s);
    m->n_sessions++;
    return s;
}

void jsm_session_open(struct jsm *m, const struct jsm_item *item)
{
    struct jsm_session *old = jsm_session_find(m, item->name);
    if (old != NULL) {
        struct jsm_incarnation a = old->incarnation;
        struct jsm_incarnation b = item->incarnation;
        jsm_session_note_changed(old);
        bool is_later =
            b.started_ns != a.started_ns ? b.started_ns > a.started_ns : b.random > a.random;
        if (!is_later) {
            return;
        }
        jsm_session_end(old);
    }
    if (m->n_sessions >= CB_SESSIONS_MAX) {
        return;
    }
    struct jsm_session *s = jsm_session_create(m, m->index, item->name, item->address);
    s->incarnation = item->incarnation;
    jsm_mark(m, &s->stored);
    jsm_session_note_changed(s);
}

void jsm_session_unlist(struct jsm_session *s)
{
    if (cb_map_remove(&s->machine->sessions_by_id, s->id) != NULL) {
        s->machine->n_detached -= s->is_detached;
    }
}

void jsm_session_retire(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    cb_list_remove(&s->link);
    cb_list_push_back(&m->ended, &s->link);
    m->n_sessions--;
    s->has_ended = true;
}

void jsm_session_destroy(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    CB_LIST_FOREACH_SAFE(it, tmp, &s->conns)
    {
        jsm_conn_destroy(CB_CONTAINER(it, struct jsm_conn, link));
    }
    CB_LIST_FOREACH_SAFE(it, tmp, &s->retired_conns)
    {
        jsm_conn_destroy(CB_CONTAINER(it, struct jsm_conn, link));
    }
    drop_results(s);
    if (!s->has_ended) {
        jsm_session_retire(s);
    }
    jsm_session_unlist(s); /* while loading, ended ones are listed too */
    if (s->bulk_requeue != NULL) {
        jsm_bulk_requeue_destroy(m, s->bulk_requeue);
    }
    cb_list_remove(&s->link);
    cb_map_fini(&s->conn_by_number);
    cb_account_free(&m->memory.jobs, s->results, s->results_cap * sizeof(*s->results));
    cb_account_free(&m->memory.jobs, s, sizeof(*s));
}

void jsm_session_finish(struct jsm_session *s)
{
    jsm_record_delete(s->machine, &s->stored);
    jsm_session_destroy(s);
}

/* The session's own waiters must not get the jobs of its connections. If they watch too many tubes
 * for this entry, it is detached, and each wait ends when its connection closes. Returns the steps
 * that closing the connections takes, apart from their jobs. */
static uint64_t end_waits(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    uint64_t steps = 0;
    CB_LIST_FOREACH(it, &s->conns)
    {
        steps += jsm_conn_watch_steps(CB_CONTAINER(it, struct jsm_conn, link));
    }
    bool defers = steps > m->steps;
    if (defers && !s->is_detached) {
        s->is_detached = true;
        m->n_detached++;
    }
    CB_LIST_FOREACH(it, &s->conns)
    {
        struct jsm_conn *c = CB_CONTAINER(it, struct jsm_conn, link);
        if (c->wait.active && !defers) {
            jsm_wait_cancel(c);
            jsm_mark(m, &c->stored);
        }
        jsm_on_conn_lost(c);
    }
    return s->n_conns + JSM_CLOSE_WEIGHT * steps;
}

void jsm_session_end(struct jsm_session *s)
{
    struct jsm *m = s->machine;
    uint64_t steps = end_waits(s);
    if (steps + s->n_held > m->steps) {
        jsm_on_session_ending_in_bulk(s);
    }
    bool at_once = steps + s->n_held <= m->steps;
    if (at_once) {
        m->steps -= s->n_conns;
        CB_LIST_FOREACH_SAFE(it, tmp, &s->conns)
        {
            jsm_conn_close(CB_CONTAINER(it, struct jsm_conn, link), JSM_BY_PROXY_LOST);
        }
    }
    if (at_once && cb_list_is_empty(&s->retired_conns)) {
        jsm_session_finish(s);
        return;
    }
    drop_results(s);
    jsm_session_retire(s);
    jsm_session_unlist(s);
    /* If `at_once`, this only waits for the bulk requeues of the session's connections. */
    jsm_bulk_requeue_session(s);
}
