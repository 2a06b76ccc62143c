/* The reading half of store_env: every call has a read transaction of its own, closed when it
 * returns, so that no reader keeps old pages from being used again for longer than it must. The
 * walk, which its owner holds open, is in store_env_walk.c. */
#include "node/store/store_env.h"

#include "node/store/store_env_internal.h"

enum store_result store_env_begin_read(struct store_env *e, MDB_txn **txn, struct store_error *err)
{
    return store_env_result(e, store_env_begin(e, MDB_RDONLY, txn), "begin to read", err);
}

void store_env_end_read(struct store_env *e, MDB_txn *txn)
{
    mdb_txn_abort(txn);
    store_env_leave(e);
}

enum store_result
store_env_meta(struct store_env *e, struct store_meta *out, struct store_error *err)
{
    MDB_txn *txn;
    enum store_result result = store_env_begin_read(e, &txn, err);
    if (result == STORE_OK) {
        result = store_env_get_meta(e, txn, mdb_txn_id(txn), out, err);
        store_env_end_read(e, txn);
    }
    return result;
}

static enum store_result
give_all(struct store_env_walk *w, store_record_fn fn, void *data, struct store_error *err)
{
    struct cb_span key = CB_SPAN_NULL;
    struct cb_span value;
    enum store_result result = store_env_walk_next(w, &key, &value, err);
    while (result == STORE_OK) {
        result = fn(data, key, value) ? store_env_walk_next(w, &key, &value, err)
                                      : store_fail(err, STORE_STOPPED, "reading was stopped");
    }
    return result == STORE_NOT_FOUND ? STORE_OK : result;
}

enum store_result store_env_scan(struct store_env *e,
                                 store_record_fn fn,
                                 void *data,
                                 struct store_meta *meta,
                                 struct store_error *err)
{
    struct store_env_walk *w;
    struct store_meta local;
    enum store_result result = store_env_walk_open(e, &w, meta != NULL ? meta : &local, err);
    if (result != STORE_OK) {
        return result;
    }
    result = store_env_walk_enter(w, err);
    if (result == STORE_OK) {
        result = give_all(w, fn, data, err);
        store_env_walk_leave(w);
    }
    store_env_walk_close(w);
    return result;
}

static enum store_result give_after(struct store_env *e,
                                    MDB_cursor *cursor,
                                    struct cb_span after,
                                    store_record_fn fn,
                                    void *data,
                                    struct store_error *err)
{
    struct store_env_value value = {0};
    struct store_ahead *ahead = store_ahead_create(e, mdb_cursor_txn(cursor));
    enum store_result result = STORE_OK;
    MDB_val k = store_val(after);
    MDB_val v;
    int rc = mdb_cursor_get(cursor, &k, &v, after.len > 0 ? MDB_SET_RANGE : MDB_FIRST);
    if (rc == 0 && cb_span_eq(store_span(k), after)) {
        rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT);
    }
    while (rc == 0 && result == STORE_OK) {
        store_ahead_walk(ahead, store_span(k));
        if (!store_env_open_record(e, mdb_cursor_txn(cursor), store_span(k), v, &value)) {
            result = store_env_corrupt(e, store_span(k), "does not match its checksum", err);
        } else if (!fn(data, store_span(k), value.bytes)) {
            result = STORE_STOPPED;
        } else {
            rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT);
        }
    }
    store_ahead_destroy(ahead);
    cb_buf_fini(&value.joined);
    return rc == 0 || rc == MDB_NOTFOUND ? result
                                         : store_env_result(e, rc, "read the records", err);
}

enum store_result store_env_scan_after(struct store_env *e,
                                       struct cb_span after,
                                       store_record_fn fn,
                                       void *data,
                                       struct store_error *err)
{
    MDB_txn *txn;
    MDB_cursor *cursor;
    enum store_result result = store_env_begin_read(e, &txn, err);
    if (result != STORE_OK) {
        return result;
    }
    result =
        store_env_result(e, mdb_cursor_open(txn, e->records, &cursor), "read the records", err);
    if (result == STORE_OK) {
        result = give_after(e, cursor, after, fn, data, err);
        mdb_cursor_close(cursor);
    }
    store_env_end_read(e, txn);
    return result;
}

/* Verified, borrowed until the end of the transaction. */
static enum store_result get_value(struct store_env *e,
                                   MDB_txn *txn,
                                   MDB_dbi dbi,
                                   struct cb_span key,
                                   struct store_env_value *value,
                                   struct store_error *err)
{
    MDB_val k = store_val(key);
    MDB_val v;
    int rc = mdb_get(txn, dbi, &k, &v);
    if (rc != 0) {
        return store_env_result(e, rc, "read a record", err);
    }
    if (!store_env_open_record(e, txn, key, v, value)) {
        return store_env_corrupt(e, key, "does not match its checksum", err);
    }
    return STORE_OK;
}

static enum store_result
read_local(struct store_env *e, struct cb_span key, struct cb_buf *out, struct store_error *err)
{
    MDB_txn *txn;
    struct store_env_value value = {0};
    enum store_result result = store_env_begin_read(e, &txn, err);
    if (result != STORE_OK) {
        return result;
    }
    result = get_value(e, txn, e->node, key, &value, err);
    if (result == STORE_OK) {
        cb_buf_append(out, value.bytes.ptr, value.bytes.len);
    }
    cb_buf_fini(&value.joined);
    store_env_end_read(e, txn);
    return result;
}

static struct cb_span key_at(const void *keys, size_t i)
{
    return ((const struct cb_span *)keys)[i];
}

enum store_result store_env_read_many(struct store_env *e,
                                      const struct cb_span *keys,
                                      size_t n,
                                      store_value_fn fn,
                                      void *data,
                                      struct store_error *err)
{
    MDB_txn *txn;
    enum store_result result = store_env_begin_read(e, &txn, err);
    if (result != STORE_OK) {
        return result;
    }
    struct store_env_value value = {0};
    struct store_ahead *ahead = store_ahead_create(e, txn);
    for (size_t i = 0, requested = 0; i < n && result == STORE_OK; i++) {
        if (i == requested) {
            requested = store_ahead_request(ahead, (struct store_ahead_keys){keys, n, key_at}, i);
        }
        value.bytes = CB_SPAN_NULL;
        result = get_value(e, txn, e->records, keys[i], &value, err);
        if (result == STORE_OK || result == STORE_NOT_FOUND) {
            fn(data, i, result == STORE_OK, value.bytes);
            result = STORE_OK;
        }
    }
    store_ahead_destroy(ahead);
    cb_buf_fini(&value.joined);
    store_env_end_read(e, txn);
    return result;
}

enum store_result store_env_get_local(struct store_env *e,
                                      const char *name,
                                      struct cb_buf *out,
                                      struct store_error *err)
{
    struct cb_buf key = CB_BUF_NULL;
    cb_buf_printf(&key, STORE_LOCAL_PREFIX "%s", name);
    enum store_result result = read_local(e, cb_buf_span(&key), out, err);
    cb_buf_fini(&key);
    return result;
}
