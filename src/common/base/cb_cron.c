#include "common/base/cb_cron.h"

#define BIT(n) (UINT64_C(1) << (n))
#define LEAP_YEAR 2000
#define LAST_DAY 0 /* the value of L */

static const char *const months[] = {"january",  "february", "march",  "april",     "may",
                                     "june",     "july",     "august", "september", "october",
                                     "november", "december", NULL};
static const char *const weekdays[] = {"sunday",   "monday", "tuesday",  "wednesday",
                                       "thursday", "friday", "saturday", NULL};

static const struct field {
    const char *name;
    int first, last;
    int max; /* 7 is another number for Sunday */
    const char *const *names;
} fields[CB_CRON_FIELDS] = {
    {"minute", 0, 59, 59, NULL},
    {"hour", 0, 23, 23, NULL},
    {"day of the month", 1, 31, 31, NULL},
    {"month", 1, 12, 12, months},
    {"day of the week", 0, 6, 7, weekdays},
};

static const char *const shortcuts[][2] = {
    {"yearly", "0 0 1 1 *"}, {"annually", "0 0 1 1 *"}, {"monthly", "0 0 1 * *"},
    {"weekly", "0 0 * * 0"}, {"daily", "0 0 * * *"},    {"midnight", "0 0 * * *"},
    {"hourly", "0 * * * *"},
};

/* ---- parsing ---- */

static void skip(struct cb_span *text, size_t len)
{
    *text = cb_span(text->ptr + len, text->len - len);
}

static bool take(struct cb_span *text, char c)
{
    bool is_there = text->len > 0 && text->ptr[0] == (uint8_t)c;
    if (is_there) {
        skip(text, 1);
    }
    return is_there;
}

/* Takes the first `len` letters of a lowercase name, in either case. */
static bool take_name(struct cb_span *text, const char *name, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (i == text->len || (text->ptr[i] | 0x20) != name[i]) {
            return false;
        }
    }
    skip(text, len);
    return true;
}

/* Returns -1 if there is no number. */
static int take_number(struct cb_span *text)
{
    int n = -1;
    for (; text->len > 0 && text->ptr[0] >= '0' && text->ptr[0] <= '9' && n < 10000;
         skip(text, 1)) {
        n = (n < 0 ? 0 : n * 10) + text->ptr[0] - '0';
    }
    return n;
}

static int take_value(struct cb_span *text, const struct field *f)
{
    for (int i = 0; f->names != NULL && f->names[i] != NULL; i++) {
        if (take_name(text, f->names[i], strlen(f->names[i])) || take_name(text, f->names[i], 3)) {
            return f->first + i;
        }
    }
    return take_number(text);
}

static bool take_star(struct cb_span *text)
{
    return take(text, '*') || take(text, '?');
}

static bool take_last_day(struct cb_span *text)
{
    return (text->len == 1 || (text->len > 1 && text->ptr[1] == ',')) && take_name(text, "l", 1);
}

/* Returns the bits of one item of a list, or 0 after an error. */
static uint64_t take_item(struct cb_span *text, const struct field *f, struct cb_buf *error)
{
    int size = f->last - f->first + 1;
    bool is_star = take_star(text);
    int from = is_star ? f->first : take_value(text, f);
    bool is_range = !is_star && take(text, '-');
    int to = is_range ? take_value(text, f) : from;
    bool has_step = take(text, '/');
    int step = has_step ? take_number(text) : 1;
    if (!is_range && (is_star || has_step) && to < f->last) {
        to = f->last;
    } else if (f->names == weekdays && to == 0 && from > 0) {
        to = f->max;
    }
    uint64_t bits = 0;
    if (from < f->first || to < f->first || from > f->max || to > f->max ||
        (text->len > 0 && text->ptr[0] != ',')) {
        cb_buf_printf(error, "the %s must be *, or a list of %snumbers and ranges from %d to %d",
                      f->name,
                      f == &fields[CB_CRON_DAY] ? "L, "
                      : f->names != NULL        ? "names, "
                                                : "",
                      f->first, f->max);
    } else if (from > to) {
        cb_buf_printf(error, "a range of the %s runs backward; write %d-%d,%d-%d", f->name, from,
                      f->max, f->first, to);
    } else if (step < 1 || step > size) {
        cb_buf_printf(error,
                      "the step of the %s must be from 1 to %d; use --every for other intervals",
                      f->name, size);
    } else {
        CB_ASSERT(from >= 0);
        for (int n = from; n <= to; n += step) {
            bits |= BIT(n > f->last ? 0 : n); /* 7 is Sunday */
        }
    }
    return bits;
}

