/* A delete that names a revision never removes a job that a put has updated since. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

static struct desk d;
static struct desk_stream proxy;
static unsigned n_deleted, n_refused;

static void put(unsigned key)
{
    char body[32];
    (void)snprintf(body, sizeof(body), "{\"k\":%u,\"v\":%u}", key, (unsigned)proxy.n_commands);
    desk_command(&d, &proxy,
                 (struct cb_command){.op = CB_OP_PUT, .ttr = 60, .body = cb_span_str(body)});
}

static void start(void)
{
    const struct cb_policy policy = {
        .pattern = cb_span_str("*"),
        .values = {[CB_POLICY_UNIQUE] = {.is_set = true, .n = 1, .text = cb_span_str("k")},
                   [CB_POLICY_ON_DUPLICATE] = {.is_set = true, .n = 1}}};
    desk_start(&d, &proxy, &policy);
    n_deleted = n_refused = 0;
}

static void on_replies(void *owner, const struct cb_reply *replies, uint32_t n)
{
    (void)owner;
    assert_non_null(replies);
    assert_int_equal(n, 1);
    n_deleted += replies[0].code == CB_REPLY_DONE;
    n_refused += replies[0].code == CB_REPLY_REFUSED;
}

static uint64_t revision_of(uint64_t id)
{
    struct jsm_job_view job;
    return jsm_read_job(d.machine, id, &job) ? job.revision : CB_REVISION_UNKNOWN;
}

static void delete_job(uint64_t id, uint64_t revision)
{
    const struct cb_command command = {
        .op = CB_OP_JOB_DELETE, .id = id, .tube = cb_span_str("default"), .count = JSM_STATES_ALL};
    struct cb_buf why = CB_BUF_NULL;
    assert_int_equal(proposer_call(d.p, &command, &revision, 1, on_replies, NULL, &why),
                     PROPOSER_CALL_TAKEN);
    proposer_turn(d.p);
}

/* The puts for another job fill the pipeline, so that the update is applied, in flight, or queued
 * when the delete arrives. */
static void an_update_before_the_delete_keeps_the_job(void **state)
{
    (void)state;
    for (unsigned n_before = 0; n_before < 2 * CB_ENTRIES_IN_FLIGHT_FULL; n_before++) {
        for (unsigned n_applied = 0; n_applied <= n_before + 1; n_applied++) {
            start();
            put(1);
            desk_apply_all(&d);
            uint64_t listed = revision_of(1);
            for (unsigned i = 0; i < n_before; i++) {
                put(2);
            }
            put(1);
            for (unsigned i = 0; i < n_applied && d.n_applied < d.n_log; i++) {
                desk_apply(&d);
            }
            delete_job(1, listed);
            desk_apply_all(&d);
            assert_int_equal(n_refused, 1);
            delete_job(1, revision_of(1));
            desk_apply_all(&d);
            assert_int_equal(n_deleted, 1);
            desk_stop(&d, &proxy);
        }
    }
}

static void an_update_in_the_same_entry_keeps_the_job(void **state)
{
    (void)state;
    start();
    put(1);
    desk_apply_all(&d);
    d.store_is_behind = true;
    put(1);
    delete_job(1, revision_of(1));
    d.store_is_behind = false;
    proposer_turn(d.p);
    desk_apply_all(&d);
    assert_int_equal(n_refused, 1);
    desk_stop(&d, &proxy);
}

/* Each side gets its turn although the other never pauses. */
static void deletes_and_puts_take_turns(void **state)
{
    (void)state;
    enum { ROUNDS = 50 };
    start();
    for (unsigned key = 1; key <= ROUNDS; key++) {
        put(key);
    }
    desk_apply_all(&d);
    for (unsigned round = 1; round <= ROUNDS; round++) {
        put(ROUNDS + round);
        delete_job(round, revision_of(round));
        desk_apply(&d);
    }
    assert_in_range(n_deleted, ROUNDS - 5, ROUNDS);
    assert_in_range(jsm_read_next_id(d.machine), 2 * ROUNDS - 5, 2 * ROUNDS + 1);
    desk_apply_all(&d);
    assert_int_equal(n_deleted, ROUNDS);
    desk_stop(&d, &proxy);
}

static void deletes_with_and_without_a_revision_share_an_entry(void **state)
{
    (void)state;
    start();
    d.store_is_behind = true;
    for (unsigned i = 0; i < 100; i++) {
        delete_job(1, i % 2 * CB_REVISION_FINAL);
    }
    unsigned before = d.n_log;
    d.store_is_behind = false;
    proposer_turn(d.p);
    desk_apply_all(&d);
    assert_int_equal(n_refused, 100);
    assert_int_equal(d.n_log, before + 1);
    desk_stop(&d, &proxy);
}

/* Each delete needs an entry of its own, because another operation precedes it. */
static void a_series_of_drains_keeps_no_session_waiting(void **state)
{
    (void)state;
    const struct cb_command other = {.op = CB_OP_RAISE_NEXT_ID, .id = 1};
    struct cb_buf why = CB_BUF_NULL;
    start();
    d.store_is_behind = true;
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(proposer_call(d.p, &other, NULL, 1, on_replies, NULL, &why),
                         PROPOSER_CALL_TAKEN);
        delete_job(999, CB_REVISION_FINAL);
    }
    put(1);
    d.store_is_behind = false;
    proposer_turn(d.p);
    desk_apply(&d);
    assert_int_equal(jsm_read_next_id(d.machine), 2);
    desk_apply_all(&d);
    assert_int_equal(n_refused, 100);
    desk_stop(&d, &proxy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_update_before_the_delete_keeps_the_job),
        cmocka_unit_test(an_update_in_the_same_entry_keeps_the_job),
        cmocka_unit_test(deletes_and_puts_take_turns),
        cmocka_unit_test(deletes_with_and_without_a_revision_share_an_entry),
        cmocka_unit_test(a_series_of_drains_keeps_no_session_waiting),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
