#include "sim/sim_socket.h"

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "proxy/engine/client/client.h"
#include "sim/sim_delivery.h"
#include "sim/sim_socket_internal.h"

#define SOCKET_BUFFER (32 * CB_KIB)
#define DELAYED_ACK_NS (40 * CB_NS_PER_MS)
#define READ_LATE_MAX_NS (3 * CB_NS_PER_MS)
/* The proxy's second, and the time that it may take to notice the other client's end. */
#define JUST_LEFT_NS (2200 * CB_NS_PER_MS)
#define SAID_MAX 200 /* bytes of a piece */

enum piece_kind { PIECE_BYTES, PIECE_EOF, PIECE_RESET };

struct piece {
    struct sim_socket *socket;
    enum piece_kind kind;
    struct cb_buf bytes;
};

static void release(struct sim_socket *k)
{
    if (k->ops != NULL || k->server != NULL || k->events > 0) {
        return;
    }
    cb_list_remove(&k->link);
    cb_buf_fini(&k->client_unread);
    cb_buf_fini(&k->server_unread);
    cb_free(k);
}

static uint64_t latency_ns(struct sim *s)
{
    return sim_between(s, 5000, SIM_SOCKET_LATENCY_MAX_NS);
}

static uint64_t arrival_ns(struct sim *s, uint64_t *last)
{
    *last = cb_max(*last, sim_now(s) + latency_ns(s));
    return *last;
}

static struct piece *piece_make(struct sim_socket *k, enum piece_kind kind)
{
    struct piece *p = cb_calloc(1, sizeof *p);
    p->socket = k;
    p->kind = kind;
    k->events++;
    return p;
}

static void piece_free(void *arg)
{
    struct piece *p = arg;
    struct sim_socket *k = p->socket;
    cb_buf_fini(&p->bytes);
    cb_free(p);
    k->events--;
    release(k);
}

static void say_piece(const struct piece *p, const char *where)
{
    static const char *const kinds[] = {"bytes", "end", "reset"};
    struct cb_span s = cb_buf_span(&p->bytes);
    sim_say(p->socket->sim, "conn %u %s: %s %.*s", p->socket->number, where, kinds[p->kind],
            (int)cb_min(s.len, SAID_MAX), s.len > 0 ? (const char *)s.ptr : "");
}

/* P21 needs to know what was acknowledged when the proxy closed its end. */
static void update(struct sim_socket *k)
{
    if (!k->server_closes) {
        sim_delivery_update(k->delivery, sim_now(k->sim));
    }
}

static bool is_reset(const struct sim_socket *k)
{
    return k->delivery->reset_ns <= sim_now(k->sim);
}

/* ---- from the client to the proxy ---- */

static void server_gone(struct sim_socket *k)
{
    update(k);
    cb_list_remove(&k->at_proxy);
    engine_client_gone(k->server, sim_proxy_now(k->proxy));
    k->server = NULL;
}

/* A proxy that does not read notices neither an end of input nor a reset. */
static void server_read(struct sim_socket *k)
{
    while (k->server_reads && cb_buf_len(&k->server_unread) > 0) {
        struct cb_buf all = cb_buf_take(&k->server_unread);
        bool was_full = !sim_socket_has_room(k);
        k->up_bytes -= cb_buf_len(&all);
        if (was_full && k->ops != NULL && k->ops->writable != NULL) {
            k->ops->writable(k->user);
        }
        k->busy_ns = sim_now(k->sim);
        engine_client_read(k->server, cb_buf_span(&all), sim_proxy_now(k->proxy));
        cb_buf_fini(&all);
    }
    if (k->server_reads && k->server_eof) {
        k->server_eof = k->server_error = false;
        engine_client_eof(k->server, sim_proxy_now(k->proxy));
    } else if (k->server_reads && k->server_error) {
        server_gone(k);
    }
}

static void note_departure(struct sim_socket *k)
{
    if (k->proxy->last_left != k->number) {
        k->proxy->left_before_ns = k->proxy->left_ns;
        k->proxy->last_left = k->number;
    }
    k->proxy->left_ns = sim_now(k->sim);
}

