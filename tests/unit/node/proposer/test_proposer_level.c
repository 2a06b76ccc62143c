/* The leader reports the applied feature level, and logs no operation that the level or the
 * sender's role forbids. support/jsm_gated_ops.c supplies such operations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "unit/node/proposer/desk.h"

static struct desk d;
static struct desk_stream a, b;

static void start(void)
{
    desk_init(&d);
    desk_serve(&d, 3);
    proposer_member_levels(d.p, &(struct wire_levels){0, 2, {{"new", 2}, {"old", 1}}});
    desk_join(&d, &a, "p1");
    desk_join(&d, &b, "p2");
}

static void stop(void)
{
    desk_close(&d, &a);
    desk_close(&d, &b);
    desk_fini(&d);
}

static bool is_logged(struct desk_stream *s, enum cb_op op)
{
    unsigned before = d.n_log;
    struct wire_request r = {.number = 1, .command = {.op = op, .conn = 1}};
    desk_send(&d, s, &(struct wire_to_node){.requests = &r, .n_requests = 1});
    desk_apply_all(&d);
    return d.n_log > before;
}

static void an_operation_waits_for_its_level(void **state)
{
    (void)state;
    start();
    assert_int_equal(a.got[0].m.levels.cluster, 1);
    assert_string_equal(a.got[0].m.levels.members[1].name, "old");
    assert_int_equal(a.got[0].m.levels.members[1].max, 1);
    assert_false(is_logged(&a, CB_OP_KICK_JOB));
    assert_string_equal(a.text,
                        "KICK_JOB needs feature level 2, but the cluster has level 1; upgrade old");

    proposer_raise_level(d.p, 2);
    desk_ack(&d, &b, 0);
    assert_false(desk_last(&b)->has_levels); /* proposed, not applied */
    desk_apply_all(&d);
    desk_ack(&d, &b, 0);
    assert_int_equal(desk_last(&b)->levels.cluster, 2);
    assert_true(is_logged(&b, CB_OP_KICK_JOB));
    stop();
}

static void an_operation_needs_its_role(void **state)
{
    (void)state;
    start();
    assert_false(is_logged(&a, CB_OP_TOUCH));
    assert_string_equal(a.text, "TOUCH needs the operator role");
    proposer_stream_grant(b.st, CB_ROLE_OPERATOR);
    assert_true(is_logged(&b, CB_OP_TOUCH));
    stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_operation_waits_for_its_level),
        cmocka_unit_test(an_operation_needs_its_role),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
