/* The five time fields of crontab(5), without time zones. The syntax decides which schedules are
 * valid in the log, so an extension needs a feature level.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_CRON_H
#define CB_COMMON_BASE_CB_CRON_H

#include "common/base/cb_date.h"

enum cb_cron_field {
    CB_CRON_MINUTE,
    CB_CRON_HOUR,
    CB_CRON_DAY,
    CB_CRON_MONTH,
    CB_CRON_WEEKDAY,
    CB_CRON_FIELDS
};

struct cb_cron {
    uint64_t values[CB_CRON_FIELDS]; /* one bit for each; Sunday and the day L are 0 */
    bool is_either_day;              /* a day needs to match only one of the two day fields */
    bool has_minute_star;            /* the minute begins with * */
};

/* Returns false, and appends the cause, if the expression is invalid or matches no date. */
CB_MUST_USE bool cb_cron_parse(struct cb_cron *out, struct cb_span text, struct cb_buf *error);
/* Returns true if the days of the month include L, the last one. */
bool cb_cron_has_last_day(const struct cb_cron *cron);
/* Returns the first matching local time after `local_s`. */
int64_t cb_cron_next(const struct cb_cron *cron, int64_t local_s);
/* Returns true if the expression names times of day. Otherwise it describes intervals: it matches
 * every hour, or its minute begins with a star. */
bool cb_cron_has_fixed_times(const struct cb_cron *cron);

#endif
