/* Proves that a TCP_INFO without counters is not mistaken for that of a silent peer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <linux/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "common/rpc/rpc_tcp.h"

static struct tcp_info reply;
static socklen_t reply_len;

int __wrap_getsockopt(int fd, int level, int name, void *value, socklen_t *len);
int __wrap_getsockopt(int fd, int level, int name, void *value, socklen_t *len)
{
    (void)fd;
    (void)level;
    assert_int_equal(name, TCP_INFO);
    memcpy(value, &reply, reply_len);
    *len = reply_len;
    return 0;
}

static bool lacks_counters(uint32_t segments, socklen_t len)
{
    struct rpc_tcp_info info;
    reply = (struct tcp_info){.tcpi_segs_out = segments};
    reply_len = len;
    assert_true(rpc_tcp_read(-1, &info));
    return info.lacks_counters;
}

static void missing_counters_are_recognized(void **state)
{
    (void)state;
    assert_false(lacks_counters(1, sizeof(reply))); /* Linux, after the SYN */
    assert_true(lacks_counters(1, sizeof(int)));    /* qemu-user */
    assert_true(lacks_counters(0, sizeof(reply)));  /* gVisor */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(missing_counters_are_recognized)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
