#include "ctl/bench/bench_reader.h"

#include <stdckdint.h>
#include <string.h>

static void drop(struct cb_span *in, size_t len)
{
    in->ptr += len;
    in->len -= len;
}

static enum bench_read take_line(struct bench_reader *r, struct cb_span *in)
{
    const uint8_t *end = memchr(in->ptr, '\n', in->len);
    size_t len = end != NULL ? (size_t)(end - in->ptr) : in->len;
    if (len > (size_t)(BENCH_LINE_MAX - r->line_len)) {
        return BENCH_READ_BROKEN;
    }
    memcpy(r->line + r->line_len, in->ptr, len);
    r->line_len = (uint16_t)(r->line_len + len);
    drop(in, end != NULL ? len + 1 : len);
    if (end == NULL) {
        return BENCH_READ_MORE;
    }
    if (r->line_len > 0 && r->line[r->line_len - 1] == '\r') {
        r->line_len--;
    }
    r->line[r->line_len] = '\0';
    r->has_line = true;
    return BENCH_READ_WHOLE;
}

static void take_body(struct bench_reader *r, struct cb_span *in)
{
    size_t len = in->len < r->body_left ? in->len : (size_t)r->body_left;
    size_t room = sizeof(r->mark) - r->mark_len;
    size_t kept = len < room ? len : room;
    if (kept > 0) {
        memcpy(r->mark + r->mark_len, in->ptr, kept);
        r->mark_len = (uint8_t)(r->mark_len + kept);
    }
    r->body_left -= len;
    drop(in, len);
}

enum bench_read bench_reader_take(struct bench_reader *r, struct cb_span *in, bench_body_fn body)
{
    if (in->len == 0) {
        return BENCH_READ_MORE;
    }
    if (!r->has_line) {
        if (r->line_len == 0) {
            r->mark_len = 0;
        }
        enum bench_read got = take_line(r, in);
        if (got != BENCH_READ_WHOLE) {
            return got;
        }
        r->body_left = body(r->line);
    }
    if (r->body_left > 0) {
        take_body(r, in);
    }
    if (r->body_left > 0) {
        return BENCH_READ_MORE;
    }
    r->has_line = false;
    r->line_len = 0;
    return BENCH_READ_WHOLE;
}

bool bench_parse_number(const char *text, uint64_t *out)
{
    uint64_t v = 0;
    if (text[0] == '\0') {
        return false;
    }
    for (const char *p = text; *p != '\0'; p++) {
        if (*p < '0' || *p > '9' || ckd_mul(&v, v, 10) || ckd_add(&v, v, (uint64_t)(*p - '0'))) {
            return false;
        }
    }
    *out = v;
    return true;
}
