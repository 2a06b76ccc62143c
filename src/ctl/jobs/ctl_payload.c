#include "ctl/jobs/ctl_payload.h"

#include <ctype.h>
#include <jansson.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_condition.h"
#include "common/base/cb_math.h"
#include "ctl/jobs/ctl_body.h"

#define DEPTH_MAX 16  /* of PHP's nested values */
#define VALUE_MAX 100 /* limits one argument, so that the next ones are shown too */
#define ESCAPE_MAX 12 /* the length of a surrogate pair in JSON */

/* Appends as much as fits. */
static void append(struct ctl_payload_text *text, struct cb_span bytes)
{
    size_t n = cb_min(bytes.len, sizeof(text->bytes) - text->len);
    if (n > 0) {
        memcpy(text->bytes + text->len, bytes.ptr, n);
    }
    text->len += n;
}

static struct cb_span skip(struct cb_span s, size_t n)
{
    return n < s.len ? cb_span(s.ptr + n, s.len - n) : CB_SPAN_NULL;
}

/* ---- JSON ---- */

/* Returns the length of a string's contents, which `s` begins with. */
static size_t string_len(struct cb_span s)
{
    size_t i = 0;
    while (i < s.len && s.ptr[i] != '"') {
        i += s.ptr[i] == '\\' ? 2 : 1;
    }
    return cb_min(i, s.len);
}

