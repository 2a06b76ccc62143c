/* Proves that a job's arguments and Symfony's error are read from whole and truncated bodies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_mem.h"
#include "ctl/jobs/ctl_filter.h"
#include "ctl/jobs/ctl_payload.h"

/* In PHP's texts, ' stands for a quote and ~ for a NUL. */
static void append_escaped(struct cb_buf *out, const char *php, bool adds_slashes)
{
    for (; *php != '\0'; php++) {
        const char *escape = *php == '\''   ? "\\\""
                             : *php == '\\' ? "\\\\"
                             : *php == '~'  ? (adds_slashes ? "0" : "\\u0000")
                                            : NULL;
        cb_buf_append_str(out, escape != NULL && adds_slashes ? "\\\\" : "");
        cb_buf_append(out, escape != NULL ? escape : php, escape != NULL ? strlen(escape) : 1);
    }
}

static struct cb_buf laravel(const char *php)
{
    struct cb_buf body = CB_BUF_NULL;
    cb_buf_append_str(&body, "{\"uuid\":\"1\",\"displayName\":\"A\",\"data\":{\"command\":\"");
    append_escaped(&body, php, false);
    cb_buf_append_str(&body, "\"}}");
    return body;
}

static struct cb_buf symfony(void)
{
    struct cb_buf body = CB_BUF_NULL;
    cb_buf_append_str(&body, "{\"body\":\"");
    append_escaped(
        &body,
        "O:8:'Envelope':2:{s:16:'~Envelope~stamps';a:4:{"
        "i:0;O:17:'S\\RedeliveryStamp':0:{}"
        "i:1;O:1:'E':2:{s:17:'~E~exceptionClass';s:3:'Old';s:19:'~E~exceptionMessage';s:1:'x';}"
        "i:2;O:1:'E':2:{s:17:'~E~exceptionClass';s:5:'App\\E';s:19:'~E~exceptionMessage';s:6:'no "
        "'a'';}"
        "i:3;O:1:'R':1:{s:19:'~R~exceptionMessage';N;}}"
        "s:17:'~Envelope~message';O:3:'Sms':1:{s:7:'~Sms~to';i:7;}}",
        true);
    cb_buf_append_str(&body, "\",\"headers\":[]}");
    return body;
}

static void assert_text(struct ctl_payload_text text, const char *wanted)
{
    assert_int_equal(text.len, strlen(wanted));
    assert_memory_equal(text.bytes, wanted, text.len);
}

/* The copies have no spare capacity, so that the sanitizer sees a read beyond them. */
static void read_every_start(struct cb_span body)
{
    for (size_t len = 1; len < body.len; len++) {
        uint8_t *start = cb_memdup(body.ptr, len);
        assert_true(ctl_payload_arguments(cb_span(start, len)).len <= len);
        assert_true(ctl_payload_error(cb_span(start, len)).len <= len);
        cb_free(start);
    }
}

static void laravel_arguments_are_named_by_their_properties(void **state)
{
    static const char *const samples[][2] = {
        {"O:1:'A':3:{s:8:'~*~order';i:77;s:5:'queue';s:4:'mail';s:1:'n';N;}", "order=77"},
        {"O:1:'A':1:{s:4:'user';O:1:'M':3:{s:5:'class';s:1:'U';s:2:'id';i:5;s:9:'relations';a:1:{i:"
         "0;s:1:'r';}}}",
         "user.id=5"},
        {"O:1:'A':1:{s:8:'mailable';O:1:'M':2:{s:2:'to';a:1:{i:0;a:1:{s:4:'name';s:3:'a;}';}}s:1:'"
         "f';d:0.5;}}",
         "to.name=a;} f=0.5"},
        {"O:1:'A':3:{s:1:'c';C:1:'C':2:{}}}s:1:'r';r:1;s:1:'b';b:1;}", "b=1"},
        {"O:1:'A':1:{s:1:'t';s:99999999999999999999999:'ab", "t=ab"},
        {"eyJpdiI6", ""},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(samples) / sizeof(samples[0]); i++) {
        struct cb_buf body = laravel(samples[i][0]);
        assert_text(ctl_payload_arguments(cb_buf_span(&body)), samples[i][1]);
        read_every_start(cb_buf_span(&body));
        cb_buf_fini(&body);
    }
}

