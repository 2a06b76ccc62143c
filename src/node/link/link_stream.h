/* The bytes of one connection. With TLS `opened` comes after the handshake, in which both ends show
 * the certificate of a node.
 * Nothing above calls libuv about a connection.
 *
 * Owns:     its handle; its user frees it, after `closed`.
 * Threads:  the loop's only. Events come from the loop, none but `written` and `closed` after
 *           link_stream_close.
 * Errors:   libuv's numbers, to be said by link_stream_strerror. UV_EPROTO: TLS has failed. */
#ifndef CB_NODE_LINK_LINK_STREAM_H
#define CB_NODE_LINK_LINK_STREAM_H

#include <uv.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_span.h"
#include "common/tls/tls_stream.h"

#define LINK_FROM_MAX 64 /* "[ipv6]:port" and a scope */

struct link_stream_events {
    void (*opened)(void *data, int status);             /* NULL for one that is accepted */
    void (*received)(void *data, struct cb_span bytes); /* they live until the return */
    void (*written)(void *data, int status);            /* a write that had to wait is over */
    void (*ended)(void *data, int status);              /* UV_EOF: the other end has closed it */
    void (*closed)(void *data);
};

struct link_stream {
    uv_tcp_t tcp;
    uv_connect_t connect;
    uv_write_t write;
    bool is_writing;
    const struct link_stream_events *events;
    void *data;
    uint64_t number;         /* of the connection, once it is open; no other has it */
    uv_buf_t buffer;         /* to read into; shared: its bytes are used up before the next read */
    struct tls_stream *tls;  /* given by its user, and then the stream's; NULL: none */
    struct cb_buf plain;     /* what was decrypted, or is gathered to be encrypted */
    struct cb_buf encrypted; /* what is being written */
};

/* Both begin reading by themselves; the other end of one that was accepted is in `from`. Not 0: the
 * handle is to be closed all the same. */
CB_MUST_USE int
link_stream_connect(struct link_stream *s, uv_loop_t *loop, const struct sockaddr *to);
CB_MUST_USE int
link_stream_accept(struct link_stream *s, uv_loop_t *loop, int fd, char from[static LINK_FROM_MAX]);
/* One at a time; the array is used up. When `is_writing` after it, the bytes live until `written`;
 * else the write is over, and this is its result. */
CB_MUST_USE int link_stream_write(struct link_stream *s, uv_buf_t *bufs, unsigned n);
/* Bytes that the network has taken, and the other end's kernel has not. */
size_t link_stream_travelling(const struct link_stream *s);
const char *link_stream_strerror(const struct link_stream *s, int status);
/* Again: nothing. */
void link_stream_close(struct link_stream *s);

#endif
