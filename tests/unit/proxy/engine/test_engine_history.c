/* Proves what a proxy does when nodes go back in time: it ignores a leader with an older member
 * list, follows an older majority once its lease has expired, and lets no command, receipt or job
 * id of the lost history reach the new one. */
#include <stdio.h>

#include "common/version/cb_version.h"
#include "proxy/engine/engine_report.h"
#include "unit/proxy/engine/engine_rig.h"

#define TERM 6
#define INDEX 50
#define FENCE_MS (RIG_TIMEOUT_MS / 10 * 8)

static struct rig rig;
static struct rig *const r = &rig;

/* Returns a report with the members n1 to nN. */
static struct wire_leadership report(uint64_t term, uint32_t leader, uint64_t index, uint32_t n)
{
    struct wire_leadership m = {
        .term = term, .members_index = index, .n_members = n, .cluster = RIG_CLUSTER};
    snprintf(m.leader, sizeof m.leader, "n%u:1", leader + 1);
    for (uint32_t i = 0; i < n; i++) {
        snprintf(m.members[i], sizeof m.members[i], "n%u:1", i + 1);
    }
    return m;
}

static void tell(uint32_t node, struct wire_leadership m)
{
    rig_told_members(r, node, &m);
    rig_flush(r);
}

static bool is_attached(void)
{
    return engine_report(r->engine).is_attached;
}

static bool has_traced(const char *text)
{
    const struct cb_span all = cb_buf_span(&r->trace);
    return all.len > 0 && memmem(all.ptr, all.len, text, strlen(text)) != NULL;
}

static bool has_noted(enum engine_note note)
{
    char text[16];
    snprintf(text, sizeof text, "note %d ", note);
    return has_traced(text);
}

/* Refuses sessions until the proxy tries `node`. */
static void reach(uint32_t node)
{
    for (int i = 0; i < 1000 && !(r->is_open && r->node == node); i++) {
        if (r->is_open) {
            rig_closed(r, "not leader", NULL);
        }
        rig_sleep(r, 10);
    }
    assert_true(r->is_open && r->node == node);
    rig_flush(r);
}

static void prepare_attach(uint32_t node, uint64_t term, struct wire_attached numbers)
{
    reach(node);
    r->term = term;
    rig_attached(r, numbers.session, numbers.last_request, numbers.last_result);
    r->reply.attached.members_index = numbers.members_index;
    r->reply.attached.last_message = numbers.last_message;
    r->reply.attached.acked_result = numbers.acked_result;
    r->reply.attached.tag = numbers.tag;
}

static void attach(uint32_t node, uint64_t term, struct wire_attached numbers)
{
    prepare_attach(node, term, numbers);
    rig_deliver(r, 1, numbers.last_request);
    if (r->is_open) {
        rig_writable(r);
        rig_deliver(r, r->last_seq, numbers.last_request);
        rig_writable(r);
    }
}

static void pass_without_leader(unsigned ms)
{
    for (unsigned i = 0; i < ms; i += 100) {
        if (r->is_open) {
            rig_closed(r, "not leader", NULL);
        }
        rig_sleep(r, 100);
    }
}

/* Attaches as session 9 to n1. Client 0 holds job 77, from request 2 and result 1. */
static int start(CB_UNUSED void **state)
{
    rig_init(r);
    rig_flush(r);
    for (uint32_t i = 0; i < RIG_NODES; i++) {
        tell(i, report(TERM, 0, INDEX, 3));
    }
    attach(0, TERM, (struct wire_attached){.session = 9});
    rig_connect(r, 0);
    rig_write(r, 0, "reserve\r\n");
    rig_flush(r);
    rig_result(r, 1, 2, 1, WIRE_RESERVED);
    rig_deliver(r, r->last_seq, 2);
    rig_writable(r);
    rig_got(r, 0, "RESERVED 77 3\r\njob\r\n");
    rig_forget_trace(r);
    return 0;
}

static int finish(CB_UNUSED void **state)
{
    rig_fini(r);
    return 0;
}

