/* Makes the streams of older clients take turns with large messages. Not for other folders.
 *
 * gRPC opens a stream's HTTP/2 window for a whole message once a receive has started, and every
 * stream needs a receive for its heartbeats. So beyond a small amount, a connection's window
 * updates are withheld until its turn. The turn lasts until the next receive starts, and so covers
 * a message that is still queued. The socket is still read, or unanswered pings would end it.
 * Owns:     the process's line of connections.
 * Threads:  the relay's for the filter; any for the rest.
 * Source:   ADR 34 */
#ifndef CB_COMMON_RPC_RPC_INTAKE_H
#define CB_COMMON_RPC_RPC_INTAKE_H

#include "common/base/cb_buf.h"

/* One connection's state. */
struct rpc_intake;

/* The connection gets the first reference. So many `turns` can be in progress at once. */
struct rpc_intake *rpc_intake_create(unsigned turns);
/* Appends gRPC's output to `out`, without the window updates that must wait. Returns true if any
 * wait; then call it again soon, also without bytes. */
bool rpc_intake_filter(struct rpc_intake *in, struct cb_span bytes, struct cb_buf *out);
/* Returns the sum of the increments if `bytes` are only window updates, or else 0. The tail of a
 * message can look the same. */
uint64_t rpc_intake_credit(struct cb_span bytes);

/* Each stream holds a reference, and nothing is limited without one. */
void rpc_intake_ref(struct rpc_intake *in);

/* These do nothing for NULL. */
void rpc_intake_unref(struct rpc_intake *in);
/* Ends the turn, because a stream starts its next receive. */
void rpc_intake_restart(struct rpc_intake *in);
/* Notes bytes from the client. */
void rpc_intake_heard(struct rpc_intake *in);

/* Notes time in which a stream was ready for the client's bytes. A client that sends none loses its
 * turn. Other time must not count: the turn's memory is still in use, and the delay is ours. */
void rpc_intake_waited(struct rpc_intake *in, unsigned ms);

#endif
