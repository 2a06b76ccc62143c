/* Background work takes only the capacity that it is given, and delays nothing else. The same holds
 * for TTRs that are extended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

enum { FLOOD = 100 };

static struct desk d;
static struct desk_stream s;

static void run(struct cb_command command)
{
    desk_command(&d, &s, command);
    desk_apply_all(&d);
}

static void put(const char *tube, unsigned n, uint32_t delay)
{
    run((struct cb_command){.op = CB_OP_USE, .tube = cb_span_str(tube)});
    for (unsigned i = 0; i < n; i++) {
        run((struct cb_command){.op = CB_OP_PUT, .delay = delay, .ttr = 1});
    }
}

static void pass(unsigned ms)
{
    proposer_turn(d.p);
    for (unsigned i = 0; i < ms; i++) {
        desk_advance(&d, CB_NS_PER_MS);
        desk_apply_all(&d);
    }
}

static uint64_t ready(const char *tube)
{
    struct jsm_tube_view view;
    assert_true(jsm_read_tube(d.machine, cb_span_str(tube), &view));
    return view.ready;
}

static int setup(void **state)
{
    (void)state;
    const struct cb_policy policy = {.pattern = cb_span_str("expiring"),
                                     .values = {[CB_POLICY_EXPIRE] = {.is_set = true, .n = 1}}};
    desk_start(&d, &s, &policy);
    d.lacks_background_capacity = true;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    desk_stop(&d, &s);
    return 0;
}

static void a_flood_makes_no_other_timer_late(void **state)
{
    (void)state;
    put("running", 1, 0);
    put("flood", FLOOD, 1);
    put("other", 1, 1);
    run((struct cb_command){.op = CB_OP_RESERVE_JOB, .id = 1});
    pass(1005);
    assert_int_equal(ready("flood"), 1);
    assert_int_equal(ready("other"), 1);
    assert_int_equal(ready("running"), 1);
}

static void without_capacity_a_flood_gets_the_minimum(void **state)
{
    (void)state;
    put("flood", FLOOD, 1);
    unsigned n_entries = d.n_log;
    pass(1200);
    assert_in_range(d.n_log - n_entries, 5, 15);
    put("other", FLOOD, 0);
    assert_in_range(ready("flood"), 5, 15);
    desk_read(&d, &s, 1, WIRE_READ_STATS, 0);
    desk_apply_all(&d);
    assert_non_null(desk_find_read(&s, 1));
    d.lacks_background_capacity = false;
    pass(1);
    assert_int_equal(ready("flood"), FLOOD);
}

static void flooded_tubes_share_the_capacity(void **state)
{
    (void)state;
    put("a", FLOOD, 1);
    put("b", FLOOD, 1);
    pass(1005);
    d.lacks_background_capacity = false;
    proposer_turn(d.p);
    desk_apply(&d);
    assert_int_equal(ready("a"), 1 + DESK_BACKGROUND_CAPACITY / 2);
    assert_int_equal(ready("b"), 1 + DESK_BACKGROUND_CAPACITY / 2);
}

static void a_kick_is_complete_before_its_records_are(void **state)
{
    (void)state;
    jsm_set_steps(d.machine, FLOOD / 2);
    put("flood", FLOOD, 60);
    run((struct cb_command){.op = CB_OP_KICK, .count = FLOOD});
    assert_int_equal(ready("flood"), FLOOD);
    pass(200);
    assert_true(jsm_is_settling(d.machine));
    d.lacks_background_capacity = false;
    pass(200);
    assert_false(jsm_is_settling(d.machine));
}

static void count_replies(void *owner, const struct cb_reply *replies, uint32_t n)
{
    *(uint32_t *)owner += replies != NULL ? n : 0;
}

/* Returns the milliseconds until a call of `n` operations has its replies. */
static unsigned time_call(uint32_t n)
{
    static uint32_t n_replies;
    struct cb_command commands[FLOOD];
    for (unsigned i = 0; i < n; i++) {
        commands[i] = (struct cb_command){.op = CB_OP_RAISE_NEXT_ID, .id = 1};
    }
    n_replies = 0;
    assert_int_equal(proposer_call(d.p, commands, NULL, n, count_replies, &n_replies, NULL),
                     PROPOSER_CALL_TAKEN);
    proposer_turn(d.p);
    unsigned ms = 0;
    for (; n_replies < n && ms < 5000; ms++) {
        desk_advance(&d, CB_NS_PER_MS);
        desk_apply_all(&d);
    }
    return ms;
}

static void expiry_and_large_calls_wait_for_capacity(void **state)
{
    (void)state;
    put("expiring", FLOOD, 0);
    assert_int_equal(time_call(FLOOD), 1);
    assert_int_equal(time_call(1), 1);
    assert_in_range(time_call(FLOOD), 1500, 2500);
    assert_int_equal(ready("expiring"), FLOOD);
    d.lacks_background_capacity = false;
    assert_int_equal(time_call(FLOOD), 1);
    assert_int_equal(ready("expiring"), 0);
}

/* The job has a TTR of 1 s. */
static void reserve_with_extension(uint32_t ms)
{
    put("running", 1, 0);
    run((struct cb_command){.op = CB_OP_RESERVE_JOB, .id = 1});
    d.ttr_extension_ms = ms;
    d.lacks_background_capacity = false;
}

static void an_extended_ttr_ends_later_and_needs_no_entry_before(void **state)
{
    (void)state;
    reserve_with_extension(2000);
    put("other", 1, 2);
    unsigned n_entries = d.n_log;
    pass(2990);
    assert_int_equal(ready("other"), 1);
    assert_int_equal(ready("running"), 0);
    assert_in_range(d.n_log - n_entries, 1, 3);
    pass(15);
    assert_int_equal(ready("running"), 1);
}

static void a_read_is_answered_during_an_extension(void **state)
{
    (void)state;
    reserve_with_extension(60000);
    pass(1500);
    desk_read(&d, &s, 1, WIRE_READ_STATS, 0);
    pass(5);
    assert_non_null(desk_find_read(&s, 1));
    assert_int_equal(ready("running"), 0);
    d.ttr_extension_ms = 0;
    pass(5);
    assert_int_equal(ready("running"), 1);
}

static uint64_t waiting(void)
{
    struct jsm_tube_view view;
    assert_true(jsm_read_tube(d.machine, cb_span_str("default"), &view));
    return view.waiting;
}

static void a_worker_with_an_extended_ttr_waits_for_a_second_in_each_reserve(void **state)
{
    (void)state;
    reserve_with_extension(2500);
    run((struct cb_command){.op = CB_OP_RESERVE});
    assert_int_equal(waiting(), 0); /* the TTR's own last second is as in beanstalkd */
    pass(1100);
    unsigned reserves = 0;
    unsigned ms = 0;
    for (; ready("running") == 0; ms++) {
        if (waiting() == 0) {
            run((struct cb_command){.op = CB_OP_RESERVE});
            reserves++;
        }
        pass(1);
    }
    assert_int_equal(reserves, 3);
    assert_in_range(ms, 2390, 2410);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_flood_makes_no_other_timer_late),
        TEST(without_capacity_a_flood_gets_the_minimum),
        TEST(flooded_tubes_share_the_capacity),
        TEST(a_kick_is_complete_before_its_records_are),
        TEST(expiry_and_large_calls_wait_for_capacity),
        TEST(an_extended_ttr_ends_later_and_needs_no_entry_before),
        TEST(a_read_is_answered_during_an_extension),
        TEST(a_worker_with_an_extended_ttr_waits_for_a_second_in_each_reserve),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
