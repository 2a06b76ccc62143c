/* Every answer of a client against the log: what the reference model made of its connection's
 * requests, in their order, is what the client has read, in that order, and nothing else. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_map.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/model.h"
#include "sim/sim.h"
#include "sim/sim_delivery.h"

/* A proxy's process, a connection of it, and what the log made of one of its requests. */
struct result {
    uint64_t instance, conn, request;
    uint64_t read; /* 0; or the log has nothing of it: it was a read, after that request */
    enum jsm_outcome outcome;
    uint64_t id;
    uint32_t count;
    uint32_t body_len;
    uint64_t body_hash;
    uint64_t at_ns;
    bool is_compared;
};

struct binding {
    uint64_t instance, conn;
    uint32_t number; /* the history's */
};

/* The grants of one connection. Their replies are written in this order. */
struct grants {
    const struct sim_delivery *delivery;
    uint64_t *requests;
    size_t n, cap;
    struct sim_grant last;
    bool is_exempt; /* the last one confirms another, or some leader has sent it in time */
};

/* A read that asks what a reserve would be answered. */
struct look {
    uint64_t instance, conn, read, after;
    size_t result; /* its place in `results`; NO_RESULT: none yet */
};

#define NO_RESULT SIZE_MAX

struct sim_answers {
    uint64_t *withheld; /* the jobs of reservations that ended before their proxy delivered them */
    size_t n_withheld, cap_withheld;
    uint64_t *instance_of; /* pairs: session, instance */
    size_t n_sessions, cap_sessions;
    struct result *results;
    size_t n_results, cap_results;
    struct binding *bindings;
    size_t n_bindings, cap_bindings;
    struct look *looks;
    size_t n_looks, cap_looks;
    struct cb_map grants;           /* by conn_key */
    struct cb_map deletes_in_doubt; /* by job */
    struct cb_map forced;           /* jobs that an operator has taken from a worker */
};

static void *room(void *array, size_t n, size_t *cap, size_t size)
{
    if (n < *cap) {
        return array;
    }
    *cap = *cap == 0 ? 256 : 2 * *cap;
    return cb_realloc(array, *cap * size);
}

struct sim_answers *sim_answers_create(void)
{
    return cb_calloc(1, sizeof(struct sim_answers));
}

void sim_answers_session(struct sim_answers *a, uint64_t session, uint64_t instance)
{
    for (size_t i = 0; i < a->n_sessions; i++) {
        if (a->instance_of[2 * i] == session) {
            return; /* attached once more */
        }
    }
    a->instance_of =
        room(a->instance_of, a->n_sessions, &a->cap_sessions, 2 * sizeof a->instance_of[0]);
    a->instance_of[2 * a->n_sessions] = session;
    a->instance_of[2 * a->n_sessions + 1] = instance;
    a->n_sessions++;
}

uint64_t sim_answers_instance(const struct sim_answers *a, uint64_t session)
{
    size_t i = a->n_sessions;
    while (i > 0 && a->instance_of[2 * (i - 1)] != session) {
        i--;
    }
    return i > 0 ? a->instance_of[2 * (i - 1) + 1] : 0;
}

static uint64_t conn_key(uint64_t instance, uint64_t conn)
{
    return instance << 32 | conn;
}

void sim_answers_bind(struct sim_answers *a,
                      uint64_t instance,
                      uint64_t conn,
                      uint32_t number,
                      const struct sim_delivery *delivery)
{
    struct grants *g = cb_calloc(1, sizeof *g);
    g->delivery = delivery;
    cb_map_put(&a->grants, conn_key(instance, conn), g);
    a->bindings = room(a->bindings, a->n_bindings, &a->cap_bindings, sizeof a->bindings[0]);
    a->bindings[a->n_bindings++] = (struct binding){instance, conn, number};
}

static struct grants *grants_of(const struct sim_answers *a, uint64_t session, uint64_t conn)
{
    return cb_map_get(&a->grants, conn_key(sim_answers_instance(a, session), conn));
}

uint64_t sim_answers_withheld(const struct sim_answers *a, uint64_t job)
{
    uint64_t n = 0;
    for (size_t i = 0; i < a->n_withheld; i++) {
        n += a->withheld[i] == job;
    }
    return n;
}

