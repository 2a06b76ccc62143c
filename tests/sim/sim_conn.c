/* Runs a random client (sim_client.h) on a socket: it writes the client's bytes in pieces of any
 * size, wakes the client, and replaces it when its connection ends. */
#include "common/base/cb_mem.h"
#include "sim/sim_client_internal.h"
#include "sim/sim_socket.h"

#define RECONNECT_MAX_NS (500 * CB_NS_PER_MS)

struct sim_conn {
    struct sim *sim;
    struct sim_proxy *proxy;
    struct sim_socket *socket;
    struct sim_client *client; /* NULL: it has closed */
    bool is_half_closed, is_drain;
    uint16_t first_tube; /* of a drain */
    bool wake_is_due, take_is_due;
    uint64_t wake_ns;
    unsigned events; /* that refer to it */
};

static void client_look(struct sim_conn *c);
static void open_drain(struct sim *s, uint16_t first_tube);

static void release(struct sim_conn *c)
{
    if (c->client == NULL && c->events == 0) {
        cb_free(c);
    }
}

static void reconnect(void *arg)
{
    struct sim *s = arg;
    if (!s->winding_down) {
        sim_conn_open(s);
    }
}

static void client_end(void *user, bool by_proxy)
{
    struct sim_conn *c = user;
    struct sim *s = c->sim;
    sim_client_closed(c->client, sim_now(s));
    sim_client_destroy(c->client);
    c->client = NULL;
    if (c->is_drain && by_proxy) {
        open_drain(s, c->first_tube); /* it has to come to its end */
    } else {
        sim_at(s, sim_now(s) + sim_between(s, 0, RECONNECT_MAX_NS), reconnect, s);
    }
    release(c);
}

static void after_event(struct sim_conn *c)
{
    c->events--;
    if (c->client != NULL) {
        client_look(c);
    } else {
        release(c);
    }
}

static void on_wake(void *arg)
{
    struct sim_conn *c = arg;
    c->wake_is_due = false;
    if (c->client != NULL && sim_client_wake_ns(c->client) <= sim_now(c->sim)) {
        sim_client_wake(c->client, sim_now(c->sim));
    }
    after_event(c);
}

static void set_wake(struct sim_conn *c)
{
    uint64_t at = sim_client_wake_ns(c->client);
    if (at == UINT64_MAX || (c->wake_is_due && c->wake_ns <= at)) {
        return;
    }
    c->wake_is_due = true;
    c->wake_ns = at;
    c->events++;
    sim_at(c->sim, at, on_wake, c);
}

static void on_take(void *arg)
{
    struct sim_conn *c = arg;
    c->take_is_due = false;
    after_event(c);
}

static void take_later(void *user)
{
    struct sim_conn *c = user;
    if (!c->take_is_due) {
        c->take_is_due = true;
        c->events++;
        sim_at(c->sim, sim_now(c->sim) + sim_between(c->sim, 0, SIM_SOCKET_LATENCY_MAX_NS), on_take,
               c);
    }
}

/* Takes what the client wants to send, all of it or a piece. */
static void take_output(struct sim_conn *c)
{
    struct cb_buf *out = sim_client_output(c->client);
    size_t len = cb_buf_len(out);
    if (len == 0 || !sim_socket_has_room(c->socket)) {
        return;
    }
    size_t take = sim_one_in(c->sim, 4) ? (size_t)sim_between(c->sim, 1, len) : len;
    sim_socket_write(c->socket, cb_span(cb_buf_span(out).ptr, take));
    cb_buf_consume(out, take);
    if (take < len) {
        take_later(c);
    }
}

/* After anything that the client did. It may free `c`. */
static void client_look(struct sim_conn *c)
{
    take_output(c);
    switch (sim_client_wish(c->client)) {
    case SIM_CLIENT_CLOSES:
        sim_socket_close(c->socket);
        client_end(c, false);
        return;
    case SIM_CLIENT_HALF_CLOSES:
        if (cb_buf_len(sim_client_output(c->client)) == 0) {
            c->is_half_closed = true;
            sim_socket_half_close(c->socket);
        }
        break;
    case SIM_CLIENT_STAYS:
        break;
    }
    set_wake(c);
}