static void json_arguments_stay_json(void **state)
{
    static const char *const samples[][2] = {
        {"{\"class\":\"Mail\",\"args\":[[1],\"]\\\"\"],\"ttr\":5}", "[1],\"]\\\"\""},
        {"{\"job_class\":\"Mail\",\"arguments\":[7]}", "7"},
        {"{\"body\":\"{\\\"to\\\":7}\",\"headers\":{\"type\":\"Sms\"}}", "{\"to\":7}"},
        {"{\"args\":[1]}", ""},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(samples) / sizeof(samples[0]); i++) {
        assert_text(ctl_payload_arguments(cb_span_str(samples[i][0])), samples[i][1]);
        read_every_start(cb_span_str(samples[i][0]));
    }
}

static void symfony_gives_its_last_error(void **state)
{
    struct cb_buf body = symfony();
    struct cb_span with_headers =
        cb_span_str("{\"body\":\"{}\",\"headers\":{\"type\":\"Sms\",\"X\\\\RedeliveryStamp\":\"[]"
                    "\",\"X\\\\ErrorDetailsStamp\":"
                    "\"[{\\\"exceptionClass\\\":\\\"App\\\\\\\\E\\\",\\\"exceptionMessage\\\":"
                    "\\\"no\\\"}]\"}}");
    (void)state;
    assert_text(ctl_payload_error(cb_buf_span(&body)), "App\\E: no \"a\"");
    assert_text(ctl_payload_arguments(cb_buf_span(&body)), "to=7");
    assert_text(ctl_payload_error(with_headers), "App\\E: no");
    read_every_start(cb_buf_span(&body));
    read_every_start(with_headers);
    cb_buf_fini(&body);
}

static void a_search_finds_what_is_shown(void **state)
{
    struct cb_buf job = laravel("O:1:'A':2:{s:5:'order';i:77;s:4:'user';i:5;}");
    struct cb_buf message = symfony();
    (void)state;
    assert_true(ctl_filter_matches(&(struct ctl_filter){.grep = {"order=77"}}, cb_buf_span(&job), 0,
                                   CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&(struct ctl_filter){.grep = {"user=77"}}, cb_buf_span(&job), 0,
                                    CB_SPAN_NULL));
    assert_true(ctl_filter_matches(&(struct ctl_filter){.grep = {"E: no \"a\""}},
                                   cb_buf_span(&message), 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&(struct ctl_filter){.grep = {"order=7"}}, cb_buf_span(&job), 0,
                                    CB_SPAN_NULL));
    assert_true(ctl_payload_has_argument(cb_buf_span(&job), cb_span_str("user=5")));
    assert_false(ctl_payload_has_argument(cb_buf_span(&job), cb_span_str("order=77 user=5")));
    struct cb_span escaped = cb_span_str("{\"to\":\"M\\u00fcller\",\"url\":\"a.org\\/7\"}");
    assert_true(ctl_filter_matches(&(struct ctl_filter){.grep = {"M\xc3\xbcller"}}, escaped, 0,
                                   CB_SPAN_NULL));
    assert_true(
        ctl_filter_matches(&(struct ctl_filter){.grep = {"a.org/7"}}, escaped, 0, CB_SPAN_NULL));
    assert_false(ctl_filter_matches(&(struct ctl_filter){.grep = {"M\xc3\xb6ller"}}, escaped, 0,
                                    CB_SPAN_NULL));
    cb_buf_fini(&job);
    cb_buf_fini(&message);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(laravel_arguments_are_named_by_their_properties),
        cmocka_unit_test(json_arguments_stay_json),
        cmocka_unit_test(symfony_gives_its_last_error),
        cmocka_unit_test(a_search_finds_what_is_shown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