void sim_answers_result(void *data, uint64_t session, const struct jsm_result *r)
{
    struct sim *s = data;
    struct sim_answers *a = s->answers;
    s->counters.reserves_ahead += r->outcome == JSM_NO_JOB;
    if (sim_oracle_model(s->oracle)->withheld_id != 0) {
        a->withheld = room(a->withheld, a->n_withheld, &a->cap_withheld, sizeof a->withheld[0]);
        a->withheld[a->n_withheld++] = sim_oracle_model(s->oracle)->withheld_id;
        s->counters.grants_withheld++;
    }
    s->counters.grants_repeated += sim_oracle_model(s->oracle)->is_repeated_grant;
    if (r->outcome == JSM_NO_JOB || r->outcome == JSM_USING || r->outcome == JSM_WATCHING ||
        r->outcome == JSM_NOT_IGNORED || sim_oracle_model(s->oracle)->is_watching) {
        return;
    }
    if (r->outcome == JSM_RESERVED) {
        struct grants *g = grants_of(a, session, r->conn);
        g->requests = room(g->requests, g->n, &g->cap, sizeof g->requests[0]);
        g->requests[g->n++] = r->request;
        g->last = (struct sim_grant){.applied_ns = sim_now(s), .clock_ahead_ns = s->clock_ahead_ns};
        g->is_exempt = sim_oracle_model(s->oracle)->is_repeated_grant;
    }
    s->counters.puts_refused += r->outcome == JSM_OUT_OF_MEMORY;
    a->results = room(a->results, a->n_results, &a->cap_results, sizeof a->results[0]);
    a->results[a->n_results++] = (struct result){
        .instance = sim_answers_instance(a, session),
        .conn = r->conn,
        .request = r->request,
        .outcome = r->outcome,
        .id = r->id,
        .count = r->count,
        .body_len = (uint32_t)r->body.len,
        .body_hash = r->outcome == JSM_RESERVED ? cb_hash(r->body.ptr, r->body.len) : 0,
        .at_ns = sim_now(s),
    };
}

/* P21: `reserves` counts the grants that can have reached a client. The proxy reports that for each
 * job that a connection still holds at its end. */
void sim_answers_closed_grant(
    void *data, uint64_t session, uint64_t conn, uint64_t request, bool counts)
{
    struct sim *s = data;
    const struct grants *g = grants_of(s->answers, session, conn);
    size_t i = 0;
    while (i < g->n && g->requests[i] != request) {
        i++;
    }
    s->counters.grants_uncounted += !counts;
    if (counts ? !sim_delivery_may_count(g->delivery, i)
               : sim_delivery_must_count(g->delivery, i)) {
        sim_fail(s, "P21", "the grant of request %" PRIu64 " in session %" PRIu64 " %s", request,
                 session,
                 counts ? "counts, but was not delivered" : "was delivered, but does not count");
    }
}

static struct look *find_look(const struct sim_answers *a, uint64_t instance, uint64_t read)
{
    for (size_t i = a->n_looks; i-- > 0;) {
        if (a->looks[i].instance == instance && a->looks[i].read == read) {
            return &a->looks[i];
        }
    }
    return NULL;
}

/* Returns true if the grant has less than half of its TTR left, and withholding the job
 * costs it at most its first timeout (ADR 26). */
static bool is_late(const struct sim_node *n, uint64_t session, const struct wire_result *r)
{
    const struct model_job *j = model_job(sim_oracle_model(n->sim->oracle), r->id);
    const struct prop_clock_word clock = proposer_clock_tell(core_proposer(n->core));
    if (core_applied(n->core)->index != sim_oracle_index(n->sim->oracle) || !clock.knows) {
        return false;
    }
    if (j == NULL || j->group.len == 0) {
        return j == NULL;
    }
    if (j->state != CB_STATE_RESERVED || j->holder->session->id != session ||
        j->request != r->request) {
        return j->timeouts <= 1;
    }
    return j->timeouts == 0 && j->deadline < clock.now_ns + j->ttr * CB_NS_PER_S / 2;
}

void sim_answers_sent(const struct sim_node *n, uint64_t session, const struct wire_to_proxy *m)
{
    for (uint32_t i = 0; i < m->n_results && n->sim->options.has_apps; i++) {
        const struct wire_result *r = &m->results[i];
        struct grants *g =
            r->outcome == WIRE_RESERVED ? grants_of(n->sim->answers, session, r->conn) : NULL;
        if (g != NULL && !g->is_exempt && g->requests[g->n - 1] == r->request) {
            g->last.is_late = is_late(n, session, r);
            g->is_exempt = !g->last.is_late;
            n->sim->counters.grants_late += g->last.is_late;
        }
    }
}

