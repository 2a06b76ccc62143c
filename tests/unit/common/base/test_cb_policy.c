/* For each key the most specific pattern wins, and a set with a cycle does not decode. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_policy.h"

static void
add(struct cb_buf *bytes, const char *pattern, enum cb_policy_key key, uint64_t n, const char *text)
{
    struct cb_policy p = {.pattern = cb_span_str(pattern)};
    p.values[key] = (struct cb_policy_value){.is_set = true, .n = n, .text = cb_span_str(text)};
    cb_policy_encode(bytes, &p);
}

static uint64_t get(const struct cb_policies *set, const char *tube, enum cb_policy_key key)
{
    const struct cb_policy_value *v = cb_policy_get(cb_policies_match(set, cb_span_str(tube)), key);
    return v != NULL ? v->n : 0;
}

static enum cb_policies_error check(const struct cb_buf *bytes)
{
    struct cb_policies set;
    enum cb_policies_error error = cb_policies_decode(&set, cb_buf_span(bytes));
    cb_policies_fini(&set);
    return error;
}

static void the_most_specific_pattern_wins(void **state)
{
    (void)state;
    struct cb_buf bytes = CB_BUF_NULL;
    struct cb_policies set;
    add(&bytes, "*", CB_POLICY_MAX_JOBS, 1, "");
    add(&bytes, "mail*", CB_POLICY_MAX_JOBS, 2, "");
    add(&bytes, "mail", CB_POLICY_CONCURRENCY, 3, "");
    add(&bytes, "mail-bulk*", CB_POLICY_MAX_JOBS, 0, "");
    assert_int_equal(cb_policies_decode(&set, cb_buf_span(&bytes)), CB_POLICIES_OK);
    assert_int_equal(get(&set, "mai", CB_POLICY_MAX_JOBS), 1);
    assert_int_equal(get(&set, "z", CB_POLICY_MAX_JOBS), 1);
    assert_int_equal(get(&set, "mail", CB_POLICY_MAX_JOBS), 2);
    assert_int_equal(get(&set, "mail", CB_POLICY_CONCURRENCY), 3);
    assert_int_equal(get(&set, "mails", CB_POLICY_MAX_JOBS), 2);
    assert_int_equal(get(&set, "mail-a", CB_POLICY_CONCURRENCY), 0);
    assert_int_equal(get(&set, "mail-bulk-1", CB_POLICY_MAX_JOBS), 0);
    assert_non_null(cb_policies_find(&set, cb_span_str("mail*")));
    assert_null(cb_policies_find(&set, cb_span_str("ma*")));
    cb_policies_fini(&set);
    add(&bytes, "a", CB_POLICY_MAX_JOBS, 1, "");
    assert_int_equal(check(&bytes), CB_POLICIES_MALFORMED); /* out of order */
    cb_buf_fini(&bytes);
}

static void cycles_are_refused(void **state)
{
    (void)state;
    struct cb_buf bytes = CB_BUF_NULL;
    add(&bytes, "*", CB_POLICY_DEAD_LETTER, 1, "failed");
    assert_int_equal(check(&bytes), CB_POLICIES_CYCLE);
    add(&bytes, "failed", CB_POLICY_DEAD_LETTER, 1, "graveyard");
    assert_int_equal(check(&bytes), CB_POLICIES_CYCLE);
    add(&bytes, "grave*", CB_POLICY_DEAD_LETTER, 0, "");
    assert_int_equal(check(&bytes), CB_POLICIES_OK);
    cb_buf_fini(&bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_most_specific_pattern_wins),
        cmocka_unit_test(cycles_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
