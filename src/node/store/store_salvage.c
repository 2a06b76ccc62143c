#include "node/store/store_salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "node/store/store_dir.h"
#include "node/store/store_env_internal.h"
#include "node/store/store_page.h"

/* Longer keys belong to local values that salvage does not need. */
#define KEY_MAX 19
#define META_PAGES 2
#define DEFAULT_PAGE_SIZE 4096

/* Where a stored value is in the file. */
struct slot {
    uint64_t at;
    uint32_t size;
    uint8_t key_len;
    uint8_t key[KEY_MAX];
};

struct store_salvage {
    struct store_dir dir;
    struct store_remains remains;
    store_fault_fn on_fault;
    void *data;
    int fd; /* -1: there is no database file */
    struct store_pages *pages;
    uint64_t n_pages;
    uint8_t *is_seen;             /* one byte per page */
    uint8_t *is_in_tree;          /* the same: a branch points there, whatever it holds */
    struct cb_buf records, notes; /* struct slot, of the tables "records" and "node" */
    bool has_bad_page;
    struct cb_buf stored; /* scratch */
};

/* ---- the index ---- */

static struct cb_span key_of(const struct slot *slot)
{
    return cb_span(slot->key, slot->key_len);
}

static int compare_slots(const void *a, const void *b)
{
    return store_page_compare(key_of(a), key_of(b));
}

static struct slot *slots_of(const struct cb_buf *table, size_t *n)
{
    *n = cb_buf_len(table) / sizeof(struct slot);
    return (void *)table->base;
}

/* A page that is found outside its tree does not say which table it belongs to. */
static bool is_note(struct cb_span key)
{
    return cb_span_eq(key, cb_span_str(STORE_META_KEY)) ||
           (key.len == STORE_CHUNK_KEY_SIZE && key.ptr[0] == STORE_CHUNK_PREFIX) ||
           cb_span_starts_with(key, STORE_LOCAL_PREFIX);
}

/* Returns the file offset of a leaf node's value, or 0 if the node is invalid. */
static uint64_t locate(const struct store_salvage *s,
                       uint64_t page,
                       const uint8_t *bytes,
                       const struct store_page_node *n)
{
    size_t page_size = s->pages->page_size;
    if (n->flags == NODE_BIG && n->room >= 8 && store_u64(n->data) < s->n_pages) {
        return store_u64(n->data) * page_size + PAGE_HEAD;
    }
    return n->flags == 0 && n->size <= n->room ? page * page_size + (size_t)(n->data - bytes) : 0;
}

static void add_slot(struct store_salvage *s, uint64_t at, const struct store_page_node *n)
{
    struct slot slot = {.at = at, .size = (uint32_t)n->size, .key_len = (uint8_t)n->key.len};
    if (n->key.len > 0 && n->key.len <= KEY_MAX) {
        memcpy(slot.key, n->key.ptr, n->key.len);
        cb_buf_append(is_note(n->key) ? &s->notes : &s->records, &slot, sizeof(slot));
    }
}

static void sort_table(const struct cb_buf *table)
{
    size_t n;
    struct slot *slots = slots_of(table, &n);
    if (n > 0) {
        qsort(slots, n, sizeof(*slots), compare_slots);
    }
}

static const struct slot *find(const struct cb_buf *table, struct cb_span key)
{
    size_t n;
    const struct slot *slots = slots_of(table, &n);
    struct slot wanted = {.key_len = (uint8_t)key.len};
    if (n == 0 || key.len > KEY_MAX) {
        return NULL;
    }
    memcpy(wanted.key, key.ptr, key.len);
    return bsearch(&wanted, slots, n, sizeof(*slots), compare_slots);
}

/* ---- values ---- */

/* Tries twice, because a passing fault must not cost a job. */
static bool read_exactly(int fd, uint8_t *to, size_t len, off_t at)
{
    ssize_t n = pread(fd, to, len, at);
    if (n < 0) {
        n = pread(fd, to, len, at);
    }
    return n == (ssize_t)len;
}

/* Returns the stored bytes, valid until the next call; they are empty if they cannot be read. */
static MDB_val load(struct store_salvage *s, const struct slot *slot)
{
    if (slot == NULL || slot->at == 0 || slot->size > STORE_CHECKSUM_SIZE + CB_STORE_VALUE_MAX) {
        return (MDB_val){0};
    }
    uint8_t *to = cb_buf_reserve(&s->stored, slot->size + 1);
    bool ok = read_exactly(s->fd, to, slot->size, (off_t)slot->at);
    return (MDB_val){.mv_size = ok ? slot->size : 0, .mv_data = to};
}

static bool append_plain(struct cb_span key, MDB_val stored, struct cb_buf *out)
{
    struct cb_span value = CB_SPAN_NULL;
    uint64_t checksum;
    bool ok = store_env_open_value(key, stored, &value, &checksum);
    cb_buf_append(out, value.ptr, value.len);
    return ok;
}

