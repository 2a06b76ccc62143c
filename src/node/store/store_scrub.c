#include "node/store/store_scrub.h"

#include <string.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "node/store/store_env_internal.h"
#include "node/store/store_lmdb_internal.h"
#include "node/store/store_pages.h"

/* Commits may take a root page's place between two calls; not so often one after the other. */
#define TRIES_MAX 100

static const char *const tables[] = {"records", "node"};
#define TABLE_COUNT (sizeof(tables) / sizeof(tables[0]))

struct store_scrub {
    struct lmdb_store *store;
    struct store_env *env;     /* only during a step, so that a replaced database is freed */
    struct store_pages *pages; /* the same */
    uint64_t checked;
    size_t table;
    uint64_t seen; /* entries of it, in this step */
    uint64_t left; /* see limit_chase */
    bool is_from_start;
    size_t last_len; /* 0: from the table's beginning */
    uint8_t last[CB_STORE_KEY_MAX];
};

struct store_scrub *store_scrub_create(struct store *s)
{
    struct store_scrub *c = cb_calloc(1, sizeof(*c));
    c->store = lmdb_of(s);
    return c;
}

void store_scrub_destroy(struct store_scrub *c)
{
    cb_free(c);
}

uint64_t store_scrub_checked(const struct store_scrub *c)
{
    return c->checked;
}

void store_scrub_save(const struct store_scrub *c, struct cb_buf *out)
{
    cb_put_varint(out, c->table);
    cb_put_varint(out, c->last_len > 0 ? c->left : 0);
    cb_put_bytes(out, cb_span(c->last, c->last_len));
}

void store_scrub_resume(struct store_scrub *c, struct cb_span position)
{
    struct cb_reader in;
    cb_reader_init(&in, position);
    uint64_t table = cb_get_varint_max(&in, TABLE_COUNT - 1);
    uint64_t left = cb_get_varint_max(&in, UINT64_MAX);
    struct cb_span last = cb_get_bytes(&in, sizeof(c->last));
    if (!in.failed) {
        c->table = (size_t)table;
        c->left = left;
        c->last_len = last.len;
        if (last.len > 0) {
            memcpy(c->last, last.ptr, last.len);
        }
    }
}

static enum store_result open_pages(struct store_scrub *c, struct store_error *err)
{
    struct store_env *e = c->env;
    MDB_stat st;
    int fd;
    (void)store_env_enter(e);
    (void)mdb_env_stat(e->env, &st); /* these fail only without an environment */
    (void)mdb_env_get_fd(e->env, &fd);
    enum store_result r =
        store_pages_open(fd, st.ms_psize, e->path, STORE_PAGES_DISK, &c->pages, err);
    store_env_leave(e);
    return r;
}

static enum store_result
check(void *data, struct cb_span key, struct cb_span stored, struct store_error *err)
{
    struct store_scrub *c = data;
    struct cb_span value;
    uint64_t checksum;
    c->seen++;
    memcpy(c->last, key.ptr, key.len); /* checked by the walk */
    c->last_len = key.len;
    if (c->table != 0 && cb_span_eq(key, cb_span_str(STORE_META_KEY))) {
        struct store_meta meta;
        uint64_t txn; /* of a state that a start has compared with its root page */
        return store_meta_decode_stored(stored, c->env->path, &meta, &txn, err);
    }
    return store_env_open_value(key, store_val(stored), &value, &checksum) ||
                   store_env_is_reference(key, store_val(stored))
               ? STORE_OK
               : store_env_corrupt(c->env, key, "does not match its checksum on the disk", err);
}

/* The table at the newest state, which `*txn` keeps as it is. */
static enum store_result begin(struct store_scrub *c,
                               MDB_txn **txn,
                               struct store_pages_table *table,
                               struct store_error *err)
{
    for (unsigned i = 0;; i++) {
        enum store_result r = store_env_begin_read(c->env, txn, err);
        if (r != STORE_OK) {
            return r;
        }
        r = store_pages_table(c->pages, mdb_txn_id(*txn), tables[c->table], table, err);
        if (r == STORE_OK) {
            return STORE_OK;
        }
        store_env_end_read(c->env, *txn);
        if (r != STORE_NOT_FOUND) {
            return r;
        }
        if (i == TRIES_MAX) {
            return store_fail(err, STORE_CORRUPT, "%s: the newest meta page is not on the disk",
                              c->env->path);
        }
    }
}

static enum store_result
check_count(const struct store_scrub *c, const struct store_pages_table *t, struct store_error *err)
{
    if (c->is_from_start && c->seen != t->entries) {
        return store_fail(err, STORE_CORRUPT,
                          "%s: the table \"%s\" has %llu entries on the disk where there should be "
                          "%llu",
                          c->env->path, tables[c->table], (unsigned long long)c->seen,
                          (unsigned long long)t->entries);
    }
    return STORE_OK;
}

/* Jobs and chunks get rising keys, and may be added faster than they are read. A pass therefore
 * reads at most as many keys with the same first byte as the table had when it reached them. The
 * new entries wait for the next pass. */
static void limit_chase(struct store_scrub *c, uint8_t first_byte, uint64_t entries)
{
    if (c->is_from_start || c->last[0] != first_byte) {
        c->left = entries;
    } else if (c->seen <= c->left) {
        c->left -= c->seen;
    } else {
        c->last_len = sizeof(c->last);
        memset(c->last + 1, UINT8_MAX, sizeof(c->last) - 1);
    }
}

static enum store_result
walk(struct store_scrub *c, size_t bytes, bool *is_pass, struct store_error *err)
{
    MDB_txn *txn;
    struct store_pages_table table;
    enum store_result r = begin(c, &txn, &table, err);
    if (r != STORE_OK) {
        return r;
    }
    uint8_t after[CB_STORE_KEY_MAX];
    memcpy(after, c->last, sizeof(after));
    c->seen = 0;
    c->is_from_start = c->last_len == 0;
    r = store_pages_walk(c->pages, &table, cb_span(after, c->last_len), bytes, check, c, err);
    store_env_end_read(c->env, txn);
    if (r == STORE_MORE) {
        limit_chase(c, after[0], table.entries);
        return STORE_OK;
    }
    if (r == STORE_OK) {
        r = check_count(c, &table, err);
        c->table = (c->table + 1) % TABLE_COUNT;
        c->last_len = 0;
        *is_pass = c->table == 0;
    }
    return r;
}

enum store_result store_scrub_step(
    struct store_scrub *c, size_t bytes, size_t *read, bool *is_pass, struct store_error *err)
{
    *read = 0;
    *is_pass = false;
    c->env = lmdb_env_take(c->store);
    enum store_result r = open_pages(c, err);
    if (r == STORE_OK) {
        r = walk(c, bytes, is_pass, err);
        *read = (size_t)store_pages_bytes(c->pages);
        c->checked += store_pages_checked(c->pages);
        store_pages_close(c->pages);
    }
    store_env_unref(c->env);
    return r;
}
