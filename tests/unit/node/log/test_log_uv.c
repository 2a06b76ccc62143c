/* Proves that the log on a real folder has after any SIGKILL what it had confirmed, and nothing
 * that it was not given: a process writes, cuts, takes snapshots and installs states until it is
 * killed, the next one finds one of the states since the last that was confirmed, and goes on.
 * Also where the file system is no disk, as tmpfs. The seed: the first argument. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <dirent.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_rng.h"
#include "node/log/log.h"
#include "node/log/log_uv.h"

#define SEGMENT (128 * CB_KIB)
#define BODY_MAX (40 * CB_KIB)
#define WINDOW 256 /* entries that the log may have */
#define STATES 64
#define UNDER_WAY_MAX 12
#define LIFE_MAX_US 50000
#define KILLS 50

/* What the log should have: the bytes follow from index and term. */
struct model {
    uint64_t base, first, next;
    uint64_t terms[WINDOW]; /* by index */
};

/* Outlives the processes. */
struct shared {
    atomic_ulong issued, confirmed; /* operations; the log is in one of the states between */
    atomic_ulong done;              /* in all lives */
    struct model after[STATES];
    char failure[LOG_SENTENCE_MAX];
};

static struct shared *shared;
static uint64_t seed = 1;
static char dir[64];

/* ---- the process that is killed ---- */

struct op {
    struct log_op op;
    struct log_entry entries[3];
};

static struct log *raft_log;
static struct cb_rng rng;
static uint8_t pattern[BODY_MAX + 256];

[[noreturn]] static void fail_here(const char *sentence)
{
    (void)snprintf(shared->failure, sizeof shared->failure, "%s", sentence);
    _exit(1);
}

static void on_failed(void *data, const char *sentence)
{
    (void)data;
    fail_here(sentence);
}

static struct cb_span body_of(uint64_t index, uint64_t term)
{
    uint64_t h = cb_hash_u64(index * 1000 + term);
    size_t len = h % 16 == 0 ? h % BODY_MAX : h % 600;
    return cb_span(pattern + h % 256, len);
}

static void feed(void);

static void on_done(struct log_op *op)
{
    cb_free(CB_CONTAINER(op, struct op, op));
    atomic_fetch_add(&shared->confirmed, 1);
    atomic_fetch_add(&shared->done, 1);
    feed();
}

/* The state behind the next operation; it counts once `issued` does. */
static struct model *next_state(void)
{
    uint64_t n = atomic_load(&shared->issued);
    struct model *m = &shared->after[(n + 1) % STATES];
    *m = shared->after[n % STATES];
    return m;
}

static void append(void)
{
    struct model *m = next_state();
    struct op *op = cb_calloc(1, sizeof *op);
    uint32_t count = 1 + (uint32_t)cb_rng_below(&rng, 3);
    uint64_t low = m->first > m->base ? m->first : m->base + 1;
    uint64_t first = m->next;
    if (cb_rng_chance(&rng, 1, 10)) { /* another leader had others */
        first -= cb_rng_below(&rng, m->next - low + 1);
    }
    for (uint32_t i = 0; i < count; i++) {
        uint64_t term = atomic_load(&shared->issued) + 1;
        op->entries[i] = (struct log_entry){term, 1, body_of(first + i, term)};
        m->terms[(first + i) % WINDOW] = term;
    }
    m->next = first + count;
    atomic_fetch_add(&shared->issued, 1);
    log_append(raft_log, &op->op, first, op->entries, count, on_done);
}

static void set_base(void)
{
    struct model *m = next_state();
    struct op *op = cb_calloc(1, sizeof *op);
    bool is_anew = cb_rng_chance(&rng, 1, 8);
    uint64_t low = m->first > m->base ? m->first : m->base + 1;
    m->base = is_anew ? m->next + 50 : low - 1 + cb_rng_below(&rng, m->next - low + 1);
    m->next = is_anew ? m->base + 1 : m->next;
    uint64_t keep = m->base > 20 ? m->base - 20 : 1;
    m->first = is_anew ? m->next : keep > m->first ? keep : m->first;
    const struct log_base base = {.index = m->base, .term = 1, .bytes = cb_span_str("members")};
    atomic_fetch_add(&shared->issued, 1);
    log_set_base(raft_log, &op->op, &base, m->first, is_anew, on_done);
}