static bool read_value(struct store_salvage *s,
                       const struct cb_buf *table,
                       struct cb_span key,
                       struct cb_buf *out)
{
    struct store_reference ref;
    MDB_val stored = load(s, find(table, key));
    cb_buf_clear(out);
    if (!store_env_decode_reference(key, stored, &ref)) {
        return append_plain(key, stored, out);
    }
    bool ok = true;
    for (uint64_t number = ref.first; ok && cb_buf_len(out) < ref.len; number++) {
        uint8_t bytes[STORE_CHUNK_KEY_SIZE];
        struct cb_span chunk = store_env_chunk_key(number, bytes);
        ok = append_plain(chunk, load(s, find(&s->notes, chunk)), out);
    }
    if (cb_buf_len(out) < ref.len) {
        size_t missing = ref.len - cb_buf_len(out);
        memset(cb_buf_reserve(out, missing), 0, missing);
        cb_buf_commit(out, missing);
    }
    return ok && ref.checksum == store_record_checksum(key, cb_buf_span(out));
}

bool store_salvage_read(struct store_salvage *s, struct cb_span key, struct cb_buf *out)
{
    return read_value(s, &s->records, key, out);
}

bool store_salvage_local(struct store_salvage *s, const char *name, struct cb_buf *out)
{
    char key[64];
    (void)snprintf(key, sizeof(key), STORE_LOCAL_PREFIX "%s", name);
    return read_value(s, &s->notes, cb_span_str(key), out);
}

/* Sorts the index, keeps one slot per record, and takes the newest meta record. Returns whether the
 * number of records is as it was written. */
static bool finish_index(struct store_salvage *s)
{
    struct store_remains *r = &s->remains;
    size_t n;
    sort_table(&s->records);
    sort_table(&s->notes);
    struct slot *slots = slots_of(&s->notes, &n);
    for (size_t i = 0; i < n; i++) {
        struct store_meta meta;
        struct store_error err;
        uint64_t txn;
        if (cb_span_eq(key_of(&slots[i]), cb_span_str(STORE_META_KEY)) &&
            store_meta_decode_stored(store_span(load(s, &slots[i])), "", &meta, &txn, &err) ==
                STORE_OK &&
            meta.index >= r->meta.index) {
            r->meta = meta;
            r->has_meta = true;
        }
    }
    slots = slots_of(&s->records, &n);
    r->n_records = 0;
    for (size_t i = 0; i < n; i++) {
        if (r->n_records == 0 || compare_slots(&slots[r->n_records - 1], &slots[i]) != 0) {
            slots[r->n_records++] = slots[i];
        }
    }
    s->records.end = r->n_records * sizeof(*slots);
    return r->has_meta && r->n_records == n && n == r->meta.record_count;
}

/* ---- pages ---- */

struct range {
    struct cb_span from, until;
};

static void report(struct store_salvage *s, const struct store_error *err, struct range keys)
{
    s->has_bad_page = true;
    s->on_fault(s->data, err->text, keys.from, keys.until);
}

/* Reads a tree page into the buffer of its depth. Returns NULL if it is invalid or was seen. */
static const uint8_t *
enter(struct store_salvage *s, uint64_t page, unsigned depth, struct store_error *err)
{
    if (page < META_PAGES || page >= s->n_pages || s->is_seen[page]) {
        (void)store_page_damaged(s->pages, page, "is outside the file, or is used twice", err);
        return NULL;
    }
    s->is_seen[page] = 1;
    return store_page_level(s->pages, page, depth, err) == STORE_OK ? s->pages->levels[depth]
                                                                    : NULL;
}

static void walk_tree(struct store_salvage *s, uint64_t page, unsigned depth, struct range keys)
{
    struct store_error err;
    const uint8_t *b = page == STORE_PAGES_NONE ? NULL : enter(s, page, depth, &err);
    if (b == NULL && page != STORE_PAGES_NONE) {
        report(s, &err, keys);
    }
    for (size_t i = 0; b != NULL && i < store_page_count(b); i++) {
        struct store_page_node n;
        struct store_page_node next = {.key = keys.until};
        if (!store_page_node(s->pages, b, i, &n)) {
            (void)store_page_damaged(s->pages, page, "has an invalid entry", &err);
            report(s, &err, keys);
        } else if (store_u16(b + PAGE_FLAGS_AT) == PAGE_BRANCH) {
            (void)(i + 1 < store_page_count(b) && store_page_node(s->pages, b, i + 1, &next));
            walk_tree(s, n.child, depth + 1, (struct range){i == 0 ? keys.from : n.key, next.key});
        } else if (n.flags == NODE_TABLE && n.room >= TABLE_SIZE) {
            walk_tree(s, store_u64(n.data + TABLE_ROOT_AT), depth + 1, (struct range){0});
        } else {
            add_slot(s, locate(s, page, b, &n), &n);
        }
    }
}

