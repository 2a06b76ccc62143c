/* Proves when a follower delays its acknowledgements, and that a leader names the member whose
 * database slows the cluster. The simulator's grid scores the effect on clients. */
#include "common/base/cb_math.h"
#include "node/core/core_internal.h"
#include "unit/node/core/core_rig.h"

#define MS CB_NS_PER_MS
#define NOW (100 * CB_NS_PER_S)

/* A commit of 8,000 changes takes 8 s, so a job is delayed by 8 ms. */
static const struct pace_follower slow = {.commit_ns = 8000 * MS,
                                          .changes_max = 8000,
                                          .overdraft = 7000,
                                          .acked_ns = NOW,
                                          .may_delay = true};

static uint64_t delay_ms(struct pace_follower f, struct replica_ack ack)
{
    uint64_t due_ns = pace_ack_ns(&f, &ack, NOW);
    return due_ns == PACE_NEVER ? PACE_NEVER : cb_excess(due_ns, NOW) / MS;
}

static void changed_jobs_are_delayed_up_to_a_limit(void **state)
{
    (void)state;
    struct replica_ack ack = {.is_awaited = true, .bytes = 4 * CB_MIB};
    assert_int_equal(delay_ms(slow, ack), 0);
    ack.weight = 100;
    assert_int_equal(delay_ms(slow, ack), 800);
    ack.weight = 4000;
    assert_int_equal(delay_ms(slow, ack), REPLICA_ACK_DELAY_MAX_MS);
    ack.age_ms = 500;
    assert_int_equal(delay_ms(slow, ack), REPLICA_ACK_DELAY_MAX_MS - 500);
    ack.is_awaited = false;
    assert_int_equal(delay_ms(slow, ack), 0);
}

static void the_overdraft_is_spread_over_several_commits(void **state)
{
    (void)state;
    struct pace_follower f = slow;
    const struct replica_ack ack = {.bytes = 1000};
    f.excess = 1;
    assert_int_equal(delay_ms(f, ack), 8000);
    f.excess = f.overdraft;
    assert_int_equal(delay_ms(f, ack), 8000);
    f.excess++;
    assert_int_equal(delay_ms(f, ack), PACE_NEVER);
}

static void nothing_is_delayed_unless_leaders_extend_ttrs(void **state)
{
    (void)state;
    struct pace_follower f = slow;
    const struct replica_ack ack = {.is_awaited = true, .weight = 100};
    f.may_delay = false;
    assert_int_equal(delay_ms(f, ack), 0);
    f.excess = 1;
    assert_int_equal(delay_ms(f, ack), PACE_NEVER);
}

static int init(void **state)
{
    static struct core_rig r;
    core_rig_init_disk(&r);
    r.n_others = 2;
    r.free_space = 1000 * CB_MIB;
    core_rig_boot(&r);
    core_rig_open_session(&r);
    *state = &r;
    return 0;
}

static int fini(void **state)
{
    core_rig_fini(*state);
    return 0;
}

static uint64_t weigh(struct core_rig *r, struct cb_command command)
{
    command.conn = 1;
    const struct jsm_item item = {
        .kind = JSM_ITEM_REQUEST, .session = 1, .number = 99, .command = command};
    return r->events.weigh(r->events.data, core_rig_entry(r, &item, 1));
}

static uint64_t weigh_delete(struct core_rig *r, uint64_t id)
{
    return weigh(r, (struct cb_command){.op = CB_OP_DELETE, .id = id});
}

/* Job 1 is in a commit that has run for 10 s, and job 2 is only in memory. */
static void begin_slow_commit(struct core_rig *r)
{
    core_rig_put(r, 10);
    core_rig_advance(r, CB_NS_PER_S);
    core_turn(r->core);
    assert_true(core_rig_is_committing(r));
    core_rig_put(r, 10);
    core_rig_advance(r, 10 * CB_NS_PER_S);
}

static void only_stored_jobs_count_and_only_behind_a_commit(void **state)
{
    struct core_rig *r = *state;
    begin_slow_commit(r);
    assert_int_equal(weigh_delete(r, 1), 0);
    r->replica.deferred_bytes = 1;
    assert_int_equal(weigh_delete(r, 1), 1);
    assert_int_equal(weigh_delete(r, 2), 0);
    assert_int_equal(weigh_delete(r, 3), 0);
    assert_int_equal(r->events.weigh(r->events.data, cb_span_str("no entry")), 0);
}

