/* Proves that only a whole bundle is one, that a setting changes no other line, and which forms a
 * node's address may have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ctl/pki/authority.h"
#include "ctl/pki/bundle.h"
#include "ctl/pki/settings.h"

static void only_a_whole_bundle_is_one(void **state)
{
    (void)state;
    static const char text[] = "# hello\r\n[node]\r\nname = a\r\n--A\r\nb\r\n[proxy]\n--B\n[end]";
    static const char *const bad[] = {"[end]", "[node]\n[end]", "[king]\n-\n[end]",
                                      "[node]\n-\n[node]\n-\n[end]"};
    struct bundle b;
    for (size_t len = 0; len < strlen(text); len++) {
        assert_false(bundle_parse(&b, cb_span(text, len)));
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(bundle_parse(&b, cb_span_str(bad[i])));
    }
    assert_true(bundle_parse(&b, cb_span_str(text)));
    assert_string_equal(settings_get(b.parts[TLS_ROLE_NODE].settings, "name").value, "a");
    assert_true(cb_span_eq(b.parts[TLS_ROLE_NODE].pem, cb_span_str("--A\r\nb\r\n")));
    assert_int_equal(b.parts[TLS_ROLE_OPERATOR].pem.len, 0);
}

static void a_setting_leaves_other_lines_alone(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        {"", "x", "join = x\n"},
        {"# join = a\njoined = b", "x", "# join = a\njoined = b\njoin = x\n"},
        {" join=a\r\nname = n # ours\r\njoin = b\r\n", "x", "join = x\nname = n # ours\r\n"},
        {"join = a\rname = n\r", "", "name = n\r"},
        {"", "a #b", "join = \"a #b\"\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct cb_buf text = CB_BUF_NULL;
        cb_buf_append_str(&text, cases[i][0]);
        settings_set(&text, "join", cases[i][1]);
        assert_true(cb_span_eq(cb_buf_span(&text), cb_span_str(cases[i][2])));
        assert_string_equal(settings_get(cb_buf_span(&text), "join").value, cases[i][1]);
        cb_buf_fini(&text);
    }
}

static void a_node_has_a_host_and_perhaps_a_port(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"a=host", "host:11301"},
        {"a=host:7", "host:7"},
        {"a=fd00::1", "[fd00::1]:11301"},
        {"a=[fd00::1]:7", "[fd00::1]:7"},
        {"a=", ""},
        {"=host", ""},
        {"a=host:65535", ""},
        {"a=unix:/x", ""},
    };
    struct authority a = {0};
    struct cb_buf error = CB_BUF_NULL;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char address[CB_ADDRESS_MAX] = "";
        const struct holder *h =
            authority_add(&a, &(struct tls_identity){.role = TLS_ROLE_NODE}, cases[i][0], &error);
        if (h != NULL) {
            cb_addr_format(&h->address, address);
        }
        assert_string_equal(address, cases[i][1]);
    }
    assert_int_equal(a.count, 1);
    authority_fini(&a);
    cb_buf_fini(&error);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_whole_bundle_is_one),
        cmocka_unit_test(a_setting_leaves_other_lines_alone),
        cmocka_unit_test(a_node_has_a_host_and_perhaps_a_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
