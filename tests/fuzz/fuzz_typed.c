/* Feeds any text to the parsers of what people type: durations, --where, policy files, and a
 * schedule's words and placeholders. What is printed must read back as the same bytes. It also
 * feeds the text to the reader of frameworks' job bodies, and to the rule for kinds of errors. */
#include "common/base/cb_duration.h"
#include "common/base/cb_mem.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/cli/ctl_time.h"
#include "ctl/client/ctl_policy_text.h"
#include "ctl/cmd/schedule/placeholders.h"
#include "ctl/cmd/schedule/words.h"
#include "ctl/dashboard/server/dashboard_error.h"
#include "ctl/jobs/ctl_filter.h"
#include "ctl/jobs/ctl_payload.h"
#include "fuzz/pieces.h"

/* The copy has no spare capacity, so that the sanitizer sees a read beyond its NUL. */
static char *text_of(struct cb_span bytes)
{
    return memcpy(cb_calloc(bytes.len + 1, 1), bytes.ptr, bytes.len);
}

static void try_duration(struct cb_span in)
{
    uint64_t ns, s;
    CB_ASSERT(!cb_duration_parse_s(in, &s) ||
              (cb_duration_parse_ns(in, &ns) && ns == s * CB_NS_PER_S));
}

static void check_field(const struct ctl_filter *f, struct cb_span body)
{
    struct cb_span path = cb_span(f->fields[0].path, f->fields[0].path_len);
    struct cb_span argument = cb_span_str(f->fields[0].text);
    bool has_value = cb_json_path_find(body, path).len > 0;
    bool matches = ctl_filter_matches(f, body, body.len, body);
    CB_ASSERT(!matches || has_value || ctl_payload_has_argument(body, argument));

    /* A list has only the start of a long body. A value that is cut there must not match. */
    struct cb_span start = cb_span(body.ptr, body.len * 3 / 4);
    if (ctl_filter_matches(f, start, body.len, start) && has_value) {
        CB_ASSERT(matches || ctl_payload_has_argument(start, argument));
    }
}

static void try_filter(struct cb_span in, struct cb_span body)
{
    struct ctl_filter f = {0};
    char *text = text_of(in);
    if (ctl_filter_add_field(&f, text) == NULL) {
        check_field(&f, body);
    }
    cb_free(text);
}

static void try_policies(struct cb_span in)
{
    struct cb_policies first = {0}, second = {0};
    struct cb_buf printed = CB_BUF_NULL, error = CB_BUF_NULL;
    if (ctl_policy_parse_file("typed", in, &first, &error)) {
        ctl_policy_format_file(&printed, &first);
        CB_ASSERT(ctl_policy_parse_file("printed", cb_buf_span(&printed), &second, &error));
        CB_ASSERT(cb_span_eq(cb_buf_span(&first.bytes), cb_buf_span(&second.bytes)));
    }
    cb_policies_fini(&first);
    cb_policies_fini(&second);
    cb_buf_fini(&printed);
    cb_buf_fini(&error);
}

static void try_words(struct cb_span in)
{
    char *text = text_of(in);
    struct words w = {.rest = text};
    while (*w.rest != '\0' && words_read_line(&w) == NULL) {
    }
    cb_free(text);

    struct cb_buf printed = CB_BUF_NULL;
    words_append(&printed, in);
    w.rest = text = text_of(cb_buf_span(&printed));
    CB_ASSERT(words_read_line(&w) == NULL && w.n == 1 &&
              cb_span_eq(cb_span(w.word[0], w.len[0]), in));
    cb_free(text);
    cb_buf_fini(&printed);
}

static void try_placeholders(struct cb_span in)
{
    char *text = text_of(in);
    size_t len = placeholders_normalize(text, in.len).len;
    CB_ASSERT(len <= in.len && placeholders_normalize(text, len).len == len);
    cb_free(text);
}

static void try_time(struct cb_span in)
{
    char *text = text_of(in);
    struct cb_buf error = CB_BUF_NULL;
    uint64_t ms;
    CB_ASSERT(ctl_time_read(text, in.len % 2 == 0, &ms, &error) ? ms > 0 : cb_buf_len(&error) > 0);
    cb_buf_clear(&error);
    struct ctl_age age;
    CB_ASSERT(ctl_time_read_age(text, &age, &error) ? age.at_ms == 0 || age.duration_ms == 0
                                                    : cb_buf_len(&error) > 0);
    cb_buf_fini(&error);
    cb_free(text);
}

static uint64_t kind_of(struct cb_span text)
{
    struct cb_span rest = text;
    return dashboard_error_hash(text, ctl_text_take_line(&rest));
}

/* Whatever else a command prints, its last line tells two causes apart, but not two ids. */
static void try_error(struct cb_span in)
{
    (void)kind_of(in);
    static const char *const ends[] = {"a 1 is down", "a 2 is down", "a 1 is gone"};
    uint64_t kinds[3];
    for (size_t i = 0; i < 3; i++) {
        struct cb_buf text = CB_BUF_NULL;
        cb_buf_append_str(&text, "exit status 1: is\n");
        cb_buf_append(&text, in.ptr, in.len);
        cb_buf_printf(&text, "\n%s", ends[i]);
        kinds[i] = kind_of(cb_buf_span(&text));
        cb_buf_fini(&text);
    }
    CB_ASSERT(kinds[0] == kinds[1] && kinds[0] != kinds[2]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cb_span rest = cb_span(data, size), first;
    if (pieces_next(&rest, &first)) {
        try_duration(first);
        try_time(first);
        try_filter(first, rest);
        try_words(first);
        try_placeholders(first);
    }
    try_policies(cb_span(data, size));
    try_error(cb_span(data, size));
    CB_ASSERT(ctl_payload_arguments(cb_span(data, size)).len <= CTL_PAYLOAD_TEXT_MAX);
    CB_ASSERT(ctl_payload_error(cb_span(data, size)).len <= CTL_PAYLOAD_TEXT_MAX);
    return 0;
}
