#include "common/calendar/calendar.h"

#include <sys/param.h>

/* Dates and weekdays repeat after 28 years. */
#define CYCLE_DAYS (28 * 366)

struct calendar calendar_of(const struct cb_schedule *s, struct zone_files *files)
{
    struct calendar c = {.every_s = s->every_s};
    struct cb_buf no_error = CB_BUF_NULL;
    CB_ASSERT(s->every_s != 0 || cb_cron_parse(&c.cron, s->cron, &no_error));
    const struct zone *zone = zone_files_get(files, s->zone);
    if (zone != NULL) {
        c.zone = *zone;
    } else if (!zone_parse_rule(&c.zone, s->zone_rule)) {
        c.zone = (struct zone){0};
    }
    return c;
}

/* Returns the first time at which the local clock shows `local_s` or more. */
static int64_t first_reached(const struct zone *z, int64_t local_s)
{
    for (int64_t from_s = local_s - CB_SCHEDULE_OFFSET_MAX_S;;) {
        struct zone_period period = zone_at(z, from_s);
        int64_t at_s = local_s - period.offset_s;
        if (at_s < period.until_s) {
            return at_s > from_s ? at_s : from_s;
        }
        from_s = period.until_s;
    }
}

static int64_t next_fixed(const struct calendar *c, int64_t after_s)
{
    int64_t local_s = after_s + zone_at(&c->zone, after_s).offset_s;
    int64_t at_s = after_s;
    while (at_s <= after_s) {
        local_s = cb_cron_next(&c->cron, local_s);
        at_s = first_reached(&c->zone, local_s);
    }
    return at_s;
}

static int64_t next_shown(const struct calendar *c, int64_t after_s)
{
    /* The limit is for a rule that skips the only matching day in every year. */
    int64_t end_s = after_s + CB_DAY_S * 366 * 50;
    for (;;) {
        struct zone_period period = zone_at(&c->zone, after_s + 1);
        int64_t at_s = cb_cron_next(&c->cron, after_s + period.offset_s) - period.offset_s;
        if (at_s < period.until_s || at_s > end_s) {
            return at_s;
        }
        after_s = period.until_s - 1;
    }
}

int64_t calendar_next(const struct calendar *c, int64_t after_s)
{
    if (c->every_s != 0) {
        return (after_s / c->every_s + 1) * c->every_s;
    }
    return cb_cron_has_fixed_times(&c->cron) ? next_fixed(c, after_s) : next_shown(c, after_s);
}

static bool matches_adjacent_days(const struct cb_cron *cron)
{
    for (int64_t day = cb_date_day_of(cb_cron_next(cron, 0)); day < CYCLE_DAYS;) {
        int64_t next = cb_date_day_of(cb_cron_next(cron, (day + 1) * CB_DAY_S - 1));
        if (next == day + 1) {
            return true;
        }
        day = next;
    }
    return false;
}

int64_t calendar_shortest_interval_s(const struct calendar *c)
{
    if (c->every_s != 0) {
        return MIN(c->every_s, CB_DAY_S);
    }
    const uint64_t *values = c->cron.values;
    int64_t shortest_s = CB_DAY_S;
    int64_t first_s = CB_DAY_S;
    int64_t last_s = -CB_DAY_S;
    for (int64_t minute = 0; minute < CB_DAY_S / 60; minute++) {
        if ((values[CB_CRON_HOUR] >> minute / 60 & values[CB_CRON_MINUTE] >> minute % 60 & 1) !=
            0) {
            shortest_s = MIN(shortest_s, minute * 60 - last_s);
            last_s = minute * 60;
            first_s = MIN(first_s, last_s);
        }
    }
    int64_t overnight_s = first_s + CB_DAY_S - last_s;
    return overnight_s < shortest_s && matches_adjacent_days(&c->cron) ? overnight_s : shortest_s;
}

int64_t calendar_latest(const struct calendar *c, int64_t due_s, int64_t until_s)
{
    while (due_s < until_s) {
        int64_t middle_s = due_s + (until_s - due_s) / 2;
        int64_t next_s = calendar_next(c, middle_s);
        if (next_s <= until_s) {
            due_s = next_s;
        } else {
            until_s = middle_s;
        }
    }
    return due_s;
}

uint64_t
calendar_count(const struct calendar *c, int64_t after_s, int64_t until_s, int64_t *latest_s)
{
    if (c->every_s != 0 && until_s > after_s) {
        *latest_s = until_s - until_s % c->every_s;
        return (uint64_t)(until_s / c->every_s - after_s / c->every_s);
    }
    uint64_t n = 0;
    for (int64_t s = calendar_next(c, after_s); s <= until_s; s = calendar_next(c, *latest_s)) {
        *latest_s = ++n < CALENDAR_COUNT_MAX ? s : calendar_latest(c, s, until_s);
    }
    return n;
}

int64_t calendar_cursor(const struct calendar *c, const struct cb_schedule_progress *p)
{
    if (c->every_s != 0 || !cb_cron_has_fixed_times(&c->cron) || p->cursor_s != p->last_due_s) {
        return p->cursor_s;
    }
    int64_t here_s = first_reached(&c->zone, p->cursor_s + p->offset_s);
    return here_s > p->cursor_s ? here_s : p->cursor_s;
}
