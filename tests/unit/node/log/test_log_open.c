/* A start on a disk without room for a whole file: it makes a small one, writes there, and goes on
 * in a whole one once there is room. A file of the log that does not begin like one is refused by
 * name. Disk errors are not corruption. The files stay within the limits of log.h. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/cb_mem.h"
#include "node/log/log_vote.h"
#include "support/fake_log_disk.h"

#define SEGMENT (1 * CB_MIB)

/* ---- time: whatever was asked for happens at once ---- */

struct event {
    struct cb_list link;
    void (*run)(void *arg);
    void *arg;
};

static struct cb_list events;
static struct fake_log_disk disk;
static struct log *raft_log;
static char sentence[LOG_SENTENCE_MAX];

static void at(void *ctx, uint64_t ns, void (*run)(void *), void (*drop)(void *), void *arg)
{
    (void)ctx;
    if (ns >= CB_NS_PER_S) { /* progress must not depend on the retry timer */
        drop(arg);
        return;
    }
    struct event *e = cb_calloc(1, sizeof *e);
    e->run = run;
    e->arg = arg;
    cb_list_push_back(&events, &e->link);
}

static uint64_t write_ns(void *ctx, size_t len)
{
    (void)ctx;
    return len;
}

static void run_all(void)
{
    struct cb_list *it;
    while ((it = cb_list_first(&events)) != NULL) {
        struct event e = *CB_CONTAINER(it, struct event, link);
        cb_list_remove(it);
        cb_free(CB_CONTAINER(it, struct event, link));
        e.run(e.arg);
    }
}

static int set_up(void **state)
{
    (void)state;
    const struct fake_log_clock clock = {.at = at, .write_ns = write_ns};
    cb_list_init(&events);
    fake_log_disk_init(&disk, 1, &clock);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fake_log_disk_fini(&disk);
    return 0;
}

static enum log_result open_log(struct log_loaded *loaded)
{
    const struct log_config config = {.segment_size = SEGMENT};
    return log_open(&disk.base, &config, &raft_log, loaded, sentence);
}

static unsigned done;

static void on_done(struct log_op *op)
{
    (void)op;
    done++;
}

static void with_little_room_it_makes_a_small_file(void **state)
{
    (void)state;
    static const uint8_t body[SEGMENT / 2];
    const struct log_entry entry = {1, 1, cb_span(body, sizeof body)};
    struct log_loaded loaded;
    struct log_op op;
    disk.refuse_at = 1;
    assert_int_equal(open_log(&loaded), LOG_OK);
    log_loaded_fini(&loaded);
    assert_int_equal(log_capacity(raft_log), SEGMENT / 2 - LOG_BLOCK);
    log_append(raft_log, &op, 1, &entry, 1, on_done); /* larger than what is left */
    run_all();
    assert_int_equal(done, 1);
    log_destroy(raft_log);
    assert_int_equal(open_log(&loaded), LOG_OK);
    assert_int_equal(loaded.count, 1);
    log_loaded_fini(&loaded);
    log_destroy(raft_log);
}

static void with_none_it_says_so(void **state)
{
    (void)state;
    struct log_loaded loaded;
    disk.is_full = true;
    assert_int_equal(open_log(&loaded), LOG_FULL);
    assert_non_null(strstr(sentence, "cannot write open-1: No space left"));
    log_loaded_fini(&loaded);
}

static void what_does_not_begin_like_a_file_is_refused(void **state)
{
    (void)state;
    struct log_loaded loaded;
    assert_int_equal(open_log(&loaded), LOG_OK);
    log_loaded_fini(&loaded);
    log_destroy(raft_log);
    fake_log_disk_put(&disk, "open-7", cb_span_str("COOLlog2"));
    assert_int_equal(open_log(&loaded), LOG_DAMAGED);
    assert_non_null(strstr(sentence, "open-7"));
    log_loaded_fini(&loaded);
}

