/* A proxy knows whether a client holds a job, whatever their number and however they are lost. */
#include <stdio.h>

#include "proxy/engine/client/client.h"
#include "proxy/engine/engine_handover.h"
#include "unit/proxy/engine/engine_rig.h"

#define HELD_JOBS "kind=14"

static struct rig rig;
static struct rig *const r = &rig;
static uint64_t last_result;

static struct engine_client *client(void)
{
    return r->clients[0].engine_client;
}

static uint64_t last_request(void)
{
    return session_requests(r->engine->session).end - 1;
}

static void start(void)
{
    rig_start(r);
    rig_connect(r, 0);
    last_result = 0;
}

static void run(const char *command, uint64_t job, enum wire_outcome outcome)
{
    char line[64];
    (void)snprintf(line, sizeof line, "%s %ju\r\n", command, (uintmax_t)job);
    rig_write(r, 0, line);
    rig_writable(r);
    rig_result(r, ++last_result, last_request(), 1, outcome);
    r->reply.results[0].id = job;
    r->reply.results[0].count = outcome == WIRE_RESERVED; /* the tube has `concurrency` */
    rig_deliver(r, r->last_seq, last_request());
    (void)rig_take(r, 0);
    rig_forget_trace(r);
}

static void reserve(uint64_t first, uint64_t last)
{
    for (uint64_t job = first; job <= last; job++) {
        run("reserve-job", job, WIRE_RESERVED);
    }
}

/* Waits for the proxy's next question, and replies that the client holds `n` jobs. */
static void count(uint64_t n)
{
    rig_writable(r);
    rig_deliver(r, r->last_seq, last_request());
    rig_sleep(r, 500);
    rig_sends(r, HELD_JOBS, "close");
    rig_read_result(r, r->last_read, true)->held_jobs = n;
    rig_deliver(r, r->last_seq, last_request());
    rig_got(r, 0, "");
}

static void any_number_of_jobs_is_tracked(CB_UNUSED void **state)
{
    start();
    reserve(1, 100);
    for (uint64_t job = 1; job <= 100; job++) {
        assert_false(engine_client_is_idle(client()));
        run("delete", job, WIRE_DELETED);
    }
    assert_true(engine_client_is_idle(client()));
    rig_fini(r);
}

static void a_job_counts_until_the_leader_shows_that_it_is_lost(CB_UNUSED void **state)
{
    start();
    reserve(1, 2);
    rig_writable(r);
    rig_sleep(r, 1000);
    rig_sends(r, "", HELD_JOBS); /* nobody waits for the jobs yet */
    engine_client_watch_jobs(client(), r->now_ns);
    count(2);
    count(1);
    assert_true(engine_client_has_job(client()));
    count(0);
    assert_true(engine_client_is_idle(client()));
    reserve(3, 3);
    assert_true(engine_client_has_job(client()));
    rig_fini(r);
}

static void slow_checks_keep_no_command_waiting(CB_UNUSED void **state)
{
    start();
    reserve(1, 1);
    engine_client_watch_jobs(client(), r->now_ns);
    rig_sends(r, HELD_JOBS, "DELETE");
    rig_write(r, 0, "delete 1\r\n");
    rig_sleep(r, 600); /* the next check is due */
    rig_read_result(r, r->last_read, true)->held_jobs = 1;
    rig_deliver(r, r->last_seq, last_request());
    rig_sends(r, "DELETE id=1", "close");
    rig_fini(r);
}

static void a_command_on_a_lost_job_overtakes_a_reserve(CB_UNUSED void **state)
{
    start();
    reserve(1, 6);
    engine_client_watch_jobs(client(), r->now_ns);
    count(0);
    rig_write(r, 0, "reserve\r\n");
    rig_sends(r, "RESERVE", "DELETE");
    rig_deliver(r, r->last_seq, last_request());
    rig_write(r, 0, "delete 6\r\n");
    rig_sends(r, "DELETE id=6", "close");
    rig_result(r, ++last_result, last_request(), 1, WIRE_NOT_FOUND);
    rig_deliver(r, r->last_seq, last_request());
    rig_write(r, 0, "delete 7\r\n"); /* it never had that job */
    rig_sends(r, "", "DELETE");
    rig_fini(r);
}

static void doubt_after_a_handover_ends_when_the_client_holds_nothing(CB_UNUSED void **state)
{
    start();
    reserve(1, 5);
    uint64_t requests = last_request();
    rig_hand_over(r);
    rig_flush(r);
    rig_attached(r, 9, requests, last_result);
    rig_deliver(r, 1, requests);
    for (uint64_t job = 1; job <= 5; job++) {
        assert_true(jobs_may_contain(client(), job));
        run("delete", job, WIRE_DELETED);
    }
    assert_true(engine_client_has_job(client()));
    count(0);
    assert_false(engine_client_has_job(client()));
    rig_fini(r);
}

static void the_ids_of_lost_jobs_are_limited(CB_UNUSED void **state)
{
    start();
    reserve(1, 3 * (uint64_t)CB_CLIENT_LOST_JOBS_MAX);
    count(1);
    assert_int_equal(client()->jobs.by_id.len, 1 + CB_CLIENT_LOST_JOBS_MAX);
    assert_true(jobs_may_contain(client(), 1)); /* it may be the one that is held */
    rig_fini(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_number_of_jobs_is_tracked),
        cmocka_unit_test(a_job_counts_until_the_leader_shows_that_it_is_lost),
        cmocka_unit_test(slow_checks_keep_no_command_waiting),
        cmocka_unit_test(a_command_on_a_lost_job_overtakes_a_reserve),
        cmocka_unit_test(doubt_after_a_handover_ends_when_the_client_holds_nothing),
        cmocka_unit_test(the_ids_of_lost_jobs_are_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
