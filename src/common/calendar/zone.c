#include "common/calendar/zone.h"

#include <ctype.h>

#include "common/base/cb_schedule.h"

#define TIME_SIZE ((size_t)8)
#define TYPE_SIZE ((size_t)6)

/* ---- TZ strings, such as CET-1CEST,M3.5.0,M10.5.0/3 ---- */

static int peek(const struct cb_reader *r)
{
    return r->p != r->end ? *r->p : 0;
}

static bool take(struct cb_reader *r, char c)
{
    return peek(r) == c && cb_get_u8(r) != 0;
}

static void expect(struct cb_reader *r, char c)
{
    r->failed = !take(r, c);
}

static int take_number(struct cb_reader *r, int min, int max)
{
    int n = 0;
    r->failed |= !isdigit(peek(r));
    while (isdigit(peek(r)) && n <= max) {
        n = n * 10 + *r->p++ - '0';
    }
    r->failed |= n < min || n > max;
    return n;
}

static void skip_abbreviation(struct cb_reader *r)
{
    bool is_quoted = take(r, '<');
    r->failed |= !is_quoted && !isalpha(peek(r));
    while (is_quoted ? isgraph(peek(r)) && peek(r) != '>' : isalpha(peek(r))) {
        r->p++;
    }
    if (is_quoted) {
        expect(r, '>');
    }
}

static int32_t take_time(struct cb_reader *r, int hours_max)
{
    int sign = !take(r, '+') && take(r, '-') ? -1 : 1;
    int s = take_number(r, 0, hours_max) * 3600;
    for (int unit = 60; unit > 0 && take(r, ':'); unit /= 60) {
        s += take_number(r, 0, 59) * unit;
    }
    return sign * s;
}

static struct zone_change take_change(struct cb_reader *r)
{
    struct zone_change c = {0};
    expect(r, ',');
    if (take(r, 'M')) {
        c.form = 'M';
        c.month = take_number(r, 1, 12);
        expect(r, '.');
        c.week = take_number(r, 1, 5);
        expect(r, '.');
        c.day = take_number(r, 0, 6);
    } else {
        c.form = take(r, 'J') ? 'J' : 0;
        c.day = take_number(r, c.form == 'J', 365);
    }
    c.time_s = take(r, '/') ? take_time(r, 167) : 2 * 3600;
    return c;
}

bool zone_parse_rule(struct zone *out, struct cb_span text)
{
    struct cb_reader r;
    cb_reader_init(&r, text);
    *out = (struct zone){.rule = text};
    skip_abbreviation(&r);
    out->standard_s = out->summer_s = -take_time(&r, 24);
    if (!cb_reader_done(&r)) {
        skip_abbreviation(&r);
        out->summer_s = peek(&r) == ',' ? out->standard_s + 3600 : -take_time(&r, 24);
        out->start = take_change(&r);
        out->end = take_change(&r);
    }
    return cb_reader_done(&r) && text.len <= CB_SCHEDULE_TEXT_MAX;
}

static int64_t day_of_change(const struct zone_change *c, int year)
{
    if (c->form == 'M') {
        int64_t first = cb_date_to_day((struct cb_date){year, c->month, 1});
        int64_t day =
            first + (c->day - cb_date_weekday(first) + 7) % 7 + INT64_C(7) * (c->week - 1);
        return day < cb_date_to_day((struct cb_date){year, c->month + 1, 1}) ? day : day - 7;
    }
    enum { DAYS_BEFORE_MARCH = 59 };
    return c->form == 'J' && c->day > DAYS_BEFORE_MARCH
               ? cb_date_to_day((struct cb_date){year, 3, c->day - DAYS_BEFORE_MARCH})
               : cb_date_to_day((struct cb_date){year, 1, c->day + (c->form == 0)});
}

