/* Which records a full history loses, and what it then reports as complete. */
#include <inttypes.h>
#include <stdio.h>

#include <sqlite3.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_log.h"
#include "unit/node/history/store_rig.h"

static void finish_job_in(const char *ns, const char *tube, uint64_t id, const char *body)
{
    struct jsm_event e = event(id, CB_STEP_PUT, body);
    e.tube = e.kept_in = cb_span_str(tube);
    e.ns = cb_span_str(ns);
    add(e);
    e.step = CB_STEP_DELETED;
    add(e);
}

static uint64_t complete_since(struct history_question q)
{
    q.query.limit = 1;
    assert_true(ask(&q));
    return r->page.complete_since_ms;
}

static void at_its_size_only_the_largest_namespace_loses_records(CB_UNUSED void **state)
{
    static char body[CB_HISTORY_TEXT_MAX];
    memset(body, 'x', sizeof(body) - 1);
    r->task.bytes_max = HISTORY_BYTES_MIN;
    set_keep(100000);
    finish_job(1, body);
    finish_job_in("tiny", "tiny/a", 2, body);
    for (uint64_t id = 3; id <= 3000; id++) {
        finish_job_in("titan", id % 2 == 0 ? "titan/a" : "titan/b", id, body);
        if (id % 50 == 0) {
            run();
            assert_true(r->task.counters.file_bytes <= HISTORY_BYTES_MIN);
        }
    }
    restart_at(r->last.index);
    assert_int_equal(look_up(1, false), 2);
    assert_int_equal(look_up(2, false), 2);
    assert_int_equal(look_up(3, false), 0);
    uint64_t since_ms = cb_max(complete_since((struct history_question){.query.tube = "titan/a"}),
                               complete_since((struct history_question){.query.tube = "titan/b"}));
    assert_true(since_ms > 6000);
    assert_int_equal(look_up(since_ms / 2000 + 1, false), 2);
    assert_int_equal(complete_since((struct history_question){.ns = "titan"}), since_ms);
    assert_int_equal(complete_since((struct history_question){0}), since_ms);
    assert_int_equal(complete_since((struct history_question){.query.tube = "tiny/a"}), 0);
    assert_int_equal(complete_since((struct history_question){.ns = "tiny"}), 0);
    assert_int_equal(complete_since((struct history_question){.query.tube = "t"}), 0);
}

/* Overfills the history with the jobs from `first` on, which still exist. */
static void flood(const char *tube, enum cb_step kind, uint64_t first)
{
    static char text[CB_HISTORY_TEXT_MAX];
    memset(text, 'x', sizeof(text) - 1);
    r->task.bytes_max = HISTORY_BYTES_MIN;
    set_keep(100000);
    for (uint64_t id = first; id < first + 1200; id++) {
        struct jsm_event e = event(id, kind, text);
        e.tube = e.kept_in = cb_span_str(tube);
        add(e);
    }
    run();
}

static const char *trimmed_tube(void)
{
    assert_true(ask(&(struct history_question){.query.is_oldest_first = true}));
    return r->page.trimmed_tube;
}

static void at_its_size_only_the_largest_tube_loses_records(CB_UNUSED void **state)
{
    finish_job(1, "a");
    step(2, CB_STEP_PUT);
    assert_string_equal(trimmed_tube(), "");
    flood("tide", CB_STEP_PUT, 3);
    restart_at(r->last.index);
    assert_int_equal(look_up(2, true), 1);
    assert_int_equal(look_up(3, true), 0);
    assert_int_equal(list(), 1);
    assert_int_equal(r->page.complete_since_ms, 0);
    uint64_t since_ms = complete_since((struct history_question){.query.tube = "tide"});
    assert_true(since_ms > 4000);
    assert_int_equal(complete_since((struct history_question){0}), since_ms);

    step(3, CB_STEP_DEAD_LETTERED); /* it brings its incomplete record to "t" */
    assert_int_equal(complete_since((struct history_question){.query.tube = "t"}), since_ms);
    end_entry();
    assert_string_equal(trimmed_tube(), "tide");
    assert_int_equal(r->page.trimmed_to_ms, r->task.now_ms - since_ms);
    set_keep(1);
    assert_string_equal(trimmed_tube(), "");
}

