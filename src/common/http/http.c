#include "common/http/http.h"

#include <errno.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_acceptor.h"

#define TICK_MS 1000

struct http {
    struct MHD_Daemon *daemon;
    struct cb_acceptor *acceptor;
    uv_poll_t poll;
    uv_timer_t timer;
    struct cb_list senders; /* the least recently used first */
    unsigned connections_max;
    unsigned n_open;       /* handles not yet closed */
    unsigned n_unanswered; /* requests that the owner holds */
    http_request_fn handle;
    http_answer_fn answer; /* of http_open */
    void *data;
    char address[CB_ADDRESS_MAX];
};

/* A connection, which is in http.senders until its client is seen to have sent all. */
struct sender {
    struct cb_list link;
    int fd;
    bool is_served; /* a complete request has arrived, and its reply is not yet sent */
};

struct http_request {
    struct http *server;
    struct MHD_Connection *connection;
    const char *method;
    const char *path;
    struct cb_buf body;
    bool is_suspended;
    unsigned status;               /* 0 until it is answered */
    struct MHD_Response *response; /* NULL when it could not be made: the connection is closed */
};

static void on_tick(uv_timer_t *timer);

static void run_after(struct http *h, uint64_t ms)
{
    if (!uv_is_closing((uv_handle_t *)&h->timer)) {
        CB_ASSERT(uv_timer_start(&h->timer, on_tick, ms, 0) == 0);
    }
}

/* ---- requests ---- */

const char *http_request_method(const struct http_request *r)
{
    return r->method;
}

const char *http_request_path(const struct http_request *r)
{
    return r->path;
}

const char *http_request_header(const struct http_request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, name);
}

const char *http_request_query(const struct http_request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_GET_ARGUMENT_KIND, name);
}

static enum MHD_Result find_nul(void *found,
                                enum MHD_ValueKind kind,
                                const char *name,
                                size_t name_len,
                                const char *value,
                                size_t value_len)
{
    (void)kind;
    *(bool *)found |= strlen(name) != name_len || (value != NULL && strlen(value) != value_len);
    return MHD_YES;
}

bool http_request_query_has_nul(const struct http_request *r)
{
    bool found = false;
    (void)MHD_get_connection_values_n(r->connection, MHD_GET_ARGUMENT_KIND, find_nul, &found);
    return found;
}

/* Browsers split cookies at each semicolon. libmicrohttpd honors quotes, so one unpaired quote in
 * another application's cookie would hide all later cookies. */
struct cb_span http_request_cookie(const struct http_request *r, const char *name)
{
    size_t name_len = strlen(name);
    for (const char *at = http_request_header(r, "Cookie"); at != NULL; at = strchr(at, ';')) {
        at += strspn(at, "; \t");
        if (strncmp(at, name, name_len) == 0 && at[name_len] == '=') {
            const char *value = at + name_len + 1;
            return cb_span(value, strcspn(value, ";"));
        }
    }
    return cb_span_str("");
}

struct header_count {
    const char *name;
    unsigned n;
};

static enum MHD_Result
count_header(void *data, enum MHD_ValueKind kind, const char *name, const char *value)
{
    struct header_count *count = data;
    (void)kind;
    (void)value;
    count->n += strcasecmp(name, count->name) == 0;
    return MHD_YES;
}

unsigned http_request_count_headers(const struct http_request *r, const char *name)
{
    struct header_count count = {.name = name};
    (void)MHD_get_connection_values(r->connection, MHD_HEADER_KIND, count_header, &count);
    return count.n;
}

struct cb_span http_request_body(const struct http_request *r)
{
    return cb_buf_span(&r->body);
}

static struct MHD_Response *response_of(const struct http_reply *reply)
{
    struct cb_span body = cb_buf_span(&reply->body);
    /* The library copies the bytes and does not change them, in spite of its type. */
    struct MHD_Response *response = MHD_create_response_from_buffer(
        body.len, (void *)(uintptr_t)body.ptr, MHD_RESPMEM_MUST_COPY);
    if (response == NULL) {
        return NULL;
    }
    enum MHD_Result ok =
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, reply->content_type);
    for (const struct http_header *f = reply->headers;
         ok == MHD_YES && f != NULL && f->name != NULL; f++) {
        ok = MHD_add_response_header(response, f->name, f->value);
    }
    if (ok != MHD_YES) {
        MHD_destroy_response(response);
        return NULL;
    }
    return response;
}

void http_respond(struct http_request *r, struct http_reply *reply)
{
    CB_ASSERT(r->status == 0 && reply->status != 0);
    r->status = reply->status;
    r->response = response_of(reply);
    r->server->n_unanswered--;
    cb_buf_fini(&reply->body);
    if (r->is_suspended) {
        MHD_resume_connection(r->connection);
        run_after(r->server, 0);
    }
}

static void set_served(struct http *h, struct MHD_Connection *connection, bool is_served)
{
    struct sender *s =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    s->is_served = is_served;
    if (cb_list_is_linked(&s->link)) {
        cb_list_remove(&s->link);
        cb_list_push_back(&h->senders, &s->link);
    }
}

