/* Proves what 0.0.0.0, [::] and names mean to a socket that listens, and what is said when there is
 * none. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/sys/cb_listen.h"

static char sentence[256];

static struct cb_addr address(const char *text)
{
    struct cb_addr a;
    assert_int_equal(cb_addr_parse(&a, text), CB_ADDR_OK);
    return a;
}

static enum cb_listen_result open_at(struct cb_listen *l, const struct cb_addr *a)
{
    struct cb_buf error = CB_BUF_NULL;
    enum cb_listen_result r = cb_listen_open(l, a, 8, &error);
    cb_buf_append(&error, "", 1);
    (void)strncpy(sentence, (const char *)cb_buf_span(&error).ptr, sizeof sentence - 1);
    cb_buf_fini(&error);
    return r;
}

static uint16_t port_of(const struct cb_listen *l, size_t i)
{
    char where[CB_ADDRESS_MAX];
    assert_true(cb_listen_where(l->fds[i], where));
    return address(where).port;
}

static bool reaches(int family, uint16_t port)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    v6.sin6_addr = in6addr_loopback;
    int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool ok =
        fd >= 0 && (family == AF_INET ? connect(fd, (const struct sockaddr *)&v4, sizeof v4)
                                      : connect(fd, (const struct sockaddr *)&v6, sizeof v6)) == 0;
    (void)close(fd);
    return ok;
}

static bool has_ipv6(void)
{
    struct cb_listen l;
    struct cb_addr a = address("[::1]:0");
    bool ok = open_at(&l, &a) == CB_LISTEN_OK;
    cb_listen_close(&l);
    return ok;
}

static void expect(const char *where, bool beside_ipv4, bool v4, bool v6)
{
    struct cb_listen l;
    struct cb_addr a = address(where);
    a.is_beside_ipv4 = beside_ipv4;
    assert_int_equal(open_at(&l, &a), CB_LISTEN_OK);
    assert_int_equal(l.count, 1);
    assert_int_equal(reaches(AF_INET, port_of(&l, 0)), v4);
    assert_int_equal(reaches(AF_INET6, port_of(&l, 0)), v6);
    cb_listen_close(&l);
}

static void wildcards(void **state)
{
    (void)state;
    expect("0.0.0.0:0", false, true, false);
    expect("[::]:0", false, true, has_ipv6());
    if (has_ipv6()) {
        expect("[::]:0", true, false, true);
        expect("[::1]:0", false, false, true);
    }
}

static void a_name_is_all_its_addresses(void **state)
{
    (void)state;
    struct cb_listen l;
    struct cb_addr a = address("localhost:0");
    assert_int_equal(open_at(&l, &a), CB_LISTEN_OK);
    assert_true(l.count >= 1);
    for (size_t i = 0; i < l.count; i++) {
        assert_true(reaches(AF_INET, port_of(&l, i)) || reaches(AF_INET6, port_of(&l, i)));
    }
    cb_listen_close(&l);
}

static void mistakes(void **state)
{
    (void)state;
    struct cb_listen l;
    struct cb_listen second;
    struct cb_addr a = address("127.0.0.1:0");
    assert_int_equal(open_at(&l, &a), CB_LISTEN_OK);
    a.port = port_of(&l, 0);
    assert_int_equal(open_at(&second, &a), CB_LISTEN_BUSY);
    assert_non_null(strstr(sentence, "another process has that port"));
    cb_listen_close(&l);
    a = address("192.0.2.1:0");
    assert_int_equal(open_at(&l, &a), CB_LISTEN_ERROR);
    assert_non_null(strstr(sentence, "192.0.2.1:0: this host has no such address"));
}

static void what_is_bound_is_found(void **state)
{
    (void)state;
    struct cb_listen l;
    struct cb_addr a = address("[::ffff:127.0.0.1]:0");
    if (!has_ipv6()) {
        a = address("127.0.0.1:0");
    }
    assert_int_equal(open_at(&l, &a), CB_LISTEN_OK);
    char where[CB_ADDRESS_MAX];
    assert_true(cb_listen_where(l.fds[0], where));
    assert_int_equal(strncmp(where, "127.0.0.1:", 10), 0);
    cb_listen_close(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wildcards),
        cmocka_unit_test(a_name_is_all_its_addresses),
        cmocka_unit_test(mistakes),
        cmocka_unit_test(what_is_bound_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
