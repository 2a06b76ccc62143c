/* The scheduler and the state machine put the jobs that the manual promises, through outages, wrong
 * clocks and full tubes. The machine is reloaded from its records after every entry. */
#include <stdio.h>

#include "node/scheduler/scheduler.h"
#include "unit/node/jsm/policy_rig.h"

#define START_S INT64_C(1798761600) /* 2027-01-01T00:00:00Z */
#define YEAR_S (365 * CB_DAY_S)
#define DOWN INT64_MAX

static struct jsm_script *script;
static struct scheduler *scheduler;
static struct cb_schedule schedule;
static int64_t now_s, errors_s[3];
static unsigned n_steps;

static const struct jsm *machine(void)
{
    return jsm_script_machine(script);
}

static void define(void)
{
    struct cb_buf bytes = CB_BUF_NULL;
    cb_schedule_put(&bytes, &schedule);
    (void)operate(script, (struct cb_command){.op = CB_OP_SCHEDULES_SET,
                                              .position = jsm_read_schedules(machine())->version,
                                              .body = cb_buf_span(&bytes)});
    cb_buf_fini(&bytes);
}

static void outage(int seconds)
{
    for (; seconds > 0; seconds--, now_s++) {
        jsm_script_run(script, "+1");
    }
}

/* Every step is applied twice, as if two leaders had planned it. */
static void lead(int seconds)
{
    for (; seconds > 0; seconds--) {
        struct wall_clocks clocks = {0};
        outage(1);
        for (uint64_t i = 0; i < 3; i++) {
            uint64_t wall_s = errors_s[i] == DOWN ? 0 : (uint64_t)(now_s + errors_s[i]);
            wall_clocks_record(&clocks, (struct wall_report){i + 1, wall_s * CB_NS_PER_S, 1});
        }
        struct wall_time wall = wall_clocks_read(&clocks, (uint64_t[]){1, 2, 3}, 3, 1);
        for (struct scheduler_batch b = {0}; b.wait_ns == 0; n_steps += b.n) {
            b = scheduler_plan(scheduler, machine(), wall, jsm_stamp_ns(machine()));
            for (uint32_t i = 0; i < 2 * b.n; i++) {
                (void)operate(script, b.commands[i / 2]);
            }
        }
    }
}

static uint64_t count(enum cb_schedule_event event)
{
    return jsm_read_schedule(machine(), 0)->progress.counts[event];
}

/* Checks the id and the body of the newest job. */
static void expect_job(uint64_t id, const char *body)
{
    struct jsm_job_view job;
    assert_int_equal(jsm_read_next_id(machine()), id + 1);
    assert_true(jsm_read_job(machine(), id, &job));
    assert_int_equal(job.body.len, strlen(body));
    assert_memory_equal(job.body.ptr, body, job.body.len);
}

static int setup(void **state)
{
    (void)state;
    script = jsm_script_create(true);
    jsm_script_run(script, "+1");
    scheduler = scheduler_create(jsm_stamp_ns(machine()));
    now_s = START_S;
    memset(errors_s, 0, sizeof(errors_s));
    schedule = (struct cb_schedule){.name = cb_span_str("s"),
                                    .tube = cb_span_str("default"),
                                    .cron = cb_span_str("* * * * *"),
                                    .ttr = 1000,
                                    .body = cb_span_str("{{time}}")};
    define();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    scheduler_destroy(scheduler);
    jsm_script_destroy(script);
    return 0;
}

