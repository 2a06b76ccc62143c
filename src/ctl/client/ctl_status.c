#include "ctl/client/ctl_status.h"

#include <string.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"
#include "common/sys/cb_recovery.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_dial.h"

/* The leader knows by then that a member is silent. */
#define DISPUTE_NS (3 * CB_NS_PER_S)
#define DISPUTE_PAUSE_MS 250
/* Limits the wait for an unhealthy member's process to accept a connection. */
#define ACCEPT_NS (1500 * CB_NS_PER_MS)

/* The request to the member with the same index. */
struct request {
    struct ctl_rpc rpc;
    char address[CB_ADDRESS_MAX];
    bool is_pending; /* it had not ended when the last pass read it */
    bool is_late;    /* it has outlasted a pass, so later passes do not send it again */
};

struct survey {
    struct request requests[CB_CLUSTER_NODES_MAX];
    uint64_t timeout_ns;
    bool passes_silent; /* see ctl_status_ask_running; only then are the addresses set */
    const char *const *addresses;
    unsigned n_addresses;
};

static void copy_text(char *out, size_t cap, struct cb_span s)
{
    size_t n = s.len < cap ? s.len : cap - 1;
    if (n > 0) {
        memcpy(out, s.ptr, n);
    }
    out[n] = '\0';
}

/* It looked at its clock at some time between question and answer. */
static void take_clock(struct ctl_member *m, uint64_t wall_ms, const struct ctl_rpc *call)
{
    uint64_t took_ns = call->ended_ns - call->started_ns;
    uint64_t since_ns = uv_hrtime() - call->ended_ns;
    uint64_t here_ms = (cb_clock_wall_ns(cb_clock_system()) - since_ns) / CB_NS_PER_MS;
    m->clock_known = wall_ms != 0 && wall_ms < INT64_MAX / 4;
    m->clock_doubt_ms = took_ns / 2 / CB_NS_PER_MS;
    m->clock_ms = (int64_t)wall_ms + (int64_t)m->clock_doubt_ms - (int64_t)here_ms;
}

/* Swapped bundles or host names put a node at the address that its own list gives to another. */
static void check_place(struct ctl_member *m, const struct wire_status *r)
{
    for (const struct wire_member *w = r->members; w < r->members + r->n_members; w++) {
        if (cb_span_eq(w->grpc, cb_span_str(m->dialed)) && !cb_span_eq(w->name, r->name)) {
            (void)snprintf(m->misplaced, sizeof(m->misplaced),
                           "%.*s runs at %s, which is the address of %.*s", CTL_TEXT(r->name),
                           m->dialed, CTL_TEXT(w->name));
        }
    }
}

static void take_reply(struct ctl_member *m, const struct wire_status *r)
{
    memcpy(m->dialed, m->grpc, sizeof(m->dialed));
    if (r->n_members > 0) {
        check_place(m, r);
    }
    m->pending = r->pending;
    m->trust = r->trust;
    memcpy(m->tls_mode, r->tls_mode, sizeof(m->tls_mode));
    m->installation = cb_installation_parse(r->installation);
    memcpy(m->data_dir, r->data_dir, sizeof(m->data_dir));
    m->replied_id = r->id;
    m->alive = true;
    if (!m->is_member) { /* another node may have taken a member's place there */
        m->id = r->id;
        copy_text(m->name, sizeof(m->name), r->name);
    }
    m->serving = r->serving;
    m->leader = r->leader;
    m->term = r->term;
    m->commit = r->commit;
    m->applied = r->applied;
    copy_text(m->role, sizeof(m->role), r->role);
    copy_text(m->version, sizeof(m->version), r->version);
    m->level = r->level;
    m->level_max = r->level_max;
    m->free_known = r->free_known;
    m->free = r->free;
    m->reserve = r->reserve;
    m->puts_refused = r->puts_refused;
    copy_text(m->waits, sizeof(m->waits), r->waits);
    copy_text(m->problem, sizeof(m->problem), r->problem);
    copy_text(m->not_ready, sizeof(m->not_ready), r->trouble);
    m->cluster = r->cluster;
    m->n_counters = r->n_counters;
    for (uint32_t i = 0; i < r->n_counters; i++) {
        copy_text(m->counters[i].name, sizeof(m->counters[i].name), r->counters[i].name);
        m->counters[i].value = r->counters[i].value;
    }
}

