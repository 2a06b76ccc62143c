/* A schedule as the arguments of `schedule set`, which are also a line of a file.
 *
 * Owns:     nothing; a schedule borrows from its arguments and from the zone files.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CMD_SCHEDULE_SCHEDULE_TEXT_H
#define CB_CTL_CMD_SCHEDULE_SCHEDULE_TEXT_H

#include "ctl/cli/cli.h"
#include "ctl/jobs/ctl_schedules.h"

struct schedule_options {
    const char *cron, *every, *zone, *tube, *ttr, *max_late, *overlap;
    uint64_t priority;
    bool is_paused;
};

extern const struct cb_option schedule_flags[9];

CB_MUST_USE bool schedule_text_check_name(const char *name, struct cb_buf *error);
CB_MUST_USE bool schedule_text_check_body(struct cb_span body, struct cb_buf *error);
/* Sets everything but the body. */
CB_MUST_USE bool schedule_text_parse(const char *name,
                                     const struct schedule_options *o,
                                     struct zone_files *zones,
                                     struct ctl_schedule *row,
                                     struct cb_buf *error);
/* Parses the text in `file->bytes`, which it changes, and sets the rows. */
CB_MUST_USE bool schedule_text_parse_file(const char *path,
                                          struct ctl_schedules *file,
                                          struct zone_files *zones,
                                          struct cb_buf *error);

void schedule_text_append_line(struct cb_buf *out, const struct cb_schedule *s);
/* Appends a line with the next due times of an object from ctl_schedule_json. */
void schedule_text_append_next(struct cb_buf *out, const json_t *object);
/* Prints one warning if this host's zone data disagree with the leader's for any of the rows. */
void schedule_text_warn_of_zones(const struct ctl_schedule *rows,
                                 uint32_t n,
                                 struct zone_files *zones);

#endif
