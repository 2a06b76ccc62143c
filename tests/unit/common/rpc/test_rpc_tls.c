/* Proves that a server with certificates admits calls by role, that a client checks its server,
 * that both follow a reload, and that many handshakes neither need the loop nor lock anyone out. */
#include <unistd.h>

#include "common/rpc/rpc_handshakes.h"
#include "common/sys/cb_listen.h"
#include "common/tls/tls_stream.h"
#include "unit/common/rpc/rpc_fixture.h"
#include "unit/common/tls/tls_kit.h"

#define FOR_PROXIES "/coolbeans.v1.Queue/Any"
#define FOR_OPERATORS "/coolbeans.v1.Cluster/Change"
#define FOR_NODES "/coolbeans.v1.Cluster/State"
#define HOLD "/coolbeans.v1.Queue/Hold"

static struct fixture f;
static struct tls *server;
static struct tls *client;
static struct rpc_call *held;

static void answer(void *ctx, struct rpc_call *call, struct cb_span request)
{
    (void)request;
    if (ctx == &held) {
        held = call;
    } else {
        rpc_call_reply(call, &CB_BUF_NULL);
    }
}

static void begin(struct tls *of_server, struct tls *of_client)
{
    static const struct rpc_method methods[] = {
        {.path = FOR_PROXIES, .on_call = answer},
        {.path = FOR_OPERATORS, .on_call = answer},
        {.path = FOR_NODES, .on_call = answer},
        {.path = HOLD, .on_call = answer, .ctx = &held},
    };
    char target[32];
    kit_log_begin();
    rpc_use_tls(server = of_server);
    fixture_open(&f, methods, sizeof methods / sizeof methods[0], NULL);
    fixture_close_client(&f);
    rpc_use_tls(client = of_client);
    (void)snprintf(target, sizeof target, "127.0.0.1:%u", f.port);
    f.client = rpc_client_create(f.rpc, &(struct rpc_client_config){.target = target});
}

static void finish(void)
{
    fixture_close(&f);
    tls_close(server);
    tls_close(client);
}

static enum rpc_code call(const char *path)
{
    struct outcome o = {0};
    call_and_wait(&f, path, "", &o);
    return o.code;
}

static void hold(struct outcome *o)
{
    held = NULL;
    (void)rpc_client_call(f.client, HOLD, &CB_BUF_NULL, 60 * CB_NS_PER_S, outcome_done, o);
    WAIT_FOR(&f, held != NULL);
}

static void the_role_decides_and_a_reload_changes_it(void **state)
{
    (void)state;
    struct outcome under_way = {0};
    begin(kit_open(KIT_NODE, NULL), kit_open(KIT_PROXY, NULL));
    assert_int_equal(call(FOR_PROXIES), RPC_OK);
    assert_int_equal(call(FOR_OPERATORS), RPC_PERMISSION_DENIED);
    assert_true(kit_log_has("who=\"" KIT_PROXY "\" method=" FOR_OPERATORS));
    hold(&under_way);
    kit_reload(client, KIT_OPERATOR, NULL);
    assert_int_equal(call(FOR_PROXIES), RPC_OK);
    assert_int_equal(call(FOR_OPERATORS), RPC_OK);
    assert_int_equal(call(FOR_NODES), RPC_PERMISSION_DENIED);
    rpc_call_reply(held, &CB_BUF_NULL);
    WAIT_FOR(&f, under_way.count > 0);
    assert_int_equal(under_way.code, RPC_OK);
    finish();
}

static void
expect_refusal(struct tls *of_server, struct tls *of_client, const char *logged, const char *cause)
{
    begin(of_server, of_client);
    struct outcome o = {0};
    call_and_wait(&f, FOR_PROXIES, "", &o);
    print_message("%s\n", o.message);
    assert_int_equal(o.code, RPC_UNAVAILABLE);
    assert_true(rpc_is_tls_failure(o.message));
    assert_non_null(strstr(o.message, cause));
    WAIT_FOR(&f, logged == NULL || kit_log_has(logged));
    assert_false(kit_log_has("grpc.log"));
    finish();
}

static void the_wrong_peer_gets_no_call_through(void **state)
{
    (void)state;
    expect_refusal(kit_open(KIT_NODE, NULL), NULL, "the peer does not use TLS", "requires TLS");
    expect_refusal(NULL, kit_open(KIT_PROXY, NULL), NULL, "does not use TLS");
    expect_refusal(kit_open(KIT_NODE, NULL), kit_open_foreign(KIT_NODE), "not signed by a CA",
                   "rejected this client's certificate");
    expect_refusal(kit_open_foreign(KIT_NODE), kit_open(KIT_PROXY, NULL), "tls.refused",
                   "not signed by a CA");
    expect_refusal(kit_open(KIT_PROXY, NULL), kit_open(KIT_PROXY, NULL), "tls.refused", "usage");
}

static void a_client_knows_a_node_of_another_cluster(void **state)
{
    (void)state;
    struct outcome o = {0};
    begin(kit_open("coolbeans://bank/node/n1", NULL), kit_open(KIT_PROXY, NULL));
    call_and_wait(&f, FOR_PROXIES, "", &o);
    assert_non_null(strstr(o.message, "another cluster"));
    finish();
}

static void a_connection_goes_over_to_tls(void **state)
{
    (void)state;
    begin(kit_open(KIT_NODE, "allow"), kit_open(KIT_PROXY, "allow"));
    assert_int_equal(call(FOR_NODES), RPC_OK);
    kit_reload(client, KIT_PROXY, "prefer");
    assert_int_equal(call(FOR_NODES), RPC_PERMISSION_DENIED);
    kit_reload(server, KIT_NODE, "require");
    assert_int_equal(call(FOR_PROXIES), RPC_OK);
    finish();
}

