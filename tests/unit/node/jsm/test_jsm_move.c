/* Proves each rule of a move, and the rules of edits that begin at its feature level. Each test
 * runs with and without a restart after every line. */
#include "unit/node/jsm/policy_rig.h"

#include "node/jsm/jsm_activity.h"
#include "node/jsm/jsm_event.h"

#define ORDERED KEY(GROUP) = TEXT("0"), KEY(ORDERED) = N(1)
#define UPDATES KEY(UNIQUE) = TEXT("0"), KEY(ON_DUPLICATE) = N(1)

/* Returns an operator's move of a job of `default`, as that job is now. */
static struct cb_command seen(struct jsm_script *s, uint64_t id, const char *to)
{
    return (struct cb_command){.op = CB_OP_JOB_MOVE,
                               .id = id,
                               .tube = cb_span_str("default"),
                               .count = JSM_STATES_ALL | CB_SEEN_RESERVES,
                               .reserves = job_of(s, id).reserves,
                               .kicks = job_of(s, id).kicks,
                               .note = cb_span_str(to)};
}

static void transfer(struct jsm_script *s, uint64_t id, const char *to)
{
    (void)operate(s, seen(s, id, to));
    assert_true(cb_span_eq(job_of(s, id).tube, cb_span_str(to)));
}

/* A restart loses the reply. */
static void expect_refusal(struct jsm_script *s, struct cb_command c, enum cb_move_refusal why)
{
    const struct jsm_job_view before = job_of(s, c.id);
    const struct cb_reply reply = operate(s, c);
    assert_true(reply.code == 0 || (reply.code == CB_REPLY_REFUSED && reply.count == why));
    assert_false(cb_span_eq(job_of(s, c.id).tube, c.note));
    assert_int_equal(job_of(s, c.id).state, before.state);
}

static void expire_all(struct jsm_script *s)
{
    for (uint64_t id = 1; id < jsm_read_next_id(jsm_script_machine(s)); id++) {
        jsm_script_apply(s, &(struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB, .number = id}, 1);
    }
}

static uint64_t oldest_s(struct jsm_script *s, const char *tube)
{
    struct jsm_tube_view t;
    assert_true(jsm_read_tube(jsm_script_machine(s), cb_span_str(tube), &t));
    return jsm_read_oldest_age_ns(jsm_script_machine(s), t.place) / CB_NS_PER_S;
}

static void a_move_is_no_reservation(void **state)
{
    finish(start_with(state, POLICY(KEY(MAX_ATTEMPTS) = N(1), KEY(RATE) = PAIR(1, 3600)),
                      "c1> put 5 60 9 a; +1\n"
                      "c1> move 1 3 - => MOVED; job 1 state=delayed pri=3; due 59\n"
                      "c1> move 1 - 90 => MOVED; job 1 pri=3 delay=90; due 90\n"
                      "c1> move 1 - - => MOVED; due 90\n"
                      "c1> move 1 - 0; job 1 state=ready; c1> move 1 - 5; job 1 state=delayed\n"),
           "c2> reserve; c1> move 1 - 0; c2< RESERVED 1 a; job 1 reserves=1 releases=0 kicks=0");
}

static void a_move_takes_no_turn(void **state)
{
    finish(
        start_with(state, POLICY(KEY(GROUP) = TEXT("0")), "c1> put 5 0 9 [1]; c1> put 5 0 9 [2]"),
        "c1> move 1 6 -; c1> move 1 5 -\n c1> reserve => RESERVED 1 [1]");
}

static void a_retrying_job_stays_retrying(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(KEY(MAX_ATTEMPTS) = N(2)),
                                      "c1> put 5 0 9 a; c1> reserve; c1> release 1 5 9\n"
                                      "c1> move 1 4 60 => MOVED");
    transfer(s, 1, "other");
    assert_int_equal(job_of(s, 1).condition, CB_CONDITION_RETRYING);
    assert_int_equal(job_of(s, 1).attempts, 1);
    finish(s, "job 1 state=delayed reserves=1 releases=1 kicks=0; due 60");
}

