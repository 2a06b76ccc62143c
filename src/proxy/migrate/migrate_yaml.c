#include "proxy/migrate/migrate_yaml.h"

#include <inttypes.h>

#include "common/beanstalk/beanstalk.h"

/* With its line end. */
static bool next_line(struct cb_span *rest, struct cb_span *line)
{
    const uint8_t *end = rest->len > 0 ? memchr(rest->ptr, '\n', rest->len) : NULL;
    if (end != NULL) {
        *line = cb_span(rest->ptr, (size_t)(end + 1 - rest->ptr));
        *rest = cb_span(end + 1, rest->len - line->len);
    }
    return end != NULL;
}

static struct cb_span key_of(struct cb_span line)
{
    const uint8_t *colon = memmem(line.ptr, line.len, ": ", 2);
    return cb_span(line.ptr, colon != NULL ? (size_t)(colon - line.ptr) : 0);
}

void migrate_yaml_add(struct cb_span stats,
                      struct cb_span more,
                      const char *prefix,
                      struct cb_buf *out)
{
    for (struct cb_span line; next_line(&stats, &line);) {
        struct cb_span key = key_of(line);
        if (cb_span_starts_with(key, prefix)) {
            cb_buf_append(out, key.ptr, key.len);
            cb_buf_printf(out, ": %" PRIu64 "\n",
                          beanstalk_stats_number(line, key) + beanstalk_stats_number(more, key));
        } else {
            cb_buf_append(out, line.ptr, line.len);
        }
    }
}

void migrate_yaml_set(struct cb_span stats, const char *key, uint64_t value, struct cb_buf *out)
{
    for (struct cb_span line; next_line(&stats, &line);) {
        if (cb_span_eq(key_of(line), cb_span_str(key))) {
            cb_buf_printf(out, "%s: %" PRIu64 "\n", key, value);
        } else {
            cb_buf_append(out, line.ptr, line.len);
        }
    }
}

/* No name has a blank, so "- NAME\n" is found only as a whole line. */
bool migrate_yaml_next_missing(struct cb_span *list, struct cb_span other, struct cb_span *name)
{
    for (struct cb_span line; next_line(list, &line);) {
        if (cb_span_starts_with(line, "- ") &&
            (other.len == 0 || memmem(other.ptr, other.len, line.ptr, line.len) == NULL)) {
            *name = cb_span(line.ptr + 2, line.len - 3);
            return true;
        }
    }
    return false;
}
