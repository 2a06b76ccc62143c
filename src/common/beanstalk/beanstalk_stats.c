/* Reads the "key: value" lines of a stats reply. */
#include "common/beanstalk/beanstalk.h"

static struct cb_span value_of(struct cb_span stats, struct cb_span key)
{
    for (size_t at = 0; at < stats.len;) {
        const uint8_t *line = stats.ptr + at;
        const uint8_t *end = memchr(line, '\n', stats.len - at);
        size_t len = end != NULL ? (size_t)(end - line) : stats.len - at;
        if (len >= key.len + 2 && cb_span_eq(cb_span(line, key.len), key) &&
            memcmp(line + key.len, ": ", 2) == 0) {
            return cb_span(line + key.len + 2, len - key.len - 2);
        }
        at += len + 1;
    }
    return CB_SPAN_NULL;
}

uint64_t beanstalk_stats_number(struct cb_span stats, struct cb_span key)
{
    struct cb_span value = value_of(stats, key);
    uint64_t number = 0;
    for (size_t i = 0; i < value.len && value.ptr[i] >= '0' && value.ptr[i] <= '9'; i++) {
        number = number * 10 + (uint64_t)(value.ptr[i] - '0');
    }
    return number;
}

uint64_t beanstalk_stat_number(const struct beanstalk *p, const char *key)
{
    return beanstalk_stats_number(p->body, cb_span_str(key));
}

void beanstalk_stat(const struct beanstalk *p, const char *key, char *out, size_t size)
{
    beanstalk_stats_text(p->body, key, out, size);
}

void beanstalk_stats_text(struct cb_span stats, const char *key, char *out, size_t size)
{
    struct cb_span value = value_of(stats, cb_span_str(key));
    size_t n = 0;
    for (size_t i = 0; i < value.len && n + 1 < size; i++) {
        if (value.ptr[i] >= ' ' && value.ptr[i] <= '~' && value.ptr[i] != '"') {
            out[n++] = (char)value.ptr[i];
        }
    }
    out[n] = '\0';
}

bool beanstalk_next_tube(struct cb_span *list, struct cb_span *name)
{
    const uint8_t *end;
    while (list->len > 0 && (end = memchr(list->ptr, '\n', list->len)) != NULL) {
        struct cb_span line = cb_span(list->ptr, (size_t)(end - list->ptr));
        *list = cb_span(end + 1, list->len - line.len - 1);
        if (line.len > 2 && memcmp(line.ptr, "- ", 2) == 0) {
            *name = cb_span(line.ptr + 2, line.len - 2);
            return true;
        }
    }
    return false;
}