/* Replaces `out` by the string whose contents `s` begins with. */
static struct cb_span read_string(struct cb_span s, struct cb_buf *out)
{
    struct cb_buf quoted = CB_BUF_NULL;
    json_t *string = NULL;
    size_t len = string_len(s);
    /* A truncated body can end within an escape or a character. */
    size_t cuts = len == s.len ? ESCAPE_MAX : 1;
    for (size_t cut = 0; string == NULL && cut < cb_min(cuts, len); cut++) {
        cb_buf_clear(&quoted);
        cb_buf_append(&quoted, "\"", 1);
        cb_buf_append(&quoted, s.ptr, len - cut);
        cb_buf_append(&quoted, "\"", 1);
        string = json_loadb((const char *)cb_buf_span(&quoted).ptr, cb_buf_len(&quoted),
                            JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    }
    cb_buf_clear(out);
    cb_buf_append(out, json_string_value(string), json_string_length(string));
    json_decref(string);
    cb_buf_fini(&quoted);
    return cb_buf_span(out);
}

/* Returns the contents of the array that `s` begins within. */
static struct cb_span read_array(struct cb_span s)
{
    size_t i = 0;
    for (size_t depth = 0; i < s.len && (s.ptr[i] != ']' || depth > 0); i++) {
        depth = depth + (s.ptr[i] == '[') - (s.ptr[i] == ']');
        i += s.ptr[i] == '"' ? string_len(skip(s, i + 1)) + 1 : 0;
    }
    return cb_span(s.ptr, cb_min(i, s.len));
}

/* ---- PHP's serialize() ---- */

/* Laravel's own properties, which are the same for many jobs. */
static const char *const hidden_keys[] = {
    "afterCommit",     "backoff",         "batchId",    "chainCatchCallbacks",
    "chainConnection", "chainQueue",      "chained",    "channels",
    "class",           "collectionClass", "connection", "deduplicator",
    "delay",           "failOnTimeout",   "job",        "mailer",
    "maxExceptions",   "messageGroup",    "method",     "middleware",
    "queue",           "relations",       "retryUntil", "shouldBeEncrypted",
    "timeout",         "tries",           NULL};
/* The properties in which Laravel wraps a mail, a notification or an event. */
static const char *const wrapper_keys[] = {"data", "mailable", "notification", NULL};

static bool is_one_of(struct cb_span key, const char *const *keys)
{
    while (*keys != NULL && !cb_span_eq(key, cb_span_str(*keys))) {
        keys++;
    }
    return *keys != NULL;
}

/* Takes the text up to `end`, and that byte. */
static struct cb_span take_until(struct cb_span *rest, char end)
{
    const uint8_t *at = rest->len > 0 ? memchr(rest->ptr, end, rest->len) : NULL;
    struct cb_span taken = cb_span(rest->ptr, at != NULL ? (size_t)(at - rest->ptr) : rest->len);
    *rest = skip(*rest, taken.len + 1);
    return taken;
}

/* Takes LENGTH:"TEXT"; or LENGTH:{TEXT} with the `trailing` bytes after TEXT. */
static struct cb_span take_counted(struct cb_span *rest, size_t trailing)
{
    struct cb_span digits = take_until(rest, ':');
    size_t len = 0;
    for (size_t i = 0; i < digits.len && isdigit(digits.ptr[i]) && len < rest->len; i++) {
        len = len * 10 + (size_t)(digits.ptr[i] - '0');
    }
    *rest = skip(*rest, 1);
    struct cb_span text = cb_span(rest->ptr, cb_min(len, rest->len));
    *rest = skip(*rest, text.len + trailing);
    return text;
}

/* Takes a value up to its members. Returns its type's letter, and sets the text of a scalar. */
static int take_head(struct cb_span *rest, struct cb_span *text)
{
    int type = rest->len > 0 ? rest->ptr[0] : 0;
    *text = CB_SPAN_NULL;
    *rest = skip(*rest, 2);
    if (type == 's' || type == 'E') {
        *text = take_counted(rest, 2);
    } else if (type == 'i' || type == 'd' || type == 'b') {
        *text = take_until(rest, ';');
    } else if (type == 'r' || type == 'R') {
        (void)take_until(rest, ';');
    } else if (type == 'C') {
        (void)take_counted(rest, 2);
        (void)take_counted(rest, 1);
    } else if (type == 'a' || type == 'O') {
        (void)take_until(rest, '{');
    } else if (type != 'N') {
        *rest = CB_SPAN_NULL;
    }
    return type;
}

/* The name of a private or protected property follows a NUL. */
static struct cb_span without_scope(struct cb_span key)
{
    const uint8_t *nul = key.len > 0 ? memrchr(key.ptr, '\0', key.len) : NULL;
    return nul != NULL ? skip(key, (size_t)(nul - key.ptr) + 1) : key;
}

struct label {
    struct cb_span parent, name;
    bool is_hidden;
};

static struct label take_label(struct cb_span *rest, struct label outer)
{
    struct cb_span key;
    if (take_head(rest, &key) != 's') {
        return outer; /* the elements of a list have its name */
    }
    key = without_scope(key);
    return (struct label){is_one_of(outer.name, wrapper_keys) ? CB_SPAN_NULL : outer.name, key,
                          outer.is_hidden || is_one_of(key, hidden_keys)};
}

static void append_name(struct ctl_payload_text *out, struct label label)
{
    append(out, label.parent);
    append(out, cb_span(".", label.parent.len > 0));
    append(out, label.name);
    append(out, cb_span("=", label.name.len > 0));
}

/* Returns true to end the visits. */
typedef bool (*argument_fn)(void *data, struct label label, struct cb_span value);

static bool append_argument(void *text, struct label label, struct cb_span value)
{
    struct ctl_payload_text *out = text;
    append(out, cb_span(" ", out->len > 0));
    append_name(out, label);
    append(out, cb_span(value.ptr, cb_min(value.len, VALUE_MAX)));
    append(out, cb_span_str(value.len > VALUE_MAX ? "..." : ""));
    return out->len == sizeof(out->bytes);
}

static bool is_argument(void *wanted, struct label label, struct cb_span value)
{
    const struct cb_span *all = wanted;
    struct ctl_payload_text name;
    name.len = 0;
    append_name(&name, label);
    return all->len == name.len + value.len &&
           cb_span_eq(cb_span(all->ptr, name.len), ctl_payload_span(&name)) &&
           cb_span_eq(skip(*all, name.len), value);
}

/* Visits each scalar of a value under the names of the two innermost properties. Returns true if a
 * visit did. */
static bool visit_php(struct cb_span rest, bool takes_cut, argument_fn visit, void *data)
{
    struct label open[DEPTH_MAX];
    size_t depth = 0;
    do {
        if (depth > 0 && rest.ptr[0] == '}') {
            rest = skip(rest, 1);
            depth--;
            continue;
        }
        struct cb_span value;
        struct label label = depth > 0 ? take_label(&rest, open[depth - 1]) : (struct label){0};
        int type = take_head(&rest, &value);
        if (type == 'a' || type == 'O') {
            open[depth++] = label;
        } else if (value.len > 0 && !label.is_hidden && (takes_cut || rest.len > 0) &&
                   visit(data, label, value)) {
            return true;
        }
    } while (depth > 0 && depth < DEPTH_MAX && rest.len > 0);
    return false;
}

/* ---- the frameworks ---- */

static bool begins_with(struct cb_span s, const char *prefix)
{
    return cb_span_eq(cb_span(s.ptr, cb_min(s.len, strlen(prefix))), cb_span_str(prefix));
}

/* The same as read_string, for a text that Symfony has also escaped with addslashes. */
static struct cb_span read_symfony(struct cb_span escaped, struct cb_buf *out)
{
    struct cb_span s = read_string(escaped, out);
    uint8_t *bytes = out->base; /* the buffer was cleared, so the string begins here */
    size_t n = 0;
    for (size_t i = 0; i < s.len; i++) {
        bool is_escaped = bytes[i] == '\\' && i + 1 < s.len;
        i += is_escaped;
        bytes[n++] = is_escaped && bytes[i] == '0' ? '\0' : bytes[i];
    }
    return cb_span(bytes, n);
}

/* Returns the value of the last private property of that name that is a string. */
static struct cb_span last_property(struct cb_span s, const char *name)
{
    struct cb_span found = CB_SPAN_NULL;
    for (struct cb_span rest = s; (rest = ctl_body_after(rest, name)).len > 0;) {
        size_t at = s.len - rest.len - strlen(name);
        found =
            at > 0 && s.ptr[at - 1] == '\0' && begins_with(rest, "\";s:") ? skip(rest, 2) : found;
    }
    return found;
}

/* Returns the serialized job or message, or nothing if there is none or it is encrypted. */
static struct cb_span read_php(struct cb_span body, struct cb_buf *out)
{
    struct cb_span object = CB_SPAN_NULL;
    body.len = cb_min(body.len, CTL_BODY_FAILURE_BYTES);
    if (begins_with(body, "{\"body\":\"O:")) {
        object = read_symfony(ctl_body_after(body, "Envelope\\\\0message\\\\\\\";"), out);
    } else if (begins_with(body, "{\"uuid\":") || begins_with(body, "{\"displayName\":")) {
        object = read_string(ctl_body_after(body, "\"command\":\""), out);
    }
    return begins_with(object, "O:") ? object : CB_SPAN_NULL;
}

bool ctl_payload_has_argument(struct cb_span body, struct cb_span argument)
{
    struct cb_buf text = CB_BUF_NULL;
    bool is_found = visit_php(read_php(body, &text), false, is_argument, &argument);
    cb_buf_fini(&text);
    return is_found;
}

struct ctl_payload_text ctl_payload_arguments(struct cb_span body)
{
    struct ctl_payload_text out = {0};
    struct cb_buf text = CB_BUF_NULL;
    body.len = cb_min(body.len, CTL_BODY_FAILURE_BYTES);
    if (ctl_body_type(body).name[0] == '\0') {
        return out;
    }
    if (begins_with(body, "{\"class\":") || begins_with(body, "{\"job_class\":")) {
        struct cb_span arguments = ctl_body_after(body, "\"arguments\":[");
        append(&out,
               read_array(arguments.len > 0 ? arguments : ctl_body_after(body, "\"args\":[")));
    } else if (begins_with(body, "{\"body\":") && !begins_with(body, "{\"body\":\"O:")) {
        append(&out, read_string(ctl_body_after(body, ":\""), &text));
    } else {
        (void)visit_php(read_php(body, &text), true, append_argument, &out);
    }
    cb_buf_fini(&text);
    return out;
}

/* With the JSON serializer, the stamps are JSON within a header. */
static void append_field(struct ctl_payload_text *out, struct cb_span stamps, const char *marker)
{
    struct cb_buf text = CB_BUF_NULL;
    struct cb_span last = CB_SPAN_NULL;
    while ((stamps = ctl_body_after(stamps, marker)).len > 0) {
        last = stamps;
    }
    append(out, read_string(last, &text));
    cb_buf_fini(&text);
}

static void append_property(struct ctl_payload_text *out, struct cb_span s, const char *name)
{
    struct cb_span value;
    struct cb_span rest = last_property(s, name);
    (void)take_head(&rest, &value);
    append(out, value);
}

struct ctl_payload_text ctl_payload_error(struct cb_span body)
{
    struct ctl_payload_text out = {0};
    struct cb_buf text = CB_BUF_NULL;
    body.len = cb_min(body.len, CTL_BODY_FAILURE_BYTES);
    if (cb_condition_of_body(body) == CB_CONDITION_NONE) {
        return out;
    }
    if (begins_with(body, "{\"body\":\"O:")) {
        struct cb_span envelope = read_symfony(ctl_body_after(body, ":\""), &text);
        append_property(&out, envelope, "exceptionClass");
        append(&out, cb_span(": ", out.len > 0 ? 2 : 0));
        append_property(&out, envelope, "exceptionMessage");
    } else {
        struct cb_span stamps = read_string(ctl_body_after(body, "ErrorDetailsStamp\":\""), &text);
        append_field(&out, stamps, "\"exceptionClass\":\"");
        append(&out, cb_span(": ", out.len > 0 ? 2 : 0));
        append_field(&out, stamps, "\"exceptionMessage\":\"");
    }
    cb_buf_fini(&text);
    return out;
}
