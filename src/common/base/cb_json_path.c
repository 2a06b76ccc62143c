#include "common/base/cb_json_path.h"

struct cursor {
    const uint8_t *at, *end;
};

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static void skip_space(struct cursor *c)
{
    while (c->at < c->end && is_space(*c->at)) {
        c->at++;
    }
}

static bool take_char(struct cursor *c, uint8_t wanted)
{
    skip_space(c);
    bool is_there = c->at < c->end && *c->at == wanted;
    c->at += is_there;
    return is_there;
}

/* Starts after the opening quote. */
static bool skip_string(struct cursor *c)
{
    for (const uint8_t *at = c->at; at < c->end; at++) {
        if (*at == '"') {
            c->at = at + 1;
            return true;
        }
        if (__builtin_expect(*at == '\\', 0) && ++at == c->end) {
            break;
        }
    }
    return false;
}

/* Starts after the opening bracket. A path can scan a body of several MiB eight times. */
static bool skip_container(struct cursor *c)
{
    static const int8_t nesting[UINT8_MAX + 1] = {['{'] = 1, ['['] = 1, ['}'] = -1, [']'] = -1};
    struct cursor rest = *c; /* a local copy can stay in registers */
    ptrdiff_t depth = 1;
    while (depth > 0 && rest.at < rest.end) {
        uint8_t byte = *rest.at++;
        if (byte == '"' && !skip_string(&rest)) {
            return false;
        }
        depth += nesting[byte];
    }
    *c = rest;
    return depth == 0;
}

static bool ends_literal(uint8_t c)
{
    return is_space(c) || c == ',' || c == '}' || c == ']';
}

static struct cb_span take_value(struct cursor *c)
{
    skip_space(c);
    const uint8_t *start = c->at;
    bool is_whole = true;
    if (take_char(c, '"')) {
        is_whole = skip_string(c);
    } else if (take_char(c, '{') || take_char(c, '[')) {
        is_whole = skip_container(c);
    } else {
        while (c->at < c->end && !ends_literal(*c->at)) {
            c->at++;
        }
    }
    return is_whole ? cb_span(start, (size_t)(c->at - start)) : CB_SPAN_NULL;
}

/* Returns SIZE_MAX if the step is not a number. */
static size_t index_of(struct cb_span step)
{
    enum { DIGITS_MAX = 7 };
    size_t index = 0;
    for (size_t i = 0; i < step.len; i++) {
        if (step.ptr[i] < '0' || step.ptr[i] > '9' || i == DIGITS_MAX) {
            return SIZE_MAX;
        }
        index = index * 10 + (size_t)(step.ptr[i] - '0');
    }
    return index;
}

static struct cb_span find_child(struct cb_span text, struct cb_span step)
{
    struct cursor c = {text.ptr, text.ptr + text.len};
    bool is_object = take_char(&c, '{');
    if (!is_object && !take_char(&c, '[')) {
        return CB_SPAN_NULL;
    }
    struct cb_span found = CB_SPAN_NULL;
    size_t wanted = index_of(step);
    size_t index = 0;
    do {
        bool matches = index++ == wanted;
        if (is_object) {
            struct cb_span key = take_value(&c);
            if (key.len == 0 || key.ptr[0] != '"' || !take_char(&c, ':')) {
                return CB_SPAN_NULL;
            }
            matches = cb_span_eq(cb_span(key.ptr + 1, key.len - 2), step);
        }
        struct cb_span value = take_value(&c);
        if (value.len == 0 || (matches && found.len > 0)) {
            return CB_SPAN_NULL;
        }
        found = matches ? value : found;
    } while (take_char(&c, ','));
    bool is_closed = take_char(&c, is_object ? '}' : ']');
    skip_space(&c);
    return is_closed && c.at == c.end ? found : CB_SPAN_NULL;
}

struct cb_span cb_json_path_find(struct cb_span text, struct cb_span path)
{
    for (size_t from = 0; from < path.len && text.len > 0;) {
        size_t to = from;
        while (to < path.len && path.ptr[to] != '.') {
            to++;
        }
        text = find_child(text, cb_span(path.ptr + from, to - from));
        from = to + 1;
    }
    return cb_span_eq(text, cb_span_str("null")) ? CB_SPAN_NULL : text;
}

bool cb_json_path_is_valid(struct cb_span path)
{
    size_t depth = 1;
    for (size_t i = 0; i < path.len; i++) {
        uint8_t c = path.ptr[i];
        bool is_empty_step = c == '.' && (i == 0 || i == path.len - 1 || path.ptr[i - 1] == '.');
        if (c <= ' ' || c > '~' || c == '"' || c == '\\' || is_empty_step) {
            return false;
        }
        depth += c == '.';
    }
    return path.len > 0 && path.len <= CB_JSON_PATH_MAX && depth <= CB_JSON_PATH_DEPTH_MAX;
}
