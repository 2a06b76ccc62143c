/* Proves that only well-formed identities are read, that credentials which cannot work are refused
 * with the reason, that a failed reload changes nothing, and that an expiry is announced. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <time.h>

#include "common/sys/cb_file.h"
#include "common/tls/tls_access.h"
#include "common/tls/tls_issue.h"
#include "unit/common/tls/tls_kit.h"

static void identities_have_one_form(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "",
        "coolbeans://",
        "coolbeans://shop/node",
        "coolbeans://shop/node/",
        "coolbeans:///node/a",
        "coolbeans://shop/none/a",
        "coolbeans://shop/node/a/b",
        "coolbeans://shop/node/..",
        "coolbeans://shop/node/a b",
        "spiffe://shop/node/a",
        "coolbeans://shop/team/a",
        "coolbeans://shop/viewer/a?namespace=",
        "coolbeans://shop/team/a?namespace=b/c",
        "coolbeans://shop/operator/a?namespace=b",
        "coolbeans://shop/node/a?namespace=b",
    };
    struct tls_identity id;
    char uri[TLS_URI_MAX];
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_false(tls_identity_parse(&id, cb_span_str(bad[i])));
    }
    assert_false(tls_identity_parse(&id, cb_span(KIT_NODE, sizeof KIT_NODE))); /* with a NUL */
    assert_true(tls_identity_parse(&id, cb_span_str(KIT_OPERATOR)));
    tls_identity_format(&id, uri);
    assert_string_equal(uri, KIT_OPERATOR);
    assert_true(tls_identity_parse(&id, cb_span_str("coolbeans://shop/team/a?namespace=b")));
    assert_true(id.role == TLS_ROLE_OPERATOR && strcmp(id.name, "a") == 0 &&
                strcmp(id.ns, "b") == 0);
    tls_identity_format(&id, uri);
    assert_string_equal(uri, "coolbeans://shop/team/a?namespace=b");
    memset(uri, 'a', sizeof uri);
    assert_true(tls_name_is_valid(cb_span(uri, TLS_NAME_MAX - 1)));
    assert_false(tls_name_is_valid(cb_span(uri, TLS_NAME_MAX)));
}

static void a_method_without_a_rule_is_for_nodes(void **state)
{
    (void)state;
    assert_int_equal(tls_access_least("/coolbeans.v1.Queue/Session"), TLS_ROLE_PROXY);
    assert_int_equal(tls_access_least("/coolbeans.v1.Cluster/Change"), TLS_ROLE_OPERATOR);
    assert_int_equal(tls_access_least("/coolbeans.v1.Cluster/ChangeAll"), TLS_ROLE_NODE);
    assert_int_equal(tls_access_least(""), TLS_ROLE_NODE);
}

static void what_cannot_work_is_refused_and_changes_nothing(void **state)
{
    (void)state;
    const char *good = kit_issue(KIT_OURS, KIT_NODE, 9);
    const char *prose = kit_file(cb_span_str("no PEM"));
    const struct {
        struct tls_config config;
        const char *why;
    } cases[] = {
        {{.cert = "/nonexistent"}, "cannot read /nonexistent"},
        {{.cert = "/dev/zero"}, "larger than"},
        {{.cert = prose}, "no certificate"},
        {{.cert = good, .key = prose}, "no private key"},
        {{.cert = good, .key = kit_ca_file(KIT_OURS)}, "does not belong"},
        {{.cert = good, .ca = kit_ca_file(KIT_FOREIGN)}, "not signed by a CA"},
        {{.cert = good, .mode = "maybe"}, "allow, prefer or require"},
        {{.cert = kit_ca_file(KIT_OURS)}, "no CA's certificate"},
        {{.cert = kit_ca_file(KIT_OURS), .ca = good}, "URI:coolbeans://CLUSTER/node/NAME"},
        {{.cert = kit_issue(KIT_OURS, KIT_NODE, -1)}, "has expired"},
        {{.cert = kit_issue(KIT_OURS, KIT_PROXY, 9)}, "has the role proxy"},
        {{.cert = kit_issue(KIT_OURS, "coolbeans://bank/node/n1", 9)}, "to the cluster bank"},
        {{.cert = NULL}, "needs a restart"},
    };
    struct tls *t = kit_open(KIT_NODE, NULL);
    uint64_t expires_s = tls_expires_s(t);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct cb_buf error = CB_BUF_NULL;
        if (tls_reload(t, &cases[i].config, &error) || !kit_has(&error, cases[i].why)) {
            fail_msg("not refused with '%s'", cases[i].why);
        }
        assert_int_equal(tls_expires_s(t), expires_s);
        cb_buf_fini(&error);
    }
    kit_reload(t, KIT_NODE, NULL);
    assert_true(tls_expires_s(t) > expires_s);
    tls_close(t);
}

