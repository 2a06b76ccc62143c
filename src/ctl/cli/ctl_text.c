#include "ctl/cli/ctl_text.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/cb_duration.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_tube_name.h"
#include "common/wire/wire_jobs.h"

#define DIGITS "0123456789"

static const char *const states[] = {
    "any",
    [CB_STATE_READY] = "ready",
    [CB_STATE_DELAYED] = "delayed",
    [CB_STATE_RESERVED] = "reserved",
    [CB_STATE_BURIED] = "buried",
    NULL,
};
static const char *const orders[] = {
    [WIRE_ORDER_OLDEST] = "oldest",
    [WIRE_ORDER_NEWEST] = "newest",
    [WIRE_ORDER_PRIORITY] = "priority",
    NULL,
};

/* ---- bodies ---- */

/* The length of the character at the start of `s` (RFC 3629); 0 when there is none. */
static size_t decode(struct cb_span s, uint32_t *code)
{
    static const uint32_t least[] = {[2] = 0x80, [3] = 0x800, [4] = 0x10000};
    uint8_t first = s.ptr[0];
    *code = first;
    if (first < 0x80) {
        return 1;
    }
    size_t len = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
    if (first < 0xc0 || first > 0xf4 || len > s.len) {
        return 0;
    }
    *code &= 0x7fu >> len;
    for (size_t i = 1; i < len; i++) {
        if ((s.ptr[i] & 0xc0) != 0x80) {
            return 0;
        }
        *code = *code << 6 | (s.ptr[i] & 0x3fu);
    }
    bool is_surrogate = *code >= 0xd800 && *code <= 0xdfff;
    return *code >= least[len] && *code <= 0x10ffff && !is_surrogate ? len : 0;
}

static bool is_harmless(uint32_t c)
{
    bool is_control = c < 0x20 || (c >= 0x7f && c <= 0x9f);
    bool hides_or_reorders = c == 0x61c || c == 0x200b || c == 0x200e || c == 0x200f ||
                             (c >= 0x2028 && c <= 0x202e) || (c >= 0x2060 && c <= 0x2069) ||
                             c == 0xfeff;
    return !is_control && !hides_or_reorders && c != '\\';
}