struct sim_grant
sim_answers_last_grant(const struct sim_answers *a, uint64_t instance, uint64_t conn)
{
    const struct grants *g = cb_map_get(&a->grants, conn_key(instance, conn));
    return g->last;
}

uint64_t sim_answers_earlier_put_ns(const struct sim_answers *a, uint64_t id, uint64_t until_ns)
{
    uint64_t last_ns = 0, earlier_ns = 0;
    for (const struct result *r = a->results; r < a->results + a->n_results; r++) {
        if (r->outcome == JSM_INSERTED && r->id == id && r->at_ns <= until_ns) {
            earlier_ns = cb_max(earlier_ns, cb_min(last_ns, r->at_ns));
            last_ns = cb_max(last_ns, r->at_ns);
        }
    }
    return earlier_ns;
}

/* The proxy has held this grant back, so no client may read it. */
static void withdraw_grant(struct sim_answers *a, uint64_t instance, const struct cb_command *again)
{
    struct grants *g = cb_map_get(&a->grants, conn_key(instance, again->conn));
    size_t kept = 0;
    for (size_t i = 0; i < g->n; i++) {
        g->requests[kept] = g->requests[i];
        kept += g->requests[i] != again->position;
    }
    g->n = kept;
    for (struct result *r = a->results; r < a->results + a->n_results; r++) {
        if (r->instance == instance && r->request == again->position && r->conn == again->conn &&
            r->read == 0) {
            r->conn = 0;
        }
    }
}

/* A read may also wait for requests of other connections. The next read need not, so `after` alone
 * does not give the order of one connection's reads. */
static uint64_t place_of_last_look(const struct sim_answers *a, uint64_t instance, uint64_t conn)
{
    for (size_t i = a->n_looks; i-- > 0;) {
        if (a->looks[i].instance == instance && a->looks[i].conn == conn) {
            return a->looks[i].after;
        }
    }
    return 0;
}

void sim_answers_looks(struct sim_answers *a, uint64_t instance, const struct wire_to_node *m)
{
    for (uint32_t i = 0; i < m->n_requests; i++) {
        if (m->requests[i].command.op == CB_OP_RESERVE_AGAIN) {
            withdraw_grant(a, instance, &m->requests[i].command);
        }
    }
    for (uint32_t i = 0; i < m->n_reads; i++) {
        const struct wire_read *r = &m->reads[i];
        if (r->kind != WIRE_READ_RESERVE || find_look(a, instance, r->read) != NULL) {
            continue; /* or it is asked again */
        }
        uint64_t after = cb_max(r->after, place_of_last_look(a, instance, r->conn));
        a->looks = room(a->looks, a->n_looks, &a->cap_looks, sizeof a->looks[0]);
        a->looks[a->n_looks++] = (struct look){instance, r->conn, r->read, after, NO_RESULT};
    }
}

void sim_answers_looked(struct sim_answers *a, uint64_t instance, const struct wire_to_proxy *m)
{
    for (uint32_t i = 0; i < m->n_reads; i++) {
        struct look *l = m->reads[i].outcome != 0 ? find_look(a, instance, m->reads[i].read) : NULL;
        if (l == NULL) {
            continue;
        }
        if (l->result == NO_RESULT) {
            a->results = room(a->results, a->n_results, &a->cap_results, sizeof a->results[0]);
            l->result = a->n_results++;
        }
        a->results[l->result] = (struct result){.instance = instance,
                                                .conn = l->conn,
                                                .request = l->after,
                                                .read = l->read,
                                                .outcome = (enum jsm_outcome)m->reads[i].outcome};
    }
}

/* ---- what a client must have read ---- */

static bool is_in_log(const struct hist_record *r)
{
    /* These may go as notes, which have no result. The client checks their replies by itself. */
    if (r->op == HIST_USE || r->op == HIST_WATCH || r->op == HIST_IGNORE) {
        return false;
    }
    bool is_request = (r->op >= HIST_PUT && r->op <= HIST_PAUSE_TUBE) || r->op == HIST_OTHER;
    return is_request && r->complete_ns != HIST_NEVER && r->result != HIST_REJECTED;
}

