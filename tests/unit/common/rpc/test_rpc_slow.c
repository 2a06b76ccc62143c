/* Proves that a slow network is not taken for a dead peer: a message that travels for longer than
 * a silent peer is waited for arrives, in both directions, and its sender is told that it moves;
 * and that a large answer is waited for as long as it comes, and no longer. */
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "unit/common/rpc/rpc_fixture.h"

#define MESSAGE_SIZE (2 * 1024 * 1024)
#define TICK_MS 10
#define BYTES_PER_TICK 12288 /* 10 Mbit/s */
#define BUFFER_SIZE 32768    /* of its sockets: the message waits at its sender */

/* A network between the client and the server. */
struct relay {
    pthread_t thread;
    int listener;
    uint16_t port;
    uint16_t server;
    atomic_bool stop;
};

static int small_socket(void)
{
    int size = BUFFER_SIZE;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size), 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size), 0);
    return fd;
}

/* What one tick lets pass; false: an end is closed. */
static bool carry(int from, int to)
{
    char bytes[BYTES_PER_TICK];
    ssize_t n = recv(from, bytes, sizeof bytes, MSG_DONTWAIT);
    for (ssize_t done = 0; done < n;) {
        ssize_t sent = send(to, bytes + done, (size_t)(n - done), MSG_NOSIGNAL);
        if (sent <= 0) {
            return false;
        }
        done += sent;
    }
    return n != 0;
}

static void *run_relay(void *arg)
{
    struct relay *r = arg;
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(r->server)};
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int client = accept(r->listener, NULL, NULL);
    int server = small_socket();
    bool is_open = connect(server, (struct sockaddr *)&at, sizeof at) == 0;
    while (is_open && !atomic_load(&r->stop)) {
        is_open = carry(client, server) && carry(server, client);
        (void)poll(NULL, 0, TICK_MS);
    }
    close(client);
    close(server);
    return NULL;
}

static void relay_open(struct relay *r, uint16_t server)
{
    struct sockaddr_in at = {.sin_family = AF_INET};
    socklen_t len = sizeof at;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    *r = (struct relay){.listener = small_socket(), .server = server};
    assert_int_equal(bind(r->listener, (struct sockaddr *)&at, len), 0);
    assert_int_equal(listen(r->listener, 1), 0);
    assert_int_equal(getsockname(r->listener, (struct sockaddr *)&at, &len), 0);
    r->port = ntohs(at.sin_port);
    assert_int_equal(pthread_create(&r->thread, NULL, run_relay, r), 0);
}

static void relay_close(struct relay *r)
{
    atomic_store(&r->stop, true);
    assert_int_equal(pthread_join(r->thread, NULL), 0);
    close(r->listener);
}

static struct outcome closed;
static size_t came;
static unsigned moves;

static void count(void *ctx, struct rpc_stream *s, struct cb_span message)
{
    (void)ctx;
    (void)s;
    came += message.len;
}

static void echo(void *ctx, struct rpc_stream *s, struct cb_span message)
{
    struct cb_buf b = CB_BUF_NULL;
    (void)ctx;
    cb_buf_append(&b, message.ptr, message.len);
    rpc_stream_send(s, &b);
}

static void on_closed(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    (void)ctx;
    (void)s;
    outcome_set(&closed, status);
}

static const struct rpc_stream_callbacks client_callbacks = {
    .on_message = count,
    .on_closed = on_closed,
};
static const struct rpc_stream_callbacks server_callbacks = {
    .on_message = echo,
    .on_closed = on_closed,
};

static void on_stream(void *ctx, struct rpc_stream *s)
{
    rpc_stream_accept(s, &server_callbacks, ctx);
}

static void on_moves(void *ctx)
{
    (void)ctx;
    moves++;
}

static void on_large(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct cb_buf reply = CB_BUF_NULL;
    (void)ctx;
    (void)request;
    memset(cb_buf_reserve(&reply, MESSAGE_SIZE), 'x', MESSAGE_SIZE);
    cb_buf_commit(&reply, MESSAGE_SIZE);
    rpc_call_reply(call, &reply);
}

static struct rpc_call *held;

static void on_hold(void *ctx, struct rpc_call *call, struct cb_span request)
{
    (void)ctx;
    (void)request;
    held = call;
}

static const struct rpc_method methods[] = {
    {.path = "/t/Echo", .on_stream = on_stream},
    {.path = "/t/Large", .on_call = on_large},
    {.path = "/t/Hold", .on_call = on_hold},
};

struct slow {
    struct fixture f;
    struct relay relay;
};

static int set_up(void **state)
{
    static struct slow s;
    char target[64];
    fixture_open(&s.f, methods, sizeof methods / sizeof methods[0], NULL);
    fixture_close_client(&s.f);
    relay_open(&s.relay, s.f.port);
    (void)snprintf(target, sizeof target, "127.0.0.1:%u", s.relay.port);
    const struct rpc_client_config config = {.target = target, .moves = on_moves};
    s.f.client = rpc_client_create(s.f.rpc, &config);
    *state = &s;
    return 0;
}

static int tear_down(void **state)
{
    struct slow *s = *state;
    fixture_close(&s->f);
    relay_close(&s->relay);
    return 0;
}

static void a_large_message(void **state)
{
    struct fixture *f = &((struct slow *)*state)->f;
    struct cb_buf b = CB_BUF_NULL;
    struct rpc_stream *s = rpc_client_stream(f->client, "/t/Echo", &client_callbacks, NULL);
    memset(cb_buf_reserve(&b, MESSAGE_SIZE), 'x', MESSAGE_SIZE);
    cb_buf_commit(&b, MESSAGE_SIZE);
    uint64_t begin = uv_hrtime();
    rpc_stream_send(s, &b);
    WAIT_FOR(f, came == MESSAGE_SIZE || closed.count > 0);
    print_message("there and back after %u ms, %u times told that it moves: %s\n",
                  (unsigned)((uv_hrtime() - begin) / CB_NS_PER_MS), moves, closed.message);
    assert_int_equal(came, MESSAGE_SIZE);
    assert_true(uv_hrtime() - begin > 3 * CB_NS_PER_S);
    assert_true(moves > 10);
}

static void a_large_answer(void **state)
{
    struct fixture *f = &((struct slow *)*state)->f;
    struct outcome o = {0};
    struct cb_buf b = CB_BUF_NULL;
    (void)rpc_client_fetch(f->client, "/t/Large", &b, CB_NS_PER_S, outcome_done, &o);
    WAIT_FOR(f, o.count == 1);
    assert_int_equal(o.code, RPC_OK);
    assert_int_equal(cb_buf_len(&o.bytes), MESSAGE_SIZE);
    outcome_fini(&o);
    (void)rpc_client_fetch(f->client, "/t/Hold", &b, CB_NS_PER_S, outcome_done, &o);
    WAIT_FOR(f, o.count == 1);
    assert_int_equal(o.code, RPC_DEADLINE_EXCEEDED);
    rpc_call_fail(held, RPC_ABORTED, "");
    outcome_fini(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_large_message, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_large_answer, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