/* Leaves `reply` empty if the call fails. */
static void read_reply(const struct ctl_rpc *call, struct ctl_member *m, struct wire_status *reply)
{
    if (call->is_done && call->code == RPC_OK &&
        wire_status_decode(reply, cb_buf_span(&call->reply)) == WIRE_OK) {
        take_reply(m, reply);
        take_clock(m, reply->wall_ms, call);
        return;
    }
    wire_status_clear(reply);
    m->has_timed_out = !call->is_done || call->code == RPC_DEADLINE_EXCEEDED;
    m->is_loading = call->is_done && strcmp(call->message, CB_RECOVERY_LOADING) == 0;
    if (strncmp(call->message, RPC_TLS_FAILED, strlen(RPC_TLS_FAILED)) == 0) {
        memcpy(m->tls_error, call->message, sizeof(m->tls_error));
    }
}

static struct ctl_member *find(struct ctl_status *s, uint64_t id, struct cb_span grpc)
{
    for (unsigned i = 0; i < s->n; i++) {
        struct ctl_member *m = &s->members[i];
        bool is_ours = m->cluster == 0 || m->cluster == s->cluster; /* ids of two may be the same */
        if ((is_ours && m->id != 0 && m->id == id) || cb_span_eq(cb_span_str(m->grpc), grpc)) {
            return m;
        }
    }
    return NULL;
}

/* The members that the leader names are all there are. */
static void forget_members(struct ctl_status *s)
{
    for (unsigned i = 0; i < s->n; i++) {
        s->members[i].is_member = false;
        s->members[i].voter = false;
        s->members[i].votes[0] = '\0';
        s->members[i].trouble[0] = '\0';
    }
}

/* The first that tells of its cluster decides which one is shown. */
static bool is_stranger(struct ctl_status *s, const struct wire_status *r)
{
    s->cluster = s->cluster == 0 ? r->cluster : s->cluster;
    return r->cluster != 0 && r->cluster != s->cluster;
}

/* Names, ids and roles that one node knows of all. */
static void learn(struct ctl_status *s, const struct wire_status *r, bool leads)
{
    if (leads) {
        forget_members(s);
        s->led_term = r->term;
        s->is_judged = r->is_judged;
        s->survives = r->survives;
    }
    for (uint32_t i = 0; i < r->n_members; i++) {
        const struct wire_member *w = &r->members[i];
        struct ctl_member *m = find(s, w->id, w->grpc);
        if (m != NULL && m->is_member && s->led_term != 0 && !leads) {
            continue; /* a follower's list may be older than the leader's */
        }
        if (m == NULL) {
            if (s->n == CB_CLUSTER_NODES_MAX) {
                continue;
            }
            m = &s->members[s->n++];
            *m = (struct ctl_member){.alive = false};
            copy_text(m->grpc, sizeof(m->grpc), w->grpc);
        }
        m->id = w->id;
        copy_text(m->grpc, sizeof(m->grpc), w->grpc);
        if (s->led_term == 0 || leads) {
            m->voter = cb_span_eq(w->role, cb_span_str("voter"));
            m->is_member = true;
            copy_text(m->votes, sizeof(m->votes), w->role);
            copy_text(m->trouble, sizeof(m->trouble), w->trouble);
        }
        copy_text(m->name, sizeof(m->name), w->name);
    }
}

static void close_request(struct request *q)
{
    if (q->rpc.client != NULL) {
        ctl_rpc_close(&q->rpc);
    }
    *q = (struct request){0};
}

static void send_request(struct request *q, const char *address, uint64_t timeout_ns)
{
    if (q->rpc.client == NULL || strcmp(q->address, address) != 0) {
        close_request(q);
        (void)snprintf(q->address, sizeof(q->address), "%s", address);
        ctl_rpc_open(&q->rpc, address, CTL_RPC_SILENCE, timeout_ns);
    }
    if (!q->is_late) {
        ctl_rpc_start(&q->rpc, CTL_RPC_STATUS, CB_SPAN_NULL);
    }
}

/* Returns when to give up a node that has not accepted the connection, if a leader finds it
 * unhealthy, or it is a former member: it gets a little more time than that leader took. Otherwise
 * returns UINT64_MAX. */