static void only_waiting_jobs_move(void **state)
{
    struct jsm_script *s =
        start_with(state, POLICY_OF("*", KEY(MAX_JOBS) = N(9)), "c1> put 5 0 9 a; c1> put 5 0 9 b");
    set(s, POLICY(KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")));
    jsm_script_run(s, "c1> put 5 0 9 c; c1> reserve; c1> reserve; c1> reserve\n"
                      "c1> bury 2 5; c1> release 3 5 0\n"
                      "c1> move 1 0 9 => NOT_FOUND; c1> move 2 0 9 => NOT_FOUND\n"
                      "c1> move 3 0 9 => NOT_FOUND; c1> move 4 0 9 => NOT_FOUND");
    expect_refusal(s, seen(s, 1, "other"), CB_MOVE_CHANGED);
    expect_refusal(s, seen(s, 2, "other"), CB_MOVE_CHANGED);
    finish(s, "job 1 state=reserved pri=5; job 2 state=buried pri=5; job 3 state=ready pri=5");
}

static void a_job_waits_for_its_lost_worker(void **state)
{
    finish(start_with(state, POLICY(ORDERED), "c1> put 5 0 9 [1]; c1> reserve; c1> drop"),
           "c2> move 1 - 0 => NOT_FOUND; +9; job 1 state=ready\n"
           "c2> move 1 - 60 => MOVED\n c2> move 1 - 0 => MOVED");
}

static void a_namespace_hides_other_jobs(void **state)
{
    finish(start_with(state, POLICY(KEY(MAX_JOBS) = N(9)),
                      "c1> put 5 0 9 a; c1> use n/a; c1> put 5 0 9 b"),
           "c1> move-in 1 4 - n => NOT_FOUND; c1> move-in 2 4 - n => MOVED; job 1 pri=5");
}

static void a_new_time_or_tube_restarts_expire(void **state)
{
    struct jsm_script *s =
        start_with(state, POLICY_OF("*", KEY(EXPIRE) = N(5)),
                   "c1> put 5 0 9 a; c1> put 5 900 9 b; c1> put 5 0 9 c\n"
                   "c1> put 5 7 9 d; c1> put 5 0 9 e; c1> put 5 0 9 f; +4\n"
                   "c1> move 1 - 3; c1> move 2 - 0; c1> move 5 4 -; c1> move 6 4 0");
    transfer(s, 3, "other");
    transfer(s, 4, "other");
    const char *const steps[] = {"+1", "job 5 -; job 6 -; +3",
                                 "job 2 state=ready; job 3 state=ready; +1", "job 2 -; job 3 -; +2",
                                 "job 1 state=ready; job 4 state=ready; +1"};
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        jsm_script_run(s, steps[i]);
        expire_all(s);
    }
    finish(s, "job 1 -; job 4 -");
}

static void a_new_time_or_tube_restarts_the_age(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(KEY(MAX_JOBS) = N(9)),
                                      "c1> put 5 900 9 a; +100; c1> move 1 - 2\n +5");
    assert_int_equal(oldest_s(s, "default"), 3);
    jsm_script_run(s, "c1> move 1 4 0\n +1");
    assert_int_equal(oldest_s(s, "default"), 4);
    transfer(s, 1, "other");
    jsm_script_run(s, "+2; job 1 age=108");
    assert_int_equal(oldest_s(s, "other"), 2);
    jsm_script_destroy(s);
}

static void expect_wait(struct jsm_script *s, const char *tube, uint64_t seconds)
{
    struct jsm_tube_view t;
    assert_true(jsm_read_tube(jsm_script_machine(s), cb_span_str(tube), &t));
    uint64_t wait_ns = jsm_read_longest_wait_ns(jsm_script_machine(s), t.place, 0);
    assert_in_range(wait_ns, (seconds - 1) * CB_NS_PER_S, seconds * CB_NS_PER_S);
}

