/* Proves that a second engine goes on where the first has stopped: with its session and numbers,
 * in the middle of any command, and within the same lease. */
#include "proxy/engine/engine_handover.h"

#include "unit/proxy/engine/engine_rig.h"

static struct rig rig;
static struct rig *const r = &rig;

/* Request 1 has opened the connection, and request 2 was a rejected put, which has no result. */
static void start(void)
{
    rig_start(r);
    rig_connect(r, 0);
    rig_write(r, 0, "put 0 0 1 0\r\nxx");
    rig_flush(r);
    rig_got(r, 0, "EXPECTED_CRLF\r\n");
    rig_deliver(r, 3, 2);
    rig_writable(r);
}

static struct cb_buf save(const char *unwritten)
{
    struct cb_buf saved = CB_BUF_NULL;
    engine_quiesce(r->engine, r->now_ns);
    engine_save(r->engine, &saved);
    engine_client_save(r->clients[0].engine_client, cb_span_str(unwritten), &saved);
    rig_fini(r);
    return saved;
}

static bool restore(struct cb_span saved, uint64_t cluster)
{
    struct cb_reader in;
    cb_reader_init(&in, saved);
    rig_init_of(r, cluster);
    r->clients[0].reading = true;
    if (engine_restore(r->engine, &in)) {
        r->clients[0].engine_client = engine_client_restore(r->engine, &r->clients[0], &in);
    }
    return r->clients[0].engine_client != NULL && cb_reader_done(&in);
}

static void hand_over(const char *unwritten, uint64_t cluster)
{
    struct cb_buf saved = save(unwritten);
    assert_true(restore(cb_buf_span(&saved), cluster));
    cb_buf_fini(&saved);
}

static void a_reserve_waits_on(CB_UNUSED void **state)
{
    start();
    rig_write(r, 0, "delete 5\r\nreserve-with-timeout 9\r\nnonsense\r\n");
    rig_flush(r);
    engine_quiesce(r->engine, r->now_ns);
    rig_deliver(r, 4, 4);
    assert_false(engine_is_quiescent(r->engine)); /* the delete is applied, but not answered */
    rig_result(r, 1, 3, 1, WIRE_DELETED);
    r->hold_output = true;
    rig_deliver(r, 4, 4);
    hand_over("rest\r\n", RIG_CLUSTER);
    rig_flush(r);
    rig_traced(r, "open 0\nsend 1 attach=2 session=9 seen=1 random=5; \n");
    rig_attached(r, 9, 4, 2);
    rig_result(r, 2, 4, 1, WIRE_TIMED_OUT);
    rig_deliver(r, 1, 4);
    rig_got(r, 0, "rest\r\nDELETED\r\nTIMED_OUT\r\nUNKNOWN_COMMAND\r\n");
    rig_fini(r);
}

/* What the node is sent for a put that the handover cuts after `cut` bytes. */
static struct cb_buf trace_of_put(const char *put, size_t cut)
{
    start();
    engine_client_read(r->clients[0].engine_client, cb_span(put, cut), r->now_ns);
    assert_int_equal(engine_client_is_idle(r->clients[0].engine_client), cut == 0);
    hand_over("", RIG_CLUSTER);
    rig_write(r, 0, put + cut);
    rig_flush(r);
    rig_attached(r, 9, 2, 0);
    rig_deliver(r, 1, 2);
    rig_writable(r);
    cb_buf_append(&r->trace, "", 1);
    struct cb_buf trace = cb_buf_take(&r->trace);
    rig_fini(r);
    return trace;
}

static void a_put_may_be_cut_anywhere(CB_UNUSED void **state)
{
    static const char *const puts[] = {"put 1 2 3 5\r\nhello\r\n", "put 1 2 3 2\r\nabc\n"};
    for (size_t i = 0; i < 2; i++) {
        struct cb_buf whole = trace_of_put(puts[i], 0);
        assert_non_null(strstr((const char *)cb_buf_span(&whole).ptr, "#4 c1 PUT"));
        for (size_t cut = 1; cut < strlen(puts[i]); cut++) {
            struct cb_buf trace = trace_of_put(puts[i], cut);
            assert_true(cb_span_eq(cb_buf_span(&trace), cb_buf_span(&whole)));
            cb_buf_fini(&trace);
        }
        cb_buf_fini(&whole);
    }
}

static void the_lease_runs_on(CB_UNUSED void **state)
{
    start();
    hand_over("", RIG_CLUSTER);
    rig_sleep(r, RIG_TIMEOUT_MS / 2);
    assert_false(r->clients[0].close_asked);
    rig_sleep(r, RIG_TIMEOUT_MS / 2);
    assert_true(r->clients[0].close_asked);
    rig_fini(r);
}

