/* A small HTTP server for operators' tools: health, metrics, the dashboard.
 *
 * Owns:      the listening socket and its connections. They do not keep the loop alive.
 * Does not:  know what it serves.
 * Threads:   the loop's; libmicrohttpd runs on its epoll descriptor in the loop, without threads.
 * Errors:    a server that cannot listen is NULL, and `error` says why in one line. */
#ifndef CB_COMMON_HTTP_HTTP_H
#define CB_COMMON_HTTP_HTTP_H

#include <uv.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"

#define HTTP_BODY_MAX 4096  /* limits a request's body; a longer one gets 413 */
#define HTTP_HEAD_MAX 32768 /* limits the memory for its address and headers: 414 or 431 */
/* Limits the connections of http_serve. A reverse proxy opens one for each script of a page, before
 * it sends the requests. */
#define HTTP_SERVE_CONNECTIONS_MAX 512

struct http;
struct http_request;

struct http_header {
    const char *name;
    const char *value;
};

struct http_reply {
    unsigned status;
    const char *content_type;
    const struct http_header *headers; /* further ones, up to one without a name; or NULL */
    struct cb_buf body;
};

/* ---- pages that are only read, and known at once ---- */

/* Fills in `reply`, which stands at 404 and an empty text; `path` is without its query. */
typedef void (*http_answer_fn)(void *data, const char *path, struct http_reply *reply);

/* What a load balancer or a supervisor expects: 200 and "ok" for NULL, else 503 and `trouble`. */
void http_reply_probe(struct http_reply *reply, const char *trouble);

/* Listens at "HOST:PORT" (a literal address), and refuses every method but GET and HEAD. */
CB_MUST_USE struct http *http_open(
    uv_loop_t *loop, const char *address, http_answer_fn answer, void *data, struct cb_buf *error);

/* ---- any request, answered now or later ---- */

/* Calls http_respond exactly once, before it returns or in a later turn of the loop. Until then
 * the request and its strings stay valid, even if the client has gone. */
typedef void (*http_request_fn)(void *data, struct http_request *request);

/* Also accepts "unix:PATH". */
CB_MUST_USE struct http *http_serve(
    uv_loop_t *loop, const char *address, http_request_fn handle, void *data, struct cb_buf *error);

const char *http_request_method(const struct http_request *r);
const char *http_request_path(const struct http_request *r);
/* NULL when there is none. Values of the query are decoded. */
const char *http_request_header(const struct http_request *r, const char *name);
const char *http_request_query(const struct http_request *r, const char *name);
/* Returns true if a parameter has %00, at which its string would end early. */
bool http_request_query_has_nul(const struct http_request *r);
/* Empty when there is none. */
struct cb_span http_request_cookie(const struct http_request *r, const char *name);
unsigned http_request_count_headers(const struct http_request *r, const char *name);
struct cb_span http_request_body(const struct http_request *r);
/* Ends the request. Copies what it needs of `reply`, and frees its body. */
void http_respond(struct http_request *r, struct http_reply *reply);

/* ---- either ---- */

/* Where it listens, as "HOST:PORT". */
const char *http_address(const struct http *h);
/* Stops at once; every request must have been answered. Later turns of the loop free `h`. */
void http_close(struct http *h);

#endif
