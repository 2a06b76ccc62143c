#include "node/store/store_ahead.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "node/store/store_env_internal.h"
#include "node/store/store_page.h"

#define NAMES 1 /* LMDB's table of the other tables */
/* Limits the leaves of one request, and separately its large values. A walk has two in flight. */
#define REQUEST_BYTES CB_MIB
#define REQUEST_KEYS_MAX 1024

struct tree {
    struct store_pages pages;
    uint64_t root;
    unsigned depth;
    bool has_overflow_pages;
    uint64_t numbers[STORE_PAGE_DEPTH_MAX]; /* of the pages in pages.levels; 0: none */
};

/* A page, and the range of its keys. The keys are borrowed from the levels above it. */
struct place {
    uint64_t page;              /* 0: the tree is empty or corrupt */
    struct cb_span from, until; /* an empty key is no limit */
};

struct position {
    bool is_end;
    size_t len;
    uint8_t key[CB_STORE_KEY_MAX];
};

struct store_ahead {
    struct tree records, chunks;
    uint64_t value_bytes;     /* of the present request */
    struct cb_buf chunk_keys; /* of those values */
    /* A walk has requested the leaves before `leaves`, and the values before `values`. */
    struct position leaves, values;
    struct position refill; /* where it needs further leaves */
};

/* ---- finding pages ---- */

static void tree_init(struct tree *t, struct store_env *e, MDB_txn *txn, const char *table)
{
    MDB_val k = store_val(cb_span_str(table));
    MDB_val v;
    static char no_name[] = ""; /* no error is reported */
    *t = (struct tree){.pages = {.page_size = e->page_size, .name = no_name}};
    if (mdb_env_get_fd(e->env, &t->pages.fd) == 0 && mdb_get(txn, NAMES, &k, &v) == 0 &&
        v.mv_size == TABLE_SIZE) {
        const uint8_t *p = v.mv_data;
        t->root = store_u64(p + TABLE_ROOT_AT);
        t->depth = (unsigned)cb_min(store_u16(p + TABLE_DEPTH_AT), STORE_PAGE_DEPTH_MAX);
        t->has_overflow_pages = store_u64(p + TABLE_OVERFLOW_PAGES_AT) != 0;
    }
}

/* Returns a copy of the page, or NULL unless it is of this kind and has nodes. */
static const uint8_t *read_page(struct tree *t, uint64_t page, unsigned level, unsigned kind)
{
    if (t->numbers[level] != page) {
        t->numbers[level] = store_page_level(&t->pages, page, level, NULL) == STORE_OK ? page : 0;
    }
    const uint8_t *b = t->pages.levels[level];
    bool is_usable =
        t->numbers[level] != 0 && store_u16(b + PAGE_FLAGS_AT) == kind && store_page_count(b) > 0;
    return is_usable ? b : NULL;
}

