/* Proves that large messages get their windows in turns, and that small ones never wait. */
#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include "common/base/cb_limits.h"
#include "common/rpc/rpc.h"
#include "common/rpc/rpc_intake.h"

#include <cmocka.h>

#define SMALL (64 * CB_KIB)
#define LARGE CB_MIB
#define CLIENTS 4

static struct rpc_intake *clients[CLIENTS];

/* Passes a window update of stream 1, unless it is for 0 bytes. Returns true if nothing waits. */
static bool give(struct rpc_intake *in, uint32_t bytes)
{
    uint8_t frame[13] = {0, 0, 4, 8, 0, 0, 0, 0, 1};
    struct cb_buf out = CB_BUF_NULL;
    memcpy(frame + 9, &(uint32_t){htonl(bytes)}, sizeof bytes);
    bool waits = rpc_intake_filter(in, cb_span(frame, bytes > 0 ? sizeof frame : 0), &out);
    assert_int_equal(cb_buf_len(&out) == 0, waits);
    cb_buf_fini(&out);
    return !waits;
}

/* Each has one stream. The first two have the turns, and the others wait in order. */
static int begin(void **state)
{
    (void)state;
    for (unsigned i = 0; i < CLIENTS; i++) {
        clients[i] = rpc_intake_create(2);
        rpc_intake_ref(clients[i]);
        assert_true(give(clients[i], SMALL));
        assert_int_equal(give(clients[i], LARGE), i < 2);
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
    assert_true(give(clients[1], SMALL));
    assert_false(give(clients[1], LARGE));
    assert_false(give(clients[3], 0));
    assert_true(give(clients[2], 0));
    assert_true(give(clients[0], LARGE));
}

static void a_connection_without_a_stream_neither_waits_nor_blocks(void **state)
{
    (void)state;
    rpc_intake_unref(clients[0]);
    assert_true(give(clients[0], LARGE));
    assert_true(give(clients[2], 0));
    rpc_intake_ref(clients[0]);
}

static void a_silent_client_loses_its_turn_and_a_slow_one_does_not(void **state)
{
    (void)state;
    for (unsigned second = 1; second <= 3; second++) {
        rpc_intake_heard(clients[1]);
        for (unsigned i = 0; i < CLIENTS; i++) {
            rpc_intake_waited(clients[i], 1000);
        }
        assert_int_equal(give(clients[2], 0), second == 3);
        assert_false(give(clients[3], 0));
    }
    assert_false(give(clients[0], 1));
    assert_false(give(clients[3], 0));
}

static void only_small_messages_pass_during_a_hold(void **state)
{
    (void)state;
    rpc_hold_older_clients(true);
    rpc_intake_restart(clients[0]);
    assert_true(give(clients[0], SMALL));
    assert_false(give(clients[2], 0));
    rpc_hold_older_clients(false);
    assert_true(give(clients[2], 0));
}

#define UPDATE "\0\0\4\10\0\0\0\0\1\0\0\0\7"
#define CONNECTION_UPDATE "\0\0\4\10\0\0\0\0\0\0\20\0\0"
#define DATA "\0\0\15\0\0\0\0\0\1" UPDATE /* only looks like one */
#define SPAN(text) cb_span(text, sizeof(text) - 1)

static void other_frames_pass_whole_wherever_a_read_ends(void **state)
{
    (void)state;
    const struct cb_span bytes = SPAN(DATA UPDATE CONNECTION_UPDATE DATA);
    const struct cb_span passed = SPAN(DATA CONNECTION_UPDATE DATA);
    for (size_t cut = 0; cut <= bytes.len; cut++) {
        struct cb_buf out = CB_BUF_NULL;
        assert_true(rpc_intake_filter(clients[3], cb_span(bytes.ptr, cut), &out));
        assert_true(rpc_intake_filter(clients[3], cb_span(bytes.ptr + cut, bytes.len - cut), &out));
        assert_true(cb_span_eq(cb_buf_span(&out), passed));
        cb_buf_fini(&out);
    }
}

static void an_update_is_not_released_inside_a_frame(void **state)
{
    (void)state;
    const struct cb_span data = SPAN(DATA);
    struct cb_buf out = CB_BUF_NULL;
    assert_true(rpc_intake_filter(clients[2], cb_span(data.ptr, 10), &out));
    rpc_intake_restart(clients[0]);
    assert_true(rpc_intake_filter(clients[2], CB_SPAN_NULL, &out));
    assert_false(rpc_intake_filter(clients[2], cb_span(data.ptr + 10, data.len - 10), &out));
    assert_true(cb_span_eq(cb_buf_span(&out), SPAN(DATA "\0\0\4\10\0\0\0\0\1\0\20\0\0")));
    cb_buf_fini(&out);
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
        cmocka_unit_test_setup_teardown(only_small_messages_pass_during_a_hold, begin, finish),
        cmocka_unit_test_setup_teardown(other_frames_pass_whole_wherever_a_read_ends, begin,
                                        finish),
        cmocka_unit_test_setup_teardown(an_update_is_not_released_inside_a_frame, begin, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