static void feed(void)
{
    while (atomic_load(&shared->issued) - atomic_load(&shared->confirmed) <
           1 + cb_rng_below(&rng, UNDER_WAY_MAX)) {
        const struct model *m = &shared->after[atomic_load(&shared->issued) % STATES];
        if (m->next - m->first > WINDOW / 2 || cb_rng_chance(&rng, 1, 20)) {
            set_base();
        } else {
            append();
        }
    }
}

static bool is_state(const struct log_loaded *loaded, const struct model *m)
{
    bool is = loaded->base.index == m->base && loaded->first + loaded->count == m->next &&
              (loaded->count == 0 || loaded->first == m->first);
    for (size_t i = 0; is && i < loaded->count; i++) {
        uint64_t index = loaded->first + i;
        const struct log_entry *e = &loaded->entries[i];
        is = e->term == m->terms[index % WINDOW] && cb_span_eq(e->bytes, body_of(index, e->term));
    }
    return is;
}

/* What it has is what the next operations follow. */
static void check_loaded(const struct log_loaded *loaded)
{
    uint64_t confirmed = atomic_load(&shared->confirmed);
    uint64_t issued = atomic_load(&shared->issued);
    uint64_t n = confirmed;
    while (n <= issued && !is_state(loaded, &shared->after[n % STATES])) {
        n++;
    }
    if (n > issued) {
        char sentence[LOG_SENTENCE_MAX];
        (void)snprintf(
            sentence, sizeof sentence,
            "with %llu of %llu operations confirmed the log has %zu entries from %llu on",
            (unsigned long long)confirmed, (unsigned long long)issued, loaded->count,
            (unsigned long long)loaded->first);
        fail_here(sentence);
    }
    shared->after[(issued + 1) % STATES] = shared->after[n % STATES];
    atomic_store(&shared->issued, issued + 1);
    atomic_store(&shared->confirmed, issued + 1);
}

[[noreturn]] static void live(uint64_t number)
{
    uv_loop_t loop;
    struct log_loaded loaded;
    char sentence[LOG_SENTENCE_MAX] = "";
    const struct log_config config = {.segment_size = SEGMENT, .failed = on_failed};
    cb_rng_init(&rng, seed * 1000 + number);
    CB_ASSERT(uv_loop_init(&loop) == 0);
    if (log_open(log_uv_open(&loop, dir), &config, &raft_log, &loaded, sentence) != LOG_OK) {
        fail_here(sentence);
    }
    check_loaded(&loaded);
    log_loaded_fini(&loaded);
    feed();
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    fail_here("it has nothing more to do");
}

/* ---- the one that kills ---- */

static void live_and_die(uint64_t number, uint64_t us)
{
    const struct timespec life = {.tv_nsec = (long)us * 1000};
    int status;
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        live(number);
    }
    (void)nanosleep(&life, NULL);
    (void)kill(pid, SIGKILL);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL) {
        fail_msg("seed %llu, life %llu, status %d: %s", (unsigned long long)seed,
                 (unsigned long long)number, status, shared->failure);
    }
}

/* How many there were. */
static size_t remove_files(void)
{
    size_t n = 0;
    log_uv_remove_drafts(dir);
    DIR *d = opendir(dir);
    assert_non_null(d);
    const struct dirent *e;
    while ((e = readdir(d)) != NULL) {
        if (e->d_name[0] != '.') {
            n++;
            assert_int_equal(unlinkat(dirfd(d), e->d_name, 0), 0);
        }
    }
    (void)closedir(d);
    return n;
}

static void make_dir(const char *where)
{
    (void)snprintf(dir, sizeof dir, "%s/log-uv-XXXXXX", where);
    assert_non_null(mkdtemp(dir));
}

static void kill_it_again_and_again(const char *where)
{
    struct cb_rng moments;
    make_dir(where);
    memset(shared, 0, sizeof *shared);
    shared->after[0] = (struct model){.first = 1, .next = 1};
    cb_rng_init(&moments, seed);
    uint64_t lives = 0;
    while (lives < KILLS) {
        live_and_die(lives++, cb_rng_below(&moments, LIFE_MAX_US));
    }
    /* However slow the disk is. */
    while (atomic_load(&shared->done) < 500 && lives < 100 * KILLS) {
        live_and_die(lives++, 10 * LIFE_MAX_US);
    }
    assert_true(atomic_load(&shared->done) >= 500);
    assert_true(remove_files() > 0);
    assert_int_equal(rmdir(dir), 0);
}

static void on_a_disk(void **state)
{
    (void)state;
    kill_it_again_and_again("/tmp");
}

static void in_memory(void **state)
{
    (void)state;
    kill_it_again_and_again("/dev/shm");
}