static void requiring_tls_closes_a_plain_connection(void **state)
{
    (void)state;
    struct outcome o = {0};
    begin(kit_open(KIT_NODE, "allow"), kit_open(KIT_PROXY, "allow"));
    hold(&o);
    kit_reload(server, KIT_NODE, "require");
    assert_int_equal(call(FOR_PROXIES), RPC_UNAVAILABLE);
    WAIT_FOR(&f, o.count > 0);
    kit_reload(client, KIT_PROXY, "require");
    assert_int_equal(call(FOR_PROXIES), RPC_OK);
    rpc_call_reply(held, &CB_BUF_NULL);
    finish();
}

static int connect_to_server(void)
{
    struct sockaddr_in at;
    struct timeval timeout = {.tv_sec = 30};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout), 0);
    assert_int_equal(uv_ip4_addr("127.0.0.1", f.port, &at), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&at, sizeof at), 0);
    return fd;
}

static void silent_strangers_push_out_only_each_other(void **state)
{
    (void)state;
    int fds[RPC_HANDSHAKES_MAX + 1];
    char byte;
    begin(kit_open(KIT_NODE, NULL), kit_open(KIT_PROXY, NULL));
    for (size_t i = 0; i <= RPC_HANDSHAKES_MAX; i++) {
        fds[i] = connect_to_server();
    }
    WAIT_FOR(&f, recv(fds[0], &byte, 1, MSG_DONTWAIT) == 0);
    assert_true(kit_log_has("too many connections"));
    assert_int_equal(call(FOR_PROXIES), RPC_OK);
    finish();
    for (size_t i = 0; i <= RPC_HANDSHAKES_MAX; i++) {
        (void)close(fds[i]);
    }
}

static void send_output(int fd, struct tls_stream *s)
{
    struct cb_span bytes = cb_buf_span(tls_stream_output(s));
    assert_int_equal(write(fd, bytes.ptr, bytes.len), bytes.len);
    cb_buf_clear(tls_stream_output(s));
}

/* Runs a handshake without turning the loop, and leaves its last message unsent. */
static struct tls_stream *start_handshake(int fd)
{
    struct tls_stream *s = tls_stream_connect(client);
    send_output(fd, s);
    while (tls_stream_state(s) == TLS_STREAM_HANDSHAKE) {
        uint8_t bytes[4096];
        ssize_t len = read(fd, bytes, sizeof bytes);
        assert_true(len > 0);
        (void)tls_stream_read(s, cb_span(bytes, (size_t)len), &CB_BUF_NULL);
    }
    return s;
}

static void a_storm_displaces_neither_the_oldest_handshake_nor_the_newest(void **state)
{
    (void)state;
    int stalled[RPC_HANDSHAKES_MAX + 20];
    char byte;
    begin(kit_open(KIT_NODE, NULL), kit_open(KIT_PROXY, NULL));
    int oldest = connect_to_server();
    struct tls_stream *s = start_handshake(oldest);
    for (size_t i = 0; i < sizeof stalled / sizeof stalled[0]; i++) {
        stalled[i] = connect_to_server();
        assert_int_equal(write(stalled[i], "\x16", 1), 1); /* the start of a TLS record */
    }
    assert_int_equal(call(FOR_PROXIES), RPC_OK);
    assert_true(kit_log_has("too many connections"));
    send_output(oldest, s);
    WAIT_FOR(&f, recv(oldest, &byte, 1, MSG_DONTWAIT) == 1); /* gRPC's first frame */
    tls_stream_destroy(s);
    (void)close(oldest);
    finish();
    for (size_t i = 0; i < sizeof stalled / sizeof stalled[0]; i++) {
        (void)close(stalled[i]);
    }
}

/* Returns the milliseconds until the client gives up a handshake that gets no reply. */
static uint64_t measure_attempt_ms(int listener)
{
    char bytes[4096];
    uint64_t began_ns = uv_hrtime();
    assert_int_equal(call(FOR_PROXIES), RPC_UNAVAILABLE);
    int fd = accept(listener, NULL, NULL);
    WAIT_FOR(&f, recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) == 0);
    (void)close(fd);
    return (uv_hrtime() - began_ns) / CB_NS_PER_MS;
}

static void a_client_waits_longer_after_each_handshake_that_timed_out(void **state)
{
    (void)state;
    struct sockaddr_in at;
    char target[CB_ADDRESS_MAX];
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(uv_ip4_addr("127.0.0.1", 0, &at), 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_true(cb_listen_where(listener, target));
    begin(NULL, kit_open(KIT_PROXY, NULL));
    fixture_close_client(&f);
    f.client = rpc_client_create(
        f.rpc, &(struct rpc_client_config){.target = target, .connect_timeout_ms = 200});
    for (uint64_t least_ms = 190; least_ms < 800; least_ms *= 2) {
        assert_true(measure_attempt_ms(listener) >= least_ms);
    }
    finish();
    (void)close(listener);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_role_decides_and_a_reload_changes_it),
        cmocka_unit_test(the_wrong_peer_gets_no_call_through),
        cmocka_unit_test(a_client_knows_a_node_of_another_cluster),
        cmocka_unit_test(a_connection_goes_over_to_tls),
        cmocka_unit_test(requiring_tls_closes_a_plain_connection),
        cmocka_unit_test(silent_strangers_push_out_only_each_other),
        cmocka_unit_test(a_storm_displaces_neither_the_oldest_handshake_nor_the_newest),
        cmocka_unit_test(a_client_waits_longer_after_each_handshake_that_timed_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