static void received(void *user, struct cb_span bytes)
{
    struct sim_conn *c = user;
    sim_client_received(c->client, bytes, sim_now(c->sim));
    client_look(c);
}

static const struct sim_socket_ops socket_ops = {received, client_end, take_later};

/* ---- begin and end ---- */

static void broken(void *data, const char *sentence)
{
    const struct sim_conn *c = data;
    sim_fail(c->sim, "answers", "connection %u at %s: %s", sim_socket_number(c->socket),
             c->proxy->name, sentence);
}

static struct sim_conn *conn_make(struct sim *s, struct sim_proxy *p)
{
    struct sim_conn *c = cb_calloc(1, sizeof *c);
    c->sim = s;
    c->proxy = p;
    c->socket = sim_socket_open(p, &socket_ops, c);
    return c;
}

void sim_conn_open(struct sim *s)
{
    struct sim_proxy *p = sim_socket_pick_proxy(s);
    if (p == NULL) {
        sim_at(s, sim_now(s) + RECONNECT_MAX_NS, reconnect, s);
        return;
    }
    struct sim_conn *c = conn_make(s, p);
    const struct sim_client_env env = {.data = c, .broken = broken};
    struct sim_client_profile profile =
        *sim_client_profile((uint32_t)sim_between(s, 0, sim_client_profile_count - 1));
    profile.too_big = profile.too_big && s->options.job_size_max == CB_JOB_SIZE_DEFAULT;
    profile.hoards = s->options.has_small_limits && profile.tubes == SC_TUBES_MAX;
    profile.body_max = s->options.has_freeze ? 16 * CB_KIB : profile.body_max;
    profile.think_ns_max *= s->options.pace;
    c->client = sim_client_create(s->shared, &profile, &env, sim_socket_number(c->socket),
                                  sim_between(s, 0, UINT64_MAX - 1), sim_now(s));
    client_look(c);
}

/* With small limits a connection is only sure to get a few watches, and `default` is one. */
static uint16_t tubes_of_a_drain(const struct sim *s)
{
    return (uint16_t)(s->options.has_small_limits ? s->options.bounds.few_watches - 1
                                                  : SC_TUBES_MAX);
}

static void open_drain(struct sim *s, uint16_t first_tube)
{
    struct sim_proxy *p = sim_socket_pick_proxy(s);
    CB_ASSERT(p != NULL);
    struct sim_conn *c = conn_make(s, p);
    const struct sim_client_env env = {.data = c, .broken = broken};
    c->is_drain = true;
    c->first_tube = first_tube;
    uint64_t quiet = 4 * CB_NS_PER_S + s->options.session_timeout_ns;
    c->client = sim_client_create_drain(s->shared, &env, sim_socket_number(c->socket), first_tube,
                                        first_tube + tubes_of_a_drain(s), quiet, sim_now(s));
    client_look(c);
}

void sim_conn_drain(struct sim *s)
{
    for (uint16_t first = 0; first < SC_TUBES_MAX; first += tubes_of_a_drain(s)) {
        open_drain(s, first);
    }
}

static void wind_down(void *user)
{
    struct sim_conn *c = user;
    sim_client_wind_down(c->client, sim_now(c->sim));
    client_look(c);
}

void sim_conns_wind_down(struct sim *s)
{
    s->winding_down = true;
    sim_sockets_each(s, &socket_ops, wind_down);
}

bool sim_conn_holds(const struct sim_proxy *p, uint64_t conn, uint64_t job)
{
    const struct sim_conn *c = sim_socket_user(p, conn, &socket_ops);
    return c != NULL && !c->is_half_closed && sim_client_holds(c->client, job);
}

bool sim_conn_is_reserving(const struct sim_proxy *p, uint64_t conn)
{
    const struct sim_conn *c = sim_socket_user(p, conn, &socket_ops);
    return c != NULL && sim_client_is_reserving(c->client);
}