static enum hist_result expected(const struct result *x)
{
    switch (x->outcome) {
    case JSM_NOT_IGNORED:
        return HIST_NOT_IGNORED;
    case JSM_DEADLINE_SOON:
        return HIST_DEADLINE_SOON;
    case JSM_TIMED_OUT:
        return HIST_TIMED_OUT;
    case JSM_NOT_FOUND:
        return HIST_NOT_FOUND;
    case JSM_OUT_OF_MEMORY:
        return HIST_NO_ROOM;
    case JSM_INSERTED:
    case JSM_USING:
    case JSM_WATCHING:
    case JSM_RESERVED:
    case JSM_DELETED:
    case JSM_RELEASED:
    case JSM_BURIED:
    case JSM_TOUCHED:
    case JSM_KICKED:
    case JSM_KICKED_JOB:
    case JSM_PAUSED:
    case JSM_MOVED:
        return HIST_OK;
    case JSM_NO_JOB:
    case JSM_OUTCOME_END:
        break;
    }
    CB_UNREACHABLE("outcome of a result");
}

static bool
is_answer(const struct hist_record *r, const struct result *x, bool follows_deadline_soon)
{
    /* An overtaken reserve only polls if the one before it ended with DEADLINE_SOON. */
    if (follows_deadline_soon && r->result == HIST_DEADLINE_SOON && x->outcome == JSM_TIMED_OUT) {
        return true;
    }
    if (r->result != expected(x)) {
        return false;
    }
    if (r->op == HIST_OTHER) {
        return x->outcome == JSM_NOT_FOUND || x->outcome == JSM_MOVED ||
               (x->outcome == JSM_KICKED && x->count == 0);
    }
    switch (x->outcome) {
    case JSM_INSERTED:
        return r->op == HIST_PUT && r->id == x->id;
    case JSM_RESERVED:
        return r->id == x->id && r->body_len == x->body_len && r->body_hash == x->body_hash;
    case JSM_KICKED:
        return r->op == HIST_KICK && r->count == x->count;
    case JSM_DELETED:
        return r->op == HIST_DELETE;
    case JSM_RELEASED:
        return r->op == HIST_RELEASE;
    case JSM_BURIED:
        return r->op == HIST_BURY;
    case JSM_TOUCHED:
        return r->op == HIST_TOUCH;
    case JSM_KICKED_JOB:
        return r->op == HIST_KICK_JOB;
    case JSM_PAUSED:
        return r->op == HIST_PAUSE_TUBE;
    case JSM_DEADLINE_SOON:
    case JSM_TIMED_OUT:
        return r->op == HIST_RESERVE;
    case JSM_OUT_OF_MEMORY:
        return r->op == HIST_PUT;
    case JSM_USING:
    case JSM_WATCHING:
    case JSM_NOT_IGNORED:
    case JSM_NO_JOB:
    case JSM_MOVED:
    case JSM_NOT_FOUND:
    case JSM_OUTCOME_END:
        break;
    }
    return true;
}

/* ---- the end of a run ---- */

static int by_place(uint64_t a, uint64_t b)
{
    return a < b ? -1 : a > b;
}

static int compare_results(const void *pa, const void *pb)
{
    const struct result *a = pa;
    const struct result *b = pb;
    int order = by_place(a->instance, b->instance);
    order = order != 0 ? order : by_place(a->conn, b->conn);
    order = order != 0 ? order : by_place(a->request, b->request);
    return order != 0 ? order : by_place(a->read, b->read);
}

/* The results of one connection lie together: `*n` of them from here on. */
static struct result *results_of(const struct sim_answers *a, const struct binding *b, size_t *n)
{
    size_t lo = 0;
    size_t hi = a->n_results;
    const struct result key = {.instance = b->instance, .conn = b->conn};
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (compare_results(&a->results[mid], &key) < 0) {
            lo = mid + 1;
        } else {
            hi = mid;
        }
    }
    *n = 0;
    while (lo + *n < a->n_results && a->results[lo + *n].instance == b->instance &&
           a->results[lo + *n].conn == b->conn) {
        (*n)++;
    }
    return a->results + lo;
}

struct records {
    size_t *of_conn; /* by the history's number of the connection: the first record; then `next` */
    size_t *next;
};

#define NO_RECORD SIZE_MAX

