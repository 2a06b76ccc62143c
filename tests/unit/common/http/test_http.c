/* Proves that the HTTP server answers by path, refuses other methods, survives garbage, and says so
 * when its port is taken. The client is a plain blocking socket on a thread of its own. */
#include "common/http/http.h"

#include <arpa/inet.h>
#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/cb_limits.h"

static char address[32];
static uint16_t port;

/* A port that was free a moment ago. */
static void pick_port(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET};
    socklen_t len = sizeof(at);
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof(at)), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    assert_int_equal(close(fd), 0);
    port = ntohs(at.sin_port);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", port); /* always fits */
}

static void answer(void *data, const char *path, struct http_reply *reply)
{
    (void)data;
    if (strcmp(path, "/healthz") == 0) {
        reply->status = 200;
        cb_buf_append_str(&reply->body, "well\n");
    }
}

struct exchange {
    const char *request;
    char reply[4096];
    uv_async_t *done;
};

static void *ask(void *data)
{
    struct exchange *x = data;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0) {
        size_t len = strlen(x->request);
        size_t got = 0;
        ssize_t n = send(fd, x->request, len, MSG_NOSIGNAL) == (ssize_t)len ? 1 : 0;
        while (n > 0 && got < sizeof(x->reply) - 1) {
            n = recv(fd, x->reply + got, sizeof(x->reply) - 1 - got, 0);
            got += n > 0 ? (size_t)n : 0;
        }
    }
    (void)close(fd);              /* all was read */
    (void)uv_async_send(x->done); /* cannot fail while the handle is open */
    return NULL;
}

static void on_done(uv_async_t *async)
{
    uv_close((uv_handle_t *)async, NULL);
}

/* One request to a server that lives for it alone; its whole reply. No `handle`: one of pages. */
static const char *exchange_with(http_request_fn handle, const char *request)
{
    static struct exchange x;
    uv_loop_t loop;
    uv_async_t done;
    pthread_t thread;
    struct cb_buf error = CB_BUF_NULL;
    memset(&x, 0, sizeof(x));
    x.request = request;
    x.done = &done;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_async_init(&loop, &done, on_done), 0);
    struct http *h = handle != NULL ? http_serve(&loop, address, handle, &loop, &error)
                                    : http_open(&loop, address, answer, NULL, &error);
    assert_non_null(h);
    assert_int_equal(pthread_create(&thread, NULL, ask, &x), 0);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    http_close(h);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
    return x.reply;
}

static const char *exchange(const char *request)
{
    return exchange_with(NULL, request);
}

static void echo(uv_timer_t *timer)
{
    struct http_request *r = timer->data;
    const struct http_header headers[] = {{"X-Host", http_request_header(r, "host")}, {NULL, NULL}};
    struct http_reply reply = {.status = 200, .content_type = "text/plain", .headers = headers};
    assert_null(http_request_query(r, "other"));
    cb_buf_printf(&reply.body, "%s %s %s", http_request_method(r), http_request_path(r),
                  http_request_query(r, "tube"));
    http_respond(r, &reply);
    uv_close((uv_handle_t *)timer, NULL);
}

static void echo_later(void *loop, struct http_request *r)
{
    static uv_timer_t timer;
    assert_int_equal(uv_timer_init(loop, &timer), 0);
    timer.data = r;
    assert_int_equal(uv_timer_start(&timer, echo, 5, 0), 0);
}

static void an_answer_may_come_later(void **state)
{
    (void)state;
    const char *r = exchange_with(echo_later, "POST /kick?tube=a%2Bb HTTP/1.1\r\nHost: here\r\n"
                                              "Connection: close\r\nContent-Length: 3\r\n\r\nabc");
    assert_non_null(strstr(r, "X-Host: here\r\n"));
    assert_non_null(strstr(r, "\r\n\r\nPOST /kick a+b"));
}

