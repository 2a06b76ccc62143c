/* Reads what is intact in a corrupt store, without LMDB and without changing the database.
 *
 * Every value has a checksum that covers its key, so a record is trusted on its own, wherever it is
 * found. Free pages hold old versions of records, and are skipped as long as LMDB's meta pages tell
 * which they are.
 * Owns:     the directory's lock, and an index of 32 bytes per record.
 * Threads:  one.
 * Errors:   corruption goes to the callback. Only a store that cannot be opened is an error. */
#ifndef CB_NODE_STORE_STORE_SALVAGE_H
#define CB_NODE_STORE_STORE_SALVAGE_H

#include "node/store/store.h"

struct store_salvage;

/* Receives a message about one fault. A corrupt page led to the keys from `from` to below `until`;
 * an empty key is no limit. */
typedef void (*store_fault_fn)(void *data,
                               const char *message,
                               struct cb_span from,
                               struct cb_span until);

struct store_remains {
    struct store_identity owner; /* empty if it was lost */
    struct store_meta meta;      /* zero if it was lost */
    bool has_meta;
    bool has_old_records; /* free pages were read too: a record may be outdated or deleted */
    size_t n_records;     /* keys found, whether or not their values are intact */
};

CB_MUST_USE enum store_result store_salvage_open(const char *dir,
                                                 store_fault_fn on_fault,
                                                 void *data,
                                                 struct store_salvage **out,
                                                 struct store_error *err);
void store_salvage_close(struct store_salvage *s);

const struct store_remains *store_salvage_remains(const struct store_salvage *s);
/* Returns the i-th key in sorted order, for i < n_records. */
struct cb_span store_salvage_key(const struct store_salvage *s, size_t i);
/* Replaces `out` with the record's value. Returns false if it is missing or corrupt; `out` then has
 * meaningless bytes of the value's probable length. */
bool store_salvage_read(struct store_salvage *s, struct cb_span key, struct cb_buf *out);
/* Like store_salvage_read, for a value of store_set_local. */
bool store_salvage_local(struct store_salvage *s, const char *name, struct cb_buf *out);

#endif