static const struct wire_attached intact = {.session = 9, .last_request = 2, .last_result = 1};

/* ---- a minority was reset ---- */

static void a_higher_term_with_an_older_list_is_ignored(CB_UNUSED void **state)
{
    tell(1, report(TERM + 5, 1, 1, 2));
    rig_traced(r, "");
    rig_closed(r, "gone", NULL);
    attach(2, TERM + 1, intact);
    assert_true(is_attached());
    assert_false(r->clients[0].close_asked);
}

static void a_leader_with_an_older_list_gets_no_requests(CB_UNUSED void **state)
{
    rig_closed(r, "gone", NULL);
    attach(1, TERM + 5, (struct wire_attached){.session = 10, .members_index = 1});
    assert_false(is_attached());
    assert_true(has_noted(ENGINE_NOTE_OLDER_MEMBERS));
    tell(1, report(TERM + 5, 1, 1, 2));
    assert_false(r->clients[0].close_asked);

    pass_without_leader(60000);
    attach(1, TERM + 5, (struct wire_attached){.session = 10, .members_index = 1});
    assert_false(is_attached() || has_noted(ENGINE_NOTE_WENT_BACK));
}

static void a_remembered_list_counts_after_a_restart(CB_UNUSED void **state)
{
    const struct wire_leadership members = *engine_members(r->engine);
    rig_fini(r);
    rig_init_with(r, (struct engine_config){.cluster = RIG_CLUSTER, .members = &members});
    rig_flush(r);
    tell(0, report(TERM + 5, 0, 1, 1));
    attach(0, TERM + 5, (struct wire_attached){.session = 3, .members_index = 1});
    assert_false(is_attached());
    attach(1, TERM, (struct wire_attached){.session = 10, .members_index = INDEX});
    assert_true(is_attached());
}

static void a_new_proxy_starts_with_the_newest_list(CB_UNUSED void **state)
{
    rig_fini(r);
    rig_init_with(r, (struct engine_config){.cluster = RIG_CLUSTER, .is_cluster_fixed = true});
    rig_flush(r);
    tell(0, report(TERM + 5, 0, 1, 1));
    assert_false(r->is_open);
    tell(1, report(TERM, 2, INDEX, 3));
    assert_true(r->is_open && r->node == 2);
}

static void a_leader_is_left_when_a_newer_list_appears(CB_UNUSED void **state)
{
    tell(1, report(TERM, 0, INDEX + 10, 3)); /* the leader's own report is in flight */
    assert_true(is_attached());
    tell(2, report(TERM - 2, 2, INDEX + 10, 3));
    assert_false(is_attached());
}

/* ---- a majority was reset ---- */

static void reset_majority(uint64_t term, uint64_t index)
{
    if (r->is_open) {
        rig_closed(r, "gone", NULL);
    }
    tell(1, report(term, 1, index, 3));
    tell(2, report(term, 1, index, 3));
}

static void an_older_term_is_followed_after_the_lease(CB_UNUSED void **state)
{
    reset_majority(TERM - 2, INDEX);
    pass_without_leader(FENCE_MS - 3000);
    attach(1, TERM - 2, intact);
    assert_false(is_attached() || r->clients[0].close_asked || has_noted(ENGINE_NOTE_WENT_BACK));
    rig_write(r, 0, "delete 77\r\n");
    pass_without_leader(6000);
    assert_true(r->clients[0].close_asked && has_noted(ENGINE_NOTE_WENT_BACK));
    assert_true(has_traced("session=0 seen=0 random=6;")); /* it replaces the restored session */
    attach(1, TERM - 2, (struct wire_attached){.session = 10});
    assert_true(is_attached());
    assert_false(has_traced("DELETE"));
}

static void an_older_list_is_followed_after_the_lease(CB_UNUSED void **state)
{
    reset_majority(TERM + 1, INDEX - 10);
    pass_without_leader(FENCE_MS - 500);
    assert_int_equal(engine_members(r->engine)->members_index, INDEX);
    pass_without_leader(1000);
    assert_int_equal(engine_members(r->engine)->members_index, INDEX - 10);
    assert_true(has_noted(ENGINE_NOTE_WENT_BACK));
    attach(1, TERM + 1, (struct wire_attached){.session = 10, .members_index = INDEX - 10});
    assert_true(is_attached());
}