static void a_new_time_or_tube_restarts_the_wait(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(KEY(MAX_JOBS) = N(9)),
                                      "c1> put 5 900 9 a; +100\n c1> move 1 - 0; +20");
    expect_wait(s, "default", 20);
    jsm_script_run(s, "c1> move 1 3 -; +10");
    expect_wait(s, "default", 30);
    transfer(s, 1, "other");
    jsm_script_run(s, "+5");
    expect_wait(s, "other", 5);
    jsm_script_destroy(s);
}

static void a_job_keeps_its_place_in_an_ordered_group(void **state)
{
    struct jsm_script *s =
        start_with(state, POLICY(ORDERED),
                   "c1> put 5 0 9 [1]; c1> put 5 0 9 [1,2]; c1> put 5 60 9 [1,3]\n"
                   "c1> put 5 0 9 none; c1> move 1 - 5; c1> move 2 0 -");
    expect_refusal(s, seen(s, 2, "other"), CB_MOVE_ORDERED);
    expect_refusal(s, seen(s, 3, "other"), CB_MOVE_ORDERED);
    transfer(s, 4, "other");
    finish(s, "c1> reserve-with-timeout 0 => TIMED_OUT; +5; c1> reserve => RESERVED 1 [1]");
}

static void a_job_keeps_its_key_and_group_and_gains_none(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(KEY(MAX_JOBS) = N(9)), "c1> put 5 0 9 [1]");
    set(s, POLICY_OF("*", KEY(UNIQUE) = TEXT("0"), KEY(GROUP) = TEXT("0")));
    jsm_script_run(s, "c1> put 5 0 9 [2]");
    transfer(s, 1, "other");
    transfer(s, 2, "other");
    assert_int_equal(job_of(s, 1).extras.group.len, 0);
    assert_true(cb_span_eq(job_of(s, 2).extras.group, cb_span_str("2")));
    finish(s, "c1> use other; c1> put 5 0 9 [1] => INSERTED 3; c1> put 5 0 9 [2] => INSERTED 2");
}

static void no_move_deletes_a_job_or_meets_a_cap(void **state)
{
    struct jsm_script *s = start_with(state, POLICY_OF("*", UPDATES, KEY(MAX_JOBS) = N(1)),
                                      "c1> put 5 0 9 [1,1]; c1> use other; c1> put 5 9 9 [1,2]");
    expect_refusal(s, seen(s, 1, "other"), CB_MOVE_KEY_WAITS);
    set(s, POLICY_OF("*", KEY(UNIQUE) = TEXT("0"), KEY(MAX_JOBS) = N(1)));
    transfer(s, 1, "other");
    finish(s, "tube other ready=1 delayed=1");
}

static void an_operator_moves_a_job_as_it_was_seen(void **state)
{
    struct jsm_script *s = start_with(state, POLICY(KEY(MAX_JOBS) = N(9)), "c1> put 5 0 9 a");
    struct cb_command c = seen(s, 1, "");
    c.count |= CB_MOVE_TIME;
    c.position = jsm_stamp_ns(jsm_script_machine(s)) + 60 * CB_NS_PER_S;
    for (int i = 0; i < 2; i++) {
        (void)operate(s, c);
        jsm_script_run(s, "+10; job 1 delay=60");
    }
    jsm_script_run(s, "due 40; +40; c1> reserve; c1> release 1 5 0");
    expect_refusal(s, c, CB_MOVE_CHANGED);
    c = seen(s, 1, "third");
    transfer(s, 1, "other");
    expect_refusal(s, c, CB_MOVE_CHANGED);
    jsm_script_destroy(s);
}