/* Stores the first CB_CRON_FIELDS fields, and returns the number of all. */
static size_t split(struct cb_span text, struct cb_span out[CB_CRON_FIELDS])
{
    size_t n = 0;
    for (size_t start = 0, end = 0; end <= text.len; end++) {
        if (end == text.len || text.ptr[end] == ' ' || text.ptr[end] == '\t') {
            if (end > start && n++ < CB_CRON_FIELDS) {
                out[n - 1] = cb_span(text.ptr + start, end - start);
            }
            start = end + 1;
        }
    }
    return n;
}

static struct cb_span expand_shortcut(struct cb_span text)
{
    for (size_t i = 0; i < sizeof(shortcuts) / sizeof(shortcuts[0]); i++) {
        struct cb_span rest = text;
        if (take(&rest, '@') && take_name(&rest, shortcuts[i][0], strlen(shortcuts[i][0])) &&
            rest.len == 0) {
            return cb_span_str(shortcuts[i][1]);
        }
    }
    return text;
}

static bool has(const struct cb_cron *cron, enum cb_cron_field field, int64_t value)
{
    return (cron->values[field] & BIT(value)) != 0;
}

bool cb_cron_has_last_day(const struct cb_cron *cron)
{
    return has(cron, CB_CRON_DAY, LAST_DAY);
}

/* Every date falls on every day of the week within 40 years, so that field does not matter. */
static bool matches_a_date(const struct cb_cron *cron)
{
    int day = __builtin_ctzll(cron->values[CB_CRON_DAY]);
    for (int month = 1; day != LAST_DAY && month <= 12; month++) {
        if (has(cron, CB_CRON_MONTH, month) &&
            cb_date_from_day(cb_date_to_day((struct cb_date){LEAP_YEAR, month, day})).day == day) {
            return true;
        }
    }
    return cron->is_either_day || day == LAST_DAY;
}

bool cb_cron_parse(struct cb_cron *out, struct cb_span text, struct cb_buf *error)
{
    struct cb_span parts[CB_CRON_FIELDS] = {0};
    size_t n = split(text, parts);
    n = n == 1 ? split(expand_shortcut(parts[0]), parts) : n;
    if (n != CB_CRON_FIELDS) {
        return CB_FAIL(error, "expected five fields (minute, hour, day of the month, month, day of "
                              "the week), or @hourly, @daily, @weekly, @monthly or @yearly");
    }
    *out = (struct cb_cron){0};
    for (size_t i = 0; i < CB_CRON_FIELDS; i++) {
        struct cb_span rest = parts[i];
        do {
            uint64_t bits = i == CB_CRON_DAY && take_last_day(&rest)
                                ? BIT(LAST_DAY)
                                : take_item(&rest, &fields[i], error);
            if (bits == 0) {
                return false;
            }
            out->values[i] |= bits;
        } while (take(&rest, ','));
    }
    /* As in Vixie cron, only the first character decides. */
    out->is_either_day = !take_star(&parts[CB_CRON_DAY]) && !take_star(&parts[CB_CRON_WEEKDAY]);
    out->has_minute_star = take_star(&parts[CB_CRON_MINUTE]);
    if (!matches_a_date(out)) {
        return CB_FAIL(error, "none of its months has such a day");
    }
    return true;
}

/* ---- matching ---- */

/* Returns the first matching minute of a day from `minute` on, or -1. */
static int64_t first_minute(const struct cb_cron *cron, int64_t minute)
{
    for (; minute < CB_DAY_S / 60; minute += 60 - minute % 60) {
        uint64_t later = cron->values[CB_CRON_MINUTE] >> (minute % 60);
        if (has(cron, CB_CRON_HOUR, minute / 60) && later != 0) {
            return minute + __builtin_ctzll(later);
        }
    }
    return -1;
}

static int64_t first_day(const struct cb_cron *cron, int64_t day)
{
    for (;;) {
        struct cb_date date = cb_date_from_day(day);
        bool has_day = has(cron, CB_CRON_DAY, date.day) ||
                       (cb_cron_has_last_day(cron) && cb_date_from_day(day + 1).day == 1);
        int matches = has_day + has(cron, CB_CRON_WEEKDAY, cb_date_weekday(day));
        if (!has(cron, CB_CRON_MONTH, date.month)) {
            day = cb_date_to_day((struct cb_date){date.year, date.month + 1, 1});
        } else if (matches < (cron->is_either_day ? 1 : 2)) {
            day++;
        } else {
            return day;
        }
    }
}

int64_t cb_cron_next(const struct cb_cron *cron, int64_t local_s)
{
    int64_t today = cb_date_day_of(local_s);
    int64_t minute = first_minute(cron, (local_s - today * CB_DAY_S) / 60 + 1);
    int64_t day = first_day(cron, today + (minute < 0));
    return day * CB_DAY_S + 60 * (day == today ? minute : first_minute(cron, 0));
}

bool cb_cron_has_fixed_times(const struct cb_cron *cron)
{
    return !cron->has_minute_star && cron->values[CB_CRON_HOUR] != BIT(24) - 1;
}
