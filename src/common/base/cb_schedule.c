#include "common/base/cb_schedule.h"

#include "common/base/cb_cron.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_sha256.h"
#include "common/base/cb_sort.h"
#include "common/base/cb_tube_name.h"

#define PLACEHOLDER_LEN 8
#define TIME_LEN 20
#define UUID_LEN 36

enum { FLAG_SKIPS_OVERLAP = 1, FLAG_MAX_LATE = 2, FLAGS_ALL = 3 };

const char *const cb_schedule_event_names[CB_SCHEDULE_EVENTS] = {"run",  "skipped", "missed",
                                                                 "late", "refused", "manual"};

/* ---- definitions ---- */

void cb_schedule_put(struct cb_buf *out, const struct cb_schedule *s)
{
    cb_put_bytes(out, s->name);
    cb_put_bytes(out, s->tube);
    if (s->tube.len > 0) {
        cb_put_varint(out, s->every_s);
        cb_put_bytes(out, s->cron);
        cb_put_bytes(out, s->zone);
        cb_put_bytes(out, s->zone_rule);
        cb_put_varint(out, s->pri);
        cb_put_varint(out, s->ttr);
        cb_put_u8(out, (s->skips_overlap ? FLAG_SKIPS_OVERLAP : 0) |
                           (s->max_late_s != 0 ? FLAG_MAX_LATE : 0));
        if (s->max_late_s != 0) {
            cb_put_varint(out, s->max_late_s);
        }
        cb_put_u8(out, s->is_paused);
        cb_put_bytes(out, s->body);
    }
}

struct cb_span cb_schedule_take(struct cb_span *list, struct cb_schedule *out)
{
    struct cb_reader r;
    cb_reader_init(&r, *list);
    *out = (struct cb_schedule){.name = cb_get_bytes(&r, CB_TUBE_NAME_MAX)};
    out->tube = cb_get_bytes(&r, CB_TUBE_NAME_MAX);
    if (out->tube.len > 0) {
        out->every_s = (uint32_t)cb_get_varint_max(&r, UINT32_MAX);
        out->cron = cb_get_bytes(&r, CB_SCHEDULE_TEXT_MAX);
        out->zone = cb_get_bytes(&r, CB_SCHEDULE_TEXT_MAX);
        out->zone_rule = cb_get_bytes(&r, CB_SCHEDULE_TEXT_MAX);
        out->pri = (uint32_t)cb_get_varint_max(&r, UINT32_MAX);
        out->ttr = (uint32_t)cb_get_varint_max(&r, UINT32_MAX);
        uint64_t flags = cb_get_varint_max(&r, FLAGS_ALL);
        out->skips_overlap = (flags & FLAG_SKIPS_OVERLAP) != 0;
        if ((flags & FLAG_MAX_LATE) != 0) {
            out->max_late_s = (uint32_t)cb_get_varint_max(&r, UINT32_MAX);
            r.failed |= out->max_late_s == 0;
        }
        out->is_paused = cb_get_varint_max(&r, 1) != 0;
        out->body = cb_get_bytes(&r, CB_SCHEDULE_BODY_MAX);
    }
    if (r.failed) {
        return CB_SPAN_NULL;
    }
    struct cb_span bytes = cb_span(list->ptr, (size_t)(r.p - list->ptr));
    *list = cb_span(r.p, list->len - bytes.len);
    return bytes;
}

static bool parse_cron(const struct cb_schedule *s, struct cb_cron *out)
{
    struct cb_buf error = CB_BUF_NULL;
    bool is_valid = cb_cron_parse(out, s->cron, &error);
    cb_buf_fini(&error);
    return is_valid;
}

static bool are_times_valid(const struct cb_schedule *s)
{
    if (s->every_s != 0) {
        return s->cron.len + s->zone.len + s->zone_rule.len == 0;
    }
    struct cb_cron cron;
    return parse_cron(s, &cron) && cb_tube_name_prefix(s->zone) == s->zone.len;
}

static bool is_valid(const struct cb_schedule *s)
{
    return cb_tube_name_is_valid(s->tube) && s->ttr > 0 && are_times_valid(s) &&
           cb_schedule_body_len(s->body) <= CB_SCHEDULE_BODY_MAX;
}

