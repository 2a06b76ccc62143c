/* Replies that the proxy gives without a trip to the leader: to tube commands, to a stats-job
 * behind its reserve, and with --early-delete to a delete. */
#include "proxy/engine/engine_handover.h"
#include "unit/proxy/engine/engine_rig.h"

static struct rig rig, *const r = &rig;
static uint64_t last_result;

static int setup(CB_UNUSED void **state)
{
    rig_start(r);
    r->reply.window = 100;
    rig_deliver(r, r->last_seq, 0);
    rig_connect(r, 0);
    rig_connect(r, 1);
    last_result = 0;
    return 0;
}

static int teardown(CB_UNUSED void **state)
{
    rig_fini(r);
    return 0;
}

static void replies_at_once(int client, const char *command, const char *reply)
{
    rig_write(r, client, command);
    rig_got(r, client, reply);
}

static void waits_for(int client, const char *command, const char *sent)
{
    replies_at_once(client, command, "");
    rig_sends(r, sent, "attach");
}

static void answer_read(uint64_t read, uint32_t outcome)
{
    rig_read_result(r, read, true)->outcome = outcome;
    rig_deliver(r, r->last_seq, 0);
    (void)rig_take(r, 0);
}

/* Lets time pass on the rig's clock, with a leader that confirms each heartbeat. */
static void wait_s(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        rig_writable(r);
        rig_sleep(r, 1000);
        rig_deliver(r, r->last_seq, 0);
    }
    rig_forget_trace(r);
}

static void use_a_first(void)
{
    waits_for(0, "use a\r\n", "?1 c1 kind=13");
    answer_read(1, 0);
}

/* ---- tubes ---- */

static void a_command_that_changes_nothing_sends_nothing(CB_UNUSED void **state)
{
    replies_at_once(0, "use default\r\nwatch default\r\nignore a\r\nignore default\r\n",
                    "USING default\r\nWATCHING 1\r\nWATCHING 1\r\nNOT_IGNORED\r\n");
    rig_sleep(r, 10); /* the rig's clock */
    rig_sends(r, "", "kind=");
}

static void a_recent_tube_travels_with_the_next_command(CB_UNUSED void **state)
{
    use_a_first();
    replies_at_once(1, "use a\r\n", "USING a\r\n");
    rig_sends(r, "", "kind=");
    waits_for(0, "stats-tube a\r\n", "?2 c2 kind=13 after=0; ?3 c1 kind=2");
}

static void or_alone_after_a_moment(CB_UNUSED void **state)
{
    use_a_first();
    replies_at_once(1, "watch a\r\n", "WATCHING 2\r\n");
    rig_sleep(r, 5); /* the rig's clock */
    rig_sends(r, "c2 kind=13", "#");
}

static void a_close_follows_it(CB_UNUSED void **state)
{
    use_a_first();
    replies_at_once(1, "use a\r\n", "USING a\r\n");
    rig_gone(r, 1);
    r->now_ns += 5 * CB_NS_PER_MS;
    rig_sends(r, "c2 kind=13", "closed");
    rig_sends(r, "closed c2", "#");
}

static void a_read_of_tubes_follows_that_close(CB_UNUSED void **state)
{
    use_a_first();
    replies_at_once(1, "use a\r\n", "USING a\r\n");
    rig_gone(r, 1);
    waits_for(
        0, "stats-tube a\r\nstats-job 7\r\n",
        "#1 c2 CONN_CLOSE; ?2 c2 kind=13 after=0; ?3 c1 kind=2 after=1; ?4 c1 kind=3 after=1");
}

static void a_new_leader_gets_only_the_latest_tubes(CB_UNUSED void **state)
{
    use_a_first();
    replies_at_once(1, "watch a\r\nuse a\r\n", "WATCHING 2\r\nUSING a\r\n");
    rig_closed(r, "not the leader", NULL);
    rig_sends(r, "attach", "#");
    rig_attached(r, 9, 0, 0);
    rig_deliver(r, 1, 0);
    rig_sends(r, "c2 CONN_SET body=a default a", "kind=");
}

static void a_tube_waits_again_after_a_minute(CB_UNUSED void **state)
{
    use_a_first();
    wait_s(60);
    waits_for(1, "use a\r\n", "kind=13");
}

