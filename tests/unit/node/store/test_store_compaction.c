/* A compaction returns disk space while commits continue. Whether it finishes, fails, is cancelled
 * or is killed, the store holds exactly the state of its last durable commit.
 *
 * This program's fdatasync replaces libc's, so that either database can lack space or hang. */
#include "unit/node/store/store_rig.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/store/store_scrub.h"

#define KEYS 256
#define VALUE_MAX 50000
#define KILLS 100

enum disk { DISK_OK, DISK_COPY_FULL, DISK_FULL_WHILE_COPY_EXISTS, DISK_HUNG };

static struct rig rig;
static _Atomic enum disk disk;
static atomic_bool is_hanging;

/* Shared with child processes. */
static struct {
    atomic_uint_fast64_t durable;
    atomic_int steps;
} * shared;

static bool has(const char *name)
{
    char path[RIG_PATH_MAX + 32];
    (void)snprintf(path, sizeof(path), "%s/%s", rig.dir, name);
    return access(path, F_OK) == 0;
}

/* It does not sync: a killed process loses nothing that it wrote. */
int fdatasync(int fd)
{
    char link[64];
    char path[RIG_PATH_MAX + 32] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    bool is_copy = readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, "db.compact") != NULL;
    while (disk == DISK_HUNG) {
        is_hanging = true;
        (void)usleep(1000);
    }
    if (is_copy ? disk == DISK_COPY_FULL
                : disk == DISK_FULL_WHILE_COPY_EXISTS && has("db.compact")) {
        errno = ENOSPC;
        return -1;
    }
    return 0;
}

/* ---- a workload whose state follows from its index ---- */

static uint8_t key_of(uint64_t index)
{
    return (uint8_t)(index * 37);
}

static bool is_put(uint64_t index)
{
    return index % 5 != 0;
}

static struct cb_span value_of(uint64_t index)
{
    static uint8_t value[VALUE_MAX];
    size_t len = index * 7919 % VALUE_MAX;
    memset(value, (int)(index % 251), len);
    return cb_span(value, len);
}

static void commit(uint64_t index)
{
    struct store_batch *b = store_batch_create();
    uint8_t key = key_of(index);
    if (is_put(index)) {
        store_batch_put(b, cb_span(&key, 1), value_of(index));
    } else {
        store_batch_del(b, cb_span(&key, 1));
    }
    store_commit(rig.store, b, &(struct store_meta){.index = index, .appended_index = index + 1});
}

static bool check_record(void *data, struct cb_span key, struct cb_span value)
{
    uint64_t *written_by = data;
    assert_true(is_put(written_by[key.ptr[0]]));
    assert_true(cb_span_eq(value, value_of(written_by[key.ptr[0]])));
    return true;
}

/* Returns the durable index. */
static uint64_t check_state(void)
{
    struct store_meta meta;
    struct cb_buf local = CB_BUF_NULL;
    uint64_t written_by[KEYS];
    uint64_t count = 0;
    store_durable(rig.store, &meta);
    assert_true(meta.index >= KEYS);
    for (uint64_t index = meta.index - KEYS + 1; index <= meta.index; index++) {
        written_by[key_of(index)] = index;
        count += is_put(index);
    }
    assert_int_equal(store_load(rig.store, check_record, written_by, &meta, &rig.err), STORE_OK);
    assert_int_equal(meta.record_count, count);
    assert_int_equal(meta.appended_index, meta.index + 1);
    assert_int_equal(store_get_local(rig.store, "id", &local, &rig.err), STORE_OK);
    assert_true(cb_span_eq(cb_buf_span(&local), cb_span_str("7")));
    cb_buf_fini(&local);
    assert_false(has("db.compact") || has("db.old"));
    return meta.index;
}

/* Runs once on the writer's thread, when a compaction has copied its first records. */
static void (*_Atomic midway)(void);

static void run_midway(void *data, const char *step)
{
    (void)data;
    if (strcmp(step, "compact.write") == 0 && midway != NULL) {
        midway();
        midway = (void (*)(void))0;
    }
}

