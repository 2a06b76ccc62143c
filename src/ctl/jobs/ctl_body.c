#include "ctl/jobs/ctl_body.h"

#include <ctype.h>

#include "common/base/cb_condition.h"
#include "common/base/cb_math.h"

/* Symfony escapes a serialized message with addslashes, and then again as JSON. */
#define BACKSLASHES_MAX 4

/* The first form that matches is used. The type is the next quoted text after `marker`. */
static const struct {
    const char *prefix, *marker;
} forms[] = {
    {"{\"uuid\":", "\"displayName\":"},                    /* Laravel */
    {"{\"displayName\":", ":"},                            /* Laravel before version 7 */
    {"{\"body\":\"O:", "Envelope\\\\0message\\\\\\\";O:"}, /* Symfony's PHP serializer */
    {"{\"body\":", "\"headers\":{\"type\":"},              /* Symfony's JSON serializer */
    {"{\"class\":\"ActiveJob::", "\"job_class\":"},        /* Active Job in Backburner */
    {"{\"job_class\":", ":"},                              /* Active Job */
    {"{\"class\":", ":"},                                  /* Backburner */
};

struct cb_span ctl_body_after(struct cb_span s, const char *text)
{
    size_t len = strlen(text);
    const uint8_t *at = s.len > 0 ? memmem(s.ptr, s.len, text, len) : NULL;
    return at != NULL ? cb_span(at + len, s.len - (size_t)(at - s.ptr) - len) : CB_SPAN_NULL;
}

/* Reads a quoted name, which may follow PHP's length, with one backslash for each run of them. */
static struct ctl_body_type read_name(struct cb_span s)
{
    struct ctl_body_type type = {""};
    size_t i = 0;
    size_t n = 0;
    while (i < s.len && (isdigit(s.ptr[i]) || s.ptr[i] == ':' || s.ptr[i] == '\\')) {
        i++;
    }
    if (i == s.len || s.ptr[i] != '"') {
        return type;
    }
    for (i++; i < s.len && s.ptr[i] >= ' ' && s.ptr[i] <= '~' && n < CTL_BODY_TYPE_MAX; i++) {
        bool follows_backslash = n > 0 && type.name[n - 1] == '\\';
        if (s.ptr[i] == '"') {
            type.name[n - follows_backslash] = '\0';
            return type;
        }
        if (s.ptr[i] != '\\' || !follows_backslash) {
            type.name[n++] = (char)s.ptr[i];
        }
    }
    return (struct ctl_body_type){""};
}

struct ctl_body_type ctl_body_type(struct cb_span start)
{
    struct ctl_body_type type = {""};
    start.len = cb_min(start.len, CTL_BODY_FAILURE_BYTES);
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]) && type.name[0] == '\0'; i++) {
        struct cb_span prefix = cb_span_str(forms[i].prefix);
        if (cb_span_eq(cb_span(start.ptr, cb_min(start.len, prefix.len)), prefix)) {
            type = read_name(ctl_body_after(start, forms[i].marker));
        }
    }
    return type;
}

/* Returns what follows the next field of that name and its colon, in JSON or in PHP's format. */
static struct cb_span value_of(struct cb_span s, const char *field)
{
    return ctl_body_after(ctl_body_after(s, field), ":");
}

uint64_t ctl_body_attempts(struct cb_span start)
{
    enum { DIGITS_MAX = 9 };
    enum cb_condition condition = cb_condition_of_body(start);
    uint64_t retries = 0;
    uint64_t last = 0;
    while (condition != CB_CONDITION_NONE && (start = value_of(start, "retryCount\\")).len > 0) {
        uint64_t n = 0;
        for (size_t i = 0; i < cb_min(start.len, DIGITS_MAX) && isdigit(start.ptr[i]); i++) {
            n = n * 10 + (uint64_t)(start.ptr[i] - '0');
        }
        retries += n > last ? n - last : n; /* the count starts again in the failure transport */
        last = n;
    }
    return retries + (condition == CB_CONDITION_FAILED);
}

struct ctl_body_type ctl_body_transport(struct cb_span start)
{
    bool has_failed = cb_condition_of_body(start) == CB_CONDITION_FAILED;
    return read_name(has_failed ? value_of(start, "originalReceiverName\\") : CB_SPAN_NULL);
}

/* A capital letter follows each backslash. No JSON escape has that form, so a text such as "a\nb"
 * never makes `clear` select more jobs than those that contain it. */
static bool is_class_name(const char *text)
{
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        if (*c == '\\' ? !isupper(c[1]) : !isalnum(*c) && *c != '_') {
            return false;
        }
    }
    return strchr(text, '\\') != NULL && strlen(text) <= CTL_BODY_TYPE_MAX;
}

static bool contains_escaped(struct cb_span body, const char *name, size_t backslashes)
{
    char escaped[CTL_BODY_TYPE_MAX * BACKSLASHES_MAX + 1];
    size_t n = 0;
    for (; *name != '\0'; name++) {
        size_t copies = *name == '\\' ? backslashes : 1;
        memset(escaped + n, *name, copies);
        n += copies;
    }
    escaped[n] = '\0';
    return ctl_body_after(body, escaped).ptr != NULL;
}

bool ctl_body_contains(struct cb_span body, const char *text)
{
    return text[0] == '\0' || ctl_body_after(body, text).ptr != NULL ||
           (is_class_name(text) &&
            (contains_escaped(body, text, 2) || contains_escaped(body, text, BACKSLASHES_MAX)));
}