static void a_bulk_kick_does_not_undo_a_move(void **state)
{
    finish(start_with(state, POLICY(KEY(MAX_JOBS) = N(9)),
                      "c1> put 5 60 9 a; c1> put 5 60 9 b; c1> put 5 60 9 c; c1> put 5 60 9 d\n"
                      "c1> put 5 60 9 e; c1> put 5 60 9 f; steps 1"),
           "c1> kick 6 => KICKED 6; c1> move 6 - 30 => MOVED\n tick; tick; tick; tick; tick\n"
           "job 6 state=delayed kicks=1; tube default ready=5");
}

static void nothing_moves_below_the_feature_level(void **state)
{
    struct jsm_script *s = jsm_script_create(*state != NULL);
    jsm_script_run(s, "level 9; c1> put 5 0 9 a; c1> move 1 4 9");
    expect_refusal(s, seen(s, 1, "other"), CB_MOVE_CHANGED);
    finish(s, "job 1 state=ready pri=5");
}

/* ---- edits ---- */

static void an_edit_returns_its_grant(void **state)
{
    const struct cb_policy *const policies[] = {
        POLICY(KEY(RATE) = PAIR(2, 16)),
        POLICY(KEY(GROUP) = TEXT("0"), KEY(GROUP_RATE) = PAIR(2, 16))};
    for (size_t i = 0; i < 2; i++) {
        struct jsm_script *s =
            start_with(state, policies[i],
                       "c1> put 5 900 9 [1]; c1> put 5 0 99 [1]; c1> put 5 0 99 [1]\n"
                       "c1> put 5 0 99 [1]; c2> reserve => RESERVED 2 [1]; +2\n"
                       "c1> reserve-job 1; c2> reserve; c2< -\n"
                       "c1> release 1 5 900; c2< RESERVED 3 [1]; c2> reserve");
        for (int second = 2; second < 16; second++) { /* they must not postpone the first grant */
            jsm_script_run(s, "c2< -; c1> reserve-job 1\n c1> release 1 5 900; +1");
        }
        finish(s, "c2< RESERVED 4 [1]");
    }
}

static void an_edit_returns_no_other_grant(void **state)
{
    static const char *const holds[] = {"+5; c2> reserve", "+5; c1> touch 1; c2> reserve"};
    for (size_t i = 0; i < 4; i++) {
        const struct cb_policy *const policies[] = {
            POLICY(KEY(RATE) = PAIR(1, 4)),
            POLICY(KEY(GROUP) = TEXT("0"), KEY(GROUP_RATE) = PAIR(1, 4))};
        struct jsm_script *s = start_with(
            state, policies[i / 2],
            "c1> put 5 900 9 [1]; c1> put 5 0 9 [1]; c1> put 5 0 9 [1]; c1> reserve-job 1");
        jsm_script_run(s, holds[i % 2]);
        finish(s,
               "c2< RESERVED 2 [1]\n c1> release 1 5 900; c2> reserve-with-timeout 0 => TIMED_OUT");
    }
}

static void an_edit_returns_no_grant_of_earlier_policies(void **state)
{
    const struct cb_policy *const rate = POLICY(KEY(GROUP) = TEXT("0"), KEY(RATE) = PAIR(1, 60));
    const struct cb_policy *const group_rate =
        POLICY(KEY(GROUP) = TEXT("0"), KEY(GROUP_RATE) = PAIR(1, 60));
    const struct cb_policy *const changes[][2] = {
        {group_rate, rate},
        {rate, group_rate},
        {POLICY(KEY(GROUP) = TEXT("0"), KEY(RATE) = PAIR(1, 4)), rate}};
    for (size_t i = 0; i < 3; i++) {
        struct jsm_script *s =
            start_with(state, changes[i][0],
                       "c1> put 5 900 9 [1]; c1> put 5 0 9 [1]; c1> put 5 0 9 [1]\n"
                       "c1> reserve-job 1; +5");
        set(s, changes[i][1]);
        finish(s, "c2> reserve => RESERVED 2 [1]\n"
                  "c1> release 1 5 900; c2> reserve-with-timeout 0 => TIMED_OUT");
    }
}