static void a_mode_without_a_certificate_is_not_silently_plain(void **state)
{
    (void)state;
    struct tls *t;
    struct cb_buf error = CB_BUF_NULL;
    assert_false(tls_open(&t, &(struct tls_config){.mode = "require"}, TLS_ROLE_NODE, &error));
    assert_true(tls_open(&t, &(struct tls_config){0}, TLS_ROLE_NODE, &error));
    assert_null(t);
    cb_buf_fini(&error);
}

static bool says(struct tls *t, uint64_t seconds_left, const char *text)
{
    kit_log_begin();
    tls_remind(t, tls_expires_s(t) - seconds_left);
    return kit_log_has(text);
}

static void an_expiry_is_announced_daily_for_30_days(void **state)
{
    (void)state;
    struct tls *t = kit_open(KIT_PROXY, NULL);
    assert_false(says(t, 30 * TLS_DAY_S + 1, "tls."));
    assert_true(says(t, 30 * TLS_DAY_S, "days=30"));
    assert_false(says(t, 29 * TLS_DAY_S + 1, "tls."));
    assert_true(says(t, 29 * TLS_DAY_S, "days=29"));
    assert_true(says(t, 1, "days=0"));
    assert_true(says(t, 0, "tls.expired"));
    tls_close(t);
}

static void a_certificate_ends_with_its_ca(void **state)
{
    (void)state;
    struct tls *ca;
    struct tls *t;
    struct cb_buf error = CB_BUF_NULL;
    struct tls_config config = {.cert = kit_issue(KIT_OURS, KIT_NODE, 2 * KIT_CA_DAYS)};
    assert_true(tls_open(&t, &config, TLS_ROLE_NODE, &error));
    config.cert = kit_ca_file(KIT_OURS);
    assert_true(tls_open(&ca, &config, TLS_ROLE_NONE, &error));
    assert_int_equal(tls_expires_s(t), tls_expires_s(ca));
    tls_close(t);
    config.cert = kit_issue(KIT_OURS, KIT_NODE, 1);
    assert_true(tls_open(&t, &config, TLS_ROLE_NODE, &error));
    assert_int_equal(tls_ca_expires_s(t), tls_expires_s(ca));
    assert_true(tls_expires_s(t) < tls_expires_s(ca));
    tls_close(t);
    tls_close(ca);
}

static void a_certificate_ends_with_its_chain(void **state)
{
    (void)state;
    struct tls *t;
    struct cb_buf pem = CB_BUF_NULL;
    struct cb_buf error = CB_BUF_NULL;
    uint64_t now_s = (uint64_t)time(NULL);
    assert_int_equal(cb_file_read(kit_issue(KIT_OURS, KIT_NODE, 90), TLS_FILE_MAX, &pem), 0);
    tls_issue_ca("between", (struct tls_validity){now_s - TLS_DAY_S, now_s + TLS_DAY_S}, &pem);
    const struct tls_config config = {.cert = kit_file(cb_buf_span(&pem)),
                                      .ca = kit_ca_file(KIT_OURS)};
    assert_true(tls_open(&t, &config, TLS_ROLE_NONE, &error));
    assert_int_equal(tls_expires_s(t), now_s + TLS_DAY_S);
    tls_close(t);
    cb_buf_fini(&pem);
}

