/* One namespace cannot take what the others need: its caps, and the rule for the shared tables. */
#include "unit/node/jsm/policy_rig.h"

#include <stdio.h>

#include "common/base/cb_caps.h"
#include "node/jsm/jsm_namespace.h"

#define BOTH (CB_CAPS_JOBS | CB_CAPS_BYTES)

static struct jsm_script *s;

/* A reload after each entry loses the replies and a test's limits. */
static int setup_with_reloads(CB_UNUSED void **state)
{
    s = jsm_script_create(true);
    return 0;
}

static int setup(CB_UNUSED void **state)
{
    s = jsm_script_create(false);
    return 0;
}

static int teardown(CB_UNUSED void **state)
{
    jsm_script_destroy(s);
    return 0;
}

static void run(const char *format, ...) CB_PRINTF(1, 2);

static void run(const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    assert_true((size_t)vsnprintf(text, sizeof(text), format, args) < sizeof(text));
    va_end(args);
    jsm_script_run(s, text);
}

static struct cb_reply cap(const char *ns, uint64_t jobs, uint64_t bytes, uint32_t flags)
{
    return operate(s, cb_caps_command(&(struct cb_caps){cb_span_str(ns), jobs, bytes}, flags));
}

static void limit(enum jsm_limit which, uint64_t max)
{
    struct jsm_limits limits = jsm_default_limits;
    limits.max[which] = max;
    jsm_set_limits(jsm_script_machine(s), &limits);
}

static void expect_usage(uint32_t row, uint64_t jobs, uint64_t bytes)
{
    const struct jsm_namespace_usage u = jsm_namespace_usage_at(jsm_script_machine(s), row);
    assert_int_equal(u.jobs, jobs);
    assert_int_equal(u.bytes, bytes);
}

/* ---- caps ---- */

static void a_cap_counts_all_tubes_and_the_jobs_from_before(CB_UNUSED void **state)
{
    run("c1> use shop/a; c1> put 0 0 9 x; c1> use shop/b; c1> put 0 9 9 x");
    (void)cap("shop", 3, 0, BOTH);
    run("c1> put 0 0 9 x => INSERTED 3; c1> use shop/c; c1> put 0 0 9 x => OUT_OF_MEMORY\n"
        "c2> put 0 0 9 x => INSERTED 4; c2> use shops/a; c2> put 0 0 9 x => INSERTED 5\n"
        "c1> delete 1; c1> put 0 0 9 x => INSERTED 6");
    (void)cap("shop", 0, 5, BOTH);
    run("c1> put 0 0 9 xxx => OUT_OF_MEMORY; c1> put 0 0 9 xx => INSERTED 7");
    expect_usage(0, 2, 2);
    expect_usage(1, 4, 5);
}

static void a_change_keeps_the_other_cap_and_can_be_repeated(CB_UNUSED void **state)
{
    assert_int_equal(cap("shop", 0, 0, BOTH).code, CB_REPLY_REPEATED);
    run("tubes default");
    assert_int_equal(cap("shop", 3, 7, BOTH | CB_CAPS_IF_NONE).code, CB_REPLY_DONE);
    assert_int_equal(cap("shop", 4, 0, CB_CAPS_JOBS).code, CB_REPLY_DONE);
    assert_int_equal(cap("shop", 3, 7, BOTH | CB_CAPS_IF_NONE).code, CB_REPLY_REFUSED);
    const struct cb_reply again = cap("shop", 4, 0, CB_CAPS_JOBS);
    assert_true(again.code == CB_REPLY_REPEATED && again.id == 4 && again.count == 7);
}