static void on_up(void *arg)
{
    struct piece *p = arg;
    struct sim_socket *k = p->socket;
    say_piece(p, k->server != NULL ? "to the server" : "to a server that is gone");
    if (k->server != NULL) {
        cb_buf_append(&k->server_unread, cb_buf_span(&p->bytes).ptr, cb_buf_len(&p->bytes));
        k->server_eof |= p->kind == PIECE_EOF;
        k->server_error |= p->kind == PIECE_RESET;
        if (p->kind != PIECE_BYTES) {
            note_departure(k);
        }
        k->delivery->follows_an_end |=
            p->kind == PIECE_RESET && k->proxy->left_before_ns != 0 &&
            k->delivery->reset_ns < k->proxy->left_before_ns + JUST_LEFT_NS;
        server_read(k);
    }
    piece_free(p);
}

/* Every segment but a reset acknowledges what has arrived. */
static void send_up(struct sim_socket *k, struct piece *p)
{
    uint64_t at_ns = arrival_ns(k->sim, &k->up_last_ns);
    if (p->kind == PIECE_RESET) {
        k->delivery->reset_ns = at_ns;
    } else {
        sim_delivery_acknowledge(k->delivery, at_ns);
    }
    fake_at(&k->proxy->process, at_ns, on_up, piece_free, p);
}

static void send_reset(struct sim_socket *k)
{
    if (k->delivery->reset_ns == SIM_NO_RESET) {
        send_up(k, piece_make(k, PIECE_RESET));
    }
}

bool sim_socket_has_room(const struct sim_socket *k)
{
    return k->up_bytes < SOCKET_BUFFER;
}

void sim_socket_write(struct sim_socket *k, struct cb_span bytes)
{
    struct piece *p = piece_make(k, PIECE_BYTES);
    cb_buf_append(&p->bytes, bytes.ptr, bytes.len);
    k->up_bytes += bytes.len;
    send_up(k, p);
}

void sim_socket_half_close(struct sim_socket *k)
{
    if (!k->client_half_closed) {
        k->client_half_closed = true;
        send_up(k, piece_make(k, PIECE_EOF));
        k->eof_ns = k->up_last_ns;
    }
}

static void client_end(struct sim_socket *k)
{
    k->ops = NULL;
    k->sim->n_conns--;
}

void sim_socket_abort(struct sim_socket *k)
{
    send_reset(k);
    client_end(k);
    release(k);
}

void sim_socket_close(struct sim_socket *k)
{
    if (cb_buf_len(&k->client_unread) > 0) {
        k->sim->counters.closes_with_unread++;
        sim_socket_abort(k);
        return;
    }
    sim_socket_half_close(k);
    client_end(k);
    release(k);
}

static void client_lose(struct sim_socket *k, bool by_proxy)
{
    const struct sim_socket_ops *ops = k->ops;
    k->sim->counters.connections_refused += by_proxy;
    client_end(k);
    ops->lost(k->user, by_proxy);
}

/* ---- from the proxy to the client ---- */

static void client_read(struct sim_socket *k)
{
    if (k->ops != NULL && k->client_reads && cb_buf_len(&k->client_unread) > 0) {
        struct cb_buf all = cb_buf_take(&k->client_unread);
        k->delivery->read += cb_buf_len(&all);
        k->ops->received(k->user, cb_buf_span(&all));
        cb_buf_fini(&all);
    }
}

static void on_late_read(void *arg)
{
    client_read(((struct piece *)arg)->socket);
    piece_free(arg);
}

static void arrive(struct sim_socket *k, struct cb_span bytes)
{
    struct sim *s = k->sim;
    cb_buf_append(&k->client_unread, bytes.ptr, bytes.len);
    k->delivery->arrived += bytes.len;
    sim_delivery_acknowledge(k->delivery,
                             sim_now(s) + latency_ns(s) + (sim_one_in(s, 2) ? DELAYED_ACK_NS : 0));
    if (sim_one_in(s, 8)) {
        sim_at(s, sim_now(s) + sim_between(s, 0, READ_LATE_MAX_NS), on_late_read,
               piece_make(k, PIECE_BYTES));
    } else {
        client_read(k);
    }
}

static void on_down(void *arg)
{
    struct piece *p = arg;
    struct sim_socket *k = p->socket;
    say_piece(p, k->ops != NULL ? "to the client" : "to a client that is gone");
    if (p->kind != PIECE_BYTES) {
        client_read(k);
        if (k->ops != NULL && k->client_reads) {
            client_lose(k, true);
        }
    } else if (k->ops != NULL) {
        arrive(k, cb_buf_span(&p->bytes));
    } else {
        k->sim->counters.writes_to_closed += k->delivery->reset_ns == SIM_NO_RESET;
        send_reset(k);
    }
    piece_free(p);
}

static void send_down(struct sim_socket *k, struct piece *p)
{
    sim_at(k->sim, arrival_ns(k->sim, &k->down_last_ns), on_down, p);
}

