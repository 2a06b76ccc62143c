/* Requests the pages that a transaction is about to read, many at once (ADR 14).
 *
 * LMDB waits for one page after another. The kernel's readahead is off, because neighbors by key
 * are not neighbors in an aged file. The B-tree's branches name the pages that are needed.
 *
 * Owns:     buffers for one page of each level. The requests fill the page cache with a few MiB.
 * Threads:  that of the transaction.
 * Errors:   none. It reads copies of the pages, and a corrupt one only ends the requests. */
#ifndef CB_NODE_STORE_STORE_AHEAD_H
#define CB_NODE_STORE_STORE_AHEAD_H

#include <lmdb.h>

#include "common/base/cb_span.h"

struct store_ahead;
struct store_env;

struct store_ahead_keys {
    const void *data;
    size_t n;
    struct cb_span (*at)(const void *data, size_t i);
};

/* The result describes the state at the start of `txn`, and must not be used after its end. */
struct store_ahead *store_ahead_create(struct store_env *e, MDB_txn *txn);
void store_ahead_destroy(struct store_ahead *a);

/* Requests the records of the keys from `first` on. Returns the index of the first key that needs
 * another call, which is above `first`. */
size_t store_ahead_request(struct store_ahead *a, struct store_ahead_keys keys, size_t first);
/* Requests the records from `key` on. A walk calls it for each key, before it reads the value. */
void store_ahead_walk(struct store_ahead *a, struct cb_span key);

#endif
