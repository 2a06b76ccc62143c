#include "node/replica/replica_net.h"

#include "common/base/cb_mem.h"
#include "common/sys/cb_random.h"
#include "node/link/link_travel.h"
#include "node/replica/replica_internal.h"
#include "node/replica/replica_wire.h"

static_assert(CB_RAFT_APPEND_BYTES <= CB_LINK_FRAME_MAX / 2, "an append fits into a frame");
static_assert(CB_ENTRY_SIZE_MAX <= CB_LINK_FRAME_MAX / 2, "an entry fits into a frame");

/* With less on its way what is sent again costs nothing. */
#define TRAVELS_MIN (64 * CB_KIB)
/* Once slow entries have arrived, their member has so long to write them and to answer. */
#define ANSWER_MS 1000

static struct replica_net *net_of(struct raft_io *io)
{
    return CB_CONTAINER(io, struct replica_net, io);
}

/* --- sending --- */

static void on_sent(void *arg, bool sent)
{
    struct raft_io_send *req = arg;
    req->cb(req, sent ? 0 : RAFT_NOCONNECTION);
}

/* How many entries from `first` on make one message: as many as fit, one at least. */
static unsigned entries_of_one(const struct raft_append_entries *a, unsigned first)
{
    uint64_t sum = 0;
    unsigned n = 0;
    for (; first + n < a->n_entries; n++) {
        sum += REPLICA_WIRE_ENTRY_SIZE + a->entries[first + n].buf.len;
        if (n > 0 && sum > CB_RAFT_APPEND_BYTES) {
            break;
        }
    }
    return n;
}

static unsigned count_messages(const struct raft_append_entries *a, unsigned first)
{
    unsigned count = 1;
    first += entries_of_one(a, first);
    for (; first < a->n_entries; first += entries_of_one(a, first)) {
        count++;
    }
    return count;
}

/* --- what is on its way --- */

/* That member's, or a free one; there are as many as members. */
static struct replica_net_sent *sent_to(struct replica_net *n, uint64_t member)
{
    struct replica_net_sent *free = &n->sent[0];
    for (size_t i = 0; i < CB_RAFT_CONF_MAX; i++) {
        if (n->sent[i].member == member) {
            return &n->sent[i];
        }
        free = n->sent[i].member == 0 ? &n->sent[i] : free;
    }
    return free;
}

/* libraft sends all that a member has not confirmed again with each heartbeat in which it hears
 * nothing of it. Over a slow network that would be most of what travels. How many of the first
 * entries are on their way: they arrive, or the connection ends. With `*have_arrived` it is the
 * answer that is still on its way. */
static unsigned
count_travelling(struct replica_net *n, const struct raft_message *m, bool *have_arrived)
{
    const struct raft_append_entries *a = &m->append_entries;
    struct replica_net_sent *s = sent_to(n, m->server_id);
    if (s->member != m->server_id || s->term != a->term || s->last <= a->prev_log_index) {
        return 0;
    }
    if (s->connection == 0 || s->connection != link_connection_to(n->link, m->server_id)) {
        return 0;
    }
    *have_arrived = link_travelling_to(n->link, m->server_id) < TRAVELS_MIN;
    if (!*have_arrived) {
        s->answer_by_ms = uv_now(n->loop) + ANSWER_MS;
    } else if (uv_now(n->loop) >= s->answer_by_ms) {
        return 0;
    }
    uint64_t count = s->last - a->prev_log_index;
    return count < a->n_entries ? (unsigned)count : a->n_entries;
}

static void note_sent(struct replica_net *n, const struct raft_message *m)
{
    const struct raft_append_entries *a = &m->append_entries;
    struct replica_net_sent *s = sent_to(n, m->server_id);
    *s = (struct replica_net_sent){
        .member = m->server_id,
        .connection = link_connection_to(n->link, m->server_id),
        .term = a->term,
        .last = a->prev_log_index + a->n_entries,
        .answer_by_ms = s->answer_by_ms,
    };
}

/* The entries are sent from where they lie: libraft keeps them until the callback. */
static bool send_append(struct replica_net *n,
                        struct raft_io_send *req,
                        const struct raft_message *m,
                        link_sent_cb cb)
{
    const struct raft_append_entries *a = &m->append_entries;
    bool have_arrived = false;
    unsigned travelling = count_travelling(n, m, &have_arrived);
    if (travelling > 0 && travelling == a->n_entries) {
        /* While bytes arrive the member knows that its leader is there; after that it is told. */
        struct raft_message heartbeat = *m;
        heartbeat.append_entries.n_entries = 0;
        return have_arrived && send_append(n, req, &heartbeat, cb);
    }
    unsigned count = count_messages(a, travelling);
    struct link_message *messages = cb_calloc(count, sizeof messages[0]);
    struct cb_buf *heads = cb_calloc(count, sizeof heads[0]);
    struct cb_span *bodies = cb_calloc(a->n_entries, sizeof bodies[0]);
    for (unsigned i = 0; i < a->n_entries; i++) {
        bodies[i] = cb_span(a->entries[i].buf.base, a->entries[i].buf.len);
    }
    for (unsigned i = 0, first = travelling; i < count; i++) {
        unsigned some = entries_of_one(a, first);
        replica_wire_append_head(a, first, some, &heads[i]);
        messages[i] = (struct link_message){.type = REPLICA_NET_MESSAGE,
                                            .head = cb_buf_span(&heads[i]),
                                            .body = bodies + first,
                                            .n_body = some};
        first += some;
    }
    bool ok = link_send(n->link, m->server_id, m->server_address, messages, count, cb, req);
    for (unsigned i = 0; i < count; i++) {
        cb_buf_fini(&heads[i]);
    }
    cb_free(bodies);
    cb_free(heads);
    cb_free(messages);
    if (ok && a->n_entries > 0) {
        note_sent(n, m);
    }
    return ok;
}

