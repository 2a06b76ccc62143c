/* The Gregorian calendar as pure arithmetic. Days and seconds count from 1970-01-01.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_DATE_H
#define CB_COMMON_BASE_CB_DATE_H

#include "common/base/cb_buf.h"

#define CB_HOUR_S INT64_C(3600)
#define CB_DAY_S INT64_C(86400)
/* Limits times to those with a year of four digits. */
#define CB_DATE_MAX_S INT64_C(253402300799)

struct cb_date {
    int year, month, day; /* January 1 is 1, 1 */
};

/* Returns the day that contains that second. */
static inline int64_t cb_date_day_of(int64_t s)
{
    return s / CB_DAY_S - (s % CB_DAY_S < 0);
}

/* Returns 0 for a Sunday. */
static inline int cb_date_weekday(int64_t day)
{
    return (int)((day % 7 + 11) % 7);
}

/* Returns the number of that day. Month 13 is the next January. */
int64_t cb_date_to_day(struct cb_date date);
struct cb_date cb_date_from_day(int64_t day);
/* Appends the time as in RFC 3339, on a clock that is `offset_s` ahead of UTC. */
void cb_date_format(struct cb_buf *out, int64_t utc_s, int32_t offset_s);

#endif
