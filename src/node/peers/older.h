/* The status exchange with earlier releases. Release 0.1.0 has no Cluster.Exchange: it returns the
 * same values from four calls, and makes those calls itself.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_NODE_PEERS_OLDER_H
#define CB_NODE_PEERS_OLDER_H

#include "node/peers/peers.h"

/* Decodes the reply to one of the four calls into its part of `to`. */
CB_MUST_USE enum wire_error
peers_older_decode(enum peers_method method, struct wire_exchange_reply *to, struct cb_span bytes);
/* Returns false if the parts came from different nodes, which had the address in turn. */
bool peers_older_is_of_one_node(const struct wire_exchange_reply *m);
/* Release 0.1.0 does not evaluate health, and has no random cluster id. */
bool peers_older_is_0_1_0(const struct wire_identify_reply *who);
/* Releases up to 0.2.0 do not report that their certificate has expired. */
bool peers_older_omits_expiry(const struct wire_identify_reply *who);

#endif