static int set_up(void **state)
{
    (void)state;
    disk = DISK_OK;
    rig_init(&rig, false);
    rig.options.on_step = run_midway;
    rig_open(&rig);
    assert_int_equal(store_set_local(rig.store, "id", cb_span_str("7"), &rig.err), STORE_OK);
    for (uint64_t index = 1; index <= KEYS; index++) {
        commit(index);
    }
    rig_wait(&rig, KEYS);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    disk = DISK_OK;
    rig_fini(&rig);
    return 0;
}

static void compact(uint64_t finished, uint64_t failed)
{
    store_compact(rig.store);
    RIG_UNTIL(!rig_usage(&rig).is_compacting);
    assert_int_equal(rig_usage(&rig).compactions, finished);
    assert_int_equal(rig_usage(&rig).compactions_failed, failed);
}

/* Puts or deletes values of 1 MiB whose keys sort last. */
static void commit_large(uint64_t index, uint8_t first, uint8_t end, bool put)
{
    static uint8_t value[CB_MIB];
    struct store_batch *b = store_batch_create();
    for (uint8_t key[2] = {0xff, first}; key[1] < end; key[1]++) {
        if (put) {
            store_batch_put(b, cb_span(key, 2), cb_span(value, sizeof(value)));
        } else {
            store_batch_del(b, cb_span(key, 2));
        }
    }
    store_commit(rig.store, b, &(struct store_meta){.index = index, .appended_index = index + 1});
}

/* ---- without crashes ---- */

static void test_space_is_returned_and_readers_continue(void **state)
{
    (void)state;
    struct store_copy *copy;
    struct cb_buf dump = CB_BUF_NULL;
    struct store_scrub *scrub = store_scrub_create(rig.store);
    size_t read;
    bool is_end;
    commit_large(KEYS, 0, 16, true);
    RIG_UNTIL(rig_usage(&rig).live_bytes > 16 * CB_MIB);
    assert_int_equal(store_copy_open(rig.store, &copy, &rig.err), STORE_OK);
    assert_int_equal(store_scrub_step(scrub, 1, &read, &is_end, &rig.err), STORE_OK);
    commit_large(KEYS, 0, 16, false);
    RIG_UNTIL(rig_usage(&rig).live_bytes < 8 * CB_MIB);
    struct store_usage before = rig_usage(&rig);
    assert_true(before.reusable_bytes < CB_MIB); /* the copy holds the pages */
    compact(1, 0);
    assert_in_range(rig_usage(&rig).file_bytes, 1, before.live_bytes + CB_MIB);
    while (!is_end) {
        assert_int_equal(store_scrub_step(scrub, CB_MIB, &read, &is_end, &rig.err), STORE_OK);
    }
    assert_int_equal(store_copy_next(copy, 64 * CB_MIB, &dump, &is_end, &rig.err), STORE_OK);
    assert_true(is_end && cb_buf_len(&dump) > 16 * CB_MIB);
    store_copy_close(copy);
    store_scrub_destroy(scrub);
    cb_buf_fini(&dump);
    assert_int_equal(check_state(), KEYS);
}

static int open_store_dir(void)
{
    int dir = open(rig.dir, O_RDONLY | O_DIRECTORY);
    assert_true(dir >= 0);
    return dir;
}

static void test_foreign_files_are_kept_aside(void **state)
{
    (void)state;
    int dir = open_store_dir();
    assert_int_equal(mknodat(dir, "db/data.mdb.sha256", S_IFREG | 0600, 0), 0);
    compact(1, 0);
    assert_true(has("leftover.1/data.mdb.sha256") && !has("leftover.1/data.mdb"));
    rig_close(&rig);
    assert_int_equal(mknodat(dir, "db.compact", S_IFREG | 0600, 0), 0);
    assert_int_equal(mkdirat(dir, "db.old", 0700), 0);
    assert_int_equal(mkdirat(dir, "db.old/notes", 0700), 0);
    rig_open(&rig);
    compact(1, 0);
    assert_true(has("leftover.1/data.mdb.sha256") && has("leftover.2") && has("leftover.3/notes"));
    assert_int_equal(check_state(), KEYS);
    assert_int_equal(close(dir), 0);
}

