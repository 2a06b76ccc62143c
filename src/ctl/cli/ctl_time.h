/* Reads the times by which users select jobs (docs/reference/jobs.md).
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CLI_CTL_TIME_H
#define CB_CTL_CLI_CTL_TIME_H

#include "common/base/cb_buf.h"

/* Sets `*ms` to a Unix time, or to 0 for NULL. The end of a range takes the latest meaning. */
CB_MUST_USE bool ctl_time_read(const char *text, bool is_end, uint64_t *ms, struct cb_buf *error);

/* Does the same without durations, which would mean the past. */
CB_MUST_USE bool ctl_time_read_moment(const char *text, uint64_t *ms, struct cb_buf *error);

struct ctl_date {
    char text[40];
};
/* Returns the local time with its zone, in a form that ctl_time_read accepts. */
struct ctl_date ctl_time_format(uint64_t ms);
/* Appends a line if the value of `option` is in the future, by more than clocks usually differ.
 * Such a time was probably written for another zone. */
void ctl_time_warn_if_future(struct cb_buf *out, const char *option, uint64_t ms, uint64_t now_ms);

/* An argument of --older-than or --newer-than. At most one field is not 0. */
struct ctl_age {
    uint64_t duration_ms;
    uint64_t at_ms; /* the Unix time of a written date */
};

/* Reads whole seconds, or a written date. Refuses a number that ctl_time_read takes for a time of
 * this century: as a duration it would select other jobs. NULL gives zeros. */
CB_MUST_USE bool ctl_time_read_age(const char *text, struct ctl_age *out, struct cb_buf *error);

#endif
