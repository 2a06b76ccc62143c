/* The leader marks the grant of an ordered job if a slow commit has used up half of its TTR. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

#define TTR_S 4
#define TTR_MS (TTR_S * UINT64_C(1000))
#define GROUPED "{\"k\":1}"

static struct desk d;
static struct desk_stream proxy;

static void start(bool is_ordered, uint32_t max_attempts)
{
    const struct cb_policy policy = {
        .pattern = cb_span_str("*"),
        .values = {[CB_POLICY_GROUP] = {.is_set = true, .n = 1, .text = cb_span_str("k")},
                   [CB_POLICY_ORDERED] = {.is_set = true, .n = is_ordered},
                   [CB_POLICY_MAX_ATTEMPTS] = {.is_set = true, .n = max_attempts}}};
    desk_start(&d, &proxy, &policy);
}

static void put(const char *body)
{
    desk_command(&d, &proxy,
                 (struct cb_command){.op = CB_OP_PUT, .ttr = TTR_S, .body = cb_span_str(body)});
    desk_apply_all(&d);
}

/* Reserves a job. A stream that is busy gets the grant only after the TTR's expiry is applied. */
static bool is_late(uint64_t commit_ms, bool is_busy)
{
    proxy.is_busy = is_busy;
    desk_command(&d, &proxy, (struct cb_command){.op = CB_OP_RESERVE});
    desk_advance(&d, commit_ms * CB_NS_PER_MS);
    desk_apply_all(&d);
    proxy.is_busy = false;
    proposer_stream_writable(proxy.st);
    const struct wire_to_proxy *m = desk_last(&proxy);
    assert_int_equal(m->n_results, 1);
    assert_int_equal(m->results[0].outcome, WIRE_RESERVED);
    assert_int_equal(m->results[0].stats.id == 0, is_busy);
    return m->results[0].is_late;
}

static void an_ordered_job_is_late_after_half_of_its_ttr(void **state)
{
    (void)state;
    for (uint64_t ms = TTR_MS / 2 - 50; ms < 2 * TTR_MS; ms += 100) {
        start(true, 0);
        put(GROUPED);
        assert_int_equal(is_late(ms, false), ms > TTR_MS / 2);
        desk_stop(&d, &proxy);
    }
}

static void a_job_without_an_order_is_never_late(void **state)
{
    (void)state;
    for (unsigned is_ordered = 0; is_ordered <= 1; is_ordered++) {
        start(is_ordered, 0);
        put(is_ordered ? "{}" : GROUPED);
        assert_false(is_late(2 * TTR_MS, false));
        desk_stop(&d, &proxy);
    }
}

static void a_job_is_late_only_once_and_not_on_its_last_attempt(void **state)
{
    (void)state;
    for (unsigned is_busy = 0; is_busy <= 1; is_busy++) {
        for (uint32_t max_attempts = 0; max_attempts <= 3; max_attempts++) {
            start(true, max_attempts);
            put(GROUPED);
            assert_int_equal(is_late(2 * TTR_MS, is_busy), max_attempts != 1);
            assert_true(max_attempts == 1 || !is_late(2 * TTR_MS, is_busy));
            desk_stop(&d, &proxy);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_ordered_job_is_late_after_half_of_its_ttr),
        cmocka_unit_test(a_job_without_an_order_is_never_late),
        cmocka_unit_test(a_job_is_late_only_once_and_not_on_its_last_attempt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
