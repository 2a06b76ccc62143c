/* Proves that a timer goes by its own clock and never fires early, and where work is done. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/loop/loop.h"

static uint64_t now_ns, fired_ns;

/* Much slower than libuv's: 1 ns for each look at it. */
static uint64_t read_clock(const struct cb_clock *clock)
{
    (void)clock;
    return ++now_ns;
}

static void fire(struct loop_timer *timer)
{
    (void)timer;
    fired_ns = now_ns;
}

static void a_timer_waits_for_its_clock(void **state)
{
    (void)state;
    static struct loop_timer t = {.read = read_clock, .fire = fire};
    loop_timer_init(&t, uv_default_loop());
    loop_timer_set(&t, 1);
    loop_timer_set(&t, LOOP_NEVER);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    assert_int_equal(fired_ns, 0);
    loop_timer_set(&t, 20);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    assert_in_range(fired_ns, 20, 21);
}

static void run(void *threads)
{
    ((uv_thread_t *)threads)[0] = uv_thread_self();
}

static void done(void *threads)
{
    ((uv_thread_t *)threads)[1] = uv_thread_self();
}

static void work_runs_elsewhere_and_ends_here(void **state)
{
    (void)state;
    uv_thread_t self = uv_thread_self(), threads[2] = {self};
    loop_work(uv_default_loop(), "test", run, done, threads);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    assert_false(uv_thread_equal(&threads[0], &self));
    assert_true(uv_thread_equal(&threads[1], &self));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_timer_waits_for_its_clock),
        cmocka_unit_test(work_runs_elsewhere_and_ends_here),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