static void a_run_by_id_keeps_its_grant(void **state)
{
    finish(start_with(state, POLICY(KEY(RATE) = PAIR(1, 60)), "c1> put 5 9 9 a; c1> put 5 0 9 b"),
           "c1> reserve-job 1; c2> reserve-with-timeout 0 => TIMED_OUT\n"
           "c1> error 1 x; c1> release 1 5 9; c2> reserve-with-timeout 0 => TIMED_OUT");
}

static void only_the_edit_of_a_delayed_job_restarts_its_times(void **state)
{
    struct jsm_script *s =
        start_with(state, POLICY(KEY(EXPIRE) = N(8)),
                   "c1> put 5 900 9 a; +100; c1> reserve-job 1\n c1> release 1 5 2; +5");
    assert_int_equal(oldest_s(s, "default"), 3);
    jsm_script_run(s, "c1> reserve-job 1\n c1> release 1 4 0; +4");
    assert_int_equal(oldest_s(s, "default"), 7);
    expire_all(s);
    jsm_script_run(s, "job 1 state=ready; +1");
    expire_all(s);
    finish(s, "job 1 -");
}

/* ---- the history ---- */

static void describe(void *text, const struct jsm_event *e)
{
    if (e->is_move) {
        cb_buf_printf(text, "%s %u %u %.*s;", e->step == CB_STEP_MOVED ? "moved" : "edited", e->pri,
                      (unsigned)(e->left_ns / CB_NS_PER_S), (int)e->text.len,
                      e->text.len > 0 ? (const char *)e->text.ptr : "");
    }
}

static void each_change_is_one_event(void **state)
{
    struct cb_buf text = CB_BUF_NULL;
    struct jsm_script *s = start_with(state, POLICY(KEY(KEEP) = N(60)), "c1> put 5 9 9 a");
    jsm_set_listener(jsm_script_machine(s), describe, &text);
    jsm_script_run(s, "c1> move 1 4 60; +1; c1> move 1 3 -; c1> move 1 3 -\n"
                      "c1> reserve-job 1; c1> release 1 2 30");
    transfer(s, 1, "other");
    cb_buf_append(&text, "", 1);
    assert_string_equal((const char *)text.base,
                        "moved 4 60 ;moved 3 59 ;edited 2 30 ;moved 2 30 other;");
    cb_buf_fini(&text);
    jsm_script_destroy(s);
}

#define BOTH(test) cmocka_unit_test(test), cmocka_unit_test_prestate(test, &with_restarts)

int main(void)
{
    static bool with_restarts = true;
    const struct CMUnitTest tests[] = {
        BOTH(a_move_is_no_reservation),
        BOTH(a_move_takes_no_turn),
        BOTH(a_retrying_job_stays_retrying),
        BOTH(only_waiting_jobs_move),
        BOTH(a_job_waits_for_its_lost_worker),
        BOTH(a_namespace_hides_other_jobs),
        BOTH(a_new_time_or_tube_restarts_expire),
        BOTH(a_new_time_or_tube_restarts_the_age),
        BOTH(a_new_time_or_tube_restarts_the_wait),
        BOTH(a_job_keeps_its_place_in_an_ordered_group),
        BOTH(a_job_keeps_its_key_and_group_and_gains_none),
        BOTH(no_move_deletes_a_job_or_meets_a_cap),
        BOTH(an_operator_moves_a_job_as_it_was_seen),
        BOTH(a_bulk_kick_does_not_undo_a_move),
        BOTH(nothing_moves_below_the_feature_level),
        BOTH(an_edit_returns_its_grant),
        BOTH(an_edit_returns_no_other_grant),
        BOTH(an_edit_returns_no_grant_of_earlier_policies),
        BOTH(a_run_by_id_keeps_its_grant),
        BOTH(only_the_edit_of_a_delayed_job_restarts_its_times),
        cmocka_unit_test(each_change_is_one_event), /* a restart removes the listener */
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
