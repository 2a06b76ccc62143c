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
