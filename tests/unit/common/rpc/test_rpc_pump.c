/* Proves that a small window update travels with the next bytes, and that none is withheld. */
#include <poll.h>
#include <unistd.h>

#include "common/rpc/rpc_pump.h"
#include "unit/common/rpc/rpc_fixture.h"
#include "unit/common/tls/tls_kit.h"

#define UPDATE(increment) "\0\0\4\x08\0\0\0\0\1" increment
#define SMALL UPDATE("\0\0\x28\0") /* 10 KiB */
#define SEND(bytes) send_from_grpc(cb_span(bytes, sizeof(bytes) - 1))
#define EXPECT(bytes) expect_at_peer(cb_span(bytes, sizeof(bytes) - 1))

static uv_loop_t loop;
static struct rpc_pump pump;
static struct tls *tls;
static int outer[2], inner[2];

/* The peer speaks no TLS, which the mode allows, so the test can read the bytes. */
static int open_pump(void **state)
{
    static const struct rpc_pump_events events = {.closed = rpc_pump_fini};
    (void)state;
    tls = kit_open(KIT_NODE, "allow");
    pump = (struct rpc_pump){0};
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_true(rpc_pump_open_pair(outer) && rpc_pump_open_pair(inner));
    rpc_pump_open(&pump, rpc_thread_adopt(&loop, NULL), &events);
    assert_int_equal(uv_tcp_open(&pump.outer.tcp, outer[0]), 0);
    rpc_pump_attach(&pump, inner[0]);
    rpc_pump_start(&pump, tls_stream_accept(tls, TLS_ROLE_PROXY));
    assert_int_equal(write(outer[1], "P", 1), 1);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    return 0;
}

static int close_pump(void **state)
{
    (void)state;
    rpc_pump_close(&pump);
    rpc_thread_release(pump.thread);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)close(outer[1]);
    (void)close(inner[1]);
    tls_close(tls);
    return uv_loop_close(&loop);
}

static void send_from_grpc(struct cb_span bytes)
{
    assert_int_equal(write(inner[1], bytes.ptr, bytes.len), bytes.len);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
}

static void expect_at_peer(struct cb_span bytes)
{
    char got[100];
    ssize_t len = read(outer[1], got, sizeof got);
    assert_int_equal(len < 0 ? 0 : len, bytes.len);
    assert_memory_equal(got, bytes.ptr, bytes.len);
}

static void an_update_waits_for_the_next_bytes(void **state)
{
    (void)state;
    SEND(SMALL);
    EXPECT("");
    SEND("data");
    EXPECT(SMALL "data");
    SEND(SMALL "data");
    EXPECT(SMALL "data");
}

static void a_large_credit_is_sent_at_once(void **state)
{
    (void)state;
    SEND(UPDATE("\0\1\0\0"));
    EXPECT(UPDATE("\0\1\0\0"));
    SEND(SMALL SMALL);
    EXPECT(SMALL SMALL);
}

static void an_update_is_sent_if_nothing_follows(void **state)
{
    (void)state;
    SEND(SMALL);
    struct pollfd peer = {.fd = outer[1], .events = POLLIN};
    for (int i = 0; i < 100 && poll(&peer, 1, 10) == 0; i++) {
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    EXPECT(SMALL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_update_waits_for_the_next_bytes, open_pump, close_pump),
        cmocka_unit_test_setup_teardown(a_large_credit_is_sent_at_once, open_pump, close_pump),
        cmocka_unit_test_setup_teardown(an_update_is_sent_if_nothing_follows, open_pump,
                                        close_pump),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
