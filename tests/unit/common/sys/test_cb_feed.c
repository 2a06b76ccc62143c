/* Proves that only a socket pair from the parent is taken for a feed, also where SO_PEERCRED
 * reports the caller itself, as gVisor does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/sys/cb_feed.h"

static pid_t reported_pid;

int __wrap_getsockopt(int fd, int level, int name, void *value, socklen_t *len);
int __wrap_getsockopt(int fd, int level, int name, void *value, socklen_t *len)
{
    (void)fd;
    assert_true(level == SOL_SOCKET && name == SO_PEERCRED);
    *(struct ucred *)value = (struct ucred){.pid = reported_pid};
    *len = sizeof(struct ucred);
    return 0;
}

static bool is_taken(int sender, int receiver, pid_t peer)
{
    char address[CB_ADDRESS_MAX] = "127.0.0.1:1";
    reported_pid = peer;
    assert_int_equal(write(sender, address, sizeof(address)), sizeof(address));
    return cb_feed_take_address(receiver, address);
}

static void a_pair_is_a_feed_unless_another_process_made_it(void **state)
{
    (void)state;
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    assert_true(is_taken(ends[0], ends[1], getppid()));
    assert_true(is_taken(ends[0], ends[1], getpid()));
    assert_false(is_taken(ends[0], ends[1], INT32_MAX));
    assert_true(close(ends[0]) == 0 && close(ends[1]) == 0);
}

static void a_connection_is_no_feed(void **state)
{
    (void)state;
    struct sockaddr_un un = {.sun_family = AF_UNIX};
    struct sockaddr *address = (struct sockaddr *)&un;
    socklen_t len = sizeof(un);
    int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    int client = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, address, sizeof(sa_family_t)), 0); /* the kernel picks a name */
    assert_true(listen(listener, 1) == 0 && getsockname(listener, address, &len) == 0);
    assert_int_equal(connect(client, address, len), 0);
    int accepted = accept(listener, NULL, NULL);
    assert_false(is_taken(client, accepted, getpid()));
    assert_false(is_taken(client, accepted, 0));
    assert_false(is_taken(accepted, client, getpid()));
    assert_true(close(accepted) == 0 && close(client) == 0 && close(listener) == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pair_is_a_feed_unless_another_process_made_it),
        cmocka_unit_test(a_connection_is_no_feed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