static uint64_t unhealthy_limit_ns(const struct survey *v, const struct request *q)
{
    uint64_t until_ns = UINT64_MAX;
    uint64_t delay_ns = ctl_dial_was_silent(q->address) ? 0 : CTL_DIAL_DELAY_NS;
    struct wire_status reply = {0};
    for (unsigned i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        const struct ctl_rpc *o = &v->requests[i].rpc;
        if (!o->is_done || o->code != RPC_OK ||
            wire_status_decode(&reply, cb_buf_span(&o->reply)) != WIRE_OK || !reply.serving) {
            continue;
        }
        const struct wire_member *m = ctl_dial_member_at(&reply, q->address);
        if (m != NULL ? m->trouble.len > 0
                      : ctl_dial_lists_most(&reply, v->addresses, v->n_addresses)) {
            until_ns = q->rpc.started_ns + (o->ended_ns - o->started_ns) + delay_ns;
        }
    }
    wire_status_fini(&reply);
    return until_ns;
}

/* Returns when this pass stops waiting for the request, by uv_hrtime. */
static uint64_t limit_ns(const struct survey *v, const struct request *q)
{
    bool is_accepted = rpc_client_is_established(q->rpc.client);
    uint64_t until_ns = v->passes_silent && !is_accepted ? unhealthy_limit_ns(v, q) : UINT64_MAX;
    if (ctl_rpc_given_timeout() == 0) {
        return until_ns; /* the call itself ends after v->timeout_ns without progress */
    }
    uint64_t progress_ns = cb_max(q->rpc.started_ns, rpc_client_progress_ns(q->rpc.client));
    uint64_t silence_ns = is_accepted ? v->timeout_ns : cb_min(v->timeout_ns, ACCEPT_NS);
    return cb_min(until_ns, progress_ns + silence_ns);
}

static void await_reply(const struct survey *v, struct request *q)
{
    while (!q->rpc.is_done) {
        uint64_t until_ns = limit_ns(v, q);
        if (uv_hrtime() >= until_ns) {
            q->is_late = true;
            ctl_dial_record_silence(q->address);
            return;
        }
        ctl_rpc_poll(until_ns);
    }
    q->is_late |= ctl_rpc_given_timeout() != 0 && q->rpc.code == RPC_DEADLINE_EXCEEDED;
}

/* Asks the members [first, n) and learns from their answers; that may add members. */
static void ask_round(struct ctl_status *s, struct survey *v, unsigned first)
{
    struct request *requests = v->requests;
    struct wire_status replies[CB_CLUSTER_NODES_MAX] = {0};
    unsigned n = s->n;
    for (unsigned i = first; i < n; i++) {
        send_request(&requests[i], s->members[i].grpc, v->timeout_ns);
    }
    for (struct request *q = requests + first; q < requests + n; q++) {
        await_reply(v, q);
    }
    for (unsigned i = first; i < n; i++) {
        read_reply(&requests[i].rpc, &s->members[i], &replies[i]);
        requests[i].is_pending = !requests[i].rpc.is_done;
    }
    for (unsigned i = first; i < n; i++) {
        if (!is_stranger(s, &replies[i])) {
            /* A leader that was deposed may not know yet. */
            learn(s, &replies[i], ctl_status_leader(s) == &s->members[i]);
            ctl_expiry_add(&s->expiry, &replies[i]);
        }
        wire_status_fini(&replies[i]);
    }
}

/* A node that was asked by two addresses: the one that the members know is kept. */
static bool is_twice(const struct ctl_status *s, const struct ctl_member *m)
{
    for (unsigned i = 0; i < s->n; i++) {
        const struct ctl_member *o = &s->members[i];
        bool is_same = o != m && o->alive && m->alive && o->id == m->id && o->cluster == m->cluster;
        if (is_same && (o->is_member || (!m->is_member && o < m))) {
            return true;
        }
    }
    return false;
}

/* Once all that the members name was asked too. What answers at a member's address and is of
 * another cluster is not that member. */
static void part_strangers(struct ctl_status *s)
{
    struct ctl_status all = *s;
    s->n = 0;
    for (unsigned i = 0; i < all.n; i++) {
        struct ctl_member m = all.members[i];
        if (is_twice(&all, &all.members[i])) {
            continue;
        }
        if (m.cluster != 0 && m.cluster != s->cluster) {
            s->strangers[s->n_strangers++] = m;
            if (!m.is_member) {
                continue;
            }
            m.alive = m.serving = m.clock_known = false;
            m.n_counters = 0;
            m.installation = CB_INSTALLATION_UNKNOWN;
        }
        s->members[s->n++] = m;
    }
}

