#include "common/rpc/rpc_dialer.h"

#include <stdio.h>

/* Pause after a failed TLS handshake, which costs the server CPU time and a log line. */
#define TLS_RETRY_NS (500 * CB_NS_PER_MS)
/* Minimum age of a connection that is dropped because the wrong server answered. */
#define RECONNECT_NS (500 * CB_NS_PER_MS)
/* A handshake that times out wastes the work of a server that is already overloaded. Each such
 * round doubles the timeout, up to this number of times. */
#define HANDSHAKE_DOUBLINGS_MAX 3

void rpc_dialer_init(struct rpc_dialer *d, const struct rpc_conn_config *config)
{
    *d = (struct rpc_dialer){.config = *config};
    cb_list_init(&d->conns);
}

static void close_replaced(struct rpc_dialer *d)
{
    CB_LIST_FOREACH_SAFE(link, next, &d->conns)
    {
        struct rpc_conn *c = CB_CONTAINER(link, struct rpc_conn, link);
        if (c != d->current && c->calls == 0) {
            cb_list_remove(link);
            rpc_conn_close(c);
        }
    }
}

void rpc_dialer_fini(struct rpc_dialer *d)
{
    d->current = NULL;
    close_replaced(d);
    CB_ASSERT(cb_list_is_empty(&d->conns));
}

static void try_next(struct rpc_dialer *d)
{
    d->untried--;
    d->opened_ns = uv_hrtime();
    d->current = rpc_conn_open(&d->config, &d->candidates.at[d->position % d->candidates.count]);
    cb_list_push_back(&d->conns, &d->current->link);
}

static void note_failure(struct rpc_dialer *d)
{
    /* A failed handshake explains more than a closed port at another address of the same name. */
    if (d->untried + 1 == d->candidates.count || !rpc_is_tls_failure(d->error)) {
        memcpy(d->error, d->current->error, sizeof d->error);
    }
    d->has_timed_out = d->current->has_timed_out;
    d->was_slow |= d->has_timed_out && d->current->pump.tls != NULL;
    d->current = NULL;
    d->position++;
}

static enum rpc_dialer_state continue_round(struct rpc_dialer *d)
{
    while (rpc_conn_poll(d->current) == RPC_CONN_FAILED) {
        note_failure(d);
        if (d->untried == 0) {
            d->has_failed = true;
            if (d->was_slow && d->config.handshake_doublings < HANDSHAKE_DOUBLINGS_MAX) {
                d->config.handshake_doublings++;
            }
            d->retry_ns = rpc_is_tls_failure(d->error) ? uv_hrtime() + TLS_RETRY_NS : 0;
            return RPC_DIALER_FAILED;
        }
        try_next(d);
    }
    enum rpc_conn_state state = d->current->state;
    /* The kernel of a frozen server accepts connections. After a timeout, wait for its data. */
    if (state == RPC_CONN_CONNECTING || (state == RPC_CONN_OPEN && d->has_timed_out)) {
        return RPC_DIALER_CONNECTING;
    }
    d->has_failed = d->has_timed_out = false;
    d->config.handshake_doublings = 0;
    if (state == RPC_CONN_LOST) {
        d->config.follows_silence = d->current->was_silent;
        d->current = NULL;
        return RPC_DIALER_IDLE;
    }
    return RPC_DIALER_READY;
}

static enum rpc_dialer_state start_round(struct rpc_dialer *d)
{
    if (uv_hrtime() < d->retry_ns) {
        return RPC_DIALER_FAILED;
    }
    enum cb_addr_result parsed = cb_addr_parse(&d->address, d->config.target);
    if (parsed != CB_ADDR_OK) {
        (void)snprintf(d->error, sizeof d->error, "invalid address: %s", cb_addr_strerror(parsed));
        return RPC_DIALER_FAILED;
    }
    enum cb_resolve_result result = cb_resolve(&d->address, &d->candidates);
    if (result != CB_RESOLVE_OK) {
        (void)snprintf(d->error, sizeof d->error, "cannot resolve %s: %s", d->address.host,
                       d->candidates.error);
        return result == CB_RESOLVE_PENDING ? RPC_DIALER_RESOLVING : RPC_DIALER_FAILED;
    }
    d->was_slow = false;
    d->untried = d->candidates.count;
    try_next(d);
    return continue_round(d);
}

/* Drops a connection that has old credentials, or an attempt at an address that the name lost. */
static void drop_outdated(struct rpc_dialer *d)
{
    const struct rpc_conn *c = d->current;
    uint64_t generation = d->config.tls != NULL ? tls_generation(d->config.tls) : 0;
    bool is_stuck = c != NULL && c->state == RPC_CONN_CONNECTING && c->ticks > 1;
    if (generation != d->generation || (is_stuck && cb_resolve_has_moved(&d->address, &c->at))) {
        d->generation = generation;
        d->current = NULL;
        d->retry_ns = 0;
        d->has_failed = d->has_timed_out = false;
    }
}

enum rpc_dialer_state rpc_dialer_advance(struct rpc_dialer *d, bool is_needed)
{
    drop_outdated(d);
    enum rpc_dialer_state state = d->current != NULL ? continue_round(d) : RPC_DIALER_IDLE;
    if (state == RPC_DIALER_IDLE && is_needed) {
        state = start_round(d);
    }
    close_replaced(d);
    return state;
}

bool rpc_dialer_tick(struct rpc_dialer *d)
{
    bool has_moved = false;
    CB_LIST_FOREACH(link, &d->conns)
    {
        has_moved |= rpc_conn_tick(CB_CONTAINER(link, struct rpc_conn, link));
    }
    return has_moved;
}

bool rpc_dialer_reconnect(struct rpc_dialer *d)
{
    if (d->address.kind != CB_ADDR_NAME || d->current == NULL ||
        rpc_conn_poll(d->current) != RPC_CONN_ESTABLISHED) {
        return false;
    }
    if (!cb_resolve_has_moved(&d->address, &d->current->at) &&
        uv_hrtime() - d->opened_ns < RECONNECT_NS) {
        return false;
    }
    d->current = NULL;
    d->position++;
    close_replaced(d);
    return true;
}
