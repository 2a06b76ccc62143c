/* Reads ahead in LMDB's map, where accesses are close to each other.
 *
 * The kernel's readahead is off (MDB_NORDAHEAD), because it makes each scattered body or change
 * read 128 KiB or more. It also applies to the whole map, so only a load turns it on.
 * Owns:     nothing. A zeroed struct has seen no access.
 * Threads:  any. A race can only lose a hint. */
#ifndef CB_NODE_STORE_STORE_READAHEAD_H
#define CB_NODE_STORE_STORE_READAHEAD_H

#include "common/base/cb_buf.h"

/* Limits the regions whose accesses are counted, and so the data that waits to be used: 32 MiB. */
#define STORE_READAHEAD_REGIONS 256

struct store_readahead {
    _Atomic uint64_t regions[STORE_READAHEAD_REGIONS];
    _Atomic bool is_by_kernel;
};

/* Counts an access to a value that LMDB has returned. A walk will need all pages, so it reads their
 * neighbors at once. */
void store_readahead_note(struct store_readahead *r, struct cb_span value, bool is_walk);
/* Turns the kernel's readahead on or off for the map that contains `inside`. It is much faster for
 * a whole database. */
void store_readahead_by_kernel(struct store_readahead *r, const void *inside, bool is_on);

#endif
