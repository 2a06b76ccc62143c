/* Databases that a state transfer has replaced, although they may have had another history than the
 * leader (ADR 28). Each is a data directory without a Raft log, for `backup --data-dir`:
 *
 *     DIR/state/replaced.N/replaced            an empty marker
 *     DIR/state/replaced.N/state/identity
 *     DIR/state/replaced.N/state/db/data.mdb
 *
 * Number 1 stays until an operator deletes it. Number 2 is the newest of any later ones.
 * Owns:     nothing.
 * Threads:  any; one replaced_keep at a time. */
#ifndef CB_NODE_DATADIR_REPLACED_H
#define CB_NODE_DATADIR_REPLACED_H

#include <stdint.h>

#include "node/store/store_result.h"

/* Makes the database of the data directory `dir` outlive its replacement, by a hard link. Waits for
 * the disk. A second call for the same database changes nothing. */
CB_MUST_USE enum store_result replaced_keep(const char *dir, struct store_error *err);
/* Returns the size of the replaced databases in the data directory `dir`. */
uint64_t replaced_bytes(const char *dir);

enum replaced_kind {
    REPLACED_NO,
    REPLACED_NOT_YET, /* its file is still the node's database, and must not be opened */
    REPLACED_YES,
};

/* Returns whether `path` is one of those folders, wherever it was moved. */
enum replaced_kind replaced_kind_of(const char *path);

#endif
