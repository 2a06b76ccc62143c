/* The connections at the end of a process: drained, or handed to the next one. */
#include "common/sys/cb_tcp.h"
#include "proxy/engine/engine_handover.h"
#include "proxy/server/server_internal.h"

static bool covers(enum server_drain whom, bool has_tls)
{
    return whom == SERVER_DRAIN_ALL || (whom == SERVER_DRAIN_TLS && has_tls);
}

/* At a restart, workers had their time before the drain, so a job no longer delays it. */
static bool is_drained(const struct server_conn *c)
{
    return c->server->drain == SERVER_DRAIN_TLS ? engine_client_is_between_commands(c->client)
                                                : engine_client_is_idle(c->client);
}

/* A relay drains its own client, because only it knows the jobs reserved on beanstalkd. A client
 * of the previous process has no relay. It is closed between jobs, and reconnects with one. */
static bool lacks_relay(const struct server_conn *c)
{
    return c->is_restored && c->client != NULL &&
           (engine_client_is_idle(c->client) || engine_client_only_waits(c->client));
}

bool server_conn_is_done(const struct server_conn *c)
{
    if (c->server->adopt != NULL) {
        return c->close_flushed || lacks_relay(c);
    }
    if (cb_list_is_linked(&c->draining) && engine_client_is_idle(c->client)) {
        return true;
    }
    return c->close_flushed ||
           (covers(c->server->drain, c->tls != NULL) && c->client != NULL && is_drained(c));
}

void server_conn_withhold_jobs(struct server_conn *c)
{
    if (c->client != NULL && covers(c->server->withholds, c->tls != NULL)) {
        engine_client_withhold_jobs(c->client, server_now(c->server));
    }
}

void server_withhold_jobs(struct server *s, enum server_drain whom)
{
    s->withholds = whom;
    CB_LIST_FOREACH(it, &s->conns)
    {
        server_conn_withhold_jobs(CB_CONTAINER(it, struct server_conn, link));
    }
}

bool server_has_jobs_to_finish(const struct server *s)
{
    CB_LIST_FOREACH(it, &s->conns)
    {
        const struct server_conn *c = CB_CONTAINER(it, struct server_conn, link);
        if (c->tls != NULL && c->client != NULL && engine_client_has_job(c->client)) {
            return true;
        }
    }
    return cb_list_first(&s->draining) != NULL;
}

void server_drain(struct server *s, enum server_drain whom)
{
    s->drain = whom;
    CB_LIST_FOREACH_SAFE(it, tmp, &s->listeners)
    {
        struct server_listener *l = CB_CONTAINER(it, struct server_listener, link);
        if (covers(whom, l->port.tls != NULL)) {
            server_listener_close(l);
        }
    }
    CB_LIST_FOREACH(it, &s->conns)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, link);
        if (c->client != NULL && whom == SERVER_DRAIN_ALL) {
            engine_client_watch_jobs(c->client, server_now(s));
        }
        server_conn_mark(c);
    }
}

uint32_t server_count_draining(const struct server *s)
{
    return s->drain == SERVER_DRAIN_ALL ? s->n_conns : s->n_tls_conns;
}

void server_prepare_save(struct server *s)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &s->conns)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, link);
        if (c->tls != NULL || cb_list_is_linked(&c->draining)) {
            server_conn_dismiss(c);
        }
    }
}

/* What libuv has not yet written of the write that is under way. */
static struct cb_span unwritten(const struct server_conn *c)
{
    bool is_queued = uv_stream_get_write_queue_size(&c->h.stream) > 0;
    return is_queued ? cb_span(&c->write_byte, 1) : CB_SPAN_NULL;
}

void server_save(const struct server *s, struct cb_parcel *out)
{
    CB_ASSERT(s->n_tls_conns == 0);
    CB_LIST_FOREACH(it, &s->conns)
    {
        const struct server_conn *c = CB_CONTAINER(it, struct server_conn, link);
        cb_parcel_add(out, server_handle_fd(&c->h));
        cb_put_u64(&out->bytes, c->port.key);
        engine_client_save(c->client, unwritten(c), &out->bytes);
    }
}

/* Returns NULL if no listener has the key. */
static const struct server_listener *find_listener(const struct server *s, uint64_t key)
{
    CB_LIST_FOREACH(it, &s->listeners)
    {
        const struct server_listener *l = CB_CONTAINER(it, struct server_listener, link);
        if (l->port.key == key) {
            return l;
        }
    }
    return NULL;
}

bool server_restore(struct server *s, int fd, struct cb_reader *in)
{
    bool is_unix = uv_guess_handle(fd) == UV_NAMED_PIPE;
    struct server_conn *c = server_conn_create(s, is_unix);
    int e = is_unix ? uv_pipe_open(&c->h.pipe, fd) : uv_tcp_open(&c->h.tcp, fd);
    const struct server_listener *l = find_listener(s, cb_get_u64(in));
    server_conn_begin(c, l);
    c->client = engine_client_restore(s->engine, c, in);
    bool ok = c->client != NULL;
    /* An operator who has closed a port, or put TLS on it, wants its clients gone. */
    if (!ok || e != 0 || l == NULL) {
        server_conn_dismiss(c);
    } else {
        c->is_restored = true;
        engine_client_limit(c->client, &l->port.scope);
        if (s->adopt != NULL) {
            engine_client_watch_jobs(c->client, server_now(s)); /* for lacks_relay */
        }
        server_conn_mark(c);
    }
    return ok;
}