void sim_socket_stop_reading(struct sim_socket *k)
{
    k->client_reads = false;
}

struct cb_span sim_socket_unread(const struct sim_socket *k)
{
    return cb_buf_span(&k->client_unread);
}

static void write_output(struct sim_socket *k)
{
    struct cb_buf *out = engine_client_output(k->server);
    while (cb_buf_len(out) > 0) {
        update(k);
        size_t len = cb_buf_len(out);
        if (len >= strlen("DELETED") &&
            !session_is_applied(k->server->engine->session, k->server->conn.last_request) &&
            memcmp(cb_buf_span(out).ptr, "DELETED", strlen("DELETED")) == 0) {
            sim_faults_deleted(k->proxy);
        }
        size_t take = sim_one_in(k->sim, 6) ? (size_t)sim_between(k->sim, 1, len) : len;
        struct piece *p = piece_make(k, PIECE_BYTES);
        cb_buf_append(&p->bytes, cb_buf_span(out).ptr, take);
        cb_buf_consume(out, take);
        sim_note_bytes(k->sim, k->number, cb_buf_span(&p->bytes));
        sim_delivery_write(k->delivery, cb_buf_span(&p->bytes));
        send_down(k, p);
        engine_client_wrote(k->server, take, sim_proxy_now(k->proxy));
    }
}

static void server_turn(struct sim_socket *k)
{
    server_read(k);
    if (k->server == NULL) {
        return;
    }
    if (is_reset(k) && cb_buf_len(engine_client_output(k->server)) > 0) {
        server_gone(k); /* the write fails */
        return;
    }
    if (!k->server_closes || k->server_flushes) {
        write_output(k);
    }
    if (k->server_closes) {
        send_down(k, piece_make(k, PIECE_EOF));
        server_gone(k);
    }
}

void sim_sockets_turn(struct sim_proxy *p)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &p->conns)
    {
        struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, at_proxy);
        k->events++; /* keeps it during the turn */
        server_turn(k);
        k->events--;
        release(k);
    }
}

/* ---- the engine's callbacks ---- */

static void client_output(void *ctx, void *user)
{
    (void)ctx;
    (void)user; /* the turn visits all sockets */
}

static void client_reading(void *ctx, void *user, bool on)
{
    struct sim_socket *k = user;
    (void)ctx;
    k->server_reads = on;
}

static void client_close(void *ctx, void *user, bool flush)
{
    struct sim_socket *k = user;
    (void)ctx;
    update(k);
    k->delivery->was_dismissed = !flush;
    note_departure(k); /* this can be long after its end of input */
    k->server_closes = true;
    k->server_flushes = flush;
    k->server_reads = false;
}

static struct engine_delivery client_delivery(void *ctx, void *user)
{
    struct sim_socket *k = user;
    (void)ctx;
    update(k);
    return (struct engine_delivery){.unacknowledged =
                                        k->delivery->written - k->delivery->acknowledged,
                                    .was_reset = is_reset(k)};
}

static bool client_has_ended(void *ctx, void *user)
{
    const struct sim_socket *k = user;
    (void)ctx;
    return (k->eof_ns != 0 && k->eof_ns <= sim_now(k->sim)) || is_reset(k);
}

void sim_sockets_ops(struct engine_ops *ops)
{
    ops->client_output = client_output;
    ops->client_reading = client_reading;
    ops->client_close = client_close;
    ops->client_delivery = client_delivery;
    ops->client_has_ended = client_has_ended;
}

/* ---- opening, and faults ---- */

static void on_accept_dropped(void *arg)
{
    struct sim_socket *k = ((struct piece *)arg)->socket;
    sim_calm_excuse(k->sim, k->number);
    send_down(k, piece_make(k, PIECE_RESET)); /* nobody listens any more */
    piece_free(arg);
}

static void on_accept(void *arg)
{
    struct sim_socket *k = ((struct piece *)arg)->socket;
    struct sim_proxy *p = k->proxy;
    if (!sim_proxy_accepts(p)) {
        on_accept_dropped(arg);
        return;
    }
    k->server_reads = true;
    cb_list_push_back(&p->conns, &k->at_proxy);
    k->engine_number = ++p->conns_opened;
    k->instance = p->instance;
    sim_answers_bind(k->sim->answers, p->instance, k->engine_number, k->number, k->delivery);
    CB_ASSERT(k->scope.may == 0 || engine_admits(p->engine, &k->scope));
    k->server = engine_client_connected(p->engine, k, sim_proxy_now(p));
    if (k->scope.may != 0) {
        k->sim->counters.confined_connections++;
        engine_client_confine(k->server, &k->scope);
    }
    if (p->phase == SIM_WITHHOLDING) {
        sim_socket_withhold_jobs(k);
    }
    piece_free(arg);
}

