/* A batch reports exactly what each socket took, and never waits for a full one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "proxy/server/server_ring.h"

enum { SMALL, LARGE, BROKEN, LAST, SOCKETS };

static uint8_t bytes[4 << 20];

static size_t drain(int fd)
{
    size_t sum = 0;
    for (ssize_t n; (n = read(fd, bytes, sizeof bytes)) > 0;) {
        sum += (size_t)n;
    }
    return sum;
}

static void reports_what_each_socket_took(void **state)
{
    (void)state;
    struct server_ring *r = server_ring_create();
    if (r == NULL) {
        print_message("io_uring is not allowed here, so the proxy does not use it\n");
        return;
    }
    int pairs[SOCKETS][2];
    struct server_send sends[SOCKETS];
    for (size_t i = 0; i < SOCKETS; i++) {
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pairs[i]), 0);
        sends[i] = (struct server_send){.fd = pairs[i][0],
                                        .bytes = cb_span(bytes, i == LARGE ? sizeof bytes : i + 1)};
    }
    assert_int_equal(shutdown(pairs[BROKEN][1], SHUT_RDWR), 0);
    server_ring_send(r, sends, SOCKETS);
    size_t part = sends[LARGE].sent;
    assert_in_range(part, 1, sizeof bytes - 1);
    server_ring_send(r, sends, SOCKETS);
    const size_t sent[] = {[SMALL] = SMALL + 1, [LARGE] = 0, [BROKEN] = 0, [LAST] = LAST + 1};
    for (size_t i = 0; i < SOCKETS; i++) {
        assert_int_equal(sends[i].sent, sent[i]);
        assert_int_equal(drain(pairs[i][1]), i == LARGE ? part : 2 * sent[i]);
        assert_int_equal(close(pairs[i][0]) | close(pairs[i][1]), 0);
    }
    server_ring_destroy(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(reports_what_each_socket_took)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
