/* Proves that each command is counted once, under its answer and with the time that it took, and
 * which configured addresses are called stale. */
#include "proxy/engine/engine_report.h"

#include "unit/proxy/engine/engine_rig.h"

static void commands_are_counted_by_answer(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "put 1 2 3 4\r\nbody\r\ndelete 7\r\ndelete x\r\nhello\r\n");
    rig_flush(&r);
    r.now_ns += 3 * CB_NS_PER_MS;
    rig_result(&r, 1, 2, 1, WIRE_INSERTED);
    rig_result(&r, 2, 3, 1, WIRE_NOT_FOUND);
    rig_deliver(&r, 3, 3);
    const struct engine_tally *t = engine_report(r.engine).commands;
    assert_int_equal(t[BS_OP_PUT].answers[BS_REPLY_INSERTED], 1);
    assert_int_equal(t[BS_OP_PUT].times.sum_ns, 3 * CB_NS_PER_MS);
    assert_int_equal(t[BS_OP_DELETE].answers[BS_REPLY_NOT_FOUND], 1);
    assert_int_equal(t[BS_OP_DELETE].answers[BS_REPLY_BAD_FORMAT], 1);
    assert_int_equal(histogram_count(&t[BS_OP_DELETE].times), 2);
    assert_int_equal(t[BS_OP_NONE].answers[BS_REPLY_UNKNOWN_COMMAND], 1);
    rig_fini(&r);
}

static void another_name_of_a_member_is_not_stale(void **state)
{
    (void)state;
    struct rig r;
    const struct wire_leadership m = {
        .cluster = RIG_CLUSTER, .members_index = 5, .members = {"other:1"}, .n_members = 1};
    rig_start(&r);
    rig_told_members(&r, 1, &m);
    assert_false(engine_is_stale_address(r.engine, engine_node_address(r.engine, 1)));
    assert_false(engine_is_stale_address(r.engine, "other:1"));
    rig_unwatched(&r, 1);
    assert_true(engine_is_stale_address(r.engine, engine_node_address(r.engine, 1)));
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_are_counted_by_answer),
        cmocka_unit_test(another_name_of_a_member_is_not_stale),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
