/* While the leader has no memory for more connections, those that exist keep working. */
#include "proxy/engine/client/client.h"
#include "unit/proxy/engine/engine_rig.h"

static void set_refusal(struct rig *r, bool refuses)
{
    rig_flush(r);
    r->reply.refuses_clients = refuses;
    rig_deliver(r, r->last_seq, 0);
    rig_writable(r);
    rig_forget_trace(r);
}

static void a_new_connection_is_closed_before_its_put_can_reach_the_wrong_tube(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    set_refusal(&r, true);
    engine_stream_progress(r.engine, r.node, r.now_ns); /* it is no message that ends the refusal */
    rig_connect(&r, 0);
    rig_write(&r, 0, "use mail\r\nput 0 0 1 1\r\nx\r\n");
    rig_flush(&r);
    rig_got(&r, 0, "OUT_OF_MEMORY\r\n");
    assert_true(r.clients[0].close_asked);
    rig_sleep(&r, 100);
    rig_sends(&r, "send", "PUT");

    set_refusal(&r, false);
    rig_connect(&r, 1);
    rig_write(&r, 1, "put 0 0 1 1\r\nx\r\n");
    rig_sends(&r, "c2 PUT", "mail");
    rig_fini(&r);
}

static void a_known_connection_is_refused_only_more_watches(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "delete 1\r\n");
    rig_flush(&r);
    rig_result(&r, 1, 2, 1, WIRE_NOT_FOUND);
    rig_deliver(&r, r.last_seq, 2);
    rig_got(&r, 0, "NOT_FOUND\r\n");
    set_refusal(&r, true);
    rig_write(&r, 0, "watch mail\r\n");
    rig_flush(&r);
    rig_got(&r, 0, "OUT_OF_MEMORY\r\n");
    rig_write(&r, 0, "delete 2\r\n");
    rig_sends(&r, "DELETE id=2", "mail");
    assert_false(r.clients[0].close_asked);
    rig_fini(&r);
}

static void a_large_peek_is_refused_while_clients_do_not_read(void **state)
{
    (void)state;
    static const uint8_t body[CB_JOB_SIZE_DEFAULT + 1];
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_connect(&r, 1);
    rig_write(&r, 1, "peek 7\r\n");
    rig_flush(&r);
    r.clients[0].engine_client->replies.unwritten = 300 * CB_MIB;
    rig_read_result(&r, 1, true)->body = cb_span(body, sizeof(body));
    rig_deliver(&r, r.last_seq, 0);
    rig_got(&r, 1, "OUT_OF_MEMORY\r\n");
    r.clients[0].engine_client->replies.unwritten = 0;
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_peek_is_refused_while_clients_do_not_read),
        cmocka_unit_test(a_new_connection_is_closed_before_its_put_can_reach_the_wrong_tube),
        cmocka_unit_test(a_known_connection_is_refused_only_more_watches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
