/* A compacted copy of a database that keeps changing (ADR 20). Records are copied in key order, in
 * short steps. Each commit to the source is repeated for the keys that were already copied.
 *
 * Owns:     the copy's environment, in STORE_DB_COMPACT. It borrows the source and the directory.
 * Does not: rename or remove the copy.
 * Threads:  the one that commits to the source.
 * Errors:   after a failure only destroy follows. A corrupt source ends the process. */
#ifndef CB_NODE_STORE_STORE_COMPACTION_H
#define CB_NODE_STORE_STORE_COMPACTION_H

#include "node/store/store_dir.h"
#include "node/store/store_env.h"

struct store_compaction;

CB_MUST_USE enum store_result store_compaction_create(const struct store_dir *dir,
                                                      struct store_env *source,
                                                      size_t map_size,
                                                      struct store_compaction **out,
                                                      struct store_error *err);
void store_compaction_destroy(struct store_compaction *c);

/* Call with the operations of every commit to the source. */
CB_MUST_USE enum store_result store_compaction_follow(struct store_compaction *c,
                                                      const struct store_merge *commit,
                                                      struct store_error *err);
/* Copies more records. STORE_MORE until all are copied. */
CB_MUST_USE enum store_result store_compaction_step(struct store_compaction *c,
                                                    struct store_error *err);
/* Call right after the last step. Adds the meta record and the local values, and compares count and
 * checksum sum with the source. `*out` is a new reference to the durable copy. */
CB_MUST_USE enum store_result store_compaction_finish(struct store_compaction *c,
                                                      struct store_env **out,
                                                      struct store_error *err);

#endif