static enum MHD_Result check_length(struct http_request *r)
{
    const char *length = http_request_header(r, MHD_HTTP_HEADER_CONTENT_LENGTH);
    if (length == NULL || strtoull(length, NULL, 10) <= HTTP_BODY_MAX) {
        return MHD_YES;
    }
    r->status = MHD_HTTP_CONTENT_TOO_LARGE;
    r->response = response_of(&(struct http_reply){.content_type = "text/plain"});
    return r->response != NULL ? MHD_queue_response(r->connection, r->status, r->response) : MHD_NO;
}

/* Called for the headers, for each piece of a body, at the end, and again after a resume. */
static enum MHD_Result on_request(void *data,
                                  struct MHD_Connection *connection,
                                  const char *path,
                                  const char *method,
                                  const char *version,
                                  const char *upload,
                                  size_t *upload_len,
                                  void **state)
{
    struct http *h = data;
    struct http_request *r = *state;
    (void)version;
    if (r == NULL) {
        const struct http_request fresh = {
            .server = h, .connection = connection, .method = method, .path = path};
        *state = cb_memdup(&fresh, sizeof(fresh));
        return check_length(*state);
    }
    if (*upload_len > 0) {
        cb_buf_append(&r->body, upload, *upload_len);
        *upload_len = 0;
        /* The library cannot reply in the middle of a chunked body, so this closes the socket. */
        return cb_buf_len(&r->body) <= HTTP_BODY_MAX ? MHD_YES : MHD_NO;
    }
    if (r->status == 0) {
        set_served(h, connection, true);
        h->n_unanswered++;
        h->handle(h->data, r);
    }
    if (r->status == 0) {
        r->is_suspended = true;
        MHD_suspend_connection(connection);
        return MHD_YES;
    }
    return r->response != NULL ? MHD_queue_response(connection, r->status, r->response) : MHD_NO;
}

static void on_request_over(void *data,
                            struct MHD_Connection *connection,
                            void **state,
                            enum MHD_RequestTerminationCode why)
{
    struct http_request *r = *state;
    (void)why;
    set_served(data, connection, false);
    if (r != NULL && r->response != NULL) {
        MHD_destroy_response(r->response);
    }
    if (r != NULL) {
        cb_buf_fini(&r->body);
    }
    cb_free(r);
    *state = NULL;
}

void http_reply_probe(struct http_reply *reply, const char *trouble)
{
    reply->status = trouble == NULL ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
    cb_buf_printf(&reply->body, "%s\n", trouble == NULL ? "ok" : trouble);
}

static void handle_page(void *data, struct http_request *r)
{
    static const struct http_header allow[] = {{MHD_HTTP_HEADER_ALLOW, "GET, HEAD"}, {NULL, NULL}};
    struct http_reply reply = {.status = MHD_HTTP_NOT_FOUND, .content_type = "text/plain"};
    if (strcmp(r->method, MHD_HTTP_METHOD_GET) == 0 ||
        strcmp(r->method, MHD_HTTP_METHOD_HEAD) == 0) {
        r->server->answer(data, r->path, &reply);
    } else {
        reply.status = MHD_HTTP_METHOD_NOT_ALLOWED;
        reply.headers = allow;
    }
    http_respond(r, &reply);
}

/* ---- the server ---- */

static void on_connection(void *data,
                          struct MHD_Connection *connection,
                          void **state,
                          enum MHD_ConnectionNotificationCode what)
{
    struct http *h = data;
    struct sender *s = *state;
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        s = *state = cb_calloc(1, sizeof(*s));
        s->fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        cb_list_push_back(&h->senders, &s->link);
    } else {
        cb_list_remove(&s->link);
        cb_free(s);
    }
}

/* The library's epoll is edge-triggered, and misses an end that arrives together with half a
 * request. Such connections would keep probes out until they time out. A shutdown is a new edge. */
static void point_out_ends(struct http *h)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &h->senders)
    {
        int fd = CB_CONTAINER(it, struct sender, link)->fd;
        char byte;
        if (recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0) {
            (void)shutdown(fd, SHUT_RD); /* fails only when it is closed already */
            cb_list_remove(it);
        }
    }
}

/* Closes the connections that have been idle longest. At its limit the library closes new ones,
 * and a liveness probe would fail, so a quarter of the slots is kept free. */