static struct zone_period by_rule(const struct zone *z, int64_t utc_s)
{
    struct zone_period period = {z->standard_s, INT64_MAX};
    int this_year = cb_date_from_day(cb_date_day_of(utc_s)).year;
    /* The next change decides. With summer time all year, an end comes before an equal start. In
     * UTC, both changes of the next year can be over before that year begins. */
    for (int year = this_year - 1; year <= this_year + 2 && z->summer_s != z->standard_s; year++) {
        for (int is_end = 0; is_end <= 1; is_end++) {
            const struct zone_change *c = is_end ? &z->end : &z->start;
            int32_t before_s = is_end ? z->summer_s : z->standard_s;
            int64_t at_s = day_of_change(c, year) * CB_DAY_S + c->time_s - before_s;
            if (at_s > utc_s && at_s < period.until_s) {
                period = (struct zone_period){before_s, at_s};
            }
        }
    }
    return period;
}

/* ---- TZif files ---- */

static int64_t transition_s(const struct zone *z, size_t i)
{
    return (int64_t)__builtin_bswap64(cb_load_le(z->times + i * TIME_SIZE, TIME_SIZE));
}

static uint32_t load_be32(const uint8_t *p)
{
    return __builtin_bswap32((uint32_t)cb_load_le(p, 4));
}

static int32_t offset_before(const struct zone *z, size_t i)
{
    return (int32_t)load_be32(z->types + (i > 0 ? z->indexes[i - 1] : 0) * TYPE_SIZE);
}

struct block {
    uint32_t n_transitions, n_types;
    const uint8_t *data;
};

/* Takes a header with its data. Files with leap seconds do not count in POSIX time, and fail. */
static bool take_block(struct cb_span *bytes, uint64_t time_size, struct block *out)
{
    enum {
        UT_FLAGS = 20,
        STD_FLAGS = 24,
        LEAPS = 28,
        TIMES = 32,
        TYPES = 36,
        CHARS = 40,
        DATA = 44
    };
    const uint8_t *p = bytes->ptr;
    if (bytes->len < DATA || memcmp(p, "TZif", 4) != 0 || load_be32(p + LEAPS) != 0) {
        return false;
    }
    *out = (struct block){load_be32(p + TIMES), load_be32(p + TYPES), p + DATA};
    uint64_t len = DATA + out->n_transitions * (time_size + 1) +
                   (uint64_t)out->n_types * TYPE_SIZE + load_be32(p + CHARS) +
                   load_be32(p + UT_FLAGS) + load_be32(p + STD_FLAGS);
    if (len > bytes->len) {
        return false;
    }
    *bytes = cb_span(p + len, bytes->len - len);
    return true;
}

bool zone_parse_file(struct zone *out, struct cb_span bytes)
{
    struct block b;
    if (!take_block(&bytes, 4, &b) || !take_block(&bytes, TIME_SIZE, &b) || bytes.len < 2 ||
        bytes.ptr[bytes.len - 1] != '\n' ||
        !zone_parse_rule(out, cb_span(bytes.ptr + 1, bytes.len - 2))) {
        return false;
    }
    out->n_transitions = b.n_transitions;
    out->times = b.data;
    out->indexes = out->times + b.n_transitions * TIME_SIZE;
    out->types = out->indexes + b.n_transitions;
    for (size_t i = 0; i < b.n_transitions; i++) {
        if (out->indexes[i] >= b.n_types || offset_before(out, i) > CB_SCHEDULE_OFFSET_MAX_S ||
            offset_before(out, i) < -CB_SCHEDULE_OFFSET_MAX_S ||
            (i > 0 && transition_s(out, i) <= transition_s(out, i - 1))) {
            return false;
        }
    }
    return true;
}

struct zone_period zone_at(const struct zone *z, int64_t utc_s)
{
    size_t next = 0;
    for (size_t end = z->n_transitions; next < end;) {
        size_t middle = next + (end - next) / 2;
        if (transition_s(z, middle) <= utc_s) {
            next = middle + 1;
        } else {
            end = middle;
        }
    }
    return next < z->n_transitions
               ? (struct zone_period){offset_before(z, next), transition_s(z, next)}
               : by_rule(z, utc_s);
}
