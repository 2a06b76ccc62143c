/* The loop does gRPC's socket I/O: messages wake no other thread, and no event is left waiting. */
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/rpc/rpc_poll.h"
#include "unit/common/rpc/rpc_fixture.h"

#define MESSAGES 2000
#define EVENTS 3

static unsigned n_messages;

static void send_one(struct rpc_stream *s)
{
    struct cb_buf message = CB_BUF_NULL;
    cb_buf_append_str(&message, "x");
    rpc_stream_send(s, &message);
}

/* `ctx` is where this end leaves its stream when it must answer. */
static void on_message(void *ctx, struct rpc_stream *s, struct cb_span message)
{
    (void)message;
    n_messages++;
    *(struct rpc_stream **)ctx = s;
}

static void on_closed(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    (void)ctx;
    (void)s;
    (void)status;
}

static const struct rpc_stream_callbacks callbacks = {.on_message = on_message,
                                                      .on_closed = on_closed};

static void on_stream(void *ctx, struct rpc_stream *s)
{
    rpc_stream_accept(s, &callbacks, ctx);
}

static long sleeps_of_other_threads(void)
{
    struct rusage all, own;
    assert_int_equal(getrusage(RUSAGE_THREAD, &own), 0);
    assert_int_equal(getrusage(RUSAGE_SELF, &all), 0);
    return all.ru_nvcsw - own.ru_nvcsw;
}

static void messages_wake_no_other_thread(void **state)
{
    (void)state;
    struct fixture f;
    struct rpc_stream *sender = NULL;
    const struct rpc_method method = {
        .path = "/t/Play", .kind = RPC_BIDI, .on_stream = on_stream, .ctx = &sender};
    fixture_open(&f, &method, 1, NULL);
    struct rpc_stream *client = rpc_client_stream(f.client, method.path, &callbacks, &sender);
    sender = client;
    long before = sleeps_of_other_threads();
    for (unsigned i = 1; i <= MESSAGES; i++) {
        WAIT_FOR(&f, rpc_stream_can_send(sender));
        send_one(sender);
        WAIT_FOR(&f, n_messages == i);
    }
    /* Timers still wake them. A thread that does the I/O sleeps at least once per message. */
    assert_in_range(sleeps_of_other_threads() - before, 0, MESSAGES / 2);
    rpc_stream_cancel(client);
    fixture_close(&f);
}

static int count_fetched(int set)
{
    int fds[EVENTS];
    struct epoll_event events[EVENTS] = {{.events = EPOLLIN}};
    for (size_t i = 0; i < EVENTS; i++) {
        fds[i] = eventfd(1, EFD_CLOEXEC);
        assert_int_equal(epoll_ctl(set, EPOLL_CTL_ADD, fds[i], events), 0);
    }
    int count = epoll_wait(set, events, EVENTS, 0);
    for (size_t i = 0; i < EVENTS; i++) {
        assert_int_equal(close(fds[i]), 0);
    }
    return count;
}

static void only_grpc_gets_one_event_at_a_time(void **state)
{
    (void)state;
    struct rpc_poll p;
    int other = epoll_create1(EPOLL_CLOEXEC);
    grpc_init();
    assert_true(rpc_poll_open(&p));
    assert_int_equal(count_fetched(p.fd), 1);
    assert_int_equal(count_fetched(other), EVENTS);
    rpc_poll_close(&p);
    grpc_shutdown();
    assert_int_equal(close(other), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_wake_no_other_thread),
        cmocka_unit_test(only_grpc_gets_one_event_at_a_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