struct sim_proxy *sim_socket_pick_proxy(struct sim *s)
{
    uint32_t first = (uint32_t)sim_between(s, 0, s->options.proxies - 1);
    for (uint32_t i = 0; i < s->options.proxies; i++) {
        struct sim_proxy *p = &s->proxies[(first + i) % s->options.proxies];
        if (sim_proxy_accepts(p)) {
            return p;
        }
    }
    return NULL;
}

struct sim_socket *
sim_socket_open(struct sim_proxy *p, const struct sim_socket_ops *ops, void *user)
{
    struct sim *s = p->sim;
    struct sim_socket *k = cb_malloc(sizeof *k);
    *k = (struct sim_socket){.sim = s,
                             .proxy = p,
                             .number = ++s->next_conn,
                             .delivery = cb_calloc(1, sizeof *k->delivery),
                             .ops = ops,
                             .user = user,
                             .client_reads = true};
    k->delivery->reset_ns = SIM_NO_RESET;
    cb_list_init(&k->link);
    cb_list_init(&k->at_proxy);
    cb_list_push_back(&s->conns, &k->link);
    s->counters.connections++;
    s->n_conns++;
    sim_calm_connected(s, k->number, p);
    fake_at(&p->process, arrival_ns(s, &k->up_last_ns), on_accept, on_accept_dropped,
            piece_make(k, PIECE_BYTES));
    return k;
}

void sim_socket_confine(struct sim_socket *k, const char *ns)
{
    k->scope.may = BS_MAY_ALL;
    CB_ASSERT(bs_scope_set_name(&k->scope, cb_span_str(ns)));
}

void sim_socket_withhold_jobs(struct sim_socket *k)
{
    k->withheld_ns = sim_now(k->sim);
    engine_client_withhold_jobs(k->server, sim_proxy_now(k->proxy));
}

uint64_t sim_socket_withheld_ns(const struct sim_socket *k)
{
    return k->withheld_ns;
}

void sim_socket_dismiss(struct sim_socket *k)
{
    sim_calm_excuse(k->sim, k->number);
    engine_client_dismiss(k->server);
    send_down(k, piece_make(k, PIECE_EOF));
    server_gone(k);
}

uint32_t sim_socket_number(const struct sim_socket *k)
{
    return k->number;
}

struct sim_grant sim_socket_last_grant(const struct sim_socket *k)
{
    return sim_answers_last_grant(k->sim->answers, k->instance, k->engine_number);
}

void sim_sockets_of_proxy_lost(struct sim_proxy *p)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &p->conns)
    {
        struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, at_proxy);
        k->server = NULL;
        cb_list_remove(&k->at_proxy);
        sim_calm_excuse(k->sim, k->number);
        send_down(k, piece_make(k, PIECE_RESET));
    }
}

void sim_sockets_given_up(struct sim_proxy *p)
{
    CB_LIST_FOREACH(it, &p->conns)
    {
        const struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, at_proxy);
        if (k->server_closes) {
            sim_calm_excuse(k->sim, k->number);
        }
    }
}

void sim_sockets_reset_one(struct sim *s)
{
    uint64_t skip = s->n_conns > 0 ? sim_between(s, 0, s->n_conns - 1) : 0;
    CB_LIST_FOREACH(it, &s->conns)
    {
        struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, link);
        if (k->ops != NULL && skip-- == 0) {
            s->counters.connections_cut++;
            sim_calm_excuse(s, k->number);
            send_reset(k);
            client_lose(k, false);
            return;
        }
    }
}

void *sim_socket_user(const struct sim_proxy *p, uint64_t conn, const struct sim_socket_ops *ops)
{
    CB_LIST_FOREACH(it, &p->conns)
    {
        const struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, at_proxy);
        if (k->engine_number == conn && k->ops == ops) {
            return k->user;
        }
    }
    return NULL;
}

void sim_sockets_each(struct sim *s, const struct sim_socket_ops *ops, void (*each)(void *user))
{
    CB_LIST_FOREACH_SAFE(it, tmp, &s->conns)
    {
        const struct sim_socket *k = CB_CONTAINER(it, struct sim_socket, link);
        if (k->ops == ops) {
            each(k->user);
        }
    }
}
