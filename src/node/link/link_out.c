/* The connection to a member that is written to: made when something is to be sent, and from then
 * on kept. Nothing is ever said on it by the other end. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_log.h"
#include "node/link/link_hello.h"
#include "node/link/link_internal.h"
#include "node/link/link_travel.h"

/* A connection that has lasted for so long was not turned away: the next attempt may come soon. */
#define GOOD_TICKS LINK_TICKS(CB_LINK_RETRY_MAX_MS)
/* Limits one write, apart from its last frame. With TLS a write needs an encrypted copy. */
#define WRITE_MAX CB_MIB

/* What libuv has not finished yet holds the memory. */
static void free_when_done(struct link_out *o)
{
    if (o->peer != NULL || o->has_stream) {
        return;
    }
    struct link *l = o->l;
    CB_ASSERT(cb_list_is_empty(&o->writing));
    cb_free(o);
    link_handle_closed(l);
}

static void lose_all(struct link *l, struct cb_list *list)
{
    struct cb_list *first;
    while ((first = cb_list_first(list)) != NULL) {
        link_waiting_lose(l, CB_CONTAINER(first, struct link_waiting, link));
    }
}

void link_out_drop(struct link_out *o)
{
    struct link_peer *p = o->peer;
    o->peer = NULL;
    p->out = NULL;
    p->queued = 0;
    lose_all(o->l, &p->queue);
    if (o->is_connected) {
        o->l->counters.lost++;
    }
    if (o->has_stream) {
        link_stream_close(&o->stream);
    }
    free_when_done(o);
}

/* Another address of the same name is tried at once, and so is a member that was there until now:
 * it was cut off, or the refusal tells that it is gone. */
static void plan_next(struct link_peer *p, const struct link_out *o)
{
    bool was_good = o->is_connected && o->age_ticks >= GOOD_TICKS;
    if (was_good || ++p->next_address < o->n_addresses) {
        p->wait_ticks = 0;
        link_wake(p->l);
        return;
    }
    p->next_address = 0;
    p->wait_ticks = p->retry_ticks;
    unsigned most = LINK_TICKS(CB_LINK_RETRY_MAX_MS);
    p->retry_ticks = 2 * p->retry_ticks < most ? 2 * p->retry_ticks : most;
}

/* After the last of its addresses has failed. Some may be unreachable from here at all times. */
static void tell_refused(struct link_peer *p)
{
    const struct link_events *e = &p->l->events;
    bool is_gone = p->was_refused && p->in == NULL;
    p->was_refused = false;
    if (is_gone) {
        e->gone(e->data, p->id);
    }
}

/* One line when a member goes, none for each attempt after that. */
static void fail(struct link_out *o, const char *why)
{
    struct link_peer *p = o->peer;
    plan_next(p, o);
    if (!o->is_connected) {
        o->l->counters.connects_failed++;
    }
    if (!p->is_down && p->wait_ticks > 0) {
        p->is_down = true;
        cb_log(CB_LOG_WARN, "link.down", "member=%" PRIu64 " at=%s why=\"%s\"", p->id, p->address,
               why);
    }
    link_out_drop(o);
    if (p->wait_ticks > 0) {
        tell_refused(p);
    }
}

/* --- writing --- */

static void on_written(void *data, int status)
{
    struct link_out *o = data;
    struct link *l = o->l;
    bool sent = status == 0 && o->peer != NULL;
    if (o->peer != NULL) {
        o->peer->queued -= o->writing_size;
    }
    o->writing_size = 0;
    struct cb_list *first;
    while ((first = cb_list_first(&o->writing)) != NULL) {
        uint64_t *count = sent ? &l->counters.frames_sent : &l->counters.sends_broken;
        (*count)++;
        link_waiting_end(CB_CONTAINER(first, struct link_waiting, link), sent);
    }
    if (o->peer == NULL) {
        return;
    }
    if (status != 0) {
        fail(o, uv_strerror(status));
    } else if (!cb_list_is_empty(&o->peer->queue)) {
        link_wake(l);
    }
}

/* Passes the oldest frames to the network. */
static void write_queue(struct link_peer *p)
{
    struct link_out *o = p->out;
    size_t n = 0;
    CB_LIST_FOREACH(it, &p->queue)
    {
        n += CB_CONTAINER(it, struct link_waiting, link)->n_pieces;
    }
    uv_buf_t *bufs = cb_malloc(n * sizeof bufs[0]);
    uv_buf_t *to = bufs;
    struct cb_list *first;
    while (o->writing_size < WRITE_MAX && (first = cb_list_first(&p->queue)) != NULL) {
        struct link_waiting *w = CB_CONTAINER(first, struct link_waiting, link);
        for (size_t i = 0; i < w->n_pieces; i++) {
            /* libuv only reads it. */
            *to++ =
                (uv_buf_t){.base = (char *)(uintptr_t)w->pieces[i].ptr, .len = w->pieces[i].len};
        }
        cb_list_remove(first);
        cb_list_push_back(&o->writing, first);
        o->writing_size += w->size;
    }
    o->idle_ticks = 0;
    int rv = link_stream_write(&o->stream, bufs, (unsigned)(to - bufs));
    cb_free(bufs);
    if (!o->stream.is_writing) {
        on_written(o, rv);
    }
}

void link_out_flush(struct link_peer *p)
{
    if (p->out == NULL) {
        if (p->wait_ticks == 0 && p->address[0] != '\0') {
            link_out_open(p);
        }
    } else if (p->out->is_connected && !p->out->stream.is_writing && !cb_list_is_empty(&p->queue)) {
        write_queue(p);
    }
}

