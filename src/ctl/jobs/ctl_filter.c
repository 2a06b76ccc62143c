#include "ctl/jobs/ctl_filter.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>

#include "ctl/client/ctl_policy_path.h"
#include "ctl/jobs/ctl_body.h"
#include "ctl/jobs/ctl_payload.h"

/* People copy the path from a policy. */
#define JSON_PREFIX "json:"

const char *ctl_filter_add_field(struct ctl_filter *f, const char *text)
{
    CB_ASSERT(f->n_fields < CB_OPTION_LIST_MAX);
    text += strncmp(text, JSON_PREFIX, strlen(JSON_PREFIX)) == 0 ? strlen(JSON_PREFIX) : 0;
    const char *equals = strchr(text, '=');
    if (equals == NULL || equals == text || strchr("!<>~", equals[-1]) != NULL ||
        equals[1] == '=') {
        return "give PATH=VALUE, such as user.id=7; there is no other comparison";
    }
    struct cb_buf typed = CB_BUF_NULL;
    struct cb_buf path = CB_BUF_NULL;
    cb_buf_append(&typed, text, (size_t)(equals - text));
    cb_buf_append(&typed, "", 1);
    const char *why = ctl_policy_path_parse((const char *)typed.base, &path);
    if (why == NULL) {
        struct ctl_filter_field *field = &f->fields[f->n_fields++];
        field->text = text;
        field->path_len = cb_buf_len(&path);
        memcpy(field->path, path.base, field->path_len);
        field->value_len = cb_group_name(cb_span_str(equals + 1), field->value).len;
    }
    cb_buf_fini(&typed);
    cb_buf_fini(&path);
    return why;
}

void ctl_filter_narrow(const struct ctl_filter *f, struct wire_job_query *query)
{
    if (f->group != NULL) {
        query->group_len = cb_group_name(cb_span_str(f->group), query->group).len;
    }
}

bool ctl_filter_needs_bodies(const struct ctl_filter *f)
{
    return f->grep != NULL || f->n_fields > 0 || f->accepts != NULL || f->schedule != NULL;
}

static bool is_never_escaped(int c)
{
    return isalnum(c) || c == '-' || c == '_' || c == '@';
}

struct cb_span ctl_filter_take_literal(struct cb_span *text)
{
    size_t start = 0;
    while (start < text->len && !is_never_escaped(text->ptr[start])) {
        start++;
    }
    size_t end = start;
    while (end < text->len && is_never_escaped(text->ptr[end])) {
        end++;
    }
    struct cb_span literal = end > start ? cb_span(text->ptr + start, end - start) : CB_SPAN_NULL;
    *text = end < text->len ? cb_span(text->ptr + end, text->len - end) : CB_SPAN_NULL;
    return literal;
}

/* Python's and PHP's JSON has \u00fc for a u with an umlaut, and PHP's has \/ for a slash. */
static bool contains_as_json(struct cb_span body, const char *text)
{
    static const size_t escapes[] = {JSON_ENSURE_ASCII, JSON_ESCAPE_SLASH,
                                     JSON_ENSURE_ASCII | JSON_ESCAPE_SLASH};
    bool may_match = strpbrk(text, "\"\\\n\r\t") == NULL && body.len > 0 &&
                     memchr(body.ptr, '\\', body.len) != NULL;
    json_t *string = may_match ? json_string(text) : NULL;
    bool is_found = false;
    for (size_t i = 0; string != NULL && !is_found && i < sizeof(escapes) / sizeof(escapes[0]);
         i++) {
        char *quoted = json_dumps(string, JSON_ENCODE_ANY | escapes[i]);
        CB_ASSERT(quoted != NULL);
        for (char *c = quoted; (c = strstr(c, "\\u")) != NULL; c += strlen("\\u0000")) {
            for (size_t k = strlen("\\u"); k < strlen("\\u0000"); k++) {
                c[k] = (char)tolower((unsigned char)c[k]);
            }
        }
        is_found = memmem(body.ptr, body.len, quoted + 1, strlen(quoted) - 2) != NULL;
        free(quoted);
    }
    json_decref(string);
    return is_found;
}

/* Decoding is slow, so most bodies are ruled out without it. */
static bool has_literals(struct cb_span body, const char *text)
{
    struct cb_span rest = cb_span_str(text);
    for (struct cb_span part; (part = ctl_filter_take_literal(&rest)).len > 0;) {
        if (body.len == 0 || memmem(body.ptr, body.len, part.ptr, part.len) == NULL) {
            return false;
        }
    }
    return true;
}

/* A search for order=77 does not mean the order 771. */
static bool arguments_contain(struct cb_span arguments, const char *text)
{
    bool ends_in_digit = isdigit((unsigned char)text[strlen(text) - 1]) != 0;
    for (struct cb_span rest = arguments; (rest = ctl_body_after(rest, text)).ptr != NULL;) {
        if (!ends_in_digit || rest.len == 0 || !isdigit(rest.ptr[0])) {
            return true;
        }
    }
    return false;
}

static bool decoded_contains(struct cb_span body, const char *text)
{
    if (!has_literals(body, text)) {
        return false;
    }
    const struct ctl_payload_text arguments = ctl_payload_arguments(body);
    const struct ctl_payload_text error = ctl_payload_error(body);
    return contains_as_json(body, text) || arguments_contain(ctl_payload_span(&arguments), text) ||
           ctl_body_contains(ctl_payload_span(&error), text);
}

bool ctl_filter_matches(const struct ctl_filter *f, struct cb_span body, struct cb_span error)
{
    for (const struct ctl_filter_field *field = f->fields; field < f->fields + f->n_fields;
         field++) {
        uint8_t name[CB_GROUP_NAME_MAX];
        if (!cb_span_eq(cb_group_of_body(body, cb_span(field->path, field->path_len), name),
                        cb_span(field->value, field->value_len)) &&
            !(has_literals(body, field->text) &&
              ctl_payload_has_argument(body, cb_span_str(field->text)))) {
            return false;
        }
    }
    return f->grep == NULL || ctl_body_contains(body, f->grep) ||
           ctl_body_contains(error, f->grep) || decoded_contains(body, f->grep);
}
