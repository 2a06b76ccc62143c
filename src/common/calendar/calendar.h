/* The due times of a schedule, in seconds since 1970.
 *
 * An interval is due at its multiples. An expression with fixed times (cb_cron.h) is due when the
 * local clock first reaches or passes one, so a change of the clock neither drops nor repeats a
 * run. Any other is due whenever the local clock shows a matching time.
 *
 * Owns:     nothing; a calendar borrows from the schedule and from the zone files.
 * Threads:  any. */
#ifndef CB_COMMON_CALENDAR_CALENDAR_H
#define CB_COMMON_CALENDAR_CALENDAR_H

#include "common/base/cb_cron.h"
#include "common/base/cb_schedule.h"
#include "common/calendar/zone_files.h"

/* Limits the due times of an expression that calendar_count visits: two weeks of minutes. */
#define CALENDAR_COUNT_MAX 20160

struct calendar {
    uint32_t every_s;
    struct cb_cron cron;
    struct zone zone;
};

/* Returns the calendar of a valid schedule. Without the zone's file, its stored rule applies. */
struct calendar calendar_of(const struct cb_schedule *s, struct zone_files *files);
/* Returns the first due time after `after_s`. */
int64_t calendar_next(const struct calendar *c, int64_t after_s);
/* Returns the least time between two due times, or a day if that is more. Changes of the local
 * clock do not count. */
int64_t calendar_shortest_interval_s(const struct calendar *c);
/* Returns the last due time in [due_s, until_s], by bisection. `due_s` must be a due time,
 * and is the result if it is after `until_s`. */
int64_t calendar_latest(const struct calendar *c, int64_t due_s, int64_t until_s);
/* Returns the number of due times in (after_s, until_s], and sets the latest if there is any. */
uint64_t
calendar_count(const struct calendar *c, int64_t after_s, int64_t until_s, int64_t *latest_s);
/* Returns the time up to which this calendar's runs are finished. That is after the cursor if other
 * zone data have put the last run's local time earlier. */
int64_t calendar_cursor(const struct calendar *c, const struct cb_schedule_progress *p);

#endif
