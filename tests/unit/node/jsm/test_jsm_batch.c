/* A last job waits for the other jobs of its group as docs/reference/groups.md specifies, also when
 * the machine is reloaded from its records after every line. A body is [GROUP] or [GROUP,true]. */
#include "node/jsm/jsm_activity.h"
#include "node/jsm/jsm_group.h"
#include "unit/node/jsm/policy_rig.h"

#define GROUPED KEY(GROUP) = TEXT("0")
#define BATCHES GROUPED, KEY(GROUP_LAST) = TEXT("1")
#define PUT "d1> put 5 0 60 [1]\n"
#define PUT_LAST "d1> put 0 0 60 [1,true]\n"
#define GETS(id) "c1> reserve-with-timeout 0 => RESERVED " #id " [1]\n"
#define GETS_LAST(id) "c1> reserve-with-timeout 0 => RESERVED " #id " [1,true]\n"
#define GETS_NONE "c1> reserve-with-timeout 0 => TIMED_OUT\n"

static struct jsm_group_view batch_of(struct jsm_script *s)
{
    struct jsm_group_view v;
    assert_true(jsm_read_group(jsm_script_machine(s), 0, cb_span_str("1"), &v));
    return v;
}

static void redrive(struct jsm_script *s, uint64_t id)
{
    const struct cb_command c = {.op = CB_OP_REDRIVE, .id = id, .tube = cb_span_str("failed")};
    (void)operate(s, c);
}

static bool append_id(void *digits, const struct jsm_job_view *job)
{
    *(uint64_t *)digits = *(uint64_t *)digits * 10 + job->id;
    return true;
}

/* clang-format off */

static void a_job_in_any_state_holds_it(void **state)
{
    finish(start_with(state, POLICY(BATCHES),
        PUT PUT_LAST GETS(1) GETS_NONE "tube default ready=1; head c1 ready 2\n"
        "c1> release 1 5 3\n" GETS_NONE "+3\n" GETS(1) "c1> bury 1 5\n" GETS_NONE
        "c2> reserve; c2< -\n"),
        "c1> delete 1; c2< RESERVED 2 [1,true]");
}

static void only_true_and_a_group_make_a_last_job(void **state)
{
    finish(start_with(state, POLICY(BATCHES),
        PUT "d1> put 0 0 60 [1,1]\n" "d1> put 1 0 60 [1,\"true\"]\n"
        "d1> put 2 0 60 [null,true]\n"),
        "c1> reserve => RESERVED 2 [1,1]\n" "c1> reserve => RESERVED 3 [1,\"true\"]\n"
        "c1> reserve => RESERVED 4 [null,true]\n");
}

static void a_new_job_holds_it_again_unless_it_is_reserved(void **state)
{
    finish(start_with(state, POLICY(BATCHES), PUT_LAST PUT GETS(2) "c1> delete 2\n" GETS_LAST(1)),
        PUT "job 1 state=reserved\n" "c1> release 1 0 0\n" GETS(3) GETS_NONE "c1> delete 3\n"
        GETS_LAST(1));
}

static void last_jobs_do_not_hold_each_other_but_keep_the_limit(void **state)
{
    finish(start_with(state, POLICY(BATCHES, KEY(GROUP_CONCURRENCY) = N(2)),
        PUT PUT_LAST PUT_LAST PUT_LAST "c1> delete 1\n"),
        GETS_LAST(2) GETS_LAST(3) GETS_NONE "c1> bury 2 0\n" GETS_LAST(4));
}

static void no_kick_frees_it_but_reserve_job_takes_it(void **state)
{
    finish(start_with(state, POLICY(BATCHES),
        "steps 1\n" "d1> put 5 9 60 [1]\n" "d1> put 0 9 60 [1,true]\n" "d1> put 5 9 60 [1]\n"
        "d1> put 5 9 60 [1]\n" "c1> kick 9 => KICKED 4\n" "tick; tick; tick; tick\n"),
        GETS(1) GETS(3) GETS(4) GETS_NONE "c1> reserve-job 2 => RESERVED 2 [1,true]\n"
        "c1> bury 2 0\n" "c1> kick-job 2\n" GETS_NONE "c1> close\n" "tick; tick; tick; tick\n"
        "c2> reserve => RESERVED 1 [1]");
}

static void a_dead_letter_frees_it_and_a_redrive_holds_it(void **state)
{
    struct jsm_script *s = start_with(state,
        POLICY(BATCHES, KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("failed")),
        PUT PUT_LAST GETS(1) "c1> release 1 5 0\n" GETS_LAST(2) "c1> release 2 0 0\n"
        "tube failed ready=2");
    redrive(s, 1);
    redrive(s, 2);
    finish(s, GETS(1) GETS_NONE "c1> delete 1\n" GETS_LAST(2));
}

static void it_outlasts_expire_and_waits_from_when_it_is_freed(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(BATCHES, KEY(EXPIRE) = N(10)),
        PUT_LAST "d1> put 5 90 60 [1]\n" "+50\n");
    assert_int_equal(expire(s), 0);
    assert_int_equal(jsm_read_longest_wait_ns(jsm_script_machine(s), 0, 0), 0);
    assert_int_equal(jsm_read_oldest_age_ns(jsm_script_machine(s), 0), JSM_NEVER);
    jsm_script_run(s, "+50");
    assert_int_equal(expire(s), 1);
    assert_int_equal(jsm_read_longest_wait_ns(jsm_script_machine(s), 0, CB_NS_PER_S), CB_NS_PER_S);
    assert_int_equal(jsm_read_oldest_age_ns(jsm_script_machine(s), 0), 0);
    jsm_script_run(s, "+50");
    assert_int_equal(expire(s), 0);
    finish(s, GETS_LAST(1));
}