static int fail_read(struct log_disk *d, const char *name, struct cb_buf *out)
{
    (void)d;
    (void)name;
    (void)out;
    return disk.broken;
}

static void disk_errors_are_not_corruption(void **state)
{
    (void)state;
    const struct log_disk_ops *real = disk.base.ops;
    struct log_disk_ops unreadable = *real;
    struct log_loaded loaded;
    struct log_vote vote;
    unreadable.read = fail_read;
    assert_true(log_create(&disk.base, NULL, 0, sentence));
    for (int i = 0; i < 4; i++) {
        enum log_result expected = i % 2 == 0 ? LOG_IO : LOG_DENIED;
        disk.broken = i % 2 == 0 ? EIO : EACCES;
        disk.base.ops = i < 2 ? real : &unreadable;
        assert_int_equal(open_log(&loaded), expected);
        assert_non_null(strstr(sentence, i < 2 ? "cannot write open-2" : "cannot read open-1"));
        log_loaded_fini(&loaded);
        assert_true(i < 2 ||
                    (!log_vote_load(&disk.base, &vote, sentence) && vote.result == expected));
    }
    disk.base.ops = real;
}

/* The worst size: two records do not fit into one file. */
#define WORST_RECORD (SEGMENT / 2 + LOG_BLOCK)

static uint64_t last_index;

static void start(void)
{
    struct log_loaded loaded;
    assert_int_equal(open_log(&loaded), LOG_OK);
    last_index = loaded.first + loaded.count - 1;
    log_loaded_fini(&loaded);
    log_start(raft_log);
    run_all();
}

/* Appends `count` entries, and keeps the last `kept` after each. */
static void churn(unsigned count, uint64_t kept)
{
    static const uint8_t body[SEGMENT / 2];
    const struct log_entry entry = {1, 1, cb_span(body, sizeof body)};
    struct log_op ops[2];
    while (count-- > 0) {
        done = 0;
        log_append(raft_log, &ops[0], ++last_index, &entry, 1, on_done);
        const struct log_base base = {.index = last_index > kept ? last_index - kept : 0};
        log_set_base(raft_log, &ops[1], &base, base.index + 1, false, on_done);
        run_all();
        assert_int_equal(done, 2);
        assert_int_equal(log_disk_bytes(raft_log), fake_log_disk_count(&disk) * SEGMENT);
    }
}

static void disk_use_follows_the_retained_entries(void **state)
{
    (void)state;
    start();
    churn(40, 20);
    assert_in_range(log_disk_bytes(raft_log), 20 * SEGMENT, WORST_RECORD * 2 * 21 + 4 * SEGMENT);
    churn(1, 10);
    churn(1, 1);
    assert_int_equal(log_disk_bytes(raft_log), 4 * SEGMENT);
    log_destroy(raft_log);
}

static int
fail_create(struct log_disk *d, const char *name, size_t size, size_t step, struct log_file **out)
{
    (void)d;
    (void)name;
    (void)size;
    (void)step;
    (void)out;
    return ENOSPC;
}

static void a_full_disk_keeps_its_files_across_restarts(void **state)
{
    (void)state;
    static struct log_disk_ops full;
    start();
    churn(3, 3);
    size_t files = fake_log_disk_count(&disk);
    full = *disk.base.ops;
    full.create = fail_create;
    disk.base.ops = &full;
    for (unsigned i = 0; i < 8; i++) {
        churn(i % 2 == 0 ? 10 : 0, 3);
        log_destroy(raft_log);
        start();
        assert_int_equal(fake_log_disk_count(&disk), files);
    }
    log_destroy(raft_log);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(with_little_room_it_makes_a_small_file),
        TEST(with_none_it_says_so),
        TEST(what_does_not_begin_like_a_file_is_refused),
        TEST(disk_errors_are_not_corruption),
        TEST(disk_use_follows_the_retained_entries),
        TEST(a_full_disk_keeps_its_files_across_restarts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
