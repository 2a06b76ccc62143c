/* A node's state as it travels (store_dump.h), turned into jobs while it arrives.
 *
 * Owns:     a stream of jsm_stream.h.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_OFFLINE_DUMP_H
#define CB_CTL_OFFLINE_DUMP_H

#include "ctl/archive/archive.h"

struct dump;
struct store;

struct dump *
dump_create(uint64_t cluster, uint64_t now_ns, struct archive_sink *sink, struct cb_buf *error);
/* Dates the archive by its last entry, because later changes may be missing. */
void dump_set_stale(struct dump *d);
/* The next bytes, cut anywhere. */
CB_MUST_USE bool dump_feed(struct dump *d, struct cb_span bytes, bool is_last);
/* Takes all records from a stopped node's store, in place of dump_feed. `index` is the last one of
 * its log. `advice` is appended to the message for a corrupt state. */
CB_MUST_USE bool
dump_read_store(struct dump *d, struct store *store, uint64_t index, const char *advice);
void dump_destroy(struct dump *d);
/* How many the sink was given so far. */
uint64_t dump_jobs(const struct dump *d);

#endif