static void test_a_linked_database_is_compacted(void **state)
{
    (void)state;
    int dir = open_store_dir();
    rig_close(&rig);
    assert_int_equal(renameat(dir, "db", dir, "../elsewhere"), 0);
    assert_int_equal(symlinkat("../elsewhere", dir, "db"), 0);
    rig_open(&rig);
    compact(1, 0);
    assert_true(has("leftover.1") && !has("../elsewhere/data.mdb"));
    rig_reopen(&rig);
    assert_int_equal(check_state(), KEYS);
    assert_int_equal(close(dir), 0);
}

static void test_a_refused_swap_only_fails_the_compaction(void **state)
{
    (void)state;
    int dir = open_store_dir();
    assert_int_equal(mknodat(dir, "db.old", S_IFREG | 0600, 0), 0);
    compact(0, 1);
    commit(KEYS + 1);
    rig_wait(&rig, KEYS + 1);
    rig_reopen(&rig);
    assert_int_equal(check_state(), KEYS + 1);
    assert_int_equal(close(dir), 0);
}

static void change_every_key(void)
{
    for (uint64_t i = 1; i <= KEYS; i++) {
        commit(KEYS + i);
    }
}

static void test_commits_reach_the_copy(void **state)
{
    (void)state;
    midway = change_every_key;
    compact(1, 0);
    rig_reopen(&rig);
    assert_int_equal(check_state(), 2 * KEYS);
}

static void append_after_each_commit(void *data)
{
    (void)data;
    static uint8_t end;
    if (rig_usage(&rig).is_compacting && (has("db.compact") || end == 0) && end < 100) {
        commit_large(KEYS, end, (uint8_t)(end + 4), true);
        end += 4;
    }
}

static void start_appending(void)
{
    append_after_each_commit(NULL);
}

static void test_it_overtakes_constant_appends(void **state)
{
    (void)state;
    rig.options.notify = append_after_each_commit;
    rig_reopen(&rig);
    midway = start_appending;
    compact(1, 0);
    assert_in_range(rig_usage(&rig).live_bytes, 8 * CB_MIB, 50 * CB_MIB);
}

static void cancel(void)
{
    store_compact_cancel(rig.store);
}

static void refuse_the_copy(void)
{
    disk = DISK_COPY_FULL;
}

static void refuse_a_commit(void)
{
    disk = DISK_FULL_WHILE_COPY_EXISTS;
    commit(KEYS + 1);
}

static void test_it_gives_up_and_frees_its_space(void **state)
{
    (void)state;
    void (*const reasons[])(void) = {refuse_a_commit, refuse_the_copy, cancel};
    for (size_t i = 0; i < 3; i++) {
        midway = reasons[i];
        compact(0, i + 1);
        rig_wait(&rig, KEYS + 1);
        assert_int_equal(check_state(), KEYS + 1);
        disk = DISK_OK;
    }
    compact(1, 3);
}

static void test_an_incoming_state_takes_precedence(void **state)
{
    (void)state;
    struct cb_buf dump = CB_BUF_NULL;
    assert_int_equal(rig_dump(rig.store, &dump, &rig.err), STORE_OK);
    store_compact(rig.store);
    assert_int_equal(rig_load_dump(rig.store, cb_buf_span(&dump), 0, &rig.err), STORE_OK);
    struct store_usage u = rig_usage(&rig);
    assert_false(u.is_compacting);
    compact(u.compactions, u.compactions_failed + 1);
    assert_int_equal(store_swap(rig.store, &rig.err), STORE_OK);
    compact(u.compactions + 1, u.compactions_failed + 1);
    assert_int_equal(check_state(), KEYS);
    cb_buf_fini(&dump);
}