bool cb_schedule_list_is_valid(struct cb_span list, bool allows_removals)
{
    struct cb_schedule s;
    bool fits = list.len <= CB_SCHEDULE_BYTES_MAX;
    /* One change can remove all schedules and add as many. */
    uint32_t left = CB_SCHEDULES_MAX * (allows_removals ? 2 : 1);
    for (struct cb_span last = CB_SPAN_NULL; cb_schedule_take(&list, &s).len > 0; last = s.name) {
        if (left-- == 0 || !cb_tube_name_is_valid(s.name) ||
            cb_schedule_compare_names(last, s.name) >= 0 ||
            !(s.tube.len == 0 ? allows_removals : is_valid(&s))) {
            return false;
        }
    }
    return fits && list.len == 0;
}

uint32_t cb_schedule_list_level(struct cb_span list)
{
    struct cb_cron cron;
    for (struct cb_schedule s; cb_schedule_take(&list, &s).len > 0;) {
        if (s.max_late_s != 0 ||
            (s.cron.len > 0 && parse_cron(&s, &cron) && cb_cron_has_last_day(&cron))) {
            return CB_SCHEDULE_LEVEL_LATENESS;
        }
    }
    return 0;
}

int cb_schedule_compare_names(struct cb_span a, struct cb_span b)
{
    int order = a.len > 0 && b.len > 0 ? memcmp(a.ptr, b.ptr, cb_min(a.len, b.len)) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static int by_name(const void *a, const void *b)
{
    return cb_schedule_compare_names(((const struct cb_schedule *)a)->name,
                                     ((const struct cb_schedule *)b)->name);
}

struct cb_span cb_schedule_put_sorted(struct cb_buf *out, struct cb_span unsorted)
{
    struct cb_buf rows = CB_BUF_NULL;
    struct cb_span repeated = CB_SPAN_NULL;
    size_t n = 0;
    for (struct cb_schedule s; cb_schedule_take(&unsorted, &s).len > 0; n++) {
        cb_buf_append(&rows, &s, sizeof(s));
    }
    cb_sort(rows.base, n, sizeof(struct cb_schedule), by_name);
    const struct cb_schedule *all = (const void *)rows.base;
    for (size_t i = 0; i < n; i++) {
        cb_schedule_put(out, &all[i]);
        repeated = i > 0 && cb_span_eq(all[i - 1].name, all[i].name) ? all[i].name : repeated;
    }
    cb_buf_fini(&rows);
    return repeated;
}

bool cb_schedule_has_same_times(const struct cb_schedule *a, const struct cb_schedule *b)
{
    return a->every_s == b->every_s && cb_span_eq(a->cron, b->cron) &&
           cb_span_eq(a->zone, b->zone) && a->is_paused == b->is_paused;
}

/* ---- progress and steps ---- */

static void put_offset(struct cb_buf *out, int32_t offset_s)
{
    cb_put_varint(out, (uint64_t)(offset_s + CB_SCHEDULE_OFFSET_MAX_S));
}

static int32_t get_offset(struct cb_reader *r)
{
    return (int32_t)((int64_t)cb_get_varint_max(r, 2 * CB_SCHEDULE_OFFSET_MAX_S) -
                     CB_SCHEDULE_OFFSET_MAX_S);
}

void cb_schedule_progress_put(struct cb_buf *out, const struct cb_schedule_progress *p)
{
    cb_put_varint(out, p->revision);
    cb_put_u8(out, p->is_started);
    cb_put_varint(out, p->since_ns);
    cb_put_varint(out, (uint64_t)p->cursor_s);
    put_offset(out, p->offset_s);
    cb_put_varint(out, (uint64_t)p->next_s);
    cb_put_varint(out, (uint64_t)p->last_due_s);
    cb_put_u8(out, (uint8_t)p->last_event);
    cb_put_varint(out, p->last_job);
    cb_put_varint(out, p->manual_token);
    cb_put_varint(out, p->manual_job);
    for (size_t i = 0; i < CB_SCHEDULE_EVENTS; i++) {
        cb_put_varint(out, p->counts[i]);
    }
}

void cb_schedule_progress_get(struct cb_reader *r, struct cb_schedule_progress *p)
{
    p->revision = cb_get_varint(r);
    p->is_started = cb_get_varint_max(r, 1) != 0;
    p->since_ns = cb_get_varint(r);
    p->cursor_s = (int64_t)cb_get_varint_max(r, CB_DATE_MAX_S);
    p->offset_s = get_offset(r);
    p->next_s = (int64_t)cb_get_varint_max(r, CB_DATE_MAX_S);
    p->last_due_s = (int64_t)cb_get_varint_max(r, CB_DATE_MAX_S);
    p->last_event = (enum cb_schedule_event)cb_get_varint_max(r, CB_SCHEDULE_REFUSED);
    p->last_job = cb_get_varint(r);
    p->manual_token = cb_get_varint(r);
    p->manual_job = cb_get_varint(r);
    for (size_t i = 0; i < CB_SCHEDULE_EVENTS; i++) {
        p->counts[i] = cb_get_varint(r);
    }
}

void cb_schedule_step_put(struct cb_buf *out, const struct cb_schedule_step *step)
{
    cb_put_bytes(out, step->name);
    cb_put_u8(out, (uint8_t)step->kind);
    cb_put_varint(out, step->expected);
    cb_put_varint(out, (uint64_t)step->time_s);
    put_offset(out, step->offset_s);
    cb_put_varint(out, (uint64_t)step->next_s);
    cb_put_varint(out, step->missed);
    cb_put_u64(out, step->token);
}

bool cb_schedule_step_decode(struct cb_span bytes, struct cb_schedule_step *out)
{
    struct cb_reader r;
    cb_reader_init(&r, bytes);
    out->name = cb_get_bytes(&r, CB_TUBE_NAME_MAX);
    out->kind = (enum cb_schedule_step_kind)cb_get_varint_max(&r, CB_STEP_MISS);
    out->expected = cb_get_varint(&r);
    out->time_s = (int64_t)cb_get_varint_max(&r, CB_DATE_MAX_S);
    out->offset_s = get_offset(&r);
    out->next_s = (int64_t)cb_get_varint_max(&r, CB_DATE_MAX_S);
    out->missed = cb_get_varint_max(&r, CB_DATE_MAX_S);
    out->token = cb_get_u64(&r);
    return cb_reader_done(&r) && out->time_s > 0;
}

/* ---- bodies ---- */

/* Returns the length of the text that replaces a placeholder at `at`, or 0 if there is none. */
static size_t replacement_len(struct cb_span body, size_t at)
{
    return body.len - at < PLACEHOLDER_LEN                           ? 0
           : memcmp(body.ptr + at, "{{time}}", PLACEHOLDER_LEN) == 0 ? TIME_LEN
           : memcmp(body.ptr + at, "{{uuid}}", PLACEHOLDER_LEN) == 0 ? UUID_LEN
                                                                     : 0;
}

size_t cb_schedule_body_len(struct cb_span body)
{
    size_t len = body.len;
    for (size_t at = 0; at < body.len; at++) {
        len += cb_excess(replacement_len(body, at), PLACEHOLDER_LEN);
    }
    return len;
}

/* The result has the form of version 4 (RFC 9562), which validators expect. */
static void append_uuid(struct cb_buf *out, const struct cb_schedule_step *step)
{
    const uint64_t source[] = {step->token, step->expected, (uint64_t)step->time_s};
    uint8_t digest[CB_SHA256_SIZE];
    cb_sha256_labelled(step->name, cb_span(source, sizeof(source)), digest);
    digest[6] = (digest[6] & 0x0f) | 0x40;
    digest[8] = (digest[8] & 0x3f) | 0x80;
    for (size_t i = 0; i < 16; i++) {
        cb_buf_printf(out, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", digest[i]);
    }
}

void cb_schedule_expand(struct cb_buf *out,
                        struct cb_span body,
                        const struct cb_schedule_step *step)
{
    struct cb_buf values = CB_BUF_NULL;
    cb_date_format(&values, step->time_s, 0);
    append_uuid(&values, step);
    size_t copied = 0;
    for (size_t at = 0; at < body.len; at++) {
        size_t len = replacement_len(body, at);
        if (len > 0) {
            cb_buf_append(out, body.ptr + copied, at - copied);
            cb_buf_append(out, values.base + (len == UUID_LEN ? TIME_LEN : 0), len);
            copied = at + PLACEHOLDER_LEN;
        }
    }
    if (copied < body.len) {
        cb_buf_append(out, body.ptr + copied, body.len - copied);
    }
    cb_buf_fini(&values);
}