static void reports_of_closed_watches_make_no_majority(CB_UNUSED void **state)
{
    reset_majority(TERM - 2, INDEX);
    rig_unwatched(r, 2);
    pass_without_leader(60000);
    assert_false(has_noted(ENGINE_NOTE_WENT_BACK));
}

static void the_next_process_goes_back_too(CB_UNUSED void **state)
{
    rig_hand_over(r);
    rig_flush(r);
    reset_majority(TERM - 2, INDEX);
    pass_without_leader(FENCE_MS + 500);
    assert_true(has_noted(ENGINE_NOTE_HISTORY_LOST));
    attach(1, TERM - 2, (struct wire_attached){.session = 4});
    assert_true(is_attached());
}

static void an_equal_index_can_have_other_members(CB_UNUSED void **state)
{
    tell(1, report(TERM + 1, 3, INDEX, 4));
    assert_true(r->is_open);
    assert_string_equal(engine_node_address(r->engine, r->node), "n4:1");
}

/* The term has caught up, so only the session shows the reset. */
static void a_session_that_went_back_is_replaced(void **state)
{
    static const struct wire_attached earlier[] = {
        {.session = 8},
        {.session = 9, .last_request = 1, .last_result = 1},
        {.session = 9, .last_request = 2, .last_result = 0},
    };
    for (size_t i = 0; i < sizeof earlier / sizeof earlier[0]; i++) {
        rig_closed(r, "gone", NULL);
        attach(1, TERM, earlier[i]);
        assert_true(r->clients[0].close_asked && has_noted(ENGINE_NOTE_HISTORY_LOST));
        assert_false(has_noted(ENGINE_NOTE_BAD_MESSAGE));
        attach(1, TERM, (struct wire_attached){.session = 10});
        assert_true(is_attached());
        finish(state);
        start(state);
    }
}

static void a_proxy_that_went_back_takes_no_earlier_result(void **state)
{
    for (unsigned ahead = 0; ahead < 3; ahead++) {
        rig_write(r, 0, "put 0 0 1 1\r\nx\r\n");
        rig_flush(r);
        const struct wire_position received[] = {{1, r->last_seq}, {1, r->last_seq + 1}, {2, 2}};
        r->may_reject = ahead > 0;
        rig_closed(r, "reset", NULL);
        attach(0, TERM,
               (struct wire_attached){.session = 9,
                                      .last_request = 3,
                                      .last_result = 2,
                                      .last_message = received[ahead]});
        assert_int_equal(r->clients[0].close_asked, ahead > 0);
        assert_int_equal(is_attached(), ahead == 0);
        finish(state);
        start(state);
    }
}

/* Returns the tag of the put. */
static uint32_t send_put(unsigned after_ms)
{
    rig_sleep(r, after_ms);
    rig_write(r, 0, "put 0 0 1 1\r\nx\r\n");
    rig_flush(r);
    rig_writable(r);
    return r->last_tag;
}

/* Returns true if the session continues with a new leader that has applied one put. */
static bool survives_failover(uint32_t tag, uint64_t acked_result)
{
    rig_closed(r, "gone", NULL);
    attach(1, TERM + 1,
           (struct wire_attached){.session = 9,
                                  .last_request = 3,
                                  .last_result = 2,
                                  .acked_result = acked_result,
                                  .tag = tag});
    assert_int_equal(r->clients[0].close_asked, !is_attached());
    return is_attached();
}

static void a_new_leader_shows_that_another_put_had_this_number(void **state)
{
    uint32_t before_reset = send_put(10);
    finish(state);
    start(state);
    (void)send_put(11);
    r->may_reject = true;
    assert_false(survives_failover(before_reset, 1));
    attach(1, TERM + 1, (struct wire_attached){.session = 10});
    assert_true(is_attached());
}

