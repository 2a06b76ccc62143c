#include "ctl/client/ctl_policy_path.h"

#include "common/base/cb_json_path.h"

/* Outside quotes, these almost always mean something other than a character of a key. */
#define SEPARATORS ",;+|"
#define SYNTAX SEPARATORS "*[]'>"
#define INDEX_DIGITS_MAX 7 /* as in cb_json_path.c */

#define IF_LITERAL "; if the character is part of a key, write that key as [\"KEY\"]"
#define EMPTY_KEY "the path has an empty key; give one field, such as json:user.id"
#define WILDCARD "a path selects one field, so it cannot have a wildcard"

static bool has_any(struct cb_span key, const char *characters)
{
    for (size_t i = 0; i < key.len; i++) {
        if (strchr(characters, key.ptr[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* ---- parsing; each function returns NULL or the cause of a refusal ---- */

static const char *add_key(struct cb_buf *out, struct cb_span key)
{
    if (key.len == 0) {
        return EMPTY_KEY;
    }
    if (has_any(key, ".")) {
        return "a key with a dot cannot be selected; use another field";
    }
    cb_buf_append_str(out, cb_buf_len(out) > 0 ? "." : "");
    cb_buf_append(out, key.ptr, key.len);
    return NULL;
}

static const char *add_unquoted_key(struct cb_buf *out, struct cb_span key)
{
    if (has_any(key, SEPARATORS)) {
        return "a path selects one field, so let the producer join several into one" IF_LITERAL;
    }
    if (has_any(key, "*")) {
        return WILDCARD IF_LITERAL;
    }
    return has_any(key, SYNTAX) ? "join keys by dots, as in json:user.id" IF_LITERAL
                                : add_key(out, key);
}

static const char *parse_pointer(const char *at, struct cb_buf *out)
{
    struct cb_buf key = CB_BUF_NULL;
    const char *why = NULL;
    while (why == NULL && *at == '/') {
        cb_buf_clear(&key);
        for (at++; *at != '/' && *at != '\0'; at++) {
            bool is_escape = at[0] == '~' && (at[1] == '0' || at[1] == '1');
            cb_buf_append(&key, !is_escape ? at : at[1] == '0' ? "~" : "/", 1);
            at += is_escape;
        }
        why = add_unquoted_key(out, cb_buf_span(&key));
    }
    cb_buf_fini(&key);
    return why;
}

/* Reads [INDEX], ['KEY'] or ["KEY"], and advances `*at`. */
static const char *parse_brackets(const char **at, struct cb_buf *out)
{
    const char *start = *at + 1;
    bool is_quoted = *start == '\'' || *start == '"';
    const char *end = is_quoted ? strchr(start + 1, *start) : start + strspn(start, "0123456789");
    if (*start == '*') {
        return WILDCARD;
    }
    if (end == NULL || end == start || end[is_quoted] != ']' ||
        (!is_quoted && end - start > INDEX_DIGITS_MAX)) {
        return "brackets take one index or one quoted key, as in items[0] or user[\"id\"]; in a "
               "shell, put the whole setting in single quotes";
    }
    *at = end + is_quoted + 1;
    return add_key(out, cb_span(start + is_quoted, (size_t)(end - start) - is_quoted));
}

static const char *parse_steps(const char *at, struct cb_buf *out)
{
    bool has_root = at[0] == '$' && (at[1] == '.' || at[1] == '[' || at[1] == '\0');
    const char *why = NULL;
    at += has_root;
    do {
        if (cb_buf_len(out) > 0 && *at != '.' && *at != '[') {
            return "a dot or [ must follow ], as in items[0].id; a path selects one field";
        }
        at += *at == '.';
        if (*at == '[') {
            why = parse_brackets(&at, out);
        } else {
            size_t len = strcspn(at, ".[");
            why = add_unquoted_key(out, cb_span(at, len));
            at += len;
        }
    } while (why == NULL && *at != '\0');
    return why;
}

const char *ctl_policy_path_parse(const char *text, struct cb_buf *out)
{
    const char *why = text[0] == '/' ? parse_pointer(text, out) : parse_steps(text, out);
    if (why == NULL && !cb_json_path_is_valid(cb_buf_span(out))) {
        return "a path has at most 8 keys and 200 ASCII characters, and no space, \" or \\";
    }
    return why;
}

/* ---- printing ---- */

static struct cb_span key_at(struct cb_span path, size_t from)
{
    const uint8_t *dot = memchr(path.ptr + from, '.', path.len - from);
    return cb_span(path.ptr + from, (dot != NULL ? (size_t)(dot - path.ptr) : path.len) - from);
}

static bool needs_quotes(struct cb_span key, bool is_first)
{
    return has_any(key, SYNTAX) ||
           (is_first && (key.ptr[0] == '/' || cb_span_eq(key, cb_span_str("$"))));
}

void ctl_policy_path_format(struct cb_buf *out, struct cb_span stored)
{
    for (size_t from = 0; from < stored.len;) {
        struct cb_span key = key_at(stored, from);
        bool is_quoted = needs_quotes(key, from == 0);
        cb_buf_append_str(out, is_quoted ? "[\"" : from > 0 ? "." : "");
        cb_buf_append(out, key.ptr, key.len);
        cb_buf_append_str(out, is_quoted ? "\"]" : "");
        from += key.len + 1;
    }
}

struct cb_span ctl_policy_path_odd_key(struct cb_span stored)
{
    for (size_t from = 0; from < stored.len;) {
        struct cb_span key = key_at(stored, from);
        if (needs_quotes(key, from == 0)) {
            return key;
        }
        from += key.len + 1;
    }
    return CB_SPAN_NULL;
}
