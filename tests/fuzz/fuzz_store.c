/* No corrupt page of a database harms the check of a start, or the readahead for a walk, a commit
 * or a batch of reads. If the check passes, a load and a batch of reads return the stored
 * records or fail. Each four bytes of the input select a B-tree page, an offset and a new byte.
 * A commit can exit the process, so test_store_damage runs that. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "fuzz/pieces.h"
#include "node/store/store_env_internal.h"
#include "node/store/store_free.h"
#include "node/store/store_page.h"

/* Long keys give few records a tree of three levels. */
enum { RECORDS = 200, KEY_SIZE = 200, CHANGE_SIZE = 4, TREE_PAGES_MAX = 256 };
#define MAP_SIZE (64 * CB_MIB)

static struct store_env *env;
static int fd;
static uint8_t *image;
static size_t tree_pages[TREE_PAGES_MAX], n_tree_pages; /* their offsets */
static struct cb_span keys[RECORDS];

/* The values are in the leaves, in overflow pages and in chunks. */
static struct cb_span value_at(size_t i)
{
    static const uint8_t zeros[9000];
    static const size_t sizes[] = {sizeof(zeros), 3000, 0, 10, 20, 50, 100, 200};
    return cb_span(zeros, sizes[i % 8]);
}

static void write_records(void)
{
    static uint8_t bytes[RECORDS][KEY_SIZE];
    static struct store_op ops[RECORDS];
    for (size_t i = 0; i < RECORDS; i++) {
        bytes[i][0] = (uint8_t)i;
        keys[i] = cb_span(bytes[i], KEY_SIZE);
        ops[i] = (struct store_op){.key = keys[i], .value = value_at(i), .is_put = true};
    }
    const struct store_merge all = {.ops = ops, .n_ops = RECORDS};
    CB_ASSERT(store_env_apply(env, &all, &(struct store_meta){.index = 1}, NULL) == STORE_OK);
}

static void create_database(void)
{
    char dir[] = "/tmp/fuzz-store-XXXXXX";
    char command[sizeof(dir) + 8];
    struct stat st;
    CB_ASSERT(mkdtemp(dir) != NULL);
    CB_ASSERT(store_env_open(dir, MAP_SIZE, STORE_ENV_NEW, &env, NULL) == STORE_OK);
    write_records();
    (void)snprintf(command, sizeof(command), "rm -r %s", dir); /* the descriptor keeps the file */
    CB_ASSERT(system(command) == 0 && mdb_env_get_fd(env->env, &fd) == 0 && fstat(fd, &st) == 0);
    image = cb_malloc((size_t)st.st_size);
    CB_ASSERT(pread(fd, image, (size_t)st.st_size, 0) == st.st_size);
    for (size_t at = 0; at < (size_t)st.st_size; at += env->page_size) {
        uint16_t kind = store_u16(image + at + PAGE_FLAGS_AT);
        if (kind == PAGE_BRANCH || kind == PAGE_LEAF) {
            CB_ASSERT(n_tree_pages < TREE_PAGES_MAX);
            tree_pages[n_tree_pages++] = at;
        }
    }
}

static void change_bytes(struct cb_span changes, bool undoes)
{
    for (size_t i = 0; i + CHANGE_SIZE <= changes.len; i += CHANGE_SIZE) {
        const uint8_t *p = changes.ptr + i;
        size_t at = tree_pages[p[0] % n_tree_pages] + store_u16(p + 1) % env->page_size;
        CB_ASSERT(pwrite(fd, undoes ? image + at : p + 3, 1, (off_t)at) == 1);
    }
}

static struct cb_span key_at(CB_UNUSED const void *data, size_t i)
{
    return keys[i];
}

static void request_all(struct store_ahead *a)
{
    for (size_t i = 0; i < RECORDS;) {
        size_t next = store_ahead_request(a, (struct store_ahead_keys){NULL, RECORDS, key_at}, i);
        CB_ASSERT(next > i && next <= RECORDS);
        i = next;
    }
    for (size_t i = 0; i < RECORDS; i++) {
        store_ahead_walk(a, keys[i]);
    }
}

static void on_value(CB_UNUSED void *data, size_t i, bool is_found, struct cb_span value)
{
    CB_ASSERT(is_found && cb_span_eq(value, value_at(i)));
}

static bool on_record(void *count, struct cb_span key, struct cb_span value)
{
    CB_ASSERT(cb_span_eq(value, value_at(key.ptr[0])));
    ++*(size_t *)count;
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    MDB_txn *txn;
    struct store_error err;
    size_t count = 0;
    if (env == NULL) {
        create_database();
    }
    CB_ASSERT(store_env_begin_read(env, &txn, &err) == STORE_OK);
    struct store_ahead *ahead = store_ahead_create(env, txn);
    change_bytes(cb_span(data, size), false);
    request_all(ahead);
    store_ahead_destroy(ahead);
    store_env_end_read(env, txn);
    if (store_free_check(fd, env->page_size, MAP_SIZE, "db", &err) == STORE_OK &&
        store_env_scan(env, on_record, &count, NULL, &err) == STORE_OK) {
        CB_ASSERT(count == RECORDS);
        CB_ASSERT(store_env_read_many(env, keys, RECORDS, on_value, NULL, &err) == STORE_OK);
    }
    change_bytes(cb_span(data, size), true);
    return 0;
}
