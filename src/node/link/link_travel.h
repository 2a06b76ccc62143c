/* What is on its way to a member and from it: for whoever could send it again, or waits for more.
 *
 * Threads:  the loop's. */
#ifndef CB_NODE_LINK_LINK_TRAVEL_H
#define CB_NODE_LINK_LINK_TRAVEL_H

#include "node/link/link.h"

/* No other connection ever has this number; 0: there is none now. */
uint64_t link_connection_to(const struct link *l, uint64_t id);
/* Bytes that were given to it, and that the member's host does not have yet. Asks the kernel. */
size_t link_travelling_to(const struct link *l, uint64_t id);
/* Bytes that have come from that member of a frame which is not whole. */
size_t link_arriving_from(const struct link *l, uint64_t id);

#endif