static void a_proxy_does_not_wait_for_a_result_that_it_had_acknowledged(CB_UNUSED void **state)
{
    r->may_reject = true;
    assert_false(survives_failover(send_put(10), 2));
}

/* Its connections would have the numbers of new clients, but other tubes. */
static void a_session_from_after_the_snapshot_is_not_adopted(CB_UNUSED void **state)
{
    r->may_reject = true;
    rig_closed(r, "gone", NULL);
    attach(1, TERM + 1, (struct wire_attached){.session = 10, .last_request = 1, .tag = 1});
    assert_true(r->clients[0].close_asked && !is_attached());
    attach(1, TERM + 1, (struct wire_attached){.session = 11});
    assert_true(is_attached());
}

static void own_tags_cost_no_session(void **state)
{
    for (size_t logged = 0; logged < 3; logged++) {
        uint32_t tags[3] = {0};
        tags[1] = send_put(10);
        tags[2] = send_put(10);
        assert_int_not_equal(tags[1], tags[2]);
        rig_closed(r, "gone", NULL);
        attach(2, TERM, intact); /* both are resent in one message */
        assert_true(survives_failover(tags[logged], 1));
        assert_true(survives_failover(tags[logged], 1));
        finish(state);
        start(state);
    }
}

static void a_lower_feature_level_replaces_the_session_and_its_receipts(CB_UNUSED void **state)
{
    r->reply.has_levels = true;
    r->reply.levels.cluster = CB_VERSION_FEATURE_LEVEL + 1;
    rig_deliver(r, r->last_seq, 2);
    rig_write(r, 0, "put 0 0 1 1\r\nx\r\n");
    rig_flush(r);
    rig_result(r, 2, 3, 1, WIRE_INSERTED);
    r->reply.results[0].count = 1; /* the cluster waits for the receipt */
    rig_deliver(r, r->last_seq, 3);
    rig_got(r, 0, "INSERTED 77\r\n");
    rig_closed(r, "gone", NULL);
    prepare_attach(1, TERM,
                   (struct wire_attached){.session = 9, .last_request = 3, .last_result = 2});
    rig_deliver(r, 1, 3);
    assert_true(has_noted(ENGINE_NOTE_HISTORY_LOST));

    for (uint64_t session = 10; session <= 11; session++) { /* an expiry would repeat receipts */
        rig_flush(r);
        rig_closed(r, "gone", NULL);
        prepare_attach(1, TERM, (struct wire_attached){.session = session});
        rig_deliver(r, 1, 0);
        rig_writable(r);
        assert_true(is_attached());
    }
    assert_false(has_traced("PUT_RECEIVED"));
}

/* ---- nothing was reset ---- */

static void a_term_that_was_only_reported_costs_no_session(CB_UNUSED void **state)
{
    tell(2, report(TERM + 1, 2, INDEX, 3));
    pass_without_leader(FENCE_MS + 500);
    assert_false(has_noted(ENGINE_NOTE_WENT_BACK) || has_noted(ENGINE_NOTE_HISTORY_LOST));
    attach(0, TERM, intact);
    assert_true(is_attached());
}

static void a_new_term_gets_time_to_reach_the_majority(CB_UNUSED void **state)
{
    pass_without_leader(FENCE_MS + 500);
    tell(2, report(TERM + 1, 2, INDEX, 3));
    rig_sleep(r, 100);
    assert_int_equal(r->node, 2);
    attach(0, TERM, intact);
    assert_false(is_attached());
}

static void removing_a_moved_member_can_lower_the_index(CB_UNUSED void **state)
{
    tell(0, report(TERM, 0, INDEX - 1, 2));
    tell(1, report(TERM, 0, INDEX - 1, 2));
    for (int i = 0; i < 4; i++) {
        rig_sleep(r, 1000);
        rig_deliver(r, r->last_seq, 2);
        rig_writable(r);
    }
    assert_true(is_attached());
    assert_int_equal(engine_members(r->engine)->n_members, 2);
}

/* ---- late deletes ---- */

