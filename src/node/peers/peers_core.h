/* The core's share of what nodes say to each other, as messages: its part of the exchange, and the
 * parts of a state for a member that is too far behind for the log (ADR 10).
 *
 * Owns:     nothing; a peers_fetch lies in its caller's memory.
 * Threads:  the loop's.
 * Errors:   what does not parse, or comes from another node than was meant, is no answer. */
#ifndef CB_NODE_PEERS_PEERS_CORE_H
#define CB_NODE_PEERS_PEERS_CORE_H

#include "common/wire/wire_cluster.h"
#include "node/core/core.h"
#include "node/peers/peers.h"

/* Adds clock, digests, room and level to an answer that says already whose it is. */
void peers_core_tell(const struct core *c, struct wire_exchange_reply *out);
/* Of an answer that is known to be a member's. */
void peers_core_heard(struct core *c, const struct peer *peer);

/* The one question for a part of a state that a core has open. */
struct peers_fetch {
    struct core *core; /* NULL: the answer is not wanted any more */
    uint64_t cluster, self;
    uint64_t from; /* the member that is asked */
};

/* As core_env.ask_state; `f` stays where it is until core_state_came has followed. */
void peers_core_fetch(struct peers_fetch *f,
                      const struct peers_net *net,
                      const char *address,
                      const struct core_state_ask *ask,
                      uint64_t late_ns);
/* What core_env.answer_state is to send; it borrows from `part`. */
struct wire_state_reply
peers_core_part(uint64_t cluster, uint64_t self, const struct core_state_part *part);

#endif