static void the_overdraft_has_a_limit(void **state)
{
    struct core_rig *r = *state;
    const struct budget_memory *memory = core_memory_budget(r->core);
    const struct replica_ack ack = {.is_awaited = true};
    r->replica.deferred_bytes = memory->deferred + memory->overdraft;
    assert_true(r->events.may_ack(r->events.data, &ack));
    r->replica.deferred_bytes++;
    assert_false(r->events.may_ack(r->events.data, &ack));
}

static void a_delay_sets_a_timer_and_is_reported(void **state)
{
    struct core_rig *r = *state;
    struct replica_ack ack = {.is_awaited = true, .weight = 1000000};
    begin_slow_commit(r);
    assert_true(
        r->events.may_ack(r->events.data, &(struct replica_ack){0})); /* delays start here */
    r->replica.deferred_bytes = 1;
    const struct replica_ack light = {.is_awaited = true, .weight = 50};
    assert_false(r->events.may_ack(r->events.data, &light));
    r->replica.deferred_bytes = 0;
    core_before_sleep(r->core);
    assert_int_equal(r->replica.load, REPLICA_KEEPS_UP);
    core_rig_advance(r, 100 * MS);
    assert_true(r->events.may_ack(r->events.data, &light));
    r->replica.deferred_bytes = 1;
    assert_false(r->events.may_ack(r->events.data, &ack));
    assert_int_equal(r->timers[CORE_TIMER_PACE], r->mono_ns + REPLICA_ACK_DELAY_MAX_MS * MS);
    core_before_sleep(r->core);
    assert_int_equal(r->replica.load, REPLICA_DELAYS_ENTRIES);
    r->replica.deferred_bytes = 0;
    core_rig_advance(r, 2 * CB_NS_PER_S);
    core_before_sleep(r->core);
    assert_int_equal(r->replica.load, REPLICA_KEEPS_UP);
}

static void followers_that_only_delay_entries_leave_capacity_for_background_work(void **state)
{
    struct core_rig *r = *state;
    core_rig_role(r, REPLICA_LEADER);
    uint64_t capacity = core_pace_background_capacity(r->core);
    assert_true(capacity > 0);
    r->replica.quorum_load = REPLICA_DELAYS_ENTRIES;
    assert_int_equal(core_pace_background_capacity(r->core), capacity);
    r->replica.quorum_load = REPLICA_SATURATED;
    assert_int_equal(core_pace_background_capacity(r->core), 0);
}

static void request(struct core_rig *r, struct cb_command command)
{
    command.conn = 1;
    const struct jsm_item item = {
        .kind = JSM_ITEM_REQUEST, .session = 1, .number = ++r->requests, .command = command};
    core_rig_apply(r, core_rig_entry(r, &item, 1), true);
}

static void only_a_touch_of_a_short_ttr_is_reported(void **state)
{
    struct core_rig *r = *state;
    for (uint64_t id = 1; id <= 2; id++) {
        uint32_t ttr = id == 1 ? 10 : 9;
        request(r, (struct cb_command){.op = CB_OP_PUT, .ttr = ttr, .body = cb_span_str("x")});
        request(r, (struct cb_command){.op = CB_OP_RESERVE_JOB, .id = id});
        assert_false(core_rig_word(r).has_short_touches);
        request(r, (struct cb_command){.op = CB_OP_TOUCH, .id = id});
    }
    assert_true(core_rig_word(r).has_short_touches);
    r->mono_ns += 30 * CB_NS_PER_S;
    assert_false(core_rig_word(r).has_short_touches);
}

/* A follower's own state lacks the jobs that were put within its backlog. */
static void the_leaders_report_of_short_touches_ends_the_delays(void **state)
{
    struct core_rig *r = *state;
    const struct replica_ack ack = {.is_awaited = true, .weight = 1000000};
    begin_slow_commit(r);
    core_rig_role(r, REPLICA_FOLLOWER);
    assert_true(r->events.may_ack(r->events.data, &(struct replica_ack){0}));
    core_heard(r->core, 3, &(struct core_word){.has_short_touches = true}, 0);
    assert_false(r->events.may_ack(r->events.data, &ack));
    core_heard(r->core, 1, &(struct core_word){.has_short_touches = true}, 0);
    assert_true(r->events.may_ack(r->events.data, &ack));
    core_heard(r->core, 1, &(struct core_word){0}, 0);
    assert_false(r->events.may_ack(r->events.data, &ack));
}

