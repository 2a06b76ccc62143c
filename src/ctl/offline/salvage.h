/* Takes the intact jobs from a corrupt data directory, and reports the rest.
 *
 * Log entries are replayed only onto the exact state that they were made for; otherwise a replayed
 * put could get another id, and a replayed delete could hit another job. A job whose state is
 * therefore unknown is kept as a buried job, so that it neither disappears nor runs twice.
 * Owns:     the directory's lock, and a list of the jobs without their stored bodies.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_OFFLINE_SALVAGE_H
#define CB_CTL_OFFLINE_SALVAGE_H

#include "ctl/offline/survivor.h"

/* For jobs whose tube is unknown. */
#define SALVAGE_TUBE "salvaged"

struct salvage;

struct salvage_report {
    struct cb_buf text; /* one line per fault, lost job and buried job; empty: none was found */
    uint64_t kept, reserved;
    uint64_t lost;   /* jobs known by id; survivor.has_losses can be set without any */
    uint64_t buried; /* kept jobs that salvage buried */
    struct cb_buf policies, schedules; /* encoded; salvage_read leaves them out */
};

/* Fills in `s`, which must outlive the result and needs survivor_close also after a failure. `name`
 * is the node's name in case the directory has lost it, or "". Returns NULL on failure. */
struct salvage *salvage_open(
    struct survivor *s, const char *dir, const char *name, uint64_t now_ns, struct cb_buf *error);
const struct salvage_report *salvage_report(const struct salvage *v);
CB_MUST_USE bool salvage_read(struct salvage *v, struct archive_sink *sink);
/* Accepts NULL. */
void salvage_close(struct salvage *v);

#endif