static void an_outage_right_after_set_makes_up_the_latest_run(void **state)
{
    (void)state;
    outage(200);
    lead(1);
    expect_job(1, "2027-01-01T00:03:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), 2);
    assert_int_equal(count(CB_SCHEDULE_LATE), 1);
}

static void a_new_body_keeps_a_due_run_but_resume_makes_up_nothing(void **state)
{
    (void)state;
    lead(59);
    outage(2);
    schedule.body = cb_span_str("{{{time}}}");
    define();
    lead(1);
    schedule.is_paused = true;
    define();
    lead(120);
    schedule.is_paused = false;
    define();
    lead(57);
    expect_job(1, "{2027-01-01T00:01:00Z}");
    lead(1);
    expect_job(2, "{2027-01-01T00:04:00Z}");
    assert_int_equal(count(CB_SCHEDULE_MISSED), 0);
}

static void set_times(const char *cron)
{
    schedule.cron = cb_span_str(cron);
    define();
}

static void new_times_keep_a_run_that_is_due(void **state)
{
    (void)state;
    outage(61);
    set_times("1-9 * * * *"); /* before the schedule's first step */
    lead(1);
    expect_job(1, "2027-01-01T00:01:00Z");
    outage(60);
    set_times("2,3 * * * *");
    set_times("2,4 * * * *");
    lead(1);
    expect_job(2, "2027-01-01T00:02:00Z");
    lead(60);
    set_times("* * * * *"); /* 00:03 was never due */
    lead(50);
    expect_job(2, "2027-01-01T00:02:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), 0);
}

static void a_due_run_that_new_times_lack_is_counted(void **state)
{
    (void)state;
    lead(59);
    outage(2);
    set_times("2 * * * *");
    lead(59);
    expect_job(1, "2027-01-01T00:02:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), 1);
}

static void one_wrong_clock_fires_nothing_early_or_twice(void **state)
{
    (void)state;
    errors_s[0] = YEAR_S;
    lead(60);
    expect_job(1, "2027-01-01T00:01:00Z");
    errors_s[1] = DOWN;
    lead(60);
    errors_s[0] = -100;
    lead(120);
    expect_job(2, "2027-01-01T00:02:00Z");
    errors_s[1] = 0;
    lead(1);
    expect_job(3, "2027-01-01T00:04:00Z");
}

static void elect(void)
{
    scheduler_destroy(scheduler);
    scheduler = scheduler_create(jsm_stamp_ns(machine()));
}

/* Leaves the cursor a year ahead of the corrected clocks, at 00:00:21. */
static void run_once_a_year_ahead(void)
{
    lead(20);
    errors_s[0] = errors_s[1] = YEAR_S;
    lead(1);
    expect_job(1, "2028-01-01T00:00:00Z");
    errors_s[0] = errors_s[1] = 0;
}

static void corrected_clocks_suppress_no_run(void **state)
{
    (void)state;
    run_once_a_year_ahead();
    lead(39);
    expect_job(2, "2027-01-01T00:01:00Z");
}

static void a_run_is_made_up_after_a_new_leader_has_waited(void **state)
{
    (void)state;
    run_once_a_year_ahead();
    uint64_t missed = count(CB_SCHEDULE_MISSED);
    outage(35);
    elect();
    lead(20);
    expect_job(2, "2027-01-01T00:01:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), missed);
}

static void runs_are_counted_while_no_leader_lasts_until_the_move(void **state)
{
    (void)state;
    run_once_a_year_ahead();
    uint64_t missed = count(CB_SCHEDULE_MISSED);
    while (now_s < START_S + 300) {
        elect();
        lead(5);
    }
    lead(20);
    expect_job(2, "2027-01-01T00:05:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), missed + 4);
}

static void clocks_that_were_behind_do_not_repeat_the_last_run(void **state)
{
    (void)state;
    lead(60);
    errors_s[0] = errors_s[1] = -YEAR_S;
    lead(20);
    errors_s[0] = errors_s[1] = 0;
    lead(40);
    expect_job(2, "2027-01-01T00:02:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), 0);
}

static void a_refused_run_waits_for_room_without_log_entries(void **state)
{
    (void)state;
    set(script, POLICY(KEY(MAX_JOBS) = N(1)));
    lead(60);
    n_steps = 0;
    lead(150);
    assert_int_equal(n_steps, 2);
    jsm_script_run(script, "c1> delete 1 => DELETED");
    lead(1);
    expect_job(2, "2027-01-01T00:03:00Z");
    assert_int_equal(count(CB_SCHEDULE_REFUSED), 2);
    assert_int_equal(count(CB_SCHEDULE_MISSED), 1);
}

static void only_an_unfinished_job_skips_a_run(void **state)
{
    (void)state;
    set(script, POLICY(KEY(DEDUP_WINDOW) = N(3600)));
    schedule.skips_overlap = true;
    schedule.body = cb_span_str("x");
    define();
    lead(120);
    jsm_script_run(script, "c1> reserve => RESERVED 1 x");
    lead(60);
    jsm_script_run(script, "c1> release 1 0 1000 => RELEASED");
    lead(60);
    assert_int_equal(count(CB_SCHEDULE_SKIPPED), 3);
    jsm_script_run(script, "c1> reserve-job 1; c1> bury 1 0 => BURIED");
    lead(60);
    expect_job(2, "x");
}

static void a_run_beyond_the_limit_of_lateness_is_missed(void **state)
{
    (void)state;
    schedule.max_late_s = 20;
    define();
    outage(79);
    lead(1);
    expect_job(1, "2027-01-01T00:01:00Z");
    outage(120);
    lead(1);
    assert_int_equal(count(CB_SCHEDULE_MISSED), 2);
    assert_int_equal(jsm_read_schedule(machine(), 0)->progress.last_event, CB_SCHEDULE_MISSED);
    lead(39);
    expect_job(2, "2027-01-01T00:04:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), 2);
}

static void a_refused_run_waits_only_until_it_is_too_late(void **state)
{
    (void)state;
    set(script, POLICY(KEY(MAX_JOBS) = N(1)));
    schedule.max_late_s = 20;
    define();
    lead(141);
    assert_int_equal(count(CB_SCHEDULE_MISSED), 1);
    jsm_script_run(script, "c1> delete 1 => DELETED");
    lead(39);
    expect_job(2, "2027-01-01T00:03:00Z");
    assert_int_equal(count(CB_SCHEDULE_MISSED), 1);
}

/* Their names are in the opposite order, and they need several batches. The first schedule is due
 * both before and after all others. */
static void runs_are_made_up_in_the_order_of_their_due_times(void **state)
{
    (void)state;
    enum { N_SCHEDULES = SCHEDULER_BATCH_MAX + 20, MINUTES = 5 };
    for (unsigned i = 0; i < N_SCHEDULES; i++) {
        char name[16];
        char cron[32];
        (void)snprintf(name, sizeof(name), "s%03u", i);
        (void)snprintf(cron, sizeof(cron), "%u * * * *", MINUTES - i * MINUTES / N_SCHEDULES);
        schedule.name = cb_span_str(name);
        set_times(cron);
    }
    lead(1);
    outage(60 * (MINUTES + 1));
    lead(1);
    expect_job(N_SCHEDULES + 1, "2027-01-01T00:06:00Z");
    struct jsm_job_view jobs[2];
    for (uint64_t id = 1; id < N_SCHEDULES; id++) {
        assert_true(jsm_read_job(machine(), id, &jobs[0]));
        assert_true(jsm_read_job(machine(), id + 1, &jobs[1]));
        assert_true(memcmp(jobs[0].body.ptr, jobs[1].body.ptr, jobs[0].body.len) <= 0);
    }
}

/* Without a file for the zone, its rule stands for the leader's zone data. A new rule keeps the
 * cursor, as an update of tzdata does. */
static void the_stored_next_time_follows_the_zone_data(void **state)
{
    (void)state;
    schedule.zone = cb_span_str("Nowhere");
    schedule.zone_rule = cb_span_str("XST0");
    set_times("1 0 * * *");
    lead(61);
    schedule.zone_rule = cb_span_str("XST1");
    define();
    n_steps = 0;
    lead(130);
    elect();
    lead(1);
    assert_int_equal(jsm_read_schedule(machine(), 0)->progress.next_s,
                     START_S + CB_DAY_S + CB_HOUR_S + 60);
    assert_int_equal(n_steps, 1);
    errors_s[0] = errors_s[1] = CB_HOUR_S; /* the local time of the last run comes again */
    lead(1);
    expect_job(1, "2027-01-01T00:01:00Z");
}

/* Release 0.4.0 refuses them as invalid, and all members must give the same result. */
static void feature_level_6_refuses_what_is_newer(void **state)
{
    (void)state;
    jsm_script_destroy(script);
    script = jsm_script_create(true);
    jsm_script_run(script, "level 6; +1");
    define();
    struct cb_buf step = CB_BUF_NULL;
    cb_schedule_step_put(
        &step, &(struct cb_schedule_step){
                   .name = schedule.name, .kind = CB_STEP_MISS, .expected = 1, .time_s = START_S});
    const struct cb_command miss = {.op = CB_OP_SCHEDULE_STEP, .body = cb_buf_span(&step)};
    assert_int_equal(cb_command_level(&miss), 7);
    for (uint32_t level = 6; level <= 7; level++) {
        (void)operate(script, miss);
        assert_int_equal(count(CB_SCHEDULE_MISSED), level == 6 ? 0 : 1);
        schedule.cron = cb_span_str("0 0 L * *");
        schedule.max_late_s = 0;
        define();
        schedule.cron = cb_span_str("0 0 1 JUL *");
        schedule.max_late_s = 1;
        define();
        assert_int_equal(jsm_read_schedules(machine())->version, level == 6 ? 1 : 3);
        jsm_script_run(script, "level 7");
    }
    cb_buf_fini(&step);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_outage_right_after_set_makes_up_the_latest_run),
        TEST(a_new_body_keeps_a_due_run_but_resume_makes_up_nothing),
        TEST(new_times_keep_a_run_that_is_due),
        TEST(a_due_run_that_new_times_lack_is_counted),
        TEST(one_wrong_clock_fires_nothing_early_or_twice),
        TEST(corrected_clocks_suppress_no_run),
        TEST(a_run_is_made_up_after_a_new_leader_has_waited),
        TEST(runs_are_counted_while_no_leader_lasts_until_the_move),
        TEST(clocks_that_were_behind_do_not_repeat_the_last_run),
        TEST(a_refused_run_waits_for_room_without_log_entries),
        TEST(only_an_unfinished_job_skips_a_run),
        TEST(a_run_beyond_the_limit_of_lateness_is_missed),
        TEST(a_refused_run_waits_only_until_it_is_too_late),
        TEST(runs_are_made_up_in_the_order_of_their_due_times),
        TEST(the_stored_next_time_follows_the_zone_data),
        TEST(feature_level_6_refuses_what_is_newer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
