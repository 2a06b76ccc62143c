/* Listings of a backup see a namespace as its clients do: no name outside it is revealed, and the
 * policies that it inherits still apply. The system tests cover loads and exports. */
#include "unit/ctl/archive/sample.h"

#include "common/base/cb_extras.h"
#include "common/base/cb_policy.h"
#include "ctl/archive/scope.h"

static struct cb_buf seen;

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    (void)s;
    struct cb_extras x;
    assert_true(cb_extras_decode(job->extras, &x));
    cb_buf_append(&seen, job->tube.ptr, job->tube.len);
    cb_buf_append_str(&seen, "<");
    cb_buf_append(&seen, x.origin.ptr, x.origin.len);
    cb_buf_printf(&seen, "> %u,", x.attempts);
    return true;
}

static bool on_policies(struct archive_sink *s, struct cb_span set)
{
    (void)s;
    cb_buf_append(&seen, set.ptr, set.len);
    return true;
}

static struct archive_sink recorder = {.job = on_job, .policies = on_policies};

static void give_job(struct archive_sink *sink, const char *tube, const char *origin)
{
    struct cb_buf extras = CB_BUF_NULL;
    cb_extras_put(&extras, &(struct cb_extras){.attempts = 2, .origin = cb_span_str(origin)},
                  UINT32_MAX);
    struct archive_job job = sample_job(0);
    job.tube = cb_span_str(tube);
    job.extras = cb_buf_span(&extras);
    assert_true(sink->job(sink, &job));
    cb_buf_fini(&extras);
}

static void names_outside_are_hidden(void **state)
{
    (void)state;
    struct scope s;
    struct archive_sink *sink = scope_sink(&s, cb_span_str("shop"), SCOPE_STRIP, &recorder);
    give_job(sink, "shop/failed", "shop/mail");
    give_job(sink, "shop/failed", "blog/mail");
    give_job(sink, "shopping/failed", "blog/mail");
    give_job(sink, "shop/-x", "");
    give_job(sink, "failed", "shop/mail");
    assert_true(cb_span_eq(cb_buf_span(&seen), cb_span_str("failed<mail> 2,failed<> 2,")));
    assert_int_equal(s.strays, 1);
    assert_string_equal(s.stray_tube, "failed");
    cb_buf_fini(&seen);
}

static void add_policy(struct cb_buf *set, const char *pattern, enum cb_policy_key key, uint64_t n)
{
    struct cb_policy p = {.pattern = cb_span_str(pattern)};
    p.values[key] = (struct cb_policy_value){.is_set = true, .n = n};
    p.values[key].text = cb_span_str(key == CB_POLICY_DEAD_LETTER ? "failed" : "");
    cb_policy_encode(set, &p);
}

static void inherited_policies_apply(void **state)
{
    (void)state;
    struct cb_buf all = CB_BUF_NULL;
    add_policy(&all, "*", CB_POLICY_MAX_JOBS, 7);
    add_policy(&all, "blog/*", CB_POLICY_CONCURRENCY, 1);
    add_policy(&all, "shop/*", CB_POLICY_DEAD_LETTER, 1); /* without the prefix, a cycle */
    add_policy(&all, "shop/mail", CB_POLICY_CONCURRENCY, 3);
    struct scope s;
    struct cb_policies set;
    assert_true(archive_give_policies(scope_sink(&s, cb_span_str("shop"), SCOPE_STRIP, &recorder),
                                      cb_buf_span(&all)));
    assert_int_equal(cb_policies_decode(&set, cb_buf_span(&seen)), CB_POLICIES_OK);
    assert_int_equal(set.n, 2);
    const struct cb_policy *mail = cb_policies_match(&set, cb_span_str("mail"));
    assert_int_equal(cb_policy_get(mail, CB_POLICY_MAX_JOBS)->n, 7);
    assert_int_equal(cb_policy_get(mail, CB_POLICY_CONCURRENCY)->n, 3);
    cb_policies_fini(&set);
    cb_buf_fini(&all);
    cb_buf_fini(&seen);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_outside_are_hidden),
        cmocka_unit_test(inherited_policies_apply),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