static void starts_leave_no_files(void **state)
{
    (void)state;
    const struct log_config config = {.segment_size = SEGMENT, .failed = on_failed};
    make_dir("/tmp");
    for (unsigned i = 0; i < 20; i++) {
        struct log_disk *disk = log_uv_open(NULL, dir);
        struct log_loaded loaded;
        char sentence[LOG_SENTENCE_MAX];
        assert_int_equal(log_open(disk, &config, &raft_log, &loaded, sentence), LOG_OK);
        log_loaded_fini(&loaded);
        log_destroy(raft_log);
        log_uv_close(disk);
    }
    assert_in_range(remove_files(), 1, 3);
    assert_int_equal(rmdir(dir), 0);
}

static uint64_t salt_of_a_new_log(void)
{
    char sentence[LOG_SENTENCE_MAX];
    struct cb_buf file = CB_BUF_NULL;
    struct log_record r;
    size_t size;
    make_dir("/dev/shm");
    struct log_disk *disk = log_uv_open(NULL, dir);
    assert_true(log_create(disk, NULL, 0, sentence));
    assert_int_equal(disk->ops->read(disk, "open-1", &file), 0);
    assert_true(log_record_read(cb_buf_span(&file), &r, &size));
    cb_buf_fini(&file);
    log_uv_close(disk);
    assert_true(remove_files() == 1 && rmdir(dir) == 0);
    return r.salt;
}

static void each_log_has_its_own_salt(void **state)
{
    (void)state;
    uint64_t first = salt_of_a_new_log();
    assert_int_not_equal(first, salt_of_a_new_log());
}

/* ---- filling a new file ---- */

#define LARGE_SEGMENT CB_MIB

static struct {
    void (*run)(void *arg);
    void *arg;
} held;

static void hold_work(struct log_disk *d, void (*run)(void *), void (*done)(void *), void *arg)
{
    (void)d;
    (void)done;
    held.run = run;
    held.arg = arg;
}

static void never_write(struct log_disk *d, struct log_write *w)
{
    (void)d;
    (void)w;
}

static uint64_t written_bytes(void)
{
    char text[256] = "";
    FILE *f = fopen("/proc/thread-self/io", "re");
    if (f == NULL) {
        skip(); /* a kernel without I/O accounting cannot count the zeros */
    }
    assert_true(fread(text, 1, sizeof text - 1, f) > 0);
    assert_int_equal(fclose(f), 0);
    return strtoull(strstr(text, "wchar:") + strlen("wchar:"), NULL, 10);
}

/* Returns how many zeros go into a spare file that was begun before an entry of that size came. */
static uint64_t zeros_after_an_entry(size_t size)
{
    static const uint8_t body[LARGE_SEGMENT];
    const struct log_config config = {.segment_size = LARGE_SEGMENT, .failed = on_failed};
    const struct log_entry entry = {.term = 1, .bytes = cb_span(body, size)};
    char sentence[LOG_SENTENCE_MAX];
    struct log_loaded loaded;
    struct log_op op;
    make_dir("/tmp");
    struct log_disk *disk = log_uv_open(NULL, dir);
    struct log_disk_ops ops = *disk->ops;
    ops.work = hold_work;
    ops.write = never_write;
    disk->ops = &ops;
    assert_int_equal(log_open(disk, &config, &raft_log, &loaded, sentence), LOG_OK);
    log_loaded_fini(&loaded);
    log_start(raft_log);
    log_append(raft_log, &op, 1, &entry, 1, NULL);

    uint64_t before = written_bytes();
    held.run(held.arg);
    uint64_t zeros = written_bytes() - before;
    log_destroy(raft_log);
    log_uv_close(disk);
    assert_true(remove_files() == 2 && rmdir(dir) == 0);
    return zeros;
}

static void a_nearly_full_log_does_not_wait_for_zeros(void **state)
{
    (void)state;
    assert_true(zeros_after_an_entry(100) >= LARGE_SEGMENT);
    assert_true(zeros_after_an_entry(LARGE_SEGMENT / 2) < LOG_BLOCK);
}

int main(int argc, char **argv)
{
    seed = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    for (size_t i = 0; i < sizeof pattern; i++) {
        pattern[i] = (uint8_t)(i * 7 + i / 256);
    }
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CB_ASSERT(shared != MAP_FAILED);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(on_a_disk),
        cmocka_unit_test(in_memory),
        cmocka_unit_test(starts_leave_no_files),
        cmocka_unit_test(each_log_has_its_own_salt),
        cmocka_unit_test(a_nearly_full_log_does_not_wait_for_zeros),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