static void it_waits_while_the_cluster_is_short_of_memory(CB_UNUSED void **state)
{
    use_a_first();
    r->reply.refuses_clients = true;
    rig_deliver(r, r->last_seq, 0);
    waits_for(0, "use b\r\n", "kind=13");
    r->reply.refuses_clients = true;
    answer_read(2, 0);
    waits_for(0, "use a\r\n", "kind=13");
}

static void every_command_waits_without_a_leader(CB_UNUSED void **state)
{
    rig_sleep(r, 1500); /* the rig's clock; the leader is silent */
    replies_at_once(0, "use default\r\n", "");
    rig_closed(r, "not the leader", NULL);
    replies_at_once(1, "use default\r\n", "");
}

static void a_leader_that_is_behind_slows_the_clients(CB_UNUSED void **state)
{
    use_a_first();
    unsigned replies = 0;
    do {
        rig_write(r, 0, replies % 2 == 0 ? "watch a\r\n" : "ignore a\r\n");
    } while (rig_take(r, 0)[0] != '\0' && ++replies < 1000);
    assert_in_range(replies, 2, 999);
}

/* ---- jobs ---- */

static void grant(uint64_t request, uint32_t left_s)
{
    rig_result(r, ++last_result, request, 1, WIRE_RESERVED);
    r->reply.results[0].stats = (struct cb_job_stats){.id = 77,
                                                      .tube = cb_span_str("default"),
                                                      .state = CB_STATE_RESERVED,
                                                      .age_ns = 950 * CB_NS_PER_MS,
                                                      .left_ns = left_s * CB_NS_PER_S};
    rig_deliver(r, r->last_seq, request);
    (void)rig_take(r, 0);
}

static void reserve(uint32_t left_s)
{
    waits_for(0, "reserve\r\n", "#2 c1 RESERVE");
    grant(2, left_s);
}

static void each_list_of_tubes_has_its_own_prediction(CB_UNUSED void **state)
{
    reserve(60);
    waits_for(1, "reserve-with-timeout 0\r\n", "c2 RESERVE_WITH_TIMEOUT");
    waits_for(0, "watch a\r\n", "kind=13");
    answer_read(1, 0);
    waits_for(0, "reserve-with-timeout 0\r\n", "kind=11");
    answer_read(2, WIRE_TIMED_OUT);
    replies_at_once(0, "ignore a\r\n", "WATCHING 1\r\n");
    waits_for(0, "reserve-with-timeout 0\r\n", "c1 RESERVE_WITH_TIMEOUT");
}

static void the_first_stats_job_has_the_times_of_now(CB_UNUSED void **state)
{
    reserve(60);
    rig_sleep(r, 100); /* the rig's clock */
    rig_write(r, 0, "stats-job 77\r\n");
    const char *text = rig_take(r, 0);
    assert_non_null(strstr(text, "\nage: 1\n"));
    assert_non_null(strstr(text, "\ntime-left: 59\n"));
    waits_for(0, "stats-job 77\r\n", "kind=3");
}

static void a_later_one_goes_to_the_leader(CB_UNUSED void **state)
{
    reserve(60);
    rig_sleep(r, 101); /* the rig's clock */
    waits_for(0, "stats-job 77\r\n", "kind=3");
}

static void so_does_one_whose_job_may_have_timed_out_in_transit(CB_UNUSED void **state)
{
    waits_for(0, "reserve\r\n", "#2 c1 RESERVE");
    rig_sleep(r, 950); /* the rig's clock */
    grant(2, 1);
    waits_for(0, "stats-job 77\r\n", "kind=3");
}

static void a_job_that_was_released_in_the_pipeline_is_not_held(CB_UNUSED void **state)
{
    engine_set_early_delete(r->engine, true);
    waits_for(0, "reserve-job 77\r\nrelease 77 0 0\r\n", "#3 c1 RELEASE");
    grant(2, 60);
    rig_result(r, 2, 3, 1, WIRE_RELEASED);
    rig_deliver(r, r->last_seq, 3);
    rig_got(r, 0, "RELEASED\r\n");
    waits_for(0, "delete 77\r\n", "DELETE");
}

static void a_read_follows_the_close_of_another_worker(CB_UNUSED void **state)
{
    reserve(60);
    rig_gone(r, 0);
    waits_for(1, "peek-ready\r\n", "#3 c1 CONN_CLOSE; ?1 c2 kind=5 after=3");
}

static void a_delete_waits_by_default(CB_UNUSED void **state)
{
    reserve(60);
    waits_for(0, "delete 77\r\n", "DELETE");
}

