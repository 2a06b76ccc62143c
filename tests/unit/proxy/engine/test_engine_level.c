/* A proxy refuses operations that the feature level forbids, without sending them. */
#include "proxy/engine/client/client.h"
#include "unit/proxy/engine/engine_rig.h"

static void report(struct rig *r, struct wire_levels levels)
{
    r->reply.has_levels = true;
    r->reply.levels = levels;
    rig_deliver(r, 2, 0);
}

static void an_operation_is_refused_until_the_cluster_has_its_level(void **state)
{
    (void)state;
    struct rig r;
    rig_start_at(&r, 2);
    rig_connect(&r, 0);
    report(&r, (struct wire_levels){2, 3, {{"a", 3}, {"b", 2}, {"c", 0}}});
    rig_write(&r, 0, "bury-if 1 ready\r\n");
    rig_got(&r, 0,
            "UNSUPPORTED needs feature level 3, but the cluster has level 2; upgrade b, c (not "
            "responding)\r\n");
    report(&r, (struct wire_levels){3, 1, {{"a", 3}}});
    rig_write(&r, 0, "bury-if 2 reserved\r\nbury-if 3 delayed\r\n");
    rig_got(&r, 0, "BAD_FORMAT\r\n");
    rig_flush(&r);
    rig_traced(
        &r,
        "send 3 #1 c1 CONN_SET body=default default; #2 c1 BURY_IF id=3; conns=0/0/0 after=2; \n");
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_operation_is_refused_until_the_cluster_has_its_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