/* Adds a job in a tube of its own for each id from `first` to `last`. */
static void use_one_off_tubes(uint64_t first, uint64_t last, bool finishes)
{
    static char body[1000];
    memset(body, 'x', sizeof(body) - 1);
    r->task.bytes_max = HISTORY_BYTES_MIN;
    set_keep(10000000);
    for (uint64_t id = first; id <= last; id++) {
        char tube[32];
        struct jsm_event e = event(id, CB_STEP_PUT, body);
        (void)snprintf(tube, sizeof(tube), "t.%07" PRIu64, id);
        e.tube = e.kept_in = cb_span_str(tube);
        add(e);
        if (finishes) {
            e.step = CB_STEP_DELETED;
            add(e);
        }
        if (id % 500 == 0 || id == last) {
            run();
        }
    }
}

static void without_a_large_tube_the_oldest_finished_jobs_go(CB_UNUSED void **state)
{
    step(1, CB_STEP_PUT);
    finish_job(2, "old");
    use_one_off_tubes(3, 4000, true);
    finish_job(4001, "new");
    use_one_off_tubes(4002, 5000, true);
    assert_int_equal(look_up(1, true), 1);
    assert_int_equal(list(), 1);
    assert_int_equal(r->page.records[0].id, 4001);
    assert_true(r->page.complete_since_ms > 3000);

    uint64_t first_kept = r->task.counters.dropped + 2;
    assert_int_equal(look_up(first_kept - 1, false), 0);
    assert_int_equal(look_up(first_kept, false), 2);
    assert_int_equal(look_up(5000, false), 2);
    /* Job N ended in entry 2N - 1. */
    assert_int_equal(complete_since((struct history_question){0}) / 1000, 2 * first_kept - 3);
    assert_true(complete_since((struct history_question){.query.tube = "t.0000003"}) > 5000);
}

static void jobs_forgotten_in_one_off_tubes_do_not_displace_finished_ones(CB_UNUSED void **state)
{
    add(event(1, CB_STEP_ERROR, "boom"));
    use_one_off_tubes(2, 4000, false);
    finish_job(4001, "a");
    finish_job(4002, "b");
    use_one_off_tubes(4003, 5000, false);
    assert_int_equal(list(), 2);
    assert_int_equal(look_up(1, true), 1);
    assert_int_equal(look_up(2, true), 0);
    assert_int_equal(look_up(5000, true), 1);
}

static void a_large_tube_does_not_displace_one_off_tubes(CB_UNUSED void **state)
{
    use_one_off_tubes(1, 1000, true);
    flood("tide", CB_STEP_PUT, 1001);
    assert_int_equal(look_up(1, false), 2);
    assert_int_equal(look_up(1001, true), 0);
}

static void at_its_size_errors_go_last_in_the_whole_namespace(CB_UNUSED void **state)
{
    finish_job(1, "a");
    flood("tide", CB_STEP_ERROR, 2);
    assert_int_equal(list(), 0);
    assert_true(r->page.complete_since_ms > 2000);
    assert_int_equal(look_up(2, true), 0);
    assert_int_equal(look_up(1201, true), 1);
    assert_true(complete_since((struct history_question){.query.tube = "tide"}) > 3000);
}

/* An earlier release records neither the sizes nor the losses of tubes. */
static void after_a_rollback_the_tubes_are_counted_again(CB_UNUSED void **state)
{
    sqlite3 *older;
    flood("tide", CB_STEP_PUT, 1);
    restart_at(r->last.index);
    assert_int_equal(sqlite3_open(r->file, &older), SQLITE_OK);
    assert_int_equal(sqlite3_exec(older,
                                  "UPDATE tubes SET tube = x'74'; DELETE FROM tube_losses;"
                                  "UPDATE counted SET log_index = 1",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    assert_int_equal(sqlite3_close(older), SQLITE_OK);
    assert_true(complete_since((struct history_question){.query.tube = "tide"}) > 0);
    finish_job(2000, "a");
    flood("tide", CB_STEP_PUT, 2001);
    assert_int_equal(list(), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(at_its_size_only_the_largest_namespace_loses_records),
        TEST(at_its_size_only_the_largest_tube_loses_records),
        TEST(without_a_large_tube_the_oldest_finished_jobs_go),
        TEST(jobs_forgotten_in_one_off_tubes_do_not_displace_finished_ones),
        TEST(a_large_tube_does_not_displace_one_off_tubes),
        TEST(at_its_size_errors_go_last_in_the_whole_namespace),
        TEST(after_a_rollback_the_tubes_are_counted_again),
    };
    cb_log_set_level(CB_LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