static void test_it_resolves_a_full_map(void **state)
{
    (void)state;
    struct store_copy *copy;
    rig.options.map_size = 24 * CB_MIB;
    rig_reopen(&rig);
    assert_int_equal(store_copy_open(rig.store, &copy, &rig.err), STORE_OK);
    commit_large(KEYS + 1, 0, 10, true);
    commit_large(KEYS + 2, 0, 10, false);
    rig_wait(&rig, KEYS + 2);
    commit_large(KEYS + 3, 0, 10, true);
    RIG_UNTIL(store_is_full(rig.store));
    compact(1, 0);
    rig_wait(&rig, KEYS + 3);
    store_copy_close(copy);
}

static void test_a_hung_disk_does_not_block_the_loop(void **state)
{
    (void)state;
    struct store_copy *copy;
    struct store_meta meta;
    struct store_lmdb_space space;
    assert_int_equal(store_copy_open(rig.store, &copy, &rig.err), STORE_OK);
    disk = DISK_HUNG;
    store_compact(rig.store);
    RIG_UNTIL(is_hanging);
    commit(KEYS + 1);
    store_durable(rig.store, &meta);
    store_lmdb_space(rig.store, &space);
    store_copy_close(copy);
    store_compact_cancel(rig.store);
    assert_int_equal(meta.index, KEYS);
    assert_true(store_pending_bytes(rig.store) > 0 && !store_is_full(rig.store));
    assert_true(rig_usage(&rig).is_compacting);
}

/* ---- crashes ---- */

static void note_durable(void *data)
{
    (void)data;
    struct store_meta meta;
    store_durable(rig.store, &meta);
    shared->durable = meta.index;
}

static void count_step(void *data, const char *step)
{
    (void)step;
    if (++shared->steps == *(const int *)data) {
        (void)raise(SIGKILL);
    }
}

/* The child compacts under commits: once, dying at `fatal_step`, or forever if that is 0. */
static pid_t start_child(int fatal_step)
{
    uint64_t index = check_state();
    rig_close(&rig);
    shared->steps = 0;
    shared->durable = index;
    pid_t child = fork();
    assert_true(child >= 0);
    if (child > 0) {
        return child;
    }
    rig.options.notify = note_durable;
    rig.options.on_step = count_step;
    rig.options.step_data = &fatal_step;
    (void)alarm(120);
    if (rig_try_open(&rig) != STORE_OK) {
        _exit(2);
    }
    while (rig_usage(&rig).compactions_failed == 0) {
        if (fatal_step != 0 && rig_usage(&rig).compactions > 0) {
            _exit(0);
        }
        store_compact(rig.store);
        while (store_pending_bytes(rig.store) < 100000) {
            commit(++index);
        }
        (void)usleep(100);
    }
    _exit(3);
}

static bool was_killed(pid_t child)
{
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL));
    rig_open(&rig);
    assert_true(check_state() >= shared->durable);
    return status != 0;
}

static void test_crash_at_every_step(void **state)
{
    (void)state;
    int step = 1;
    while (was_killed(start_child(step))) {
        step++;
    }
    assert_true(step > 10);
}

static void test_random_kills(void **state)
{
    (void)state;
    struct cb_rng rng;
    cb_rng_init(&rng, rig_seed("random_kills"));
    for (int i = 0; i < KILLS; i++) {
        int steps = 1 + (int)cb_rng_below(&rng, 14);
        pid_t child = start_child(0);
        RIG_UNTIL(shared->steps >= steps);
        (void)usleep((useconds_t)cb_rng_below(&rng, 2000));
        assert_int_equal(kill(child, SIGKILL), 0);
        assert_true(was_killed(child));
    }
    assert_true(check_state() > KEYS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_space_is_returned_and_readers_continue),
        TEST(test_foreign_files_are_kept_aside),
        TEST(test_a_linked_database_is_compacted),
        TEST(test_a_refused_swap_only_fails_the_compaction),
        TEST(test_commits_reach_the_copy),
        TEST(test_it_overtakes_constant_appends),
        TEST(test_it_gives_up_and_frees_its_space),
        TEST(test_an_incoming_state_takes_precedence),
        TEST(test_it_resolves_a_full_map),
        TEST(test_a_hung_disk_does_not_block_the_loop),
        TEST(test_crash_at_every_step),
        TEST(test_random_kills),
    };
    shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return shared == MAP_FAILED ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