/* Returns the index of the last node whose key is at most `key`, or else 0. */
static size_t search(const struct tree *t, const uint8_t *b, struct cb_span key)
{
    size_t low = 0;
    size_t high = store_page_count(b);
    while (high - low > 1) {
        struct store_page_node n;
        size_t middle = (low + high) / 2;
        if (store_page_node(&t->pages, b, middle, &n) && store_page_compare(n.key, key) <= 0) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Returns the page at `level` that leads to the key, without reading it. The root has level 0. */
static struct place find(struct tree *t, struct cb_span key, unsigned level)
{
    struct place at = {.page = t->root};
    for (unsigned above = 0; above < level; above++) {
        struct store_page_node n;
        struct store_page_node next;
        const uint8_t *b = read_page(t, at.page, above, PAGE_BRANCH);
        size_t i = b != NULL ? search(t, b, key) : 0;
        if (b == NULL || !store_page_node(&t->pages, b, i, &n)) {
            return (struct place){0};
        }
        at.page = n.child;
        if (i > 0) {
            at.from = n.key;
        }
        if (i + 1 < store_page_count(b) && store_page_node(&t->pages, b, i + 1, &next)) {
            at.until = next.key;
        }
    }
    return at;
}

static bool contains(struct place at, struct cb_span key)
{
    return at.page != 0 && store_page_compare(key, at.from) >= 0 &&
           (at.until.len == 0 || store_page_compare(key, at.until) < 0);
}

/* ---- requests by key ---- */

/* Goes down one level at a time, so that the branches are read at once too. Returns the end of the
 * keys whose leaves fit into the request. */
static size_t request_leaves(struct tree *t, struct store_ahead_keys keys, size_t first, size_t end)
{
    for (unsigned level = 1; level < t->depth; level++) {
        struct place at = {0};
        size_t bytes = 0;
        for (size_t i = first; i < end; i++) {
            struct cb_span key = keys.at(keys.data, i);
            if (contains(at, key)) {
                continue;
            }
            if (bytes >= REQUEST_BYTES) {
                end = i;
                break;
            }
            at = find(t, key, level);
            store_page_request(&t->pages, at.page, 1);
            bytes += t->pages.page_size;
        }
        store_page_submit(&t->pages);
    }
    return end;
}

/* Requests a value's overflow pages, or collects the keys of its chunks. */
static void request_value(struct store_ahead *a, struct tree *t, const struct store_page_node *n)
{
    size_t page_size = t->pages.page_size;
    struct store_reference ref;
    if (n->flags == NODE_BIG && n->room >= sizeof(uint64_t)) {
        size_t count =
            (PAGE_HEAD + cb_min(n->size, CB_STORE_VALUE_MAX) + page_size - 1) / page_size;
        store_page_request(&t->pages, store_u64(n->data), count);
        a->value_bytes += count * page_size;
    } else if (t == &a->records && n->size <= n->room &&
               store_env_decode_reference(n->key, store_val(cb_span(n->data, n->size)), &ref)) {
        for (size_t i = 0; i * store_env_chunk_size(page_size) < ref.len; i++) {
            uint8_t key[STORE_CHUNK_KEY_SIZE];
            cb_buf_append(&a->chunk_keys, store_env_chunk_key(ref.first + i, key).ptr, sizeof key);
        }
        a->value_bytes += ref.len;
    }
}

/* `*at` is the leaf of the previous key. */
static void
request_value_of(struct store_ahead *a, struct tree *t, struct place *at, struct cb_span key)
{
    struct store_page_node n;
    if (!contains(*at, key)) {
        *at = find(t, key, t->depth - 1);
    }
    const uint8_t *b = read_page(t, at->page, t->depth - 1, PAGE_LEAF);
    if (b != NULL && store_page_node(&t->pages, b, search(t, b, key), &n) &&
        cb_span_eq(n.key, key)) {
        request_value(a, t, &n);
    }
}

static struct cb_span chunk_key_at(const void *data, size_t i)
{
    return cb_span((const uint8_t *)data + i * STORE_CHUNK_KEY_SIZE, STORE_CHUNK_KEY_SIZE);
}

static void finish_values(struct store_ahead *a)
{
    struct cb_span all = cb_buf_span(&a->chunk_keys);
    const struct store_ahead_keys keys = {all.ptr, all.len / STORE_CHUNK_KEY_SIZE, chunk_key_at};
    struct place at = {0};
    store_page_submit(&a->records.pages);
    size_t end = a->chunks.depth > 0 ? request_leaves(&a->chunks, keys, 0, keys.n) : 0;
    for (size_t i = 0; i < end; i++) {
        request_value_of(a, &a->chunks, &at, chunk_key_at(all.ptr, i));
    }
    store_page_submit(&a->chunks.pages);
    cb_buf_clear(&a->chunk_keys);
    a->value_bytes = 0;
}

/* Every value in chunks has an overflow page. */
static bool has_large_values(const struct store_ahead *a)
{
    return a->records.depth > 0 && (a->records.has_overflow_pages || a->chunks.has_overflow_pages);
}

size_t store_ahead_request(struct store_ahead *a, struct store_ahead_keys keys, size_t first)
{
    size_t end = request_leaves(&a->records, keys, first, cb_min(keys.n, first + REQUEST_KEYS_MAX));
    if (!has_large_values(a)) {
        return end;
    }
    struct place at = {0};
    size_t i = first;
    while (i < end && a->value_bytes < REQUEST_BYTES) {
        request_value_of(a, &a->records, &at, keys.at(keys.data, i++));
    }
    finish_values(a);
    return i;
}

/* ---- walks ---- */

static struct cb_span key_of(const struct position *p)
{
    return cb_span(p->key, p->len);
}

static bool has_reached(const struct position *p, struct cb_span key)
{
    return !p->is_end && store_page_compare(key, key_of(p)) >= 0;
}

/* No key, or one that a corrupt page has put out of order, is the end. */
static void advance(struct position *p, struct cb_span key)
{
    p->is_end = key.len == 0 || key.len > sizeof p->key || store_page_compare(key, key_of(p)) <= 0;
    if (!p->is_end) {
        memcpy(p->key, key.ptr, key.len);
        p->len = key.len;
    }
}

static void request_next_leaves(struct store_ahead *a)
{
    struct tree *t = &a->records;
    for (size_t bytes = 0; bytes < REQUEST_BYTES && !a->leaves.is_end;
         bytes += t->pages.page_size) {
        struct place at = find(t, key_of(&a->leaves), t->depth - 1);
        store_page_request(&t->pages, at.page, 1);
        advance(&a->leaves, at.until);
    }
    store_page_submit(&t->pages);
}

/* Stays in the key's leaf, since the next ones may not have arrived yet. */
static void request_next_values(struct store_ahead *a, struct cb_span key)
{
    struct tree *t = &a->records;
    struct place at = find(t, key, t->depth - 1);
    const uint8_t *b = read_page(t, at.page, t->depth - 1, PAGE_LEAF);
    struct store_page_node n;
    for (size_t i = b != NULL ? search(t, b, key) : 0;
         b != NULL && i < store_page_count(b) && store_page_node(&t->pages, b, i, &n); i++) {
        if (a->value_bytes >= REQUEST_BYTES) {
            at.until = n.key;
            break;
        }
        request_value(a, t, &n);
    }
    advance(&a->values, at.until);
    finish_values(a);
}

void store_ahead_walk(struct store_ahead *a, struct cb_span key)
{
    if (a->leaves.len == 0 && !a->leaves.is_end) {
        advance(&a->leaves, key);
    }
    if (a->records.depth > 1 && has_reached(&a->refill, key)) {
        a->refill = a->leaves;
        request_next_leaves(a);
    }
    if (has_large_values(a) && has_reached(&a->values, key)) {
        request_next_values(a, key);
    }
}

/* ---- life ---- */

struct store_ahead *store_ahead_create(struct store_env *e, MDB_txn *txn)
{
    struct store_ahead *a = cb_calloc(1, sizeof *a);
    tree_init(&a->records, e, txn, STORE_TABLE_RECORDS);
    tree_init(&a->chunks, e, txn, STORE_TABLE_NODE);
    return a;
}

void store_ahead_destroy(struct store_ahead *a)
{
    store_page_free_buffers(&a->records.pages);
    store_page_free_buffers(&a->chunks.pages);
    cb_buf_fini(&a->chunk_keys);
    cb_free(a);
}
