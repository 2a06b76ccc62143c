/* A proxy uses no leader below the lowest feature level, and its clients wait. It names the members
 * that keep a cluster from a level. */
#include <stdio.h>
#include <string.h>

#include "common/version/cb_version.h"
#include "proxy/engine/client/client.h"
#include "unit/proxy/engine/engine_rig.h"

static void attach_at(struct rig *r, uint32_t level)
{
    rig_attached(r, 9, 0, 0);
    r->reply.has_levels = level > 0;
    r->reply.levels.cluster = level;
    rig_deliver(r, 1, 0);
    rig_writable(r);
}

static void clients_wait_for_a_leader_at_the_lowest_level(void **state)
{
    (void)state;
    char note[16];
    (void)snprintf(note, sizeof note, "note %d ", ENGINE_NOTE_TOO_OLD);
    for (uint32_t level = 0; level < CB_VERSION_LOWEST_LEVEL; level++) {
        struct rig r;
        rig_init(&r);
        rig_connect(&r, 0);
        rig_write(&r, 0, "put 0 0 9 1\r\nx\r\n");
        rig_flush(&r);
        attach_at(&r, level);
        const char *trace = rig_trace(&r);
        assert_non_null(strstr(trace, note));
        assert_non_null(strstr(trace, "close 0"));
        assert_null(strstr(trace, "PUT"));
        assert_false(r.clients[0].close_asked);
        rig_got(&r, 0, "");

        rig_sleep(&r, 200);
        rig_flush(&r);
        attach_at(&r, CB_VERSION_LOWEST_LEVEL);
        assert_non_null(strstr(rig_trace(&r), "PUT"));
        rig_fini(&r);
    }
}

static void a_refusal_names_the_members_to_upgrade(void **state)
{
    (void)state;
    struct rig r;
    struct cb_buf why = CB_BUF_NULL;
    rig_start(&r);
    r.reply.has_levels = true;
    r.reply.levels = (struct wire_levels){2, 3, {{"a", 3}, {"b", 2}, {"c", 0}}};
    rig_deliver(&r, 2, 0);
    session_explain_level(r.engine->session, CB_OP_BURY_IF, &why);
    cb_buf_append(&why, "", 1);
    assert_string_equal(
        (const char *)cb_buf_span(&why).ptr,
        "needs feature level 3, but the cluster has level 2; upgrade b, c (not responding)");
    cb_buf_fini(&why);
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_wait_for_a_leader_at_the_lowest_level),
        cmocka_unit_test(a_refusal_names_the_members_to_upgrade),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
