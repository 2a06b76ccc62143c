/* Proves that what a proxy remembers comes back as it was, and that a file which is damaged, cut
 * off or of another program counts as none. */
#include "proxy/identity/proxy_state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static const struct proxy_state some = {.name = 7,
                                        .nodes = UINT64_MAX,
                                        .cluster = 9,
                                        .members_index = 300,
                                        .members = {"a:1", "[::1]:2", "192.0.2.1:3"},
                                        .n_members = 3};

static void expect_same(const struct proxy_state *a, const struct proxy_state *b)
{
    assert_int_equal(a->name, b->name);
    assert_int_equal(a->nodes, b->nodes);
    assert_int_equal(a->cluster, b->cluster);
    assert_int_equal(a->members_index, b->members_index);
    assert_int_equal(a->n_members, b->n_members);
    for (uint32_t i = 0; i < a->n_members; i++) {
        assert_string_equal(a->members[i], b->members[i]);
    }
}

static void any_other_byte_is_damage(void **state)
{
    (void)state;
    const struct proxy_state none = {.name = 0};
    struct proxy_state s;
    struct cb_buf text = CB_BUF_NULL;
    proxy_state_format(&some, &text);
    assert_true(proxy_state_parse(&s, cb_buf_span(&text)));
    expect_same(&s, &some);
    for (size_t i = 0; i < cb_buf_len(&text); i++) {
        assert_false(proxy_state_parse(&s, cb_span(text.base, i)));
        text.base[i] ^= 1;
        assert_false(proxy_state_parse(&s, cb_buf_span(&text)));
        expect_same(&s, &none);
        text.base[i] ^= 1;
    }
    cb_buf_fini(&text);
}

static void stored_examples_are_read(void **state)
{
    (void)state;
    static const char *const files[] = {
        "coolbeans-proxy 1\nname 0000000000000007\nnodes 0000000000000008\n"
        "cluster 0000000000000009\nmember a:1\nsum 5d74dad37f4c2597\n", /* 0.2.0 and 0.3.0 */
        "coolbeans-proxy 1\nname 0000000000000007\nnodes 0000000000000008\n"
        "cluster 0000000000000009\nindex 0000000000000001\nmember a:1\nsum 47ce500705718891\n",
    };
    for (uint64_t i = 0; i < 2; i++) {
        struct proxy_state s;
        assert_true(proxy_state_parse(&s, cb_span_str(files[i])));
        expect_same(&s, &(struct proxy_state){7, 8, 9, i, {"a:1"}, 1});
    }
}

static void in_a_directory(void **state)
{
    (void)state;
    char dir[] = "/tmp/test_proxy_state.XXXXXX";
    char file[64];
    struct proxy_state s = some;
    struct cb_buf error = CB_BUF_NULL;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(file, sizeof file, "%s/proxy.state", dir);
    assert_true(proxy_state_read(&s, dir, &error));
    assert_int_equal(s.name, 0); /* there is none yet */
    assert_true(proxy_state_write(&some, dir, &error));
    assert_true(proxy_state_read(&s, dir, &error));
    expect_same(&s, &some);
    assert_int_equal(truncate(file, 9), 0);
    assert_true(proxy_state_read(&s, dir, &error));
    cb_buf_append(&error, "", 1);
    assert_non_null(strstr((const char *)cb_buf_span(&error).ptr, file));
    cb_buf_clear(&error);
    assert_int_equal(unlink(file), 0);
    assert_int_equal(rmdir(dir), 0);
    assert_false(proxy_state_write(&some, "/proc/nowhere", &error));
    cb_buf_fini(&error);
}

static void a_digest_without_an_order(void **state)
{
    (void)state;
    static const char *const one[] = {"a:1", "b:1"};
    static const char *const two[] = {"b:1", "a:1"};
    assert_int_equal(proxy_state_digest(one, 2), proxy_state_digest(two, 2));
    assert_int_not_equal(proxy_state_digest(one, 2), proxy_state_digest(one, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_other_byte_is_damage),
        cmocka_unit_test(stored_examples_are_read),
        cmocka_unit_test(in_a_directory),
        cmocka_unit_test(a_digest_without_an_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
