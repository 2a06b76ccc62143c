/* A time zone, from a TZif file (RFC 8536) or a POSIX TZ string. The C library has only one zone
 * for each process, and changing it is not safe beside other threads.
 *
 * Owns:     nothing; a zone borrows its bytes. A zeroed zone is UTC.
 * Threads:  any. */
#ifndef CB_COMMON_CALENDAR_ZONE_H
#define CB_COMMON_CALENDAR_ZONE_H

#include "common/base/cb_date.h"

/* The local time at which summer time starts or ends in each year. */
struct zone_change {
    char form; /* 'M': `day` is a weekday; 'J': it counts from 1, without leap days; 0: from 0 */
    int month, week, day;
    int32_t time_s;
};

struct zone {
    uint32_t n_transitions;
    const uint8_t *times, *indexes, *types;
    /* The rule applies after the last transition. */
    struct cb_span rule;
    int32_t standard_s, summer_s;
    struct zone_change start, end;
};

struct zone_period {
    int32_t offset_s; /* local time minus UTC */
    int64_t until_s;  /* the offset stays the same before this time */
};

/* Both return false for invalid input. */
CB_MUST_USE bool zone_parse_file(struct zone *out, struct cb_span bytes);
CB_MUST_USE bool zone_parse_rule(struct zone *out, struct cb_span text);

struct zone_period zone_at(const struct zone *z, int64_t utc_s);

#endif