static void answers_by_path(void **state)
{
    (void)state;
    const char *r = exchange("GET /healthz?x=1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    assert_non_null(strstr(r, " 200 "));
    assert_non_null(strstr(r, "well\n"));
    r = exchange("GET /other HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    assert_non_null(strstr(r, " 404 "));
}

static void refuses_other_methods(void **state)
{
    (void)state;
    const char *r = exchange("POST /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                             "Content-Length: 3\r\n\r\nabc");
    assert_non_null(strstr(r, " 405 "));
}

static void survives_garbage(void **state)
{
    (void)state;
    (void)exchange("\x01\x02 no http at all\r\n\r\n\r\n");
    const char *r = exchange("GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    assert_non_null(strstr(r, " 200 "));
}

/* Both the bytes and their end are there before the server first looks. */
static void half_a_request_does_not_keep_its_place(void **state)
{
    (void)state;
    uv_loop_t loop;
    uv_async_t alive;
    char byte;
    struct cb_buf error = CB_BUF_NULL;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(uv_loop_init(&loop), 0);
    struct http *h = http_open(&loop, address, answer, NULL, &error);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
    assert_int_equal(send(fd, "GET /x", 6, 0), 6);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    assert_int_equal(uv_async_init(&loop, &alive, NULL), 0);
    uint64_t until_ms = uv_now(&loop) + (CB_HTTP_TIMEOUT_S - 2) * 1000;
    while (recv(fd, &byte, 1, MSG_DONTWAIT) != 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
        assert_true(uv_now(&loop) < until_ms);
    }
    assert_int_equal(close(fd), 0);
    uv_close((uv_handle_t *)&alive, NULL);
    http_close(h);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static void idle_connections_do_not_starve_a_probe(void **state)
{
    (void)state;
    static const char request[] = "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n";
    enum { COUNT = 3 * CB_HTTP_CONNECTIONS_MAX };
    const size_t lengths[] = {0, 6, sizeof request - 1}; /* silent, incomplete, kept alive */
    int fds[COUNT];
    uv_loop_t loop;
    uv_async_t alive;
    char byte;
    struct cb_buf error = CB_BUF_NULL;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_async_init(&loop, &alive, NULL), 0);
    struct http *h = http_open(&loop, address, answer, NULL, &error);
    uint64_t until_ms = uv_now(&loop) + (CB_HTTP_TIMEOUT_S - 2) * 1000;
    for (size_t i = 0; i < COUNT; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(fds[i], (struct sockaddr *)&to, sizeof(to)), 0);
        assert_int_equal(send(fds[i], request, lengths[i % 3], 0), lengths[i % 3]);
        while (i % 3 == 2 && recv(fds[i], &byte, 1, MSG_DONTWAIT) != 1) {
            (void)uv_run(&loop, UV_RUN_ONCE);
            assert_true(uv_now(&loop) < until_ms);
        }
    }
    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(close(fds[i]), 0);
    }
    uv_close((uv_handle_t *)&alive, NULL);
    http_close(h);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static void reply_at_once(void *data, struct http_request *r)
{
    (void)data;
    http_respond(r, &(struct http_reply){.status = 200, .content_type = "text/plain"});
}

/* The last connection asks first, so the server has seen all the others silent. */
static void a_burst_of_new_connections_is_answered(void **state)
{
    (void)state;
    static const char request[] = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
    enum { COUNT = 120 }; /* eight pages, and less than the backlog of any kernel */
    int fds[COUNT];
    uv_loop_t loop;
    uv_async_t alive;
    char byte;
    struct cb_buf error = CB_BUF_NULL;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_async_init(&loop, &alive, NULL), 0);
    struct http *h = http_serve(&loop, address, reply_at_once, NULL, &error);
    for (size_t i = 0; i < COUNT; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(connect(fds[i], (struct sockaddr *)&to, sizeof(to)), 0);
    }
    for (size_t i = COUNT; i-- > 0;) {
        ssize_t n;
        assert_true(send(fds[i], request, strlen(request), MSG_NOSIGNAL) > 0);
        while ((n = recv(fds[i], &byte, 1, MSG_DONTWAIT)) < 0 && errno == EAGAIN) {
            (void)uv_run(&loop, UV_RUN_ONCE);
        }
        assert_int_equal(n, 1);
        assert_int_equal(close(fds[i]), 0);
    }
    uv_close((uv_handle_t *)&alive, NULL);
    http_close(h);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

static void two_colons_are_ipv4_too(void **state)
{
    (void)state;
    char before[sizeof(address)];
    (void)snprintf(before, sizeof(before), "%s", address);
    (void)snprintf(address, sizeof(address), "[::]:%u", port);
    const char *r = exchange("GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    assert_non_null(strstr(r, " 200 "));
    (void)snprintf(address, sizeof(address), "%s", before);
}

static void a_busy_port_is_an_error(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct cb_buf error = CB_BUF_NULL;
    assert_int_equal(uv_loop_init(&loop), 0);
    struct http *first = http_open(&loop, address, answer, NULL, &error);
    assert_non_null(first);
    assert_null(http_open(&loop, address, answer, NULL, &error));
    assert_true(cb_buf_len(&error) > 0);
    cb_buf_clear(&error);
    assert_null(http_open(&loop, "some.name:80", answer, NULL, &error));
    assert_true(cb_buf_len(&error) > 0);
    cb_buf_fini(&error);
    http_close(first);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_by_path),
        cmocka_unit_test(refuses_other_methods),
        cmocka_unit_test(survives_garbage),
        cmocka_unit_test(half_a_request_does_not_keep_its_place),
        cmocka_unit_test(idle_connections_do_not_starve_a_probe),
        cmocka_unit_test(a_burst_of_new_connections_is_answered),
        cmocka_unit_test(two_colons_are_ipv4_too),
        cmocka_unit_test(a_busy_port_is_an_error),
        cmocka_unit_test(an_answer_may_come_later),
    };
    pick_port();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