static bool mark_free_list(struct store_salvage *s, const struct slot *slot)
{
    struct cb_span list = store_span(load(s, slot));
    if (list.len < 8 || store_u64(list.ptr) >= list.len / 8) {
        return false;
    }
    for (uint64_t i = 1; i <= store_u64(list.ptr); i++) {
        uint64_t page = store_u64(list.ptr + 8 * i);
        if (page < s->n_pages) { /* the file may have been truncated */
            s->is_seen[page] = 1;
        }
    }
    return true;
}

/* Marks the free pages, and the pages that list them. Returns false if that list is corrupt. */
static bool mark_free(struct store_salvage *s, uint64_t page, unsigned depth)
{
    struct store_error err;
    const uint8_t *b = page == STORE_PAGES_NONE ? NULL : enter(s, page, depth, &err);
    bool ok = b != NULL || page == STORE_PAGES_NONE;
    for (size_t i = 0; ok && b != NULL && i < store_page_count(b); i++) {
        struct store_page_node n;
        ok = store_page_node(s->pages, b, i, &n) &&
             (store_u16(b + PAGE_FLAGS_AT) == PAGE_BRANCH
                  ? mark_free(s, n.child, depth + 1)
                  : mark_free_list(
                        s, &(struct slot){.at = locate(s, page, b, &n), .size = (uint32_t)n.size}));
    }
    return ok;
}

/* Marks the pages that continue a large value, because a job body can imitate a leaf. */
static void mark_overflow(struct store_salvage *s, uint64_t page)
{
    struct store_error err;
    const uint8_t *b = s->pages->levels[0];
    if (b != NULL && store_page_read(s->pages, page, 1, s->pages->levels[0], &err) == STORE_OK &&
        store_u64(b) == page && store_u16(b + PAGE_FLAGS_AT) == PAGE_OVERFLOW) {
        uint64_t count = store_u32(b + PAGE_PAGES_AT);
        bool fits =
            count <= s->n_pages - page && count <= CB_STORE_VALUE_MAX / s->pages->page_size + 2;
        memset(s->is_seen + page, 1, fits ? count : 0);
    }
}

/* Rebuilds the index from all unmarked leaves, which also finds those below a corrupt branch. */
static void scan_leaves(struct store_salvage *s, uint64_t last_page)
{
    cb_buf_clear(&s->records);
    cb_buf_clear(&s->notes);
    for (uint64_t page = META_PAGES; page < s->n_pages && page <= last_page; page++) {
        struct store_error err;
        /* The pages of a deleted value are used again, and a lost write can keep its header. */
        bool is_live = !s->is_seen[page] && !s->remains.has_old_records && !s->is_in_tree[page];
        const uint8_t *b = enter(s, page, 0, &err);
        if (b == NULL && is_live) {
            mark_overflow(s, page);
        }
        bool is_leaf = b != NULL && store_u16(b + PAGE_FLAGS_AT) == PAGE_LEAF;
        for (size_t i = 0; is_leaf && i < store_page_count(b); i++) {
            struct store_page_node n;
            /* The keys of the free list are 8-byte transaction numbers. */
            if (store_page_node(s->pages, b, i, &n) && n.flags != NODE_TABLE &&
                (n.key.len != 8 || is_note(n.key))) {
                add_slot(s, locate(s, page, b, &n), &n);
            }
        }
    }
    (void)finish_index(s);
}

static bool read_meta_page(int fd, size_t at, uint8_t out[static META_END])
{
    return read_exactly(fd, out, META_END, (off_t)at) &&
           store_u32(out + META_MAGIC_AT) == META_MAGIC &&
           store_u32(out + META_VERSION_AT) == META_VERSION;
}

/* The second meta page is one page into the file. Its position is safer than a stored size. */
static size_t find_page_size(int fd)
{
    uint8_t meta[META_END];
    for (size_t size = DEFAULT_PAGE_SIZE; size <= 65536; size *= 2) {
        if (read_meta_page(fd, size, meta) ||
            (read_meta_page(fd, 0, meta) && store_u32(meta + META_FREE_AT) == size)) {
            return size;
        }
    }
    return DEFAULT_PAGE_SIZE;
}

