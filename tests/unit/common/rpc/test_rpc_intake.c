/* Proves that large messages of older clients are read in turns, and that small ones never wait. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <uv.h>

#include "common/base/cb_limits.h"
#include "common/rpc/rpc_intake.h"

#include <cmocka.h>

#define SMALL (64 * CB_KIB)
#define LARGE CB_MIB
#define CLIENTS 4

static struct rpc_intake *clients[CLIENTS];

/* Each has one stream. The first two have the turns, and the others wait in order. */
static int begin(void **state)
{
    (void)state;
    for (unsigned i = 0; i < CLIENTS; i++) {
        clients[i] = rpc_intake_create(2);
        rpc_intake_ref(clients[i]);
        assert_true(rpc_intake_admit(clients[i], SMALL));
        assert_int_equal(rpc_intake_admit(clients[i], LARGE), i < 2);
    }
    return 0;
}

static int finish(void **state)
{
    (void)state;
    for (unsigned i = 0; i < CLIENTS; i++) {
        rpc_intake_unref(clients[i]);
        rpc_intake_unref(clients[i]);
    }
    return 0;
}

static void the_next_receive_passes_the_turn_on_in_order(void **state)
{
    (void)state;
    rpc_intake_restart(clients[1]);
    assert_true(rpc_intake_admit(clients[1], SMALL));
    assert_false(rpc_intake_admit(clients[1], LARGE));
    assert_false(rpc_intake_admit(clients[3], 0));
    assert_true(rpc_intake_admit(clients[2], 0));
    assert_true(rpc_intake_admit(clients[0], LARGE));
}

static void a_connection_without_a_stream_neither_waits_nor_blocks(void **state)
{
    (void)state;
    rpc_intake_unref(clients[0]);
    assert_true(rpc_intake_admit(clients[0], LARGE));
    assert_true(rpc_intake_admit(clients[2], 0));
    rpc_intake_ref(clients[0]);
}

static void a_silent_client_loses_its_turn_and_a_slow_one_does_not(void **state)
{
    (void)state;
    do {
        uv_sleep(20);
        assert_true(rpc_intake_admit(clients[1], 1));
        assert_false(rpc_intake_admit(clients[3], 0));
    } while (!rpc_intake_admit(clients[2], 0));
    assert_false(rpc_intake_admit(clients[0], 1));
    assert_false(rpc_intake_admit(clients[3], 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_next_receive_passes_the_turn_on_in_order, begin,
                                        finish),
        cmocka_unit_test_setup_teardown(a_connection_without_a_stream_neither_waits_nor_blocks,
                                        begin, finish),
        cmocka_unit_test_setup_teardown(a_silent_client_loses_its_turn_and_a_slow_one_does_not,
                                        begin, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
