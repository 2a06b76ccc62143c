#include "ctl/cli/ctl_time.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/cb_duration.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"

#define UNIX_TIME_MIN 1000000000
#define UNIX_TIME_END 10000000000 /* a longer number is milliseconds, or a date with a time */
#define YEAR_2101_MS UINT64_C(4133980800000)
#define CLOCK_SKEW_MS 60000
#define WESTMOST_ZONE_S (-12 * 3600)

/* Returns the earlier or the later moment of a local time, which differ in an hour that repeats. */
static time_t local_time(struct tm fields, bool is_end)
{
    struct tm guess = fields;
    guess.tm_isdst = -1;
    time_t found = mktime(&guess);
    for (int is_dst = 0; is_dst <= 1; is_dst++) {
        struct tm other = fields;
        other.tm_isdst = is_dst;
        time_t seconds = mktime(&other);
        found = other.tm_hour == fields.tm_hour && other.tm_min == fields.tm_min &&
                        is_end == (seconds > found)
                    ? seconds
                    : found;
    }
    return found;
}

/* Reads what follows the fields: a fraction, and a zone. An end covers its whole second. */
static bool
read_rest(const char *rest, struct tm fields, bool has_seconds, bool is_end, uint64_t *ms)
{
    struct tm day = fields, zone = {0};
    uint64_t fraction_ms = has_seconds && is_end ? 999 : 0;
    if (has_seconds && (rest[0] == '.' || rest[0] == ',') && isdigit((unsigned char)rest[1])) {
        fraction_ms = 0;
        for (uint64_t unit = 100; isdigit((unsigned char)*++rest); unit /= 10) {
            fraction_ms += unit * (uint64_t)(*rest - '0');
        }
    }
    rest += strspn(rest, " ");
    const char *end = strcmp(rest, "UTC") == 0 ? ""
                      : rest[0] != '\0'        ? strptime(rest, "%z", &zone)
                                               : rest;
    time_t as_utc = timegm(&day);
    time_t seconds = rest[0] != '\0' ? as_utc - zone.tm_gmtoff : local_time(fields, is_end);
    *ms = (uint64_t)seconds * 1000 + fraction_ms;
    /* No zone is that far west, so 09:00-17:00 is a period. */
    return end != NULL && end[0] == '\0' && seconds > 0 && zone.tm_gmtoff >= WESTMOST_ZONE_S &&
           day.tm_mday == fields.tm_mday; /* not February 30 */
}

static bool read_date(const char *text, bool is_end, uint64_t *ms)
{
    static const char *const formats[] = {"%F %T", "%FT%T", "%F %R", "%FT%R", "%F", "%Y%m%d"};
    enum { N_WITH_SECONDS = 2, N_WITH_TIME = 4 };
    struct tm fields;
    for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
        bool is_compact = formats[i][1] == 'Y';
        fields = (struct tm){0};
        const char *rest = strptime(text, formats[i], &fields);
        /* In 2026-03-01-09:30, the dash precedes a time of day more often than a zone. */
        if (rest != NULL && (i < N_WITH_TIME || rest[0] != '-') &&
            (!is_compact || (strlen(text) == 8 && rest[0] == '\0' && fields.tm_year >= 100)) &&
            read_rest(rest, fields, i < N_WITH_SECONDS, is_end, ms)) {
            return true;
        }
    }
    time_t now = time(NULL);
    if ((strcmp(text, "today") != 0 && strcmp(text, "yesterday") != 0) ||
        localtime_r(&now, &fields) == NULL) {
        return false;
    }
    fields = (struct tm){.tm_year = fields.tm_year,
                         .tm_mon = fields.tm_mon,
                         .tm_mday = fields.tm_mday - (text[0] == 'y')};
    *ms = (uint64_t)local_time(fields, false) * 1000;
    return true;
}

/* Returns 0 unless the text has only digits. */
static uint64_t bare_number(const char *text)
{
    return text[strspn(text, "0123456789")] == '\0' ? strtoull(text, NULL, 10) : 0;
}

static bool is_unix_time(uint64_t number)
{
    return number >= UNIX_TIME_MIN && number < UNIX_TIME_END;
}

static bool fail_to_read(const char *text, const char *duration, struct cb_buf *error)
{
    cb_buf_append_str(error, "invalid time '");
    ctl_text_preview(error, cb_span_str(text), 0, CTL_TYPED_MAX);
    return CB_FAIL(error, "'; give %s such as 2h, or a time such as '2026-03-01 14:30'", duration);
}

bool ctl_time_read(const char *text, bool is_end, uint64_t *ms, struct cb_buf *error)
{
    uint64_t ago_ns;
    *ms = 0;
    if (text == NULL || read_date(text, is_end, ms)) {
        return true;
    }
    uint64_t number = bare_number(text);
    if (is_unix_time(number)) {
        *ms = number * 1000 + (is_end ? 999 : 0);
    } else if (number < UNIX_TIME_MIN && cb_duration_parse_ns(cb_span_str(text), &ago_ns)) {
        *ms = cb_max(cb_excess(cb_clock_wall_ns(cb_clock_system()), ago_ns) / CB_NS_PER_MS, 1);
    } else {
        return fail_to_read(text, "a duration", error);
    }
    return true;
}

bool ctl_time_read_moment(const char *text, uint64_t *ms, struct cb_buf *error)
{
    if (is_unix_time(bare_number(text))) {
        *ms = bare_number(text) * 1000;
        return true;
    }
    return read_date(text, false, ms) || fail_to_read(text, "--delay for a duration", error);
}

struct ctl_date ctl_time_format(uint64_t ms)
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm fields = {0};
    struct ctl_date date = {""};
    (void)localtime_r(&seconds, &fields);
    (void)strftime(date.text, sizeof(date.text), fields.tm_gmtoff == 0 ? "%F %T UTC" : "%F %T %z",
                   &fields);
    return date;
}

void ctl_time_warn_if_future(struct cb_buf *out, const char *option, uint64_t ms, uint64_t now_ms)
{
    if (ms > now_ms + CLOCK_SKEW_MS) {
        cb_buf_printf(out,
                      "warning: %s was read as %s, which is %s in the future; for another zone, "
                      "add one such as +01:00\n",
                      option, ctl_time_format(ms).text, ctl_text_time(ms - now_ms).text);
    }
}

static bool fail_as_ambiguous(uint64_t number, uint64_t at_ms, struct cb_buf *error)
{
    return CB_FAIL(error,
                   "%" PRIu64 " can be a time or a duration; write '%s' for the time, or %" PRIu64
                   "s for the duration",
                   number, ctl_time_format(at_ms).text, number);
}

bool ctl_time_read_age(const char *text, struct ctl_age *out, struct cb_buf *error)
{
    uint64_t at_ms, seconds;
    *out = (struct ctl_age){0};
    if (text == NULL) {
        return true;
    }
    uint64_t number = bare_number(text);
    if (!read_date(text, false, &at_ms)) {
        at_ms = is_unix_time(number) ? number * 1000 : 0;
    }
    if (at_ms != 0 && number == 0) {
        out->at_ms = at_ms;
        return true;
    }
    if (at_ms != 0 && at_ms < YEAR_2101_MS) { /* no number is read as a time before 2000 */
        return fail_as_ambiguous(number, at_ms, error);
    }
    if (!cb_duration_parse_s(cb_span_str(text), &seconds) || seconds > UINT32_MAX) {
        return fail_to_read(text, "whole seconds below 2^32,", error);
    }
    out->duration_ms = seconds * 1000;
    return true;
}