static void run(struct core_rig *r, unsigned ms)
{
    for (unsigned i = 0; i < ms / 100; i++) {
        core_rig_advance(r, 100 * MS);
        core_turn(r->core);
    }
}

/* The new leader's first entry never commits. */
static void a_leader_names_the_follower_that_sets_the_pace(void **state)
{
    struct core_rig *r = *state;
    core_rig_role(r, REPLICA_LEADER);
    r->replica.match[0] = 70;
    r->replica.match[2] = 90;
    r->replica.is_busy_of[0] = r->replica.is_busy_of[2] = true;
    run(r, 3000);
    assert_int_equal(core_slow_database(r->core), 0);
    assert_int_equal(core_pace_ttr_extension_ms(r->core), 0);
    r->replica.quorum_load = REPLICA_DELAYS_ENTRIES;
    run(r, 200);
    assert_in_range(core_pace_ttr_extension_ms(r->core), 2 * 1000, 2 * 3200);
    assert_int_equal(core_slow_database(r->core), 3);
    assert_true(core_rig_reports(r, "n3"));
    r->replica.quorum_load = REPLICA_KEEPS_UP;
    run(r, 6000);
    assert_int_equal(core_slow_database(r->core), 0);
    r->replica.is_over_limit = true;
    run(r, 200);
    assert_int_equal(core_slow_database(r->core), RIG_SELF);
}

static void an_extension_of_ttrs_ends_with_the_slowness(void **state)
{
    struct core_rig *r = *state;
    core_rig_role(r, REPLICA_LEADER);
    r->replica.is_over_limit = true;
    run(r, 15000);
    uint32_t extension_ms = core_pace_ttr_extension_ms(r->core);
    assert_in_range(extension_ms, 2 * 14000, 2 * 15000);
    r->replica.is_over_limit = false;
    run(r, 4900);
    assert_int_equal(core_pace_ttr_extension_ms(r->core), extension_ms);
    run(r, 100);
    assert_int_equal(core_pace_ttr_extension_ms(r->core), 0);

    /* A new term forgets the command that has waited so long. */
    core_rig_role(r, REPLICA_FOLLOWER);
    core_rig_role(r, REPLICA_LEADER);
    r->replica.is_over_limit = true;
    run(r, 1000);
    assert_in_range(core_pace_ttr_extension_ms(r->core), 1, 2 * 1000);
}

static void a_handover_waits_for_a_busy_successor(void **state)
{
    struct core_rig *r = *state;
    core_rig_role(r, REPLICA_LEADER);
    r->replica.match[2] = 80;
    r->replica.last_index = 90;
    run(r, 200);
    assert_int_equal(core_ack_delay_max_ms(r->core), 0);
    r->replica.is_busy_of[2] = true;
    assert_true(core_hand_over(r->core, HANDOVER_STOP, 3));
    assert_int_equal(core_ack_delay_max_ms(r->core), REPLICA_ACK_DELAY_MAX_MS);
    run(r, REPLICA_ACK_DELAY_MAX_MS);
    r->replica.match[2] = 90;
    run(r, 100);
    assert_int_equal(r->replica.transfers, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, init, fini)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changed_jobs_are_delayed_up_to_a_limit),
        cmocka_unit_test(the_overdraft_is_spread_over_several_commits),
        cmocka_unit_test(nothing_is_delayed_unless_leaders_extend_ttrs),
        TEST(only_stored_jobs_count_and_only_behind_a_commit),
        TEST(the_overdraft_has_a_limit),
        TEST(a_delay_sets_a_timer_and_is_reported),
        TEST(followers_that_only_delay_entries_leave_capacity_for_background_work),
        TEST(only_a_touch_of_a_short_ttr_is_reported),
        TEST(the_leaders_report_of_short_touches_ends_the_delays),
        TEST(a_leader_names_the_follower_that_sets_the_pace),
        TEST(an_extension_of_ttrs_ends_with_the_slowness),
        TEST(a_handover_waits_for_a_busy_successor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