/* Returns true if the command of client 1 reaches the cluster. */
static bool is_sent(const char *command)
{
    rig_forget_trace(r);
    rig_write(r, 1, command);
    rig_flush(r);
    bool is_found = has_traced("DELETE");
    rig_deliver(r, r->last_seq, 0);
    rig_writable(r);
    return is_found;
}

static void go_back_and_reconnect(unsigned pause_ms)
{
    reset_majority(TERM - 2, INDEX);
    pass_without_leader(FENCE_MS + 500 + pause_ms);
    attach(1, TERM - 2, (struct wire_attached){.session = 10});
    rig_connect(r, 1);
}

static void a_late_delete_does_not_reach_the_new_history(CB_UNUSED void **state)
{
    rig_write(r, 0, "delete 5\r\n"); /* it gets no reply */
    go_back_and_reconnect(0);
    assert_false(is_sent("delete 77\r\ndelete 5\r\n"));
    rig_got(r, 1, "NOT_FOUND\r\nNOT_FOUND\r\n");
    assert_true(is_sent("delete 78\r\n"));
    assert_true(is_sent("delete 77\r\n"));
}

static void the_new_holder_deletes_a_guarded_job(CB_UNUSED void **state)
{
    go_back_and_reconnect(0);
    (void)is_sent("reserve\r\n");
    rig_result(r, 1, 2, 2, WIRE_RESERVED);
    rig_deliver(r, r->last_seq, 2);
    assert_true(is_sent("delete 77\r\n"));
}

static void another_namespace_does_not_use_up_a_guard(CB_UNUSED void **state)
{
    go_back_and_reconnect(0);
    rig_connect(r, 2);
    engine_client_confine(r->clients[2].engine_client,
                          &(struct bs_scope){.name = "shop", .may = BS_MAY_ALL});
    rig_write(r, 2, "delete 77\r\n");
    rig_write(r, 1, "delete 77\r\n");
    rig_got(r, 1, "NOT_FOUND\r\n");
}

static void the_guard_ends_after_an_hour(CB_UNUSED void **state)
{
    go_back_and_reconnect(3600 * 1000);
    assert_true(is_sent("delete 77\r\n"));
}

static void an_expired_session_guards_nothing(CB_UNUSED void **state)
{
    pass_without_leader(FENCE_MS + 500);
    attach(0, TERM, (struct wire_attached){.session = 10});
    rig_connect(r, 1);
    assert_true(is_sent("delete 77\r\n"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, finish)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_higher_term_with_an_older_list_is_ignored),
        TEST(a_leader_with_an_older_list_gets_no_requests),
        TEST(a_remembered_list_counts_after_a_restart),
        TEST(a_new_proxy_starts_with_the_newest_list),
        TEST(a_leader_is_left_when_a_newer_list_appears),
        TEST(an_older_term_is_followed_after_the_lease),
        TEST(an_older_list_is_followed_after_the_lease),
        TEST(reports_of_closed_watches_make_no_majority),
        TEST(the_next_process_goes_back_too),
        TEST(an_equal_index_can_have_other_members),
        TEST(a_session_that_went_back_is_replaced),
        TEST(a_proxy_that_went_back_takes_no_earlier_result),
        TEST(a_new_leader_shows_that_another_put_had_this_number),
        TEST(a_proxy_does_not_wait_for_a_result_that_it_had_acknowledged),
        TEST(own_tags_cost_no_session),
        TEST(a_session_from_after_the_snapshot_is_not_adopted),
        TEST(a_lower_feature_level_replaces_the_session_and_its_receipts),
        TEST(a_term_that_was_only_reported_costs_no_session),
        TEST(a_new_term_gets_time_to_reach_the_majority),
        TEST(removing_a_moved_member_can_lower_the_index),
        TEST(a_late_delete_does_not_reach_the_new_history),
        TEST(the_new_holder_deletes_a_guarded_job),
        TEST(another_namespace_does_not_use_up_a_guard),
        TEST(the_guard_ends_after_an_hour),
        TEST(an_expired_session_guards_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
