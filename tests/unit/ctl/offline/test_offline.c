/* A seeded directory has every job as it was given, to the nanosecond: read as a survivor's, and as
 * a dump that arrives byte by byte. */
#include "unit/ctl/archive/sample.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/version/cb_version.h"
#include "ctl/archive/archive_file.h"
#include "ctl/offline/dump.h"
#include "ctl/offline/machine.h"
#include "ctl/offline/salvage.h"
#include "ctl/offline/seed.h"
#include "ctl/offline/survivor.h"

static struct cb_buf error;
static char dir[] = "offline-XXXXXX";
static struct survivor survivor;

static int seed(void **state)
{
    (void)state;
    sample_pour(
        seed_sink(&(struct seed_config){.dir = mkdtemp(dir), .member = "a=host-a:7"}, &error));
    return !survivor_open(&survivor, dir, &error);
}

static int clean_up(void **state)
{
    (void)state;
    char command[PATH_MAX];
    survivor_close(&survivor);
    archive_path(command, "rm -r %s", dir);
    return system(command);
}

static void it_is_a_cluster_of_one_with_the_jobs(void **state)
{
    (void)state;
    assert_int_equal(survivor.roster.n, 1);
    assert_string_equal(roster_grpc_of(&survivor.roster, survivor.id), "host-a:7");
    assert_true(survivor_read(&survivor, 0, SAMPLE_EXPECT, &error));
    assert_int_equal(sample_seen, SAMPLE_JOBS);
}

static void its_dump_has_the_jobs(void **state)
{
    (void)state;
    struct store_copy *copy;
    struct store_error err;
    struct cb_buf bytes = CB_BUF_NULL;
    bool is_last;
    assert_int_equal(store_copy_open(survivor.dir.store, &copy, &err), STORE_OK);
    assert_int_equal(store_copy_next(copy, CB_MIB, &bytes, &is_last, &err), STORE_OK);
    store_copy_close(copy);
    sample_seen = 0;
    struct dump *d = dump_create(survivor.dir.cluster, 0, SAMPLE_EXPECT, &error);
    for (size_t at = 0; at < bytes.end; at++) {
        assert_true(dump_feed(d, cb_span(bytes.base + at, 1), at + 1 == bytes.end));
    }
    assert_int_equal(sample_seen, SAMPLE_JOBS);
    dump_destroy(d);

    d = dump_create(survivor.dir.cluster, 0, SAMPLE_EXPECT, &error);
    assert_false(dump_feed(d, cb_span(bytes.base, bytes.end - 1), true));
    sample_assert_says(&error, "is truncated");
    dump_destroy(d);
    cb_buf_fini(&bytes);
}

/* Returns the size of a backup, which the caller frees. */
static size_t back_up(char **bytes)
{
    size_t size;
    FILE *file = open_memstream(bytes, &size);
    struct archive_sink *sink = archive_file_sink(file, "backup", &error);
    assert_true(sink->end(sink, survivor_read(&survivor, 0, sink, &error)) && fclose(file) == 0);
    return size;
}

static void one_walk_gives_the_same_backup(CB_UNUSED void **state)
{
    char *loaded, *walked;
    size_t size = back_up(&loaded);
    survivor_close(&survivor);
    assert_true(survivor_open_to_read(&survivor, dir, &error));
    assert_null(survivor.machine);
    assert_int_equal(back_up(&walked), size);
    assert_memory_equal(walked, loaded, size);
    free(loaded);
    free(walked);
}

static void nothing_is_seeded_over_it_or_for_nobody(void **state)
{
    (void)state;
    static const char *const wrong[] = {"", "a", "a=", "=host:7", "a b=host:7", "a=host:65535"};
    assert_null(seed_sink(&(struct seed_config){.dir = dir, .member = "a=host-a:7"}, &error));
    sample_assert_says(&error, "holds a node's data");
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_null(seed_sink(&(struct seed_config){.dir = dir, .member = wrong[i]}, &error));
        sample_assert_says(&error, "NAME=HOST:PORT");
    }
}

static void a_corrupt_log_leaves_the_stored_jobs(void **state)
{
    (void)state;
    char path[PATH_MAX];
    survivor_close(&survivor);
    archive_path(path, "%s/raft/open-1", dir);
    FILE *f = fopen(path, "r+e");
    assert_non_null(f);
    assert_true(fputs("garbage", f) >= 0 && fclose(f) == 0);
    assert_false(survivor_open(&survivor, dir, &error));
    sample_assert_says(&error, "--salvage");
    survivor_close(&survivor);
    struct salvage *v = salvage_open(&survivor, dir, "", 0, &error);
    assert_non_null(v);
    assert_true(survivor.has_losses && salvage_read(v, SAMPLE_EXPECT));
    assert_int_equal(sample_seen, SAMPLE_JOBS);
    salvage_close(v);
}

/* Returns the feature level of a state with the policy, and a dead letter of `origin` in "mail". */
static uint32_t seeded_level(enum cb_policy_key key, const char *origin)
{
    struct cb_buf set = CB_BUF_NULL;
    struct cb_buf extras = CB_BUF_NULL;
    struct cb_policy policy = {.pattern = cb_span_str("m*")};
    policy.values[key] = (struct cb_policy_value){.is_set = true, .n = 1};
    cb_policy_encode(&set, &policy);
    machine_put_extras(&extras, (struct cb_extras){.origin = cb_span_str(origin), .open_runs = 1});
    const struct archive_job job = {.id = 1,
                                    .state = CB_STATE_READY,
                                    .ttr_s = 1,
                                    .counts = {[ARCHIVE_RESERVES] = 1},
                                    .tube = cb_span_str("mail"),
                                    .body = cb_span_str("x"),
                                    .extras = cb_buf_span(&extras)};
    struct machine_builder b;
    struct archive_sink *sink = machine_sink(&b, SAMPLE_NS);
    assert_true(sink->begin(sink, &(struct archive_head){.next_id = 2}) &&
                archive_give_policies(sink, cb_buf_span(&set)) && sink->job(sink, &job) &&
                sink->end(sink, true));
    uint32_t level = jsm_level(b.machine);
    jsm_destroy(b.machine);
    cb_buf_fini(&set);
    cb_buf_fini(&extras);
    return level;
}

static void a_copy_has_the_lowest_feature_level_that_is_served(void **state)
{
    (void)state;
    assert_int_equal(seeded_level(CB_POLICY_EXPIRE, "other"), CB_VERSION_LOWEST_LEVEL);
    assert_int_equal(seeded_level(CB_POLICY_UNIQUE, "other"), CB_VERSION_LOWEST_LEVEL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_a_cluster_of_one_with_the_jobs),
        cmocka_unit_test(its_dump_has_the_jobs),
        cmocka_unit_test(one_walk_gives_the_same_backup),
        cmocka_unit_test(nothing_is_seeded_over_it_or_for_nobody),
        cmocka_unit_test(a_copy_has_the_lowest_feature_level_that_is_served),
        cmocka_unit_test(a_corrupt_log_leaves_the_stored_jobs),
    };
    return cmocka_run_group_tests(tests, seed, clean_up);
}