static void index_records(const struct sim *s, struct records *x)
{
    size_t n = history_count(s->history);
    x->of_conn = cb_malloc((s->next_conn + 1) * sizeof x->of_conn[0]);
    x->next = cb_malloc((n + 1) * sizeof x->next[0]);
    for (uint32_t c = 0; c <= s->next_conn; c++) {
        x->of_conn[c] = NO_RECORD;
    }
    for (size_t i = n; i-- > 0;) {
        uint32_t conn = history_at(s->history, i)->conn;
        x->next[i] = x->of_conn[conn];
        x->of_conn[conn] = i;
    }
}

static bool may_overtake(const struct result *x)
{
    return x->outcome == JSM_DELETED || x->outcome == JSM_RELEASED || x->outcome == JSM_BURIED ||
           x->outcome == JSM_TOUCHED || x->outcome == JSM_NOT_FOUND;
}

/* Returns the place of the record's result, or `n`. Under `concurrency`, a command on a held job
 * gets its request number before the reserves that it overtakes. It overtakes nothing else. */
static size_t place_of_result(const struct sim *s,
                              const struct hist_record *r,
                              const struct result *results,
                              size_t at,
                              size_t n)
{
    while (at < n && r->op == HIST_RESERVE && s->options.has_policies &&
           (results[at].is_compared || may_overtake(&results[at]))) {
        at++;
    }
    return at;
}

/* ---- --early-delete (P4) ---- */

void sim_answers_delete_in_doubt(struct sim_answers *a, uint64_t job)
{
    if (cb_map_get(&a->deletes_in_doubt, job) == NULL) {
        cb_map_put(&a->deletes_in_doubt, job, a);
    }
}

void sim_answers_forced(struct sim_answers *a, uint64_t job)
{
    if (cb_map_get(&a->forced, job) == NULL) {
        cb_map_put(&a->forced, job, a);
    }
}

/* An operator can only repeat a lost delete if the proxy logs it, which a dead one cannot do. */
static void check_reported(struct sim *s, uint64_t instance, uint64_t job)
{
    for (const struct sim_proxy *p = s->proxies; p < s->proxies + s->options.proxies; p++) {
        if (p->instance == instance && cb_map_get(&s->answers->deletes_in_doubt, job) == NULL) {
            sim_fail(s, "P4", "%s does not report that the early delete of job %" PRIu64 " is lost",
                     p->name, job);
        }
    }
}

/* The log can lack an acknowledged delete only if its session has ended. */
static bool has_lost_session(const struct sim *s, uint64_t instance)
{
    const struct sim_answers *a = s->answers;
    for (size_t i = 0; i < a->n_sessions; i++) {
        if (a->instance_of[2 * i + 1] == instance &&
            model_session(sim_oracle_model(s->oracle), a->instance_of[2 * i]) == NULL) {
            return true;
        }
    }
    return false;
}

/* Checks a DELETED that its client read before the log had it; `e` may be NULL. Then it gives the
 * record the time and the result of the log, which are what other connections can rely on. */
static void take_early_delete(struct sim *s,
                              const struct records *x,
                              const struct binding *b,
                              size_t place,
                              const struct result *e)
{
    struct hist_record *r = history_at(s->history, place);
    for (size_t i = x->next[place]; i != NO_RECORD; i = x->next[i]) {
        const struct hist_record *later = history_at(s->history, i);
        bool is_read = later->op == HIST_PEEK || later->op == HIST_STATS_JOB;
        if (is_read && later->id == r->id && later->result == HIST_OK &&
            (e == NULL || e->outcome == JSM_DELETED)) {
            sim_fail(s, "P4", "connection %u sees job %" PRIu64 " after its delete", r->conn,
                     r->id);
        }
    }
    if (e == NULL ? !has_lost_session(s, b->instance)
                  : e->outcome != JSM_DELETED && e->at_ns < r->invoke_ns + CB_NS_PER_S &&
                        cb_map_get(&s->answers->forced, r->id) == NULL) {
        sim_fail(s, "P4", "the early delete of job %" PRIu64 " by connection %u had no effect",
                 r->id, r->conn);
    }
    s->counters.early_deletes++;
    if (e == NULL || e->outcome != JSM_DELETED) {
        check_reported(s, b->instance, r->id);
        sim_excuse(s, SIM_EXCUSE_early_delete_lost);
    }
    r->result = e != NULL ? expected(e) : HIST_UNKNOWN;
    uint64_t at_ns = e != NULL ? e->at_ns : HIST_NEVER;
    /* The replies that the proxy gave by itself meanwhile keep their place behind it. */
    for (size_t i = place; i != NO_RECORD; i = x->next[i]) {
        struct hist_record *later = history_at(s->history, i);
        if (later->op != HIST_CLOSE && later->complete_ns < at_ns) {
            if (i != place && is_in_log(later)) {
                sim_fail(s, "P4", "a command of connection %u overtook its delete", r->conn);
            }
            later->complete_ns = at_ns;
            later->result = e != NULL ? later->result : HIST_UNKNOWN;
        }
    }
}

