/* An outage neither multiplies a producer's tries nor uses up a job's attempts. */
#include "proxy/engine/client/client.h"
#include "unit/proxy/engine/engine_rig.h"

#define PUT "put 0 0 60 1\r\nx\r\n"

/* Returns the number of queued requests with that operation. */
static unsigned queued(const struct rig *r, enum cb_op op)
{
    const struct session_range open = session_requests(r->engine->session);
    unsigned n = 0;
    for (uint64_t number = open.first; number < open.end; number++) {
        n += session_request_at(r->engine->session, number)->wire.command.op == op;
    }
    return n;
}

static void only_unsent_puts_of_clients_that_left_are_dropped(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    for (int i = 0; i < 3; i++) {
        rig_connect(&r, i);
    }
    rig_write(&r, 0, PUT);
    rig_flush(&r);
    rig_closed(&r, "gone", NULL);
    rig_write(&r, 1, PUT);
    rig_write(&r, 2, PUT);
    rig_eof(&r, 0);
    rig_eof(&r, 1);
    rig_sleep(&r, 4000);
    rig_flush(&r);
    assert_int_equal(queued(&r, CB_OP_PUT), 3); /* a failover stays invisible */
    rig_sleep(&r, 1500);
    rig_flush(&r);
    assert_int_equal(queued(&r, CB_OP_PUT), 2);
    assert_false(r.clients[0].close_asked); /* its put may have been applied */
    assert_true(r.clients[1].close_asked);
    assert_false(r.clients[2].close_asked);
    rig_fini(&r);
}

/* Returns how many puts are left of a client that sends these bytes in a long outage, and
 * leaves. */
static unsigned puts_left_of(const char *bytes)
{
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_closed(&r, "gone", NULL);
    rig_write(&r, 0, bytes);
    assert_false(CB_CONTAINER(r.engine->clients.next, struct engine_client, link)->is_paused);
    rig_eof(&r, 0);
    rig_sleep(&r, 5500); /* simulated time, past the 5 s that an abandoned put is kept */
    rig_flush(&r);
    unsigned left = queued(&r, CB_OP_PUT);
    assert_int_equal(r.clients[0].close_asked, left == 0);
    rig_fini(&r);
    return left;
}

static void a_put_stays_if_a_later_command_may_depend_on_it(void **state)
{
    (void)state;
    assert_int_equal(puts_left_of(PUT PUT "delete 7\r\n"), 2);
    assert_int_equal(puts_left_of(PUT "use a\r\n" PUT), 0);
}

static void a_put_behind_a_use_stays_for_a_later_delete(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_closed(&r, "gone", NULL);
    rig_write(&r, 0, "use a\r\n" PUT PUT "delete 7\r\n");
    rig_eof(&r, 0);
    rig_sleep(&r, 5500);
    rig_flush(&r);
    assert_false(r.clients[0].close_asked);
    rig_fini(&r);
}

static void a_put_is_dropped_before_a_quit_and_behind_a_use(void **state)
{
    (void)state;
    assert_int_equal(puts_left_of(PUT "quit\r\n"), 0);
    assert_int_equal(puts_left_of("use a\r\n" PUT), 0);
}

static void a_pending_reserve_is_reported(void **state)
{
    (void)state;
    struct rig r;
    rig_start(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve\r\n");
    rig_gone(&r, 0);
    rig_connect(&r, 1);
    rig_gone(&r, 1);
    assert_int_equal(queued(&r, CB_OP_CONN_ABORT), 1); /* none for the idle client */
    rig_sends(&r, "c1 CONN_ABORT", "c1 CONN_CLOSE");
    rig_fini(&r);
}

static void also_if_the_proxy_started_during_the_outage(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    rig_flush(&r);
    rig_connect(&r, 0);
    rig_write(&r, 0, "reserve\r\n");
    rig_gone(&r, 0);
    rig_attached(&r, 9, 0, 0);
    rig_deliver(&r, 1, 0);
    rig_sends(&r, "ABORT", "CLOSE");
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_unsent_puts_of_clients_that_left_are_dropped),
        cmocka_unit_test(a_put_stays_if_a_later_command_may_depend_on_it),
        cmocka_unit_test(a_put_behind_a_use_stays_for_a_later_delete),
        cmocka_unit_test(a_put_is_dropped_before_a_quit_and_behind_a_use),
        cmocka_unit_test(a_pending_reserve_is_reported),
        cmocka_unit_test(also_if_the_proxy_started_during_the_outage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
