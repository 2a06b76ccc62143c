/* The walk over all records, each verified on the way. */
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "node/store/store_env.h"
#include "node/store/store_env_internal.h"
#include "node/store/store_page.h"

struct store_env_walk {
    struct cb_list link;
    struct store_env *e;
    MDB_txn *txn; /* NULL: it is over */
    MDB_cursor *cursor;
    uint64_t expected_count; /* by the meta record */
    uint64_t expected_sum;
    uint64_t count;
    uint64_t sum;
    struct store_env_value value;
    struct store_ahead *ahead;
    size_t last_len; /* 0: no key yet */
    uint8_t last[CB_STORE_KEY_MAX];
};

static enum store_result
begin(struct store_env_walk *w, struct store_meta *meta, struct store_error *err)
{
    enum store_result result = store_env_get_meta(w->e, w->txn, mdb_txn_id(w->txn), meta, err);
    if (result != STORE_OK) {
        return result;
    }
    w->expected_count = meta->record_count;
    w->expected_sum = meta->record_sum;
    int rc = mdb_cursor_open(w->txn, w->e->records, &w->cursor);
    w->cursor = rc == 0 ? w->cursor : NULL;
    return store_env_result(w->e, rc, "read the records", err);
}

void store_env_walk_end(struct cb_list *walk)
{
    struct store_env_walk *w = CB_CONTAINER(walk, struct store_env_walk, link);
    if (w->cursor != NULL) {
        mdb_cursor_close(w->cursor);
        w->cursor = NULL;
    }
    if (w->txn != NULL) {
        mdb_txn_abort(w->txn);
        w->txn = NULL;
    }
}

enum store_result store_env_walk_open(struct store_env *e,
                                      struct store_env_walk **out,
                                      struct store_meta *meta,
                                      struct store_error *err)
{
    MDB_txn *txn;
    enum store_result result = store_env_begin_read(e, &txn, err);
    if (result != STORE_OK) {
        return result;
    }
    struct store_env_walk *w = cb_calloc(1, sizeof(*w));
    w->e = e;
    w->txn = txn;
    cb_list_init(&w->link);
    result = begin(w, meta, err);
    if (result == STORE_OK) {
        w->ahead = store_ahead_create(e, txn);
        (void)pthread_mutex_lock(&e->mu); /* fails on a bug only, which the sanitizers see */
        cb_list_push_back(&e->walks, &w->link);
        (void)pthread_mutex_unlock(&e->mu);
        *out = w;
    } else {
        store_env_walk_end(&w->link);
        cb_free(w);
    }
    store_env_leave(e);
    return result;
}

enum store_result store_env_walk_enter(struct store_env_walk *w, struct store_error *err)
{
    (void)store_env_enter(w->e);
    if (w->txn != NULL) {
        return STORE_OK;
    }
    store_env_leave(w->e);
    return store_fail(err, STORE_IO,
                      "%s: the disk was full, and the database had to be opened again meanwhile",
                      w->e->path);
}

void store_env_walk_leave(struct store_env_walk *w)
{
    store_env_leave(w->e);
}

void store_env_walk_close(struct store_env_walk *w)
{
    struct store_env *e = w->e;
    (void)store_env_enter(e);
    store_env_walk_end(&w->link);
    (void)pthread_mutex_lock(&e->mu);
    cb_list_remove(&w->link);
    (void)pthread_mutex_unlock(&e->mu);
    store_env_leave(e);
    store_ahead_destroy(w->ahead);
    cb_buf_fini(&w->value.joined);
    cb_free(w);
}

static bool key_is_next(struct store_env_walk *w, struct cb_span key)
{
    bool is_next = store_page_compare(key, cb_span(w->last, w->last_len)) > 0;
    memcpy(w->last, key.ptr, key.len);
    w->last_len = key.len;
    return is_next;
}

static enum store_result verify(struct store_env_walk *w,
                                struct cb_span key,
                                MDB_val stored,
                                struct cb_span *value,
                                struct store_error *err)
{
    if (key.len == 0 || key.len > CB_STORE_KEY_MAX) {
        return store_env_corrupt(w->e, CB_SPAN_NULL, "has an impossible length", err);
    }
    if (!key_is_next(w, key)) {
        return store_env_corrupt(w->e, key, "is out of order", err);
    }
    store_ahead_walk(w->ahead, key);
    if (!store_env_open_record(w->e, w->txn, key, stored, &w->value)) {
        return store_env_corrupt(w->e, key, "does not match its checksum", err);
    }
    w->count++;
    w->sum += w->value.checksum;
    *value = w->value.bytes;
    return STORE_OK;
}

static enum store_result verify_end(const struct store_env_walk *w, struct store_error *err)
{
    if (w->count != w->expected_count || w->sum != w->expected_sum) {
        return store_fail(
            err, STORE_CORRUPT,
            "%s: found %llu records where %llu were written, or their contents differ", w->e->path,
            (unsigned long long)w->count, (unsigned long long)w->expected_count);
    }
    return store_fail(err, STORE_NOT_FOUND, "%s: there are no more records", w->e->path);
}

/* LMDB fills a page from its end, so the next records usually lie before this one. */
#define PREFETCH_DISTANCE 512
#define CACHE_LINE 64

enum store_result store_env_walk_next(struct store_env_walk *w,
                                      struct cb_span *key,
                                      struct cb_span *value,
                                      struct store_error *err)
{
    MDB_val k;
    MDB_val v;
    int rc = mdb_cursor_get(w->cursor, &k, &v, MDB_NEXT);
    if (rc == MDB_NOTFOUND) {
        return verify_end(w, err);
    }
    if (rc != 0) {
        return store_env_result(w->e, rc, "read the records", err);
    }
    for (unsigned line = 0; line < 3; line++) {
        __builtin_prefetch((const char *)k.mv_data - PREFETCH_DISTANCE - line * CACHE_LINE);
    }
    *key = store_span(k);
    return verify(w, *key, v, value, err);
}