static void the_next_client_ca_may_be_listed_first(void **state)
{
    (void)state;
    struct tls *t;
    struct cb_buf cas = CB_BUF_NULL;
    struct cb_buf error = CB_BUF_NULL;
    uint64_t now_s = (uint64_t)time(NULL);
    tls_issue_ca("next", (struct tls_validity){now_s + TLS_DAY_S, now_s + 99 * TLS_DAY_S}, &cas);
    tls_issue_ca("current", (struct tls_validity){now_s - TLS_DAY_S, now_s + 9 * TLS_DAY_S}, &cas);
    const struct tls_config config = {.cert = kit_issue(KIT_OURS, KIT_NODE, 90),
                                      .ca = kit_file(cb_buf_span(&cas))};
    assert_true(tls_open(&t, &config, TLS_ROLE_NONE, &error));
    assert_true(tls_reload(t, &config, &error));
    assert_int_equal(tls_expires_s(t), now_s + 9 * TLS_DAY_S);
    tls_close(t);
    cb_buf_fini(&cas);
}

static void warnings_follow_the_lifetime(void **state)
{
    (void)state;
    assert_int_equal(tls_renewal_time_s(1000, 1400), 1300);
    assert_int_equal(tls_renewal_time_s(0, 365 * TLS_DAY_S), 335 * TLS_DAY_S);
}

/* Copies `from` to `to` without its last `cut` bytes, polls, and returns the number of reloads. */
static uint64_t reloads_after_copy(struct tls *t, const char *from, const char *to, size_t cut)
{
    struct cb_buf text = CB_BUF_NULL;
    assert_int_equal(cb_file_read(from, TLS_FILE_MAX, &text), 0);
    FILE *file = fopen(to, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(cb_buf_span(&text).ptr, cb_buf_len(&text) - cut, 1, file), 1);
    assert_int_equal(fclose(file), 0);
    cb_buf_fini(&text);
    uint64_t before = tls_generation(t);
    kit_log_begin();
    for (int i = 0; i < 5; i++) {
        tls_poll(t);
    }
    return tls_generation(t) - before;
}

static void changed_files_are_reloaded_once_they_are_valid(void **state)
{
    (void)state;
    const enum tls_role roles[] = {TLS_ROLE_NONE, TLS_ROLE_NODE};
    for (size_t i = 0; i < 2; i++) {
        struct tls *t;
        struct cb_buf error = CB_BUF_NULL;
        const char *path = kit_issue(KIT_OURS, KIT_NODE, 9);
        const char *renewed = kit_issue(KIT_OURS, KIT_NODE, 90);
        assert_true(tls_open(&t, &(struct tls_config){.cert = path}, roles[i], &error));
        assert_int_equal(reloads_after_copy(t, kit_issue(KIT_OURS, KIT_NODE, -1), path, 0), 0);
        assert_true(kit_log_has("has expired"));
        assert_int_equal(reloads_after_copy(t, renewed, path, 100), 0);
        assert_true(kit_log_has("truncated"));
        assert_int_equal(reloads_after_copy(t, renewed, path, 100), 0);
        assert_false(kit_log_has("truncated"));
        assert_non_null(strstr(tls_rejection(t), "truncated"));
        assert_int_equal(reloads_after_copy(t, renewed, path, 0), 1);
        assert_string_equal(tls_rejection(t), "");
        assert_int_equal(reloads_after_copy(t, renewed, path, 100), 0);
        assert_int_equal(reloads_after_copy(t, renewed, path, 0), 0); /* put back */
        assert_string_equal(tls_rejection(t), "");
        tls_close(t);
    }
}

/* Runs after the handlers of exit(3), as a thread of gRPC may. */
__attribute__((destructor)) static void openssl_works_until_the_very_end(void)
{
    tls_close(kit_open(KIT_NODE, NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(identities_have_one_form),
        cmocka_unit_test(a_method_without_a_rule_is_for_nodes),
        cmocka_unit_test(what_cannot_work_is_refused_and_changes_nothing),
        cmocka_unit_test(a_mode_without_a_certificate_is_not_silently_plain),
        cmocka_unit_test(an_expiry_is_announced_daily_for_30_days),
        cmocka_unit_test(a_certificate_ends_with_its_ca),
        cmocka_unit_test(a_certificate_ends_with_its_chain),
        cmocka_unit_test(the_next_client_ca_may_be_listed_first),
        cmocka_unit_test(warnings_follow_the_lifetime),
        cmocka_unit_test(changed_files_are_reloaded_once_they_are_valid),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
