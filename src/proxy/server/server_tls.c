/* A client's TLS. The engine learns of the client only when its handshake has succeeded. */
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_listen.h"
#include "proxy/server/server_internal.h"

/* Whoever takes longer would hold a descriptor without having shown a certificate. */
#define HANDSHAKE_PATIENCE_NS (10 * CB_NS_PER_S)
#define RECORD_MAX (16 * CB_KIB)

void server_tls_begin(struct server_conn *c)
{
    c->tls = tls_stream_accept(c->port.tls, TLS_ROLE_NONE);
    c->handshake_by_ns = server_now(c->server) + HANDSHAKE_PATIENCE_NS;
    cb_list_push_back(&c->server->handshakes, &c->handshake);
}

/* An alert that says why is sent if the socket takes it at once. `why` NULL: TLS has failed. */
static void refuse(struct server_conn *c, const char *why)
{
    char from[CB_ADDRESS_MAX];
    struct cb_buf *alert = tls_stream_output(c->tls);
    bool is_known = cb_listen_peer(server_handle_fd(&c->h), from);
    tls_stream_log_refusal(c->tls, "beanstalkd", is_known ? from : "unknown", why);
    if (cb_buf_len(alert) > 0) {
        uv_buf_t buf = {.base = (char *)alert->base + alert->start, .len = cb_buf_len(alert)};
        (void)uv_try_write(&c->h.stream, &buf, 1);
    }
    server_conn_close(c);
}

/* A certificate that names a namespace is confined on every listener, because they share one CA. */
const char *server_tls_narrow(const struct server_conn *c, struct bs_scope *scope)
{
    struct cb_buf text = CB_BUF_NULL;
    unsigned n = tls_stream_find_uri(c->tls, BS_SCOPE_SCHEME, &text);
    const char *why = NULL;
    if (n == 1) {
        why = bs_scope_narrow(scope, cb_buf_span(&text));
    } else if (n > 1 || (scope->may != 0 && scope->name[0] == '\0')) {
        why = "the certificate needs exactly one URI " BS_SCOPE_SCHEME "NAME";
    }
    cb_buf_fini(&text);
    return why;
}

/* Returns false if the connection was closed. */
static bool admit(struct server_conn *c)
{
    struct bs_scope scope = c->port.scope;
    const char *why = tls_stream_check_again(c->tls); /* the handshake may predate a reload */
    why = why != NULL ? why : server_tls_narrow(c, &scope);
    cb_list_remove(&c->handshake);
    if (why != NULL) {
        refuse(c, why);
    } else {
        server_conn_connect(c, &scope);
    }
    return c->client != NULL;
}

void server_tls_read(struct server_conn *c, struct cb_span wire)
{
    struct server *s = c->server;
    cb_buf_clear(&s->plain);
    enum tls_stream_state state = tls_stream_read(c->tls, wire, &s->plain);
    if (state == TLS_STREAM_FAILED) {
        refuse(c, NULL);
        return;
    }
    if (cb_buf_len(tls_stream_output(c->tls)) > CB_CLIENT_OUTPUT_MAX) {
        refuse(c, "the client does not read the TLS messages that it requests");
        return;
    }
    server_conn_mark(c);
    if (state == TLS_STREAM_HANDSHAKE) {
        return;
    }
    if (c->client == NULL && !admit(c)) {
        return;
    }
    if (cb_buf_len(&s->plain) > 0) {
        engine_client_read(c->client, cb_buf_span(&s->plain), server_now(s));
    }
    if (state == TLS_STREAM_ENDED) {
        engine_client_eof(c->client, server_now(s));
    }
}

struct cb_buf *server_tls_output(struct server_conn *c)
{
    struct cb_buf *wire = tls_stream_output(c->tls);
    if (c->client == NULL || cb_buf_len(wire) > 0) {
        return wire;
    }
    /* Only now have the last answers left: till then they count against the client's bound. */
    if (c->encrypted_len > 0) {
        engine_client_wrote(c->client, c->encrypted_len, server_now(c->server));
    }
    struct cb_buf *plain = engine_client_output(c->client);
    /* A client can read a record only when it is complete, so this keeps the count exact. */
    c->encrypted_len = cb_min(cb_buf_len(plain), RECORD_MAX);
    tls_stream_write(c->tls, cb_span(cb_buf_span(plain).ptr, c->encrypted_len));
    cb_buf_consume(plain, c->encrypted_len);
    if (!c->tls_ended && cb_buf_len(plain) == 0 && server_conn_is_done(c)) {
        c->tls_ended = true;
        server_client_close(NULL, c, true);
        tls_stream_end(c->tls);
    }
    cb_buf_shrink(wire, 0);
    return wire;
}

void server_check_certificates(struct server *s)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &s->conns)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, link);
        const char *why =
            c->tls != NULL && c->client != NULL ? tls_stream_check_again(c->tls) : NULL;
        if (why != NULL) {
            engine_client_dismiss(c->client);
            refuse(c, why);
        }
    }
}

bool server_uses_tls(const struct server *s)
{
    CB_LIST_FOREACH(it, &s->listeners)
    {
        if (CB_CONTAINER(it, struct server_listener, link)->port.tls != NULL) {
            return true;
        }
    }
    return s->n_tls_conns > 0;
}

void server_tls_tick(struct server *s)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &s->handshakes)
    {
        struct server_conn *c = CB_CONTAINER(it, struct server_conn, handshake);
        if (server_now(s) < c->handshake_by_ns) {
            return;
        }
        refuse(c, "the TLS handshake timed out");
    }
}
