/* Tracks which stored records have changed since the last flush (design D6).
 *
 * A record's key is its kind and two big-endian numbers, so LMDB sorts records in the order in
 * which they are loaded. seam/records.def lists the kinds.
 * Owns:     the list of changed objects, and the keys to delete.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_STORED_H
#define CB_NODE_JSM_QUEUE_STORED_H

#include "common/base/cb_bytes.h"
#include "node/jsm/jsm.h"

#define JSM_KEY_SIZE 17
#define JSM_CLEAN UINT32_MAX

enum jsm_record_kind {
#define JSM_RECORD(kind, number, format, type) JSM_RECORD_##kind = (number),
#include "node/jsm/seam/records.def"
    JSM_RECORD_END
};

/* Part of every object that has a record. */
struct jsm_stored {
    uint64_t hash;      /* of the record in the store */
    uint32_t dirty_pos; /* in jsm.dirty; JSM_CLEAN if the store has this version */
    uint8_t kind;       /* enum jsm_record_kind */
    bool in_store;
};

struct jsm_record_key {
    uint64_t a, b;
};

/* A record that is being loaded. */
struct jsm_load {
    struct jsm *m;
    struct cb_reader r; /* its value */
    uint64_t a, b;      /* the numbers of its key */
    uint64_t hash;
};

/* How the objects of one kind are stored. */
struct jsm_record_type {
    /* NULL: both numbers are 0. */
    struct jsm_record_key (*key)(const struct jsm_stored *s);
    /* The sum of these two estimates the record's size. The function may be NULL. */
    uint32_t fixed_size;
    uint64_t (*variable_size)(const struct jsm_stored *s);
    void (*encode)(const struct jsm_stored *s, struct cb_buf *out);
    /* Returns false if the record is invalid or contradicts an earlier one. It never asserts. */
    bool (*load)(struct jsm_load *l);
};

#define JSM_RECORD(kind, number, format, type) extern const struct jsm_record_type type;
#include "node/jsm/seam/records.def"

extern const struct jsm_record_type *const jsm_record_types[JSM_RECORD_END];

void jsm_stored_init(struct jsm_stored *s, enum jsm_record_kind kind);
/* Makes the next flush write the object's record. */
void jsm_mark(struct jsm *m, struct jsm_stored *s);
/* Makes the next flush delete the record of an object that is about to be freed. */
void jsm_record_delete(struct jsm *m, struct jsm_stored *s);
/* Does the same for a body or a result, which have no struct jsm_stored. */
void jsm_record_delete_key(
    struct jsm *m, uint64_t hash, enum jsm_record_kind kind, uint64_t a, uint64_t b);
/* Forgets all changes, because the store has them. */
void jsm_changes_clear(struct jsm *m);

void jsm_key_write(uint8_t key[JSM_KEY_SIZE], enum jsm_record_kind kind, uint64_t a, uint64_t b);
void jsm_key_of_stored(const struct jsm_stored *s, uint8_t key[JSM_KEY_SIZE]);
uint64_t jsm_record_hash(struct cb_span key, struct cb_span value);

/* Notes that the object was loaded from this record. */
static inline void jsm_record_loaded(const struct jsm_load *l, struct jsm_stored *s)
{
    s->hash = l->hash;
    s->in_store = true;
}

#endif
