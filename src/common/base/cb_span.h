/* Borrowed bytes: a pointer and a length, owned by somebody else. Lives as long as its owner says.
 */
#ifndef CB_COMMON_BASE_CB_SPAN_H
#define CB_COMMON_BASE_CB_SPAN_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct cb_span {
    const uint8_t *ptr; /* may be NULL only when len is 0 */
    size_t len;
};

#define CB_SPAN_NULL ((struct cb_span){NULL, 0})

static inline struct cb_span cb_span(const void *ptr, size_t len)
{
    return (struct cb_span){(const uint8_t *)ptr, len};
}

/* The bytes of a C string without its NUL. */
static inline struct cb_span cb_span_str(const char *s)
{
    return (struct cb_span){(const uint8_t *)s, strlen(s)};
}

static inline bool cb_span_eq(struct cb_span a, struct cb_span b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

static inline bool cb_span_starts_with(struct cb_span s, const char *prefix)
{
    return s.len >= strlen(prefix) && memcmp(s.ptr, prefix, strlen(prefix)) == 0;
}

/* Removes the bytes up to and including `separator` from `rest`, and returns those before it.
 * Without a separator it returns an empty span and leaves `rest` unchanged. */
static inline struct cb_span cb_span_cut(struct cb_span *rest, char separator)
{
    const uint8_t *at = memchr(rest->ptr, separator, rest->len);
    if (at == NULL) {
        return CB_SPAN_NULL;
    }
    struct cb_span first = cb_span(rest->ptr, (size_t)(at - rest->ptr));
    *rest = cb_span(at + 1, rest->len - first.len - 1);
    return first;
}

#endif