static bool send_other(struct replica_net *n,
                       struct raft_io_send *req,
                       const struct raft_message *m,
                       link_sent_cb cb)
{
    struct cb_buf head = CB_BUF_NULL;
    struct cb_span marker = CB_SPAN_NULL;
    replica_wire_head(m, &head);
    if (m->type == RAFT_INSTALL_SNAPSHOT || m->type == REPLICA_WIRE_CLAIM) {
        marker = cb_span(m->install_snapshot.data.base, m->install_snapshot.data.len);
    }
    const struct link_message message = {
        .type = REPLICA_NET_MESSAGE, .head = cb_buf_span(&head), .body = &marker, .n_body = 1};
    bool ok = link_send(n->link, m->server_id, m->server_address, &message, 1, cb, req);
    cb_buf_fini(&head);
    return ok;
}

static int io_send(struct raft_io *io,
                   struct raft_io_send *req,
                   const struct raft_message *m,
                   raft_io_send_cb cb)
{
    struct replica_net *n = net_of(io);
    bool ok;
    req->cb = cb;
    if (m->type == RAFT_APPEND_ENTRIES) {
        ok = send_append(n, req, m, on_sent);
    } else {
        ok = send_other(n, req, m, on_sent);
    }
    return ok ? 0 : RAFT_NOCONNECTION;
}

/* --- receiving --- */

static bool is_member(void *data, uint64_t id, const char *address)
{
    const struct replica_net *n = data;
    return n->replica == NULL || replica_accepts(n->replica, id, address);
}

static bool
on_message(struct replica_net *n, uint64_t from, const char *address, struct cb_span bytes)
{
    struct raft_message m;
    if (!replica_wire_decode(bytes, &m)) {
        return false;
    }
    if (m.type == RAFT_REQUEST_VOTE && m.request_vote.candidate_id != from) {
        return false; /* it would be voted for another */
    }
    if (m.type == RAFT_APPEND_ENTRIES_RESULT && m.append_entries_result.rejected > 0) {
        sent_to(n, from)->answer_by_ms = 0; /* it needs them again */
    }
    m.server_id = from;
    m.server_address = address;
    n->recv(&n->io, &m);
    return true;
}

static bool
on_received(void *data, uint64_t from, const char *address, uint8_t type, struct cb_span payload)
{
    struct replica_net *n = data;
    if (n->recv == NULL) {
        return true; /* not started: it is lost */
    }
    return type == REPLICA_NET_MESSAGE && on_message(n, from, address, payload);
}

static void on_ended(void *data, uint64_t from)
{
    struct replica_net *n = data;
    if (n->replica != NULL) {
        replica_link_ended(n->replica, from);
    }
}

static void on_gone(void *data, uint64_t id)
{
    const struct replica_net *n = data;
    if (n->replica != NULL) {
        replica_member_gone(n->replica, id);
    }
}

/* --- time --- */

static int io_init(struct raft_io *io, raft_id id, const char *address)
{
    (void)io;
    (void)id;
    (void)address;
    return 0;
}

static raft_time io_time(struct raft_io *io)
{
    return uv_now(net_of(io)->loop);
}

/* libraft's seed: members must not draw the same election timeouts. */
static int io_random(struct raft_io *io, int min, int max)
{
    (void)io;
    return min + (int)(cb_random() % (unsigned)(max - min));
}

/* An entry of 4 MiB may take seconds, and no heartbeat overtakes it. While its bytes come the
 * leader is there, which this member would not believe without a message, nor the leader without an
 * answer. So it is given the heartbeat that stands behind them: one that says nothing of the log.
 */
static void hear_leader(struct replica_net *n)
{
    struct replica *r = n->replica;
    uint64_t leader = r != NULL && raft_state(&r->raft) == RAFT_FOLLOWER ? replica_leader(r) : 0;
    size_t had = n->arriving;
    n->arriving = leader != 0 ? link_arriving_from(n->link, leader) : 0;
    if (n->arriving == 0 || n->arriving == had) {
        return;
    }
    struct raft_message m = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = leader,
        .server_address = replica_address_of(r, leader),
        .append_entries = {.term = raft_current_term(&r->raft)},
    };
    if (m.server_address != NULL) {
        n->recv(&n->io, &m);
    }
}

static void on_tick(uv_timer_t *timer)
{
    struct replica_net *n = timer->data;
    hear_leader(n);
    n->tick(&n->io);
}

static int io_start(struct raft_io *io, unsigned ms, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    struct replica_net *n = net_of(io);
    n->recv = recv;
    n->tick = tick;
    CB_ASSERT(uv_timer_init(n->loop, &n->timer) == 0);
    n->timer.data = n;
    CB_ASSERT(uv_timer_start(&n->timer, on_tick, ms, ms) == 0);
    return 0;
}

void replica_net_init(struct replica_net *n,
                      struct uv_loop_s *loop,
                      const struct link_config *config)
{
    const struct link_events events = {.data = n,
                                       .is_member = is_member,
                                       .received = on_received,
                                       .ended = on_ended,
                                       .gone = on_gone};
    n->loop = loop;
    n->link = link_create(loop, config, &events);
    n->io = (struct raft_io){.version = 1,
                             .init = io_init,
                             .start = io_start,
                             .send = io_send,
                             .time = io_time,
                             .random = io_random};
}
