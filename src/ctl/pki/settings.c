#include "ctl/pki/settings.h"

#include <stdio.h>

#include "common/sys/cb_config_text.h"

struct cb_span settings_take_line(struct cb_span *rest)
{
    size_t len = 0;
    while (len < rest->len && rest->ptr[len] != '\n' && rest->ptr[len] != '\r') {
        len++;
    }
    len += len < rest->len && rest->ptr[len] == '\r';
    len += len < rest->len && rest->ptr[len] == '\n';
    struct cb_span line = cb_span(rest->ptr, len);
    *rest = cb_span(rest->ptr + len, rest->len - len);
    return line;
}

static bool has_key(struct cb_span line, const char *key, struct setting *out)
{
    char copy[SETTINGS_LINE_MAX];
    struct cb_config_text t;
    (void)snprintf(copy, sizeof copy, "%.*s", (int)line.len, (const char *)line.ptr);
    cb_config_text_init(&t, copy);
    if (!cb_config_text_next(&t) || t.error != NULL || strcmp(t.key, key) != 0) {
        return false;
    }
    (void)snprintf(out->value, sizeof out->value, "%s", t.value != NULL ? t.value : "");
    return true;
}

struct setting settings_get(struct cb_span text, const char *key)
{
    struct setting found = {""};
    bool is_found = false;
    while (text.len > 0 && !is_found) {
        is_found = has_key(settings_take_line(&text), key, &found);
    }
    return found;
}

static void append(struct cb_buf *text, const char *key, const char *value)
{
    struct cb_span before = cb_buf_span(text);
    const char *quote = strpbrk(value, " #") != NULL ? "\"" : "";
    bool is_mid_line = before.len > 0 && before.ptr[before.len - 1] != '\n';
    if (value[0] != '\0') {
        cb_buf_printf(text, "%s%s = %s%s%s\n", is_mid_line ? "\n" : "", key, quote, value, quote);
    }
}

void settings_set(struct cb_buf *text, const char *key, const char *value)
{
    struct cb_buf old = cb_buf_take(text);
    struct setting unused;
    for (struct cb_span rest = cb_buf_span(&old); rest.len > 0;) {
        struct cb_span line = settings_take_line(&rest);
        if (has_key(line, key, &unused)) {
            append(text, key, value);
            value = "";
        } else {
            cb_buf_append(text, line.ptr, line.len);
        }
    }
    append(text, key, value);
    cb_buf_fini(&old);
}

/* ---- an environment file, by systemd.exec(5) ---- */

static const uint8_t *skip(const uint8_t *p, const uint8_t *end, const char *characters)
{
    while (p < end && *p != '\0' && strchr(characters, *p) != NULL) {
        p++;
    }
    return p;
}

/* Appends a value without its quotes and line continuations. Returns its end. */
static const uint8_t *read_value(const uint8_t *p, const uint8_t *end, struct cb_buf *out)
{
    uint8_t quote = p < end && (*p == '"' || *p == '\'') ? *p++ : 0;
    for (; p < end && (quote != 0 || *p != '\n'); p++) {
        bool is_escaped = *p == '\\' && quote != '\'' && p + 1 < end;
        p += is_escaped;
        if (!is_escaped && *p == quote) {
            quote = 0;
        } else if (!is_escaped || *p != '\n') {
            cb_buf_append(out, p, 1);
        }
    }
    return p;
}

void settings_get_variable(struct cb_span environment, const char *name, struct cb_buf *out)
{
    struct cb_buf value = CB_BUF_NULL;
    const uint8_t *p = environment.ptr;
    const uint8_t *end = environment.len > 0 ? p + environment.len : p;
    while ((p = skip(p, end, " \t\r\n")) != end) {
        const uint8_t *key = p;
        bool is_comment = *p == '#' || *p == ';';
        while (p < end && *p != '\n' && (is_comment || *p != '=')) {
            p++;
        }
        if (p < end && *p == '=') {
            bool is_ours = (size_t)(p - key) >= strlen(name) &&
                           memcmp(key, name, strlen(name)) == 0 &&
                           skip(key + strlen(name), p, " \t") == p;
            struct cb_buf *to = is_ours ? out : &value;
            cb_buf_clear(to); /* the last assignment wins */
            p = read_value(skip(p + 1, end, " \t"), end, to);
        }
    }
    cb_buf_append(out, "", 1);
    cb_buf_fini(&value);
}
