/* Proves that a dialogue takes one packet for each message, that nothing stays held, and that
 * messages which arrive together are delivered together. */
#include <string.h>

#include "unit/common/rpc/rpc_fixture.h"
#include "unit/common/rpc/rpc_sockets.h"

#define PATH "/t/Talk"
#define ATTEMPTS_MAX 300
#define SMALL 100
#define LARGE 100000

struct end {
    struct rpc_stream *stream;
    unsigned received;
    unsigned to_send; /* after the next message that it receives */
};

static struct fixture f;
static struct end client, server;

static void send_now(struct rpc_stream *s, size_t len)
{
    struct cb_buf message = CB_BUF_NULL;
    memset(cb_buf_reserve(&message, len), 'x', len);
    cb_buf_commit(&message, len);
    rpc_stream_send(s, &message);
}

static void send_more(void *ctx, struct rpc_stream *s)
{
    struct end *e = ctx;
    if (e->to_send > 0 && rpc_stream_can_send(s)) {
        e->to_send--;
        send_now(s, SMALL);
    }
}

static void on_message(void *ctx, struct rpc_stream *s, struct cb_span message)
{
    (void)message;
    ((struct end *)ctx)->received++;
    send_more(ctx, s);
}

static void on_closed(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    (void)s;
    (void)status;
    ((struct end *)ctx)->stream = NULL;
}

static const struct rpc_stream_callbacks callbacks = {.on_message = on_message,
                                                      .on_writable = send_more,
                                                      .on_closed = on_closed,
                                                      .is_dialogue = true};

static void on_stream(void *ctx, struct rpc_stream *s)
{
    (void)ctx;
    server.stream = s;
    rpc_stream_accept(s, &callbacks, &server);
}

static void send_bytes(const struct end *from, size_t len)
{
    WAIT_FOR(&f, rpc_stream_can_send(from->stream));
    send_now(from->stream, len);
}

static void pass(const struct end *from, const struct end *to, size_t len)
{
    unsigned before = to->received;
    send_bytes(from, len);
    WAIT_FOR(&f, to->received > before);
}

static int begin(void **state)
{
    static const struct rpc_method method = {.path = PATH, .on_stream = on_stream};
    (void)state;
    fixture_open(&f, &method, 1, NULL);
    client.stream = rpc_client_stream(f.client, PATH, &callbacks, &client);
    pass(&client, &server, SMALL);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    fixture_close(&f);
    return 0;
}

/* A busy host can outlast the hold, so one good series is enough. */
static bool takes_one_packet_each(void)
{
    enum { MESSAGES = 20 };
    uint64_t before = sockets_read(f.port).data_segments;
    for (int i = 0; i < MESSAGES / 2; i++) {
        pass(&server, &client, SMALL);
        pass(&client, &server, SMALL);
    }
    return sockets_read(f.port).data_segments - before == MESSAGES;
}

static void a_message_takes_one_packet(void **state)
{
    (void)state;
    for (int i = 0; i < 500; i++) { /* gRPC adapts its read buffer to the messages */
        pass(&server, &client, SMALL);
        pass(&client, &server, SMALL);
    }
    for (int attempts = 0; !takes_one_packet_each(); attempts++) {
        assert_true(attempts < ATTEMPTS_MAX);
    }
}

static void a_reply_is_not_held(void **state)
{
    (void)state;
    send_bytes(&server, SMALL);
    assert_false(sockets_read(f.port).is_corked);
}

static void the_hold_ends_without_a_reply(void **state)
{
    (void)state;
    WAIT_FOR(&f, !sockets_read(f.port).is_corked);
}

static void the_hold_ends_with_the_stream(void **state)
{
    (void)state;
    rpc_stream_finish(server.stream, RPC_OK, "", NULL);
    assert_false(sockets_read(f.port).is_corked);
}

static void credit_for_a_large_message_is_not_held(void **state)
{
    (void)state;
    pass(&client, &server, LARGE);
    assert_false(sockets_read(f.port).is_corked);
}

/* A user's turn ends in a check handle. */
static void note_first_turn(uv_check_t *check)
{
    unsigned *count = check->data;
    *count = *count != 0 ? *count : server.received;
}

static bool two_arrive_in_one_turn(unsigned *in_first_turn)
{
    *in_first_turn = server.received = 0;
    client.to_send = 2;
    pass(&server, &client, SMALL);
    uv_sleep(5); /* gives gRPC's thread time to read both; the caller retries if it needed more */
    WAIT_FOR(&f, server.received == 2);
    return *in_first_turn == 2;
}

static void waiting_messages_share_a_turn(void **state)
{
    static uv_check_t check;
    static unsigned in_first_turn;
    (void)state;
    CB_ASSERT(uv_check_init(&f.loop, &check) == 0 && uv_check_start(&check, note_first_turn) == 0);
    check.data = &in_first_turn;
    int attempts = 0;
    while (attempts < ATTEMPTS_MAX && !two_arrive_in_one_turn(&in_first_turn)) {
        attempts++;
    }
    uv_close((uv_handle_t *)&check, NULL);
    assert_true(attempts < ATTEMPTS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_message_takes_one_packet, begin, finish),
        cmocka_unit_test_setup_teardown(a_reply_is_not_held, begin, finish),
        cmocka_unit_test_setup_teardown(the_hold_ends_without_a_reply, begin, finish),
        cmocka_unit_test_setup_teardown(the_hold_ends_with_the_stream, begin, finish),
        cmocka_unit_test_setup_teardown(credit_for_a_large_message_is_not_held, begin, finish),
        cmocka_unit_test_setup_teardown(waiting_messages_share_a_turn, begin, finish),
    };
    rpc_limit_read_buffers(); /* as in a node */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