static const struct link_peer *connected(const struct link *l, uint64_t id)
{
    for (size_t i = 0; i < CB_LINK_PEERS_MAX; i++) {
        const struct link_peer *p = &l->peers[i];
        if (p->id == id && p->out != NULL && p->out->is_connected) {
            return p;
        }
    }
    return NULL;
}

uint64_t link_connection_to(const struct link *l, uint64_t id)
{
    const struct link_peer *p = connected(l, id);
    return p == NULL ? 0 : p->out->stream.number;
}

size_t link_travelling_to(const struct link *l, uint64_t id)
{
    const struct link_peer *p = connected(l, id);
    return p == NULL ? 0 : p->queued + link_stream_travelling(&p->out->stream);
}

size_t link_arriving_from(const struct link *l, uint64_t id)
{
    for (size_t i = 0; i < CB_LINK_PEERS_MAX; i++) {
        if (l->peers[i].id == id && l->peers[i].in != NULL) {
            return cb_buf_len(&l->peers[i].in->decoder.payload);
        }
    }
    return 0;
}

/* --- connecting --- */

static void push_own(struct link_peer *p, uint8_t type, struct cb_span payload)
{
    const struct link_message m = {.type = type, .head = payload};
    struct link_waiting *w = link_waiting_make(&m);
    cb_list_push_front(&p->queue, &w->link);
    p->queued += w->size;
    link_wake(p->l);
}

static void push_hello(struct link_peer *p)
{
    struct link_hello h = {.cluster = p->l->config.cluster, .from = p->l->config.self, .to = p->id};
    struct cb_buf bytes = CB_BUF_NULL;
    snprintf(h.address, sizeof h.address, "%s", p->l->address);
    link_hello_encode(&h, &bytes);
    push_own(p, LINK_FRAME_HELLO, cb_buf_span(&bytes));
    cb_buf_fini(&bytes);
}

static void on_opened(void *data, int status)
{
    struct link_out *o = data;
    struct link_peer *p = o->peer;
    if (status != 0) {
        p->was_refused |= status == UV_ECONNREFUSED;
        fail(o, uv_strerror(status));
        return;
    }
    p->was_refused = false;
    o->is_connected = true;
    o->age_ticks = 0;
    o->l->counters.connects++;
    push_hello(p);
}

static void on_received(void *data, struct cb_span bytes)
{
    (void)bytes;
    fail(data, "it sent data on a send-only connection");
}

static void on_ended(void *data, int status)
{
    struct link_out *o = data;
    fail(o, link_stream_strerror(&o->stream, status));
}

static void on_closed(void *data)
{
    struct link_out *o = data;
    o->has_stream = false;
    free_when_done(o);
}

static const struct link_stream_events events = {
    .opened = on_opened,
    .received = on_received,
    .written = on_written,
    .ended = on_ended,
    .closed = on_closed,
};

static void connect_to(struct link_out *o, const struct sockaddr *at)
{
    o->stream =
        (struct link_stream){.events = &events, .data = o, .buffer = link_read_buffer(o->l)};
    if (tls_is_spoken(o->l->config.tls)) {
        o->stream.tls = tls_stream_connect(o->l->config.tls);
    }
    o->has_stream = true;
    o->age_ticks = 0;
    int rv = link_stream_connect(&o->stream, o->l->loop, at);
    if (rv != 0) {
        fail(o, uv_strerror(rv));
    }
}

/* Repeated with each tick while the first lookup of a name is running. */
static void resolve(struct link_out *o)
{
    struct cb_resolved found;
    enum cb_resolve_result result = cb_resolve(&o->address, &found);
    if (result == CB_RESOLVE_FAILED) {
        fail(o, found.error);
    } else if (result == CB_RESOLVE_OK) {
        o->n_addresses = found.count;
        o->at = found.at[o->peer->next_address % found.count];
        connect_to(o, &o->at.any);
    }
}

void link_out_open(struct link_peer *p)
{
    struct link_out *o = cb_calloc(1, sizeof *o);
    o->l = p->l;
    o->peer = p;
    p->out = o;
    cb_list_init(&o->writing);
    link_handle_opened(p->l);
    enum cb_addr_result parsed = cb_addr_parse(&o->address, p->address);
    if (parsed != CB_ADDR_OK) {
        fail(o, cb_addr_strerror(parsed));
    } else {
        resolve(o);
    }
}

static void note_good(struct link_peer *p)
{
    p->retry_ticks = LINK_TICKS(CB_LINK_RETRY_MIN_MS);
    if (p->is_down) {
        p->is_down = false;
        cb_log(CB_LOG_INFO, "link.up", "member=%" PRIu64 " at=%s", p->id, p->address);
    }
}

void link_out_tick(struct link_peer *p)
{
    struct link_out *o = p->out;
    if (o == NULL) {
        if (p->wait_ticks > 0 && --p->wait_ticks == 0) {
            link_wake(p->l);
        }
        return;
    }
    o->age_ticks++;
    if (o->is_connected && o->age_ticks == GOOD_TICKS) {
        note_good(p);
    }
    if (o->is_connected && ++o->idle_ticks >= LINK_TICKS(CB_LINK_PING_MS) &&
        !o->stream.is_writing) {
        push_own(p, LINK_FRAME_PING, CB_SPAN_NULL);
    }
    if (!o->has_stream) {
        resolve(o);
    } else if (!o->is_connected && cb_resolve_has_moved(&o->address, &o->at)) {
        fail(o, "its name now resolves to another address");
    } else if (!o->is_connected && o->age_ticks > LINK_TICKS(CB_LINK_CONNECT_MS)) {
        fail(o, "the connection attempt timed out");
    } else if (o->is_connected && o->stream.tls == NULL && tls_is_spoken(o->l->config.tls)) {
        fail(o, "reconnecting with TLS");
    }
}
