/* Where a node listens whose own name in --cluster is that of a host: what it stands for decides.
 *
 * Debian's installer lets the own name stand for 127.0.1.1, where no other host reaches it.
 * Owns:     nothing.
 * Threads:  one, at start. Names may take as long as the resolver does.
 * Errors:   one sentence that says what is wrong and how to mend it. */
#ifndef CB_NODE_OPTIONS_NODE_LISTEN_H
#define CB_NODE_OPTIONS_NODE_LISTEN_H

#include "common/sys/cb_addr.h"
#include "node/options/node_options.h"

enum node_host {
    NODE_HOST_UNKNOWN,
    NODE_HOST_LOOPBACK, /* and nothing else */
    NODE_HOST_OUTSIDE,  /* other hosts can reach it */
};

/* `first` becomes one of its addresses, if there is any. */
typedef enum node_host (*node_lookup_fn)(const struct cb_addr *a,
                                         char first[static CB_ADDRESS_MAX]);

/* Asks the system's resolver. */
enum node_host node_listen_lookup(const struct cb_addr *a, char first[static CB_ADDRESS_MAX]);

/* Sets listen_grpc and listen_raft of parsed options to where the others reach this node. */
CB_MUST_USE bool
node_listen_choose(struct node_options *o, node_lookup_fn lookup, struct cb_buf *error);

#endif
