/* Keeps the messages of all sessions within one budget of memory.
 *
 * In each direction a session may always use its share, and borrows anything beyond it. A proxy
 * sends only the requests that ToProxy.allowed_bytes permits, so its stream stays open for
 * heartbeats. A proxy that ignores the field is stopped by no longer reading its stream.
 *
 * Owns:     the loans of sessions and streams.
 * Threads:  the proposer's.
 * Source:   ADR 34 */
#ifndef CB_NODE_PROPOSER_PROP_FLOW_H
#define CB_NODE_PROPOSER_PROP_FLOW_H

#include "node/proposer/prop_internal.h"

/* Recomputes the shares, after a change of the budget or of the number of sessions. */
void prop_flow_divide(struct proposer *p);
/* Grants the loans that now fit, and marks their streams. Returns true if any stream is marked. */
bool prop_flow_grant(struct proposer *p);
/* While loans wait, cancels the streams of the silent proxies that they wait for. */
void prop_flow_cancel_stalled(struct proposer *p);
/* Returns the CLOCK_BOOTTIME at which to call that function again, or JSM_NEVER. */
uint64_t prop_flow_next_ns(struct proposer *p);
/* Repays the loans of a stream that is closing and has already left `session`, if it had one. */
void prop_flow_closed(struct proposer *p, struct proposer_stream *st, struct prop_session *session);

/* ---- requests ---- */

/* Records what a message reports about the proxy's requests, after they were queued. */
void prop_flow_received(struct proposer *p,
                        struct proposer_stream *st,
                        const struct wire_to_node *m);
/* Adjusts the session's loan after its queue has changed. */
void prop_flow_update(struct proposer *p, struct prop_session *s);
/* Returns the value for ToProxy.allowed_bytes. */
uint64_t prop_flow_allowed(const struct proposer *p, const struct proposer_stream *st);
/* Returns true if the proxy waits for an allowance that it can now get. */
bool prop_flow_can_unblock(const struct proposer *p, const struct proposer_stream *st);
/* Returns true if the stream has more than its share, of memory that other streams need. */
bool prop_flow_must_pause(const struct proposer *p, const struct proposer_stream *st);

/* ---- replies ---- */

/* Returns true if the stream takes a message. Repays the loan for the previous one. */
bool prop_flow_can_send(struct proposer *p, struct proposer_stream *st);
/* Returns true if `len` more bytes fit into the next message. Otherwise the stream is marked once
 * they do. Call it before fetching a body, which could be evicted again during the wait. */
bool prop_flow_reserve(struct proposer *p, struct proposer_stream *st, size_t len);
/* Returns true if a body of `len` bytes is likely to wait for a loan. */
bool prop_flow_would_wait(const struct proposer *p, size_t len);
/* Records that a message of `flow.message_bytes` was sent. */
void prop_flow_sent(struct proposer *p, struct proposer_stream *st);
/* Repays a loan that the stream has no use for. Call it when nothing more can be sent. */
void prop_flow_idle(struct proposer *p, struct proposer_stream *st);

#endif
