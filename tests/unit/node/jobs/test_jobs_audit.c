/* Proves that operations share a line of the audit log only if it describes them all, and that a
 * line states what has changed. */
#include "unit/node/jsm/policy_rig.h"

#include <stdio.h>

#include "common/base/cb_caps.h"
#include "common/base/cb_schedule.h"
#include "node/jobs/jobs_audit.h"

static unsigned lines;
static char last_line[1000];

/* Replaces the one of common/rpc. */
void rpc_call_audit(const struct rpc_call *call, const char *action, struct cb_span target)
{
    (void)call;
    (void)action;
    (void)snprintf(last_line, sizeof(last_line), "%.*s", (int)target.len, (const char *)target.ptr);
    lines++;
}

static unsigned lines_of(struct cb_command first, struct cb_command second)
{
    first.tube = second.tube = cb_span_str("shop");
    lines = 0;
    jobs_audit(NULL, NULL, 0, (struct cb_command[]){first, second}, 2);
    return lines;
}

static void jobs_of_one_tube_share_a_line(void **state)
{
    (void)state;
    assert_int_equal(lines_of((struct cb_command){.op = CB_OP_JOB_DELETE, .id = 1},
                              (struct cb_command){.op = CB_OP_JOB_DELETE, .id = 2}),
                     1);
}

static void an_operation_does_not_hide_the_next(void **state)
{
    (void)state;
    const struct cb_caps caps = {.jobs = 1};
    assert_int_equal(
        lines_of(cb_caps_command(&caps, CB_CAPS_OPEN), cb_caps_command(&caps, CB_CAPS_JOBS)), 2);
    assert_int_equal(lines_of((struct cb_command){.op = CB_OP_TUBE_PAUSE},
                              (struct cb_command){.op = CB_OP_TUBE_PAUSE, .delay = 60}),
                     2);
    assert_int_equal(lines_of((struct cb_command){.op = CB_OP_JOB_MOVE, .count = CB_MOVE_PRIORITY},
                              (struct cb_command){.op = CB_OP_JOB_MOVE, .count = CB_MOVE_TIME}),
                     2);
    assert_int_equal(lines_of((struct cb_command){.op = CB_OP_REDRIVE},
                              (struct cb_command){.op = CB_OP_REDRIVE, .note = cb_span_str("t")}),
                     2);
}

static void expect_in_line(const struct jsm *m, struct cb_command command, const char *text)
{
    jobs_audit(NULL, m, 0, &command, 1);
    if (strstr(last_line, text) == NULL) {
        fail_msg("'%s' is not in '%s'", text, last_line);
    }
}

static void a_forced_change_has_its_own_line(void **state)
{
    (void)state;
    const struct cb_command plain = {.op = CB_OP_JOB_DELETE,
                                     .count = JSM_STATE_BIT(CB_STATE_READY)};
    const struct cb_command forced = {.op = CB_OP_JOB_DELETE,
                                      .count = JSM_STATE_BIT(CB_STATE_RESERVED)};
    assert_int_equal(lines_of(plain, forced), 2);
    assert_non_null(strstr(last_line, "forced=yes"));
    assert_int_equal(lines_of(forced, plain), 2);
    assert_null(strstr(last_line, "forced"));
}

static void a_line_has_the_keys_of_policies_that_change(void **state)
{
    (void)state;
    struct jsm_script *s = jsm_script_create(false);
    struct cb_buf set = CB_BUF_NULL;
    set_two(s, POLICY_OF("a", KEY(MAX_ATTEMPTS) = N(2), KEY(BACKOFF) = PAIR(1, 9)),
            POLICY_OF("b", KEY(MAX_ATTEMPTS) = N(2)));
    cb_policy_encode(&set, POLICY_OF("a", KEY(BACKOFF) = PAIR(1, 9)));
    cb_policy_encode(&set, POLICY_OF("c", KEY(DEAD_LETTER) = TEXT("dead")));
    cb_policy_encode(&set, POLICY_OF("d", KEY(BACKOFF) = PAIR(5, 60)));
    expect_in_line(jsm_script_machine(s),
                   (struct cb_command){.op = CB_OP_POLICIES_SET, .body = cb_buf_span(&set)},
                   "a:max-attempts=unset,c:dead-letter=dead,d:backoff=5/60,b:removed");
    cb_buf_fini(&set);
    jsm_script_destroy(s);
}

static void a_line_has_new_caps_and_the_states_of_schedules(void **state)
{
    (void)state;
    const struct cb_caps caps = {.ns = cb_span_str("shop"), .jobs = 7, .bytes = 99};
    expect_in_line(NULL, cb_caps_command(&caps, CB_CAPS_JOBS | CB_CAPS_BYTES),
                   "shop:max-jobs=7,shop:max-bytes=99");
    expect_in_line(NULL, cb_caps_command(&caps, CB_CAPS_BYTES), "changes=");
    assert_null(strstr(last_line, "max-jobs"));

    struct cb_buf list = CB_BUF_NULL;
    cb_schedule_put(&list, &(struct cb_schedule){.name = cb_span_str("a"),
                                                 .tube = cb_span_str("t"),
                                                 .every_s = 60,
                                                 .ttr = 60,
                                                 .is_paused = true});
    cb_schedule_put(&list, &(struct cb_schedule){.name = cb_span_str("b")});
    expect_in_line(NULL, (struct cb_command){.op = CB_OP_SCHEDULES_SET, .body = cb_buf_span(&list)},
                   "a:paused,b:removed");
    cb_buf_fini(&list);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(jobs_of_one_tube_share_a_line),
        cmocka_unit_test(an_operation_does_not_hide_the_next),
        cmocka_unit_test(a_forced_change_has_its_own_line),
        cmocka_unit_test(a_line_has_the_keys_of_policies_that_change),
        cmocka_unit_test(a_line_has_new_caps_and_the_states_of_schedules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