static void check_conn(struct sim *s, const struct records *x, const struct binding *b)
{
    size_t n;
    struct result *results = results_of(s->answers, b, &n);
    size_t first = 0; /* that is not compared yet */
    bool follows_deadline_soon = false;
    uint64_t granted = 0; /* the last job in the log's order, since a delete can overtake */
    for (size_t i = x->of_conn[b->number]; i != NO_RECORD; i = x->next[i]) {
        const struct hist_record *r = history_at(s->history, i);
        if (!is_in_log(r)) {
            continue;
        }
        s->counters.answers_compared++;
        for (; first < n && results[first].is_compared; first++) {
            granted = results[first].outcome == JSM_RESERVED ? results[first].id : granted;
        }
        size_t at = place_of_result(s, r, results, first, n);
        if (s->options.has_early_delete && r->op == HIST_DELETE && r->result == HIST_OK &&
            r->id == granted &&
            (at == n || results[at].outcome != JSM_DELETED || results[at].at_ns > r->complete_ns)) {
            take_early_delete(s, x, b, i, at < n ? &results[at] : NULL);
            granted = 0;
            if (at == n) {
                continue;
            }
        }
        if (at == n && s->options.has_small_memory &&
            (r->result == HIST_NO_ROOM || r->result == HIST_ERROR)) {
            continue; /* the proxy has refused a connection that had only read */
        }
        if (at == n) {
            sim_fail(s, "answer",
                     "connection %u was answered op %d with result %d, which the log "
                     "does not have",
                     b->number, (int)r->op, (int)r->result);
        }
        struct result *e = &results[at];
        e->is_compared = true;
        if (!is_answer(r, e, follows_deadline_soon)) {
            sim_fail(s, "answer",
                     "connection %u: op %d was answered with result %d, id %" PRIu64
                     "; the log has outcome %d, id %" PRIu64 ", count %u for request %" PRIu64,
                     b->number, (int)r->op, (int)r->result, r->id, (int)e->outcome, e->id, e->count,
                     e->request);
        }
        if (r->op == HIST_RESERVE) {
            follows_deadline_soon = s->options.has_policies && r->result == HIST_DEADLINE_SOON;
        }
    }
}

/* No client has seen a reservation that ended before its proxy delivered it. The history gets it
 * as a reserve-job without a reply, or the job would seem to have been ready all that time. */
static void add_withheld_to_history(struct sim *s)
{
    const struct sim_answers *a = s->answers;
    uint32_t conn = s->next_conn;
    for (const struct result *x = a->results; x < a->results + a->n_results; x++) {
        if (x->conn != 0 || sim_answers_withheld(a, x->id) == 0) {
            continue;
        }
        struct hist_record r = {.invoke_ns = x->at_ns, .conn = ++conn, .op = HIST_CONNECT};
        history_at(s->history, history_invoke(s->history, &r))->complete_ns = x->at_ns;
        r.op = HIST_RESERVE_JOB;
        r.id = x->id;
        (void)history_invoke(s->history, &r);
        r.op = HIST_CLOSE;
        (void)history_invoke(s->history, &r);
    }
}

void sim_answers_check(struct sim *s)
{
    struct sim_answers *a = s->answers;
    struct records x;
    if (a->n_results > 0) {
        qsort(a->results, a->n_results, sizeof a->results[0], compare_results);
    }
    index_records(s, &x);
    for (size_t i = 0; i < a->n_bindings; i++) {
        check_conn(s, &x, &a->bindings[i]);
    }
    add_withheld_to_history(s);
    cb_free(x.of_conn);
    cb_free(x.next);
}
