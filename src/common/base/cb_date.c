/* The calculations use years that begin in March, so that the leap day comes last. */
#include "common/base/cb_date.h"

#define DAYS_BEFORE_1970 719468 /* since March 1 of the year 0 */
#define DAYS_IN_400_YEARS 146097

static int64_t first_of_march(int64_t year)
{
    return year * 365 + year / 4 - year / 100 + year / 400 - DAYS_BEFORE_1970;
}

/* From March on, every five months have 153 days. */
static int days_in_months(int months)
{
    return (153 * months + 2) / 5;
}

int64_t cb_date_to_day(struct cb_date date)
{
    return first_of_march(date.year - (date.month < 3)) + days_in_months((date.month + 9) % 12) +
           date.day - 1;
}

struct cb_date cb_date_from_day(int64_t day)
{
    int64_t year = (day + DAYS_BEFORE_1970) * 400 / DAYS_IN_400_YEARS + 1;
    while (first_of_march(year) > day) {
        year--;
    }
    int days = (int)(day - first_of_march(year));
    int months = (5 * days + 2) / 153;
    return (struct cb_date){.year = (int)year + (months >= 10),
                            .month = (months + 2) % 12 + 1,
                            .day = days - days_in_months(months) + 1};
}

void cb_date_format(struct cb_buf *out, int64_t utc_s, int32_t offset_s)
{
    int64_t day = cb_date_day_of(utc_s + offset_s);
    struct cb_date date = cb_date_from_day(day);
    int s = (int)(utc_s + offset_s - day * CB_DAY_S);
    int minutes = (offset_s < 0 ? -offset_s : offset_s) / 60;
    cb_buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d", date.year, date.month, date.day, s / 3600,
                  s / 60 % 60, s % 60);
    if (offset_s == 0) {
        cb_buf_append_str(out, "Z");
    } else {
        cb_buf_printf(out, "%c%02d:%02d", offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
    }
}