static void
ask_all(struct ctl_status *s, struct survey *v, const char *const *addresses, unsigned n)
{
    memset(s, 0, sizeof(*s));
    CB_ASSERT(n <= CB_CLUSTER_NODES_MAX);
    for (unsigned i = 0; i < n; i++) {
        (void)snprintf(s->members[i].grpc, CB_ADDRESS_MAX, "%s",
                       addresses[i]); /* checked by the caller */
    }
    s->n = n;
    for (unsigned first = 0; first < s->n; first = n) {
        n = s->n;
        ask_round(s, v, first);
    }
}

/* From here a frozen member looks like a slow one, but the leader can distinguish them. Waiting for
 * it would use up the --timeout of the command that is meant to replace it. */
bool ctl_status_is_awaited(const struct ctl_status *s, const struct ctl_member *m)
{
    return s->led_term == 0 || (s->is_judged && ctl_status_is_healthy(m));
}

static bool expects_reply(const struct ctl_status *s, const struct request *requests)
{
    for (unsigned i = 0; i < s->n; i++) {
        if (requests[i].is_pending && ctl_status_is_awaited(s, &s->members[i])) {
            return true;
        }
    }
    return false;
}

static void ask(struct ctl_status *s, struct survey *v, const char *const *addresses, unsigned n)
{
    ask_all(s, v, addresses, n);
    while (expects_reply(s, v->requests)) {
        ctl_rpc_sleep(DISPUTE_PAUSE_MS);
        ask_all(s, v, addresses, n);
    }
    for (unsigned i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        close_request(&v->requests[i]);
    }
    part_strangers(s);
    ctl_status_conclude(s);
}

void ctl_status_ask(struct ctl_status *s,
                    const char *const *addresses,
                    unsigned n,
                    unsigned timeout_ms)
{
    struct survey v = {.timeout_ns = timeout_ms * CB_NS_PER_MS};
    ask(s, &v, addresses, n);
}

void ctl_status_ask_running(struct ctl_status *s,
                            const char *const *addresses,
                            unsigned n,
                            unsigned timeout_ms)
{
    struct survey v = {.timeout_ns = timeout_ms * CB_NS_PER_MS,
                       .passes_silent = true,
                       .addresses = addresses,
                       .n_addresses = n};
    ask(s, &v, addresses, n);
}

/* Who has just died is still heard of for a moment, and who has just come back not yet. */
static bool is_in_dispute(const struct ctl_status *s)
{
    for (unsigned i = 0; i < s->n && s->is_judged; i++) {
        if (ctl_status_is_healthy(&s->members[i]) && !s->members[i].alive) {
            return true;
        }
    }
    return false;
}

void ctl_status_ask_closely(struct ctl_status *s,
                            const char *const *addresses,
                            unsigned n,
                            unsigned timeout_ms)
{
    uint64_t until_ns = uv_hrtime() + DISPUTE_NS;
    ctl_status_ask(s, addresses, n, timeout_ms);
    while (is_in_dispute(s) && uv_hrtime() < until_ns) {
        uv_sleep(DISPUTE_PAUSE_MS);
        ctl_status_ask(s, addresses, n, timeout_ms);
    }
}

static bool
fetch(const char *address, enum ctl_rpc_limit limit, uint64_t timeout_ns, struct wire_status *out)
{
    struct ctl_rpc node;
    ctl_rpc_open(&node, address, limit, timeout_ns);
    bool ok = ctl_rpc_call(&node, CTL_RPC_STATUS, CB_SPAN_NULL) &&
              wire_status_decode(out, cb_buf_span(&node.reply)) == WIRE_OK;
    ctl_rpc_close(&node);
    return ok;
}

bool ctl_status_fetch(const char *address, uint64_t timeout_ns, struct wire_status *out)
{
    return fetch(address, CTL_RPC_SILENCE, timeout_ns, out);
}

bool ctl_status_probe(const char *address, uint64_t timeout_ns, struct wire_status *out)
{
    return fetch(address, CTL_RPC_PROBE, timeout_ns, out);
}

const char *ctl_status_migration(const struct wire_status *leader)
{
    for (uint32_t i = 0; i < leader->n_proxies; i++) {
        if (leader->proxies[i].migrate_from[0] != '\0') {
            return leader->proxies[i].migrate_from;
        }
    }
    return NULL;
}

void ctl_status_warn_of_migration(const struct wire_status *leader)
{
    const char *old = ctl_status_migration(leader);
    if (old != NULL) {
        fprintf(stderr,
                "warning: jobs that are still on beanstalkd at %s are not included; move them "
                "with 'coolbeans migrate finish %s'\n",
                old, old);
    }
}