static void evict_idle(struct http *h)
{
    unsigned count = 0;
    CB_LIST_FOREACH(it, &h->senders)
    {
        count++;
    }
    CB_LIST_FOREACH_SAFE(it, tmp, &h->senders)
    {
        const struct sender *s = CB_CONTAINER(it, struct sender, link);
        char byte;
        if (count > h->connections_max * 3 / 4 && !s->is_served &&
            recv(s->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0) {
            (void)shutdown(s->fd, SHUT_RDWR); /* the library notices, and closes the socket */
            cb_list_remove(it);
            count--;
        }
    }
}

/* The library's descriptor does not show all that it has left to do: half-sent replies, and idle
 * connections to close. */
static void run(struct http *h)
{
    MHD_UNSIGNED_LONG_LONG ms;
    if (MHD_run(h->daemon) != MHD_YES) {
        cb_die("the HTTP server failed: %s", strerror(errno));
    }
    point_out_ends(h);
    evict_idle(h);
    run_after(h, MHD_get_timeout(h->daemon, &ms) == MHD_YES && ms < TICK_MS ? ms + 1 : TICK_MS);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    run(poll->data);
}

static void on_tick(uv_timer_t *timer)
{
    run(timer->data);
}

static void on_accepted(void *ctx, int fd)
{
    struct http *h = ctx;
    struct sockaddr_storage peer;
    socklen_t len = sizeof peer;
    if (getpeername(fd, (struct sockaddr *)&peer, &len) != 0) {
        (void)close(fd); /* the client has gone */
        return;
    }
    (void)MHD_add_connection(h->daemon, fd, (struct sockaddr *)&peer, len); /* or it closes `fd` */
    run(h);
}

static bool open_socket(const char *address, struct cb_listen *out, struct cb_buf *error)
{
    struct cb_addr a;
    enum cb_addr_result r = cb_addr_parse(&a, address);
    if (r != CB_ADDR_OK || a.kind == CB_ADDR_NAME) {
        return CB_FAIL(error, "cannot serve HTTP at %s: %s", address,
                       r == CB_ADDR_OK ? "give an IPv4 or IPv6 address, not a name"
                                       : cb_addr_strerror(r));
    }
    return cb_listen_open(out, &a, HTTP_SERVE_CONNECTIONS_MAX, error) == CB_LISTEN_OK;
}

static struct MHD_Daemon *
start_daemon(struct http *h, uv_loop_t *loop, const char *address, struct cb_buf *error)
{
    struct cb_listen l;
    if (!open_socket(address, &l, error)) {
        return NULL;
    }
    CB_ASSERT(cb_listen_describe(l.fds[0], h->address));
    errno = 0;
    struct MHD_Daemon *daemon = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL,
        on_request, h, MHD_OPTION_CONNECTION_LIMIT, h->connections_max,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)CB_HTTP_TIMEOUT_S, MHD_OPTION_NOTIFY_COMPLETED,
        on_request_over, h, MHD_OPTION_NOTIFY_CONNECTION, on_connection, h,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_HEAD_MAX, MHD_OPTION_END);
    if (daemon == NULL) {
        cb_buf_printf(error, "cannot serve HTTP at %s: %s", address, strerror(errno));
        cb_listen_close(&l);
    } else {
        h->acceptor = cb_acceptor_open(loop, &l, on_accepted, h);
    }
    return daemon;
}

static struct http *
start(const struct http *config, uv_loop_t *loop, const char *address, struct cb_buf *error)
{
    struct http *h = cb_memdup(config, sizeof(*h));
    cb_list_init(&h->senders);
    h->daemon = start_daemon(h, loop, address, error);
    if (h->daemon == NULL) {
        cb_free(h);
        return NULL;
    }
    const union MHD_DaemonInfo *info = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    CB_ASSERT(info != NULL);
    CB_ASSERT(uv_poll_init(loop, &h->poll, info->epoll_fd) == 0);
    CB_ASSERT(uv_timer_init(loop, &h->timer) == 0);
    h->poll.data = h;
    h->timer.data = h;
    h->n_open = 2;
    CB_ASSERT(uv_poll_start(&h->poll, UV_READABLE, on_ready) == 0);
    run_after(h, 0);
    uv_unref((uv_handle_t *)&h->poll);
    uv_unref((uv_handle_t *)&h->timer);
    return h;
}

struct http *http_serve(
    uv_loop_t *loop, const char *address, http_request_fn handle, void *data, struct cb_buf *error)
{
    const struct http config = {
        .connections_max = HTTP_SERVE_CONNECTIONS_MAX, .handle = handle, .data = data};
    return start(&config, loop, address, error);
}

struct http *http_open(
    uv_loop_t *loop, const char *address, http_answer_fn answer, void *data, struct cb_buf *error)
{
    const struct http config = {.connections_max = CB_HTTP_CONNECTIONS_MAX,
                                .handle = handle_page,
                                .answer = answer,
                                .data = data};
    return start(&config, loop, address, error);
}

const char *http_address(const struct http *h)
{
    return h->address;
}

static void on_closed(uv_handle_t *handle)
{
    struct http *h = handle->data;
    if (--h->n_open == 0) {
        MHD_stop_daemon(h->daemon); /* not before: the poll handle watched its descriptor */
        cb_free(h);
    }
}

void http_close(struct http *h)
{
    CB_ASSERT(h->n_unanswered == 0);
    cb_acceptor_close(h->acceptor);
    uv_close((uv_handle_t *)&h->poll, on_closed);
    uv_close((uv_handle_t *)&h->timer, on_closed);
}