static size_t escape_byte(char out[static 8], uint8_t byte)
{
    static const char letters[256] = {['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't', ['\\'] = '\\'};
    return (size_t)(letters[byte] != 0 ? snprintf(out, 8, "\\%c", letters[byte])
                                       : snprintf(out, 8, "\\x%02x", byte));
}

bool ctl_text_escape(struct cb_buf *out, struct cb_span bytes, size_t width)
{
    while (bytes.len > 0) {
        char escaped[8];
        uint32_t code;
        size_t len = decode(bytes, &code);
        bool stays = len > 0 && is_harmless(code);
        size_t columns = stays ? 1 : escape_byte(escaped, bytes.ptr[0]);
        if (columns > width) {
            return false;
        }
        if (stays) {
            cb_buf_append(out, bytes.ptr, len);
        } else {
            cb_buf_append(out, escaped, columns);
            len = 1;
        }
        width -= columns;
        bytes = cb_span(bytes.ptr + len, bytes.len - len);
    }
    return true;
}

static bool is_json(struct cb_span bytes)
{
    const size_t flags = JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL;
    json_t *value =
        bytes.len > 0 ? json_loadb((const char *)bytes.ptr, bytes.len, flags, NULL) : NULL;
    bool is_valid = value != NULL;
    json_decref(value);
    return is_valid;
}

void ctl_text_escape_lines(struct cb_buf *out, struct cb_span bytes)
{
    bool keeps_backslashes = is_json(bytes);
    size_t start = 0;
    for (size_t i = 0; i < bytes.len; i++) {
        if (bytes.ptr[i] == '\n' || (bytes.ptr[i] == '\\' && keeps_backslashes)) {
            ctl_text_escape(out, cb_span(bytes.ptr + start, i - start), SIZE_MAX);
            cb_buf_append(out, &bytes.ptr[i], 1);
            start = i + 1;
        }
    }
    if (start < bytes.len) {
        ctl_text_escape(out, cb_span(bytes.ptr + start, bytes.len - start), SIZE_MAX);
    }
}

size_t ctl_text_bom_len(struct cb_span text)
{
    const struct cb_span mark = cb_span_str("\xef\xbb\xbf");
    return text.len >= mark.len && memcmp(text.ptr, mark.ptr, mark.len) == 0 ? mark.len : 0;
}

struct cb_span ctl_text_take_line(struct cb_span *rest)
{
    const uint8_t *end = rest->len > 0 ? memchr(rest->ptr, '\n', rest->len) : NULL;
    struct cb_span line = cb_span(rest->ptr, end != NULL ? (size_t)(end - rest->ptr) : rest->len);
    *rest = end != NULL ? cb_span(end + 1, rest->len - line.len - 1) : CB_SPAN_NULL;
    line.len -= line.len > 0 && line.ptr[line.len - 1] == '\r';
    return line;
}

struct cb_span ctl_text_python_reason(struct cb_span text, struct cb_span otherwise)
{
    struct cb_span reason = otherwise;
    for (bool is_in_traceback = false; text.len > 0;) {
        struct cb_span line = ctl_text_take_line(&text);
        if (line.len > 0 && line.ptr[0] > ' ') {
            reason = is_in_traceback ? line : reason;
            is_in_traceback = cb_span_eq(line, cb_span_str(CTL_TEXT_TRACEBACK));
        }
    }
    return reason;
}

bool ctl_text_escape_prose(struct cb_buf *out, struct cb_span line, size_t width)
{
    while (line.len > 0) {
        size_t len = 0;
        while (len < line.len && line.ptr[len] != '\\' && line.ptr[len] != '\t') {
            len++;
        }
        if (!ctl_text_escape(out, cb_span(line.ptr, len), width) ||
            (len < line.len && width <= len)) {
            return false;
        }
        if (len == line.len) {
            return true;
        }
        cb_buf_append_str(out, line.ptr[len] == '\t' ? " " : "\\");
        line = cb_span(line.ptr + len + 1, line.len - len - 1);
        width -= len + 1;
    }
    return true;
}

struct cb_span ctl_text_whole_characters(struct cb_span start, uint64_t size)
{
    for (size_t n = 1; start.len < size && n <= 3 && n <= start.len; n++) {
        uint32_t code;
        struct cb_span last = cb_span(start.ptr + start.len - n, n);
        if (last.ptr[0] >= 0xc0 && decode(last, &code) == 0) {
            return cb_span(start.ptr, start.len - n);
        }
    }
    return start;
}

void ctl_text_preview(struct cb_buf *out, struct cb_span start, uint64_t size, size_t width)
{
    if (!ctl_text_escape(out, ctl_text_whole_characters(start, size), width) || start.len < size) {
        cb_buf_append_str(out, "...");
    }
}

/* ---- words and numbers ---- */

struct ctl_time ctl_text_time(uint64_t ms)
{
    struct ctl_time t;
    uint64_t s = ms / 1000, m = s / 60, h = m / 60, d = h / 24;
    if (d > 0) {
        (void)snprintf(t.text, sizeof(t.text), "%" PRIu64 "d%02" PRIu64 "h", d, h % 24);
    } else if (h > 0) {
        (void)snprintf(t.text, sizeof(t.text), "%" PRIu64 "h%02" PRIu64 "m", h, m % 60);
    } else if (m > 0) {
        (void)snprintf(t.text, sizeof(t.text), "%" PRIu64 "m%02" PRIu64 "s", m, s % 60);
    } else {
        (void)snprintf(t.text, sizeof(t.text), "%" PRIu64 "s", s);
    }
    return t;
}

struct ctl_size ctl_text_size(uint64_t bytes)
{
    static const char units[] = "BKMGT";
    struct ctl_size out;
    unsigned unit = 0;
    uint64_t tenths = bytes > UINT64_MAX / 10 ? UINT64_MAX : bytes * 10;
    while (tenths >= 10240 && units[unit + 1] != '\0') {
        tenths /= 1024;
        unit++;
    }
    if (tenths < 1000 && unit > 0) {
        (void)snprintf(out.text, sizeof(out.text), "%" PRIu64 ".%" PRIu64 "%c", tenths / 10,
                       tenths % 10, units[unit]);
    } else {
        (void)snprintf(out.text, sizeof(out.text), "%" PRIu64 "%c", tenths / 10, units[unit]);
    }
    return out;
}

const char *ctl_text_state(uint32_t state)
{
    CB_ASSERT(state <= CB_STATE_BURIED);
    return states[state];
}

static bool is_not(const char *text, const char *what, struct cb_buf *error)
{
    cb_buf_append_str(error, "'");
    ctl_text_preview(error, cb_span_str(text), 0, 60);
    return CB_FAIL(error, "' is not %s", what);
}

bool ctl_text_read_number(const char *text, const char *what, uint64_t *out, struct cb_buf *error)
{
    size_t len = strspn(text, DIGITS);
    *out = strtoull(text, NULL, 10);
    return (len > 0 && text[len] == '\0' && *out <= CB_ID_MAX) || is_not(text, what, error);
}

bool ctl_text_read_seconds(const char *text, uint32_t *out, struct cb_buf *error)
{
    uint64_t s;
    if (!cb_duration_parse_s(cb_span_str(text), &s) || s > UINT32_MAX) {
        return is_not(text, "a time in whole seconds below 2^32, such as 90s, 15m, 1h30m or 7d",
                      error);
    }
    *out = (uint32_t)s;
    return true;
}

bool ctl_text_read_word(const char *text,
                        const char *const *words,
                        uint32_t *out,
                        struct cb_buf *error)
{
    for (*out = 0; words[*out] != NULL; ++*out) {
        if (strcmp(text, words[*out]) == 0) {
            return true;
        }
    }
    is_not(text, "one of", error);
    for (size_t i = 0; words[i] != NULL; i++) {
        cb_buf_printf(error, "%s %s", i > 0 ? "," : "", words[i]);
    }
    return false;
}

bool ctl_text_read_state(const char *text, uint32_t *out, struct cb_buf *error)
{
    return ctl_text_read_word(text, states, out, error);
}

bool ctl_text_read_order(const char *text, uint32_t *out, struct cb_buf *error)
{
    return ctl_text_read_word(text, orders, out, error);
}

bool ctl_text_check_tube(const char *text, struct cb_buf *error)
{
    return cb_tube_name_is_valid(cb_span_str(text)) ||
           is_not(text,
                  "a tube's name: 1 to 200 of A-Z a-z 0-9 + / ; . $ _ ( ) -, not starting with -",
                  error);
}

bool ctl_text_check_namespace(const char *text, struct cb_buf *error)
{
    if (cb_namespace_is_valid(cb_span_str(text))) {
        return true;
    }
    is_not(text, "a namespace's name", error);
    return CB_FAIL(error, ": like a tube's, but without / and of at most %d bytes",
                   CB_NAMESPACE_NAME_MAX);
}

/* ---- suggested commands ---- */

static bool has_namespace;
static struct cb_buf target_flags; /* ends with a NUL unless it is empty */

static void add_target_flag(struct cb_span flag)
{
    struct cb_buf all = CB_BUF_NULL;
    cb_buf_printf(&all, "%s%.*s", ctl_text_target_flags(), CTL_TEXT(flag));
    cb_buf_append(&all, "", 1);
    cb_buf_fini(&target_flags);
    target_flags = all;
}

void ctl_text_append_word(struct cb_buf *out, const char *text)
{
    bool is_plain = text[0] != '\0';
    for (const char *c = text; *c != '\0'; c++) {
        is_plain &= isalnum((unsigned char)*c) || strchr("_-.,:/=", *c) != NULL;
    }
    const char *quote = is_plain ? "" : "'";
    cb_buf_append_str(out, quote);
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '\'') {
            cb_buf_append_str(out, "'\\'");
        }
        cb_buf_append(out, c, 1);
    }
    cb_buf_append_str(out, quote);
}

void ctl_text_append_flag(struct cb_buf *out, const char *name, const char *value)
{
    if (value != NULL) {
        cb_buf_printf(out, " --%s ", name);
        ctl_text_append_word(out, value);
    }
}

void ctl_text_add_cluster_flag(const char *name, const char *value)
{
    if (value == NULL) {
        return;
    }
    struct cb_buf flag = CB_BUF_NULL;
    ctl_text_append_flag(&flag, name, value);
    add_target_flag(cb_buf_span(&flag));
    cb_buf_fini(&flag);
}

const char *ctl_text_target_flags(void)
{
    return cb_buf_len(&target_flags) > 0 ? (const char *)cb_buf_span(&target_flags).ptr : "";
}

void ctl_text_set_namespace(const char *ns)
{
    char flag[CB_NAMESPACE_NAME_MAX + sizeof(" --namespace ''")];
    (void)snprintf(flag, sizeof(flag), " --namespace '%s'", ns);
    add_target_flag(cb_span_str(flag));
    has_namespace = true;
}

bool ctl_text_has_namespace(void)
{
    return has_namespace;
}