static void other_nodes_keep_the_clients_if_the_cluster_is_the_same(CB_UNUSED void **state)
{
    for (uint64_t cluster = RIG_CLUSTER; cluster <= RIG_CLUSTER + 1; cluster++) {
        const struct wire_leadership told = {.cluster = cluster};
        start();
        hand_over("", 0);
        rig_flush(r);
        rig_told_members(r, 0, &told);
        rig_told_members(r, 1, &told);
        rig_flush(r);
        assert_int_equal(engine_cluster(r->engine), cluster);
        assert_int_equal(r->clients[0].close_asked, cluster != RIG_CLUSTER);
        rig_fini(r);
    }
}

static void bytes_that_are_cut_or_of_another_layout_are_refused(CB_UNUSED void **state)
{
    start();
    rig_write(r, 0, "put 1 2 3 5\r\nhe");
    struct cb_buf saved = save("x");
    for (size_t len = 0; len < cb_buf_len(&saved); len++) {
        assert_false(restore(cb_span(saved.base, len), RIG_CLUSTER));
        rig_fini(r);
    }
    saved.base[0]++;
    assert_false(restore(cb_buf_span(&saved), RIG_CLUSTER));
    rig_fini(r);
    cb_buf_fini(&saved);
}

static void idle_is_who_has_given_up_its_own_job(CB_UNUSED void **state)
{
    static const char *const commands[] = {"reserve\r\n", "delete 76\r\n", "delete 77\r\n"};
    start();
    for (uint64_t i = 0; i < 3; i++) {
        rig_write(r, 0, commands[i]);
        rig_flush(r);
        assert_false(engine_client_is_idle(r->clients[0].engine_client));
        rig_result(r, i + 1, i + 3, 1, i == 0 ? WIRE_RESERVED : WIRE_DELETED);
        rig_deliver(r, i + 4, i + 3);
        rig_writable(r);
        assert_int_equal(engine_client_is_idle(r->clients[0].engine_client), i == 2);
    }
    rig_fini(r);
}

static void withhold_jobs(int client)
{
    engine_client_withhold_jobs(r->clients[client].engine_client, r->now_ns);
}

static void a_waiting_worker_gets_no_withheld_job(CB_UNUSED void **state)
{
    start();
    rig_write(r, 0, "reserve\r\n");
    rig_flush(r);
    rig_forget_trace(r);
    withhold_jobs(0);
    rig_traced(r, "client 0 close flush\n");

    rig_connect(r, 1);
    withhold_jobs(1);
    rig_write(r, 1, "reserve-with-timeout 0\r\nreserve\r\n");
    rig_got(r, 1, "TIMED_OUT\r\n");
    assert_false(r->clients[1].close_asked);
    assert_true(engine_client_is_idle(r->clients[1].engine_client));
    rig_eof(r, 1);
    rig_got(r, 1, "TIMED_OUT\r\n");
    rig_fini(r);
}

static void a_worker_finishes_behind_a_withheld_reserve(CB_UNUSED void **state)
{
    start();
    rig_write(r, 0, "reserve\r\n");
    rig_flush(r);
    rig_result(r, 1, 3, 1, WIRE_RESERVED);
    r->reply.results[0].id = 7;
    rig_deliver(r, 4, 3);
    rig_writable(r);
    rig_got(r, 0, "RESERVED 7 3\r\njob\r\n");
    rig_forget_trace(r);
    withhold_jobs(0);
    rig_sends(r, "kind=14", "#"); /* the proxy asks whether it still holds the job */
    rig_read_result(r, r->last_read, true)->held_jobs = 1;
    rig_deliver(r, r->last_seq, 3);
    assert_true(engine_has_jobs(r->engine));
    rig_write(r, 0, "reserve\r\nreserve-job 8\r\ndelete 7\r\n");
    rig_got(r, 0, "TIMED_OUT\r\nNOT_FOUND\r\n");
    rig_sends(r, "DELETE id=7", "RESERVE");
    assert_false(engine_has_jobs(r->engine));
    rig_fini(r);
}

static void a_worker_with_a_job_stops_waiting_for_another(CB_UNUSED void **state)
{
    start();
    rig_write(r, 0, "reserve\r\n");
    rig_flush(r);
    rig_result(r, 1, 3, 1, WIRE_RESERVED);
    rig_deliver(r, 4, 3);
    rig_write(r, 0, "reserve\r\n");
    rig_sends(r, "#4 c1 RESERVE", "CLOSE");
    withhold_jobs(0);
    rig_sends(r, "#5 c1 CONN_HALF_CLOSE", "#6");
    assert_false(r->clients[0].close_asked);
    rig_fini(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reserve_waits_on),
        cmocka_unit_test(a_put_may_be_cut_anywhere),
        cmocka_unit_test(the_lease_runs_on),
        cmocka_unit_test(other_nodes_keep_the_clients_if_the_cluster_is_the_same),
        cmocka_unit_test(bytes_that_are_cut_or_of_another_layout_are_refused),
        cmocka_unit_test(idle_is_who_has_given_up_its_own_job),
        cmocka_unit_test(a_waiting_worker_gets_no_withheld_job),
        cmocka_unit_test(a_worker_finishes_behind_a_withheld_reserve),
        cmocka_unit_test(a_worker_with_a_job_stops_waiting_for_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
