/* Proves that a job's type is found, and that a search for the type finds the job. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "ctl/jobs/ctl_body.h"

static const struct {
    const char *body, *type;
} samples[] = {
    {"{\"uuid\":\"226b3bed\",\"displayName\":\"App\\\\Jobs\\\\Send\""
     ",\"job\":\"Illuminate\\\\Queue\"}",
     "App\\Jobs\\Send"},
    {"{\"displayName\":\"App\\\\Old\"}", "App\\Old"},
    {"{\"body\":\"O:36:\\\\\\\"Symfony\\\\\\\\Component\\\\\\\\Messenge"
     "r\\\\\\\\Envelope\\\\\\\":2:{s:44:\\\\\\\"\\\\0Symfony\\\\\\\\Compon"
     "ent\\\\\\\\Messenger\\\\\\\\Envelope\\\\0stamps\\\\\\\";a:0:{}s:"
     "45:\\\\\\\"\\\\0Symfony\\\\\\\\Component\\\\\\\\Messenger\\\\\\\\Env"
     "elope\\\\0message\\\\\\\";O:15:\\\\\\\"App\\\\\\\\Message\\\\\\\\Sms"
     "\\\\\\\":0:{}}\",\"headers\":[]}",
     "App\\Message\\Sms"},
    {"{\"body\":\"{\\\"headers\\\":{\\\"type\\\":\\\"No\\\"}}\",\"headers"
     "\":{\"type\":\"App\\\\Sms\"}}",
     "App\\Sms"},
    {"{\"class\":\"Mail::Job\",\"args\":[{\"job_class\":\"No\"}]}", "Mail::Job"},
    {"{\"class\":\"ActiveJob::QueueAdapters::BackburnerAdap"
     "ter::JobWrapper\",\"args\":[{\"job_class\":\"CleanJob\"}]"
     "}",
     "CleanJob"},
    {"{\"job_class\":\"CleanJob\"}", "CleanJob"},
    {"{\"class\":7,\"a\":\"b\"}", ""},
    {"{\"to\":{\"class\":\"x\"}}", ""},
    {"{\"class\":\"\033[2J\"}", ""},
};

static void types_are_found_and_can_be_searched_for(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(samples) / sizeof(samples[0]); i++) {
        struct cb_span body = cb_span_str(samples[i].body);
        struct ctl_body_type type = ctl_body_type(body);
        assert_string_equal(type.name, samples[i].type);
        assert_true(ctl_body_contains(body, type.name));
        assert_false(ctl_body_contains(body, "App\\Other"));
    }
}

static void a_cut_or_long_name_is_no_type(void **state)
{
    (void)state;
    char body[512];
    size_t end = (size_t)(strstr(samples[0].body, ",\"job\"") - samples[0].body);
    for (size_t len = 0; len <= end; len++) {
        struct ctl_body_type type = ctl_body_type(cb_span(samples[0].body, len));
        assert_string_equal(type.name, len < end ? "" : samples[0].type);
    }
    (void)snprintf(body, sizeof(body), "{\"class\":\"%0*d\"}", CTL_BODY_TYPE_MAX + 1, 0);
    assert_int_equal(ctl_body_type(cb_span_str(body)).name[0], '\0');
}

static void other_texts_match_only_exactly(void **state)
{
    (void)state;
    assert_true(ctl_body_contains(cb_span_str("a\\nb"), "a\\nb"));
    assert_false(ctl_body_contains(cb_span_str("a\\\\nb"), "a\\nb"));
    assert_false(ctl_body_contains(cb_span_str("App\\\\\\\\Send"), "App\\\\Send"));
    assert_false(ctl_body_contains(CB_SPAN_NULL, "App\\Send"));
}

static void attempts_continue_in_the_failure_transport(void **state)
{
    (void)state;
#define RETRY(n) "\\\\RedeliveryStamp\\\\0retryCount\\\\\\\";i:" #n ";"
    const char *body = "{\"body\":\"" RETRY(1) RETRY(11) RETRY(12) RETRY(0)
        RETRY(1) "\\\\SentToFailureTransportStamp";
    assert_int_equal(ctl_body_attempts(cb_span_str(body)), 14);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(attempts_continue_in_the_failure_transport),
        cmocka_unit_test(types_are_found_and_can_be_searched_for),
        cmocka_unit_test(a_cut_or_long_name_is_no_type),
        cmocka_unit_test(other_texts_match_only_exactly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