static void delete_early(void)
{
    engine_set_early_delete(r->engine, true);
    reserve(60);
    replies_at_once(0, "delete 77\r\n", "DELETED\r\n");
    rig_sends(r, "", "DELETE");
}

static void an_early_delete_travels_with_the_next_reserve(CB_UNUSED void **state)
{
    delete_early();
    replies_at_once(0, "watch default\r\n", "WATCHING 1\r\n");
    waits_for(0, "reserve\r\nreserve\r\n",
              "#3 c1 DELETE id=77; #4 c1 RESERVE; #5 c1 RESERVE_AHEAD");
    rig_result(r, 2, 3, 1, WIRE_DELETED);
    rig_result(r, 3, 4, 1, WIRE_TIMED_OUT);
    rig_deliver(r, r->last_seq, 4);
    rig_got(r, 0, "TIMED_OUT\r\n");
    rig_sends(r, "", "RESERVE"); /* the request for the second line still has no result */
}

static void a_read_takes_it_along_and_follows_it(CB_UNUSED void **state)
{
    delete_early();
    waits_for(0, "peek 77\r\n", "#3 c1 DELETE id=77; ?1 c1 kind=4 after=3");
}

static void it_goes_alone_after_a_moment(CB_UNUSED void **state)
{
    delete_early();
    rig_sleep(r, 5); /* the rig's clock */
    rig_sends(r, "DELETE", "RESERVE");
    waits_for(0, "delete 77\r\n", "#4 c1 DELETE");
}

static void a_stop_and_a_restart_wait_for_it(CB_UNUSED void **state)
{
    delete_early();
    engine_quiesce(r->engine, r->now_ns);
    assert_false(engine_is_quiescent(r->engine));
    engine_stop(r->engine, r->now_ns);
    rig_sends(r, "#3 c1 DELETE", "leaves");
}

static void one_that_fails_is_noted(CB_UNUSED void **state)
{
    struct cb_buf note = CB_BUF_NULL;
    cb_buf_printf(&note, "note %d node=0 number=77\n%c", ENGINE_NOTE_DELETE_IN_DOUBT, 0);
    delete_early();
    rig_sleep(r, 5); /* the rig's clock */
    rig_forget_trace(r);
    rig_result(r, 2, 3, 1, WIRE_NOT_FOUND);
    rig_deliver(r, r->last_seq, 3);
    rig_sends(r, (const char *)note.base, "DELETE");
    cb_buf_fini(&note);
}

static void it_waits_near_the_end_of_the_ttr(CB_UNUSED void **state)
{
    engine_set_early_delete(r->engine, true);
    reserve(5);
    wait_s(3);
    waits_for(0, "delete 77\r\n", "DELETE");
}

static void and_without_a_leader(CB_UNUSED void **state)
{
    engine_set_early_delete(r->engine, true);
    reserve(60);
    rig_closed(r, "not the leader", NULL);
    replies_at_once(0, "delete 77\r\n", "");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_command_that_changes_nothing_sends_nothing),
        TEST(a_recent_tube_travels_with_the_next_command),
        TEST(or_alone_after_a_moment),
        TEST(a_close_follows_it),
        TEST(a_read_of_tubes_follows_that_close),
        TEST(a_new_leader_gets_only_the_latest_tubes),
        TEST(a_tube_waits_again_after_a_minute),
        TEST(it_waits_while_the_cluster_is_short_of_memory),
        TEST(every_command_waits_without_a_leader),
        TEST(a_leader_that_is_behind_slows_the_clients),
        TEST(each_list_of_tubes_has_its_own_prediction),
        TEST(the_first_stats_job_has_the_times_of_now),
        TEST(a_later_one_goes_to_the_leader),
        TEST(so_does_one_whose_job_may_have_timed_out_in_transit),
        TEST(a_job_that_was_released_in_the_pipeline_is_not_held),
        TEST(a_read_follows_the_close_of_another_worker),
        TEST(a_delete_waits_by_default),
        TEST(an_early_delete_travels_with_the_next_reserve),
        TEST(a_read_takes_it_along_and_follows_it),
        TEST(it_goes_alone_after_a_moment),
        TEST(a_stop_and_a_restart_wait_for_it),
        TEST(one_that_fails_is_noted),
        TEST(it_waits_near_the_end_of_the_ttr),
        TEST(and_without_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