static void a_dead_letter_outside_counts_toward_its_origin(CB_UNUSED void **state)
{
    set(s, POLICY_OF("shop/*", KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")));
    run("c1> use shop/a; c1> put 0 0 9 xx; c1> reserve-job 1; c1> release 1 0 0; c1> close\n"
        "tube dead ready=1; tube shop/a -");
    (void)cap("shop", 1, 0, BOTH);
    expect_usage(0, 0, 0);
    expect_usage(1, 1, 2);
    run("c2> use shop/b; c2> put 0 0 9 x => OUT_OF_MEMORY");
    (void)operate(s, (struct cb_command){.op = CB_OP_REDRIVE,
                                         .id = 1,
                                         .tube = cb_span_str("dead"),
                                         .note = cb_span_str("default")});
    expect_usage(0, 1, 2);
    run("c2> put 0 0 9 x => INSERTED 2");
}

static void max_jobs_also_limits_the_paused_tubes(CB_UNUSED void **state)
{
    (void)cap("shop", 2, 0, BOTH);
    run("c1> coolbeans-pause shop/a 9 => PAUSED; c1> coolbeans-pause shop/b 9 => PAUSED\n"
        "c1> coolbeans-pause shop/c 9 => OUT_OF_MEMORY; c1> coolbeans-pause shop/a 20 => PAUSED\n"
        "c1> coolbeans-pause c 9 => PAUSED");
}

/* ---- the shared tables ---- */

static void put_into_new_tubes(const char *prefix, int n)
{
    for (int i = 0; i < n; i++) {
        run("c1> use %s%d; c1> put 0 0 9 x; tube %s%d ready=1", prefix, i, prefix, i);
    }
}

/* Of 128 tubes, the last 16 are for namespaces with up to 2, including `default`. */
static void the_last_tubes_are_for_small_namespaces(CB_UNUSED void **state)
{
    limit(JSM_LIMIT_TUBES, 128);
    put_into_new_tubes("t", 120);
    run("c1> namespace blog; c1> use new; c1> put 0 0 9 x => OUT_OF_MEMORY\n"
        "c1> use t0; c1> put 0 0 9 x => INSERTED 121");
    put_into_new_tubes("blog/", 1);
    run("c1> use blog/new; c1> put 0 0 9 x => OUT_OF_MEMORY");
    for (int id = 2; id <= 12; id++) {
        run("c1> put 0 0 9 x => OUT_OF_MEMORY; c1> delete %d", id);
    }
    run("c1> put 0 0 9 x => INSERTED 123");
}

/* Connections with few watches may have 160 of these 128, of which the last 20 are kept. */
static void the_last_watches_are_for_small_namespaces(CB_UNUSED void **state)
{
    limit(JSM_LIMIT_ALL_WATCHES, 128);
    run("c1> namespace shop; c1> namespace blog; c1> close");
    for (int conn = 1; conn <= 7; conn++) {
        run("d%d> use shop/0; d%d> watch shop/0; d%d> ignore default", conn, conn, conn);
        for (int i = 1; i < 20; i++) {
            run("d%d> watch shop/%d => WATCHING %d", conn, i, i + 1);
        }
    }
    run("d1> watch shop/new => OUT_OF_MEMORY; d1> use blog/a; d1> watch blog/a => WATCHING 21\n"
        "d2> watch shop/new => OUT_OF_MEMORY; d3> close; d2> watch shop/new => WATCHING 21");
}

static void many_small_windows_do_not_displace_a_neighbor(CB_UNUSED void **state)
{
    limit(JSM_LIMIT_REMEMBERED, 8);
    set(s, POLICY_OF("*", KEY(DEDUP_WINDOW) = N(60)));
    run("c2> use blog/a; c2> put 0 0 9 a; c2> put 0 0 9 b; c2> put 0 0 9 c\n"
        "c1> namespace shop; c1> namespace blog");
    put_into_new_tubes("shop/", 20);
    run("c2> put 0 0 9 a => INSERTED 1; c1> put 0 0 9 x => INSERTED 23");
    assert_int_equal(jsm_namespace_usage_at(jsm_script_machine(s), 2).remembered_puts, 5);
}

#define TEST(name, setup) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_cap_counts_all_tubes_and_the_jobs_from_before, setup_with_reloads),
        TEST(a_change_keeps_the_other_cap_and_can_be_repeated, setup),
        TEST(a_dead_letter_outside_counts_toward_its_origin, setup_with_reloads),
        TEST(max_jobs_also_limits_the_paused_tubes, setup_with_reloads),
        TEST(the_last_tubes_are_for_small_namespaces, setup),
        TEST(the_last_watches_are_for_small_namespaces, setup),
        TEST(many_small_windows_do_not_displace_a_neighbor, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