/* Returns false if both meta pages are corrupt. */
static bool read_newest_meta_page(struct store_salvage *s, uint8_t out[static META_END])
{
    bool is_found = false;
    for (uint64_t page = 0; page < META_PAGES; page++) {
        uint8_t meta[META_END];
        struct store_error err;
        if (!read_meta_page(s->fd, page * s->pages->page_size, meta)) {
            (void)store_page_damaged(s->pages, page, "is not a valid meta page", &err);
            s->on_fault(s->data, err.text, CB_SPAN_NULL, CB_SPAN_NULL);
        } else if (!is_found || store_u64(meta + META_TXN_AT) > store_u64(out + META_TXN_AT)) {
            memcpy(out, meta, META_END);
            is_found = true;
        }
    }
    return is_found;
}

static void build_index(struct store_salvage *s)
{
    uint8_t meta[META_END];
    if (read_newest_meta_page(s, meta)) {
        walk_tree(s, store_u64(meta + META_MAIN_AT + TABLE_ROOT_AT), 0, (struct range){0});
        if (finish_index(s) && !s->has_bad_page) {
            return;
        }
        memcpy(s->is_in_tree, s->is_seen, s->n_pages);
        memset(s->is_seen, 0, s->n_pages);
        if (mark_free(s, store_u64(meta + META_FREE_AT + TABLE_ROOT_AT), 0)) {
            scan_leaves(s, store_u64(meta + META_LAST_PAGE_AT));
            return;
        }
        if (s->remains.n_records > 0) {
            return;
        }
    }
    memset(s->is_seen, 0, s->n_pages);
    s->remains.has_old_records = true;
    scan_leaves(s, UINT64_MAX);
}

/* ---- opening ---- */

/* An interrupted swap leaves the database under another name (store_recover.c). */
static enum store_result open_file(struct store_salvage *s, struct store_error *err)
{
    const char *name = store_dir_has(&s->dir, STORE_DB)       ? STORE_DB "/data.mdb"
                       : store_dir_has(&s->dir, STORE_DB_OLD) ? STORE_DB_OLD "/data.mdb"
                                                              : STORE_DB_NEW "/data.mdb";
    char *path = store_dir_join(&s->dir, name);
    struct stat st;
    enum store_result result = STORE_OK;
    s->fd = open(path, O_RDONLY | O_CLOEXEC);
    if (s->fd < 0 && errno == ENOENT) {
        s->on_fault(s->data, "the database file is missing", CB_SPAN_NULL, CB_SPAN_NULL);
    } else if (s->fd < 0 || fstat(s->fd, &st) != 0) {
        result = store_fail_errno(err, errno, path, "open it");
    } else {
        size_t page_size = find_page_size(s->fd);
        s->n_pages = (uint64_t)st.st_size / page_size;
        s->is_seen = cb_calloc(1, s->n_pages + 1);
        s->is_in_tree = cb_calloc(1, s->n_pages + 1);
        result = store_pages_open(s->fd, page_size, path, STORE_PAGES_CACHE, &s->pages, err);
    }
    cb_free(path);
    return result;
}

static enum store_result read_owner(struct store_salvage *s, struct store_error *err)
{
    enum store_result result = store_dir_read_identity(&s->dir, &s->remains.owner, err);
    if (result != STORE_CORRUPT && result != STORE_NOT_FOUND) {
        return result;
    }
    s->on_fault(s->data, err->text, CB_SPAN_NULL, CB_SPAN_NULL);
    return STORE_OK;
}

enum store_result store_salvage_open(const char *dir,
                                     store_fault_fn on_fault,
                                     void *data,
                                     struct store_salvage **out,
                                     struct store_error *err)
{
    struct store_dir locked = {0};
    enum store_result result = store_dir_open(&locked, dir, err);
    if (result != STORE_OK) {
        return result;
    }
    struct store_salvage *s = cb_malloc(sizeof(*s));
    *s = (struct store_salvage){.dir = locked, .on_fault = on_fault, .data = data, .fd = -1};
    result = read_owner(s, err);
    result = result == STORE_OK ? open_file(s, err) : result;
    if (result != STORE_OK) {
        store_salvage_close(s);
        return result;
    }
    if (s->pages != NULL) {
        build_index(s);
    }
    *out = s;
    return STORE_OK;
}

void store_salvage_close(struct store_salvage *s)
{
    if (s->pages != NULL) {
        store_pages_close(s->pages);
    }
    if (s->fd >= 0) {
        (void)close(s->fd); /* opened for reading */
    }
    store_dir_close(&s->dir);
    cb_buf_fini(&s->records);
    cb_buf_fini(&s->notes);
    cb_buf_fini(&s->stored);
    cb_free(s->is_seen);
    cb_free(s->is_in_tree);
    cb_free(s);
}

const struct store_remains *store_salvage_remains(const struct store_salvage *s)
{
    return &s->remains;
}

struct cb_span store_salvage_key(const struct store_salvage *s, size_t i)
{
    size_t n;
    const struct slot *slots = slots_of(&s->records, &n);
    CB_ASSERT(i < n);
    return key_of(&slots[i]);
}