static void only_buried_jobs_block_it(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(BATCHES),
        PUT PUT PUT_LAST GETS(1) GETS(2) "c1> bury 2 5; +4");
    assert_true(batch_of(s).blocker == 0 && batch_of(s).held_last == 1);
    assert_false(batch_of(s).is_throttled);
    jsm_script_run(s, "c1> delete 1");
    assert_true(batch_of(s).blocker == 2 && batch_of(s).blocked_ns == 4 * CB_NS_PER_S);
    jsm_script_run(s, "c1> kick 1");
    assert_int_equal(batch_of(s).blocker, 0);
    assert_int_equal(jsm_read_groups(jsm_script_machine(s), 0).held_last, 1);
    jsm_script_destroy(s);
}

static void held_jobs_are_listed_last(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(BATCHES),
        PUT_LAST PUT "d1> put 1 0 60 [2,true]\n" "d1> put 9 0 60 x\n");
    uint64_t all = 0, group = 0;
    struct jsm_listing l = {.tube = cb_span_str("default"), .states = JSM_STATES_ALL, .steps = 99,
                            .order = JSM_ORDER_PRIORITY, .visit = append_id, .data = &all};
    assert_int_equal(jsm_list(jsm_script_machine(s), &l), 0);
    l.data = &group;
    assert_int_equal(jsm_list_group(jsm_script_machine(s), &l, cb_span_str("1")), 0);
    assert_true(all == 3241 && group == 21);
    jsm_script_destroy(s);
}

/* With a place in the order, it would hold up the job that it waits for. */
static void the_mark_outlasts_the_key_even_under_ordered(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(BATCHES), PUT_LAST PUT);
    set(s, POLICY(GROUPED, KEY(ORDERED) = N(1)));
    jsm_script_run(s, PUT_LAST GETS(2) "c1> delete 2\n" GETS_LAST(3));
    set(s, POLICY(KEY(MAX_JOBS) = N(9)));
    finish(s, GETS_NONE "c1> delete 3\n" GETS_LAST(1));
}

/* clang-format on */

static void no_job_of_a_batch_leaves_its_tube(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(BATCHES), PUT "d1> put 5 0 60 x\n");
    struct cb_command move = {.op = CB_OP_JOB_MOVE,
                              .id = 1,
                              .tube = cb_span_str("default"),
                              .note = cb_span_str("other"),
                              .count = JSM_STATES_ALL};
    assert_int_equal(operate(s, move).count, CB_MOVE_ORDERED);
    jsm_script_run(s, PUT_LAST);
    set(s, POLICY(GROUPED));
    assert_int_equal(operate(s, move).count, CB_MOVE_ORDERED);
    move.id = 2;
    assert_int_equal(operate(s, move).code, CB_REPLY_DONE);
    jsm_script_destroy(s);
}

static void conflicts_and_lower_feature_levels_are_refused(void **state)
{
    struct jsm_script *s = jsm_script_create(*state != NULL);
    jsm_script_run(s, "level 10");
    set(s, POLICY(GROUPED));
    assert_int_equal(set_at(s, 1, POLICY(BATCHES)), CB_REPLY_REFUSED);
    jsm_script_run(s, "level 11");
    assert_int_equal(set_at(s, 1, POLICY(BATCHES, KEY(ORDERED) = N(1))), CB_REPLY_REFUSED);
    assert_int_equal(set_at(s, 1, POLICY(BATCHES, KEY(UNIQUE) = N(1))), CB_REPLY_REFUSED);
    set_two(s, POLICY_OF("*", KEY(UNIQUE) = N(1)), POLICY(BATCHES, KEY(UNIQUE) = N(0)));
    jsm_script_destroy(s);
}

#define TWICE(test)                                                                                \
    cmocka_unit_test(test),                                                                        \
    {                                                                                              \
#test " with reload", test, NULL, NULL, &reloads                                           \
    }

int main(void)
{
    static bool reloads = true;
    const struct CMUnitTest tests[] = {
        TWICE(a_job_in_any_state_holds_it),
        TWICE(only_true_and_a_group_make_a_last_job),
        TWICE(a_new_job_holds_it_again_unless_it_is_reserved),
        TWICE(last_jobs_do_not_hold_each_other_but_keep_the_limit),
        TWICE(no_kick_frees_it_but_reserve_job_takes_it),
        TWICE(a_dead_letter_frees_it_and_a_redrive_holds_it),
        cmocka_unit_test(it_outlasts_expire_and_waits_from_when_it_is_freed),
        TWICE(only_buried_jobs_block_it),
        TWICE(held_jobs_are_listed_last),
        TWICE(the_mark_outlasts_the_key_even_under_ordered),
        cmocka_unit_test(no_job_of_a_batch_leaves_its_tube),
        cmocka_unit_test(conflicts_and_lower_feature_levels_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
