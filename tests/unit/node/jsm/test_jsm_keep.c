/* A job stays in the history of the last tube with `keep` that it has left. The machine restarts
 * after every line, so this also proves that the job stores that tube. */
#include "node/jsm/jsm_event.h"
#include "unit/node/jsm/policy_rig.h"

#define KEEP KEY(KEEP) = N(100)

static struct jsm_script *start(const char *level, const struct cb_policy *other)
{
    struct jsm_script *s = jsm_script_create(true);
    jsm_script_run(s, level);
    set_two(s, POLICY(KEEP), other);
    jsm_script_run(s, "c1> put 5 0 9 a");
    return s;
}

static void send_to(struct jsm_script *s, enum cb_op op, const char *tube)
{
    const struct jsm_job_view job = job_of(s, 1);
    struct cb_command c = {
        .op = op, .id = 1, .tube = job.tube, .kicks = job.kicks, .note = cb_span_str(tube)};
    if (op == CB_OP_JOB_MOVE) {
        c.count = JSM_STATES_ALL;
    }
    (void)operate(s, c);
    assert_true(cb_span_eq(job_of(s, 1).tube, cb_span_str(tube)));
}

static void note_history(void *name, const struct jsm_event *e)
{
    cb_buf_clear(name);
    cb_buf_append(name, e->kept_in.ptr, e->kept_in.len);
}

/* Runs and buries the job, and checks whose history gets that. */
static void expect_history(struct jsm_script *s, const char *tube)
{
    struct cb_buf name = CB_BUF_NULL;
    jsm_set_listener(jsm_script_machine(s), note_history, &name);
    jsm_script_run(s, "c1> reserve-job 1; c1> bury 1 5");
    jsm_set_listener(jsm_script_machine(s), NULL, NULL);
    assert_true(cb_span_eq(cb_buf_span(&name), cb_span_str(tube)));
    cb_buf_fini(&name);
}

static void the_history_follows_moves_and_redrives(CB_UNUSED void **state)
{
    struct jsm_script *s = start("level 11", POLICY_OF("kept", KEEP));
    send_to(s, CB_OP_JOB_MOVE, "slow");
    expect_history(s, "default");
    send_to(s, CB_OP_REDRIVE, "slower");
    expect_history(s, "default");
    send_to(s, CB_OP_REDRIVE, "kept");
    expect_history(s, "kept");
    send_to(s, CB_OP_REDRIVE, "slow");
    expect_history(s, "kept");
    set(s, POLICY(KEEP));
    expect_history(s, "");
    finish(s, "c1> delete 1 => DELETED");
}

static void it_follows_a_dead_letter_of_the_new_tube(CB_UNUSED void **state)
{
    struct jsm_script *s = start(
        "level 11", POLICY_OF("slow", KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")));
    send_to(s, CB_OP_JOB_MOVE, "slow");
    jsm_script_run(s, "c1> reserve-job 1; c1> release 1 5 0");
    assert_true(cb_span_eq(job_of(s, 1).tube, cb_span_str("dead")));
    expect_history(s, "default");
    send_to(s, CB_OP_REDRIVE, "slow");
    expect_history(s, "default");
    jsm_script_destroy(s);
}

static void a_dead_letter_keeps_its_history_when_it_loses_its_origin(CB_UNUSED void **state)
{
    struct jsm_script *s = start("level 11", POLICY_OF("kept", KEEP));
    set(s, POLICY(KEEP, KEY(MAX_ATTEMPTS) = N(1), KEY(DEAD_LETTER) = TEXT("dead")));
    jsm_script_run(s, "c1> reserve-job 1; c1> release 1 5 0");
    assert_true(cb_span_eq(job_of(s, 1).tube, cb_span_str("dead")));
    send_to(s, CB_OP_REDRIVE, "slow");
    expect_history(s, "default");
    jsm_script_destroy(s);
}

static void nothing_is_stored_below_the_feature_level(CB_UNUSED void **state)
{
    struct jsm_script *s = start("level 10", POLICY_OF("kept", KEEP));
    send_to(s, CB_OP_JOB_MOVE, "slow");
    expect_history(s, "");
    jsm_script_destroy(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_history_follows_moves_and_redrives),
        cmocka_unit_test(it_follows_a_dead_letter_of_the_new_tube),
        cmocka_unit_test(a_dead_letter_keeps_its_history_when_it_loses_its_origin),
        cmocka_unit_test(nothing_is_stored_below_the_feature_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
