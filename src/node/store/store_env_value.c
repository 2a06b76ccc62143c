/* How a record's value is stored (ADR 20).
 *
 * LMDB needs consecutive pages for a value larger than a page. Such a value is therefore split into
 * chunks of at most one page, so that any free page can take one:
 *
 *     "records"  key           -> u64 ~checksum | u64 record checksum | u64 first | u32 length
 *     "node"     'p', u64 (BE) -> u64 checksum | bytes
 *
 * The chunks of a value have consecutive numbers from `first`. The checksum of the reference is
 * inverted, so no plain value, whatever its bytes, can be taken for a reference. */
#include "common/base/cb_bytes.h"
#include "node/store/store_env_internal.h"
#include "node/store/store_page.h"

#define REFERENCE_SIZE 20

size_t store_env_chunk_size(size_t page_size)
{
    return page_size - PAGE_HEAD - STORE_CHECKSUM_SIZE;
}

static size_t chunk_size(const struct store_env *e)
{
    return store_env_chunk_size(e->page_size);
}

struct cb_span store_env_chunk_key(uint64_t number, uint8_t out[static STORE_CHUNK_KEY_SIZE])
{
    out[0] = STORE_CHUNK_PREFIX;
    cb_store_le(out + 1, __builtin_bswap64(number), 8);
    return cb_span(out, STORE_CHUNK_KEY_SIZE);
}

bool store_env_decode_reference(struct cb_span key, MDB_val stored, struct store_reference *out)
{
    if (stored.mv_size != STORE_CHECKSUM_SIZE + REFERENCE_SIZE) {
        return false;
    }
    const uint8_t *p = (const uint8_t *)stored.mv_data + STORE_CHECKSUM_SIZE;
    *out = (struct store_reference){store_u64(p), store_u64(p + 8), store_u32(p + 16)};
    return out->len <= CB_STORE_VALUE_MAX &&
           store_u64(stored.mv_data) == ~store_record_checksum(key, cb_span(p, REFERENCE_SIZE));
}

bool store_env_is_reference(struct cb_span key, MDB_val stored)
{
    struct store_reference ref;
    return store_env_decode_reference(key, stored, &ref);
}

static bool join_chunks(struct store_env *e,
                        MDB_txn *txn,
                        const struct store_reference *ref,
                        struct cb_buf *out)
{
    cb_buf_clear(out);
    (void)cb_buf_reserve(out, ref->len);
    for (uint64_t number = ref->first; cb_buf_len(out) < ref->len; number++) {
        uint8_t bytes[STORE_CHUNK_KEY_SIZE];
        MDB_val k = store_val(store_env_chunk_key(number, bytes));
        MDB_val v;
        struct cb_span chunk;
        uint64_t checksum;
        if (mdb_get(txn, e->node, &k, &v) != 0 ||
            !store_env_open_value(store_span(k), v, &chunk, &checksum)) {
            return false;
        }
        cb_buf_append(out, chunk.ptr, chunk.len);
    }
    return cb_buf_len(out) == ref->len;
}

bool store_env_open_record(struct store_env *e,
                           MDB_txn *txn,
                           struct cb_span key,
                           MDB_val stored,
                           struct store_env_value *out)
{
    struct store_reference ref;
    if (!store_env_decode_reference(key, stored, &ref)) {
        return store_env_open_value(key, stored, &out->bytes, &out->checksum);
    }
    if (!join_chunks(e, txn, &ref, &out->joined)) {
        return false;
    }
    out->bytes = cb_buf_span(&out->joined);
    out->checksum = ref.checksum;
    return ref.checksum == store_record_checksum(key, out->bytes);
}

static int next_chunk_number(MDB_cursor *cursor, uint64_t *out)
{
    MDB_val k;
    MDB_val v;
    int rc = mdb_cursor_get(cursor, &k, &v, MDB_LAST);
    *out = 0;
    if (rc == 0 && k.mv_size == STORE_CHUNK_KEY_SIZE &&
        store_span(k).ptr[0] == STORE_CHUNK_PREFIX) {
        *out = __builtin_bswap64(store_u64(store_span(k).ptr + 1)) + 1;
    }
    return rc == MDB_NOTFOUND ? 0 : rc;
}

static int put_chunks(struct store_env *e, MDB_txn *txn, struct cb_span value, uint64_t *first)
{
    MDB_cursor *cursor;
    int rc = mdb_cursor_open(txn, e->node, &cursor);
    if (rc != 0) {
        return rc;
    }
    rc = next_chunk_number(cursor, first);
    for (uint64_t number = *first; rc == 0 && value.len > 0; number++) {
        uint8_t bytes[STORE_CHUNK_KEY_SIZE];
        struct cb_span key = store_env_chunk_key(number, bytes);
        struct cb_span chunk =
            cb_span(value.ptr, value.len < chunk_size(e) ? value.len : chunk_size(e));
        rc = store_env_put(cursor, key, chunk, store_record_checksum(key, chunk), MDB_APPEND);
        value = cb_span(value.ptr + chunk.len, value.len - chunk.len);
    }
    mdb_cursor_close(cursor);
    return rc == MDB_KEYEXIST ? MDB_CORRUPTED : rc;
}

int store_env_put_record(struct store_env *e,
                         MDB_cursor *cursor,
                         struct cb_span key,
                         struct cb_span value,
                         uint64_t checksum,
                         unsigned flags)
{
    if (value.len <= chunk_size(e)) {
        return store_env_put(cursor, key, value, checksum, flags);
    }
    uint64_t first = 0;
    int rc = put_chunks(e, mdb_cursor_txn(cursor), value, &first);
    if (rc != 0) {
        return rc;
    }
    uint8_t bytes[REFERENCE_SIZE];
    cb_store_le(bytes, checksum, 8);
    cb_store_le(bytes + 8, first, 8);
    cb_store_le(bytes + 16, value.len, 4);
    struct cb_span ref = cb_span(bytes, sizeof(bytes));
    return store_env_put(cursor, key, ref, ~store_record_checksum(key, ref), flags);
}

int store_env_drop_value(
    struct store_env *e, MDB_txn *txn, struct cb_span key, MDB_val stored, uint64_t *checksum)
{
    struct store_reference ref;
    if (stored.mv_size < STORE_CHECKSUM_SIZE) {
        return MDB_CORRUPTED;
    }
    if (!store_env_decode_reference(key, stored, &ref)) {
        *checksum = store_u64(stored.mv_data);
        return 0;
    }
    *checksum = ref.checksum;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i * chunk_size(e) < ref.len; i++) {
        uint8_t bytes[STORE_CHUNK_KEY_SIZE];
        MDB_val k = store_val(store_env_chunk_key(ref.first + i, bytes));
        rc = mdb_del(txn, e->node, &k, NULL);
    }
    return rc == MDB_NOTFOUND ? MDB_CORRUPTED : rc;
}
