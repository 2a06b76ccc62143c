/* Reads the history of jobs from the member whose history has been complete for longest.
 *
 * Owns:     one connection, and the last page.
 * Threads:  one; calls block.
 * Errors:   NULL or false, with one line in `error`. */
#ifndef CB_CTL_JOBS_CTL_HISTORY_H
#define CB_CTL_JOBS_CTL_HISTORY_H

#include "common/wire/wire_history.h"
#include "ctl/client/ctl_targets.h"
#include "ctl/jobs/ctl_filter.h"

struct ctl_history;

typedef void (*ctl_record_fn)(void *data, const struct wire_record *record);

/* The first call chooses the member. `targets` must outlive the result. */
struct ctl_history *ctl_history_open(const struct ctl_targets *targets);
/* NULL is none. */
void ctl_history_close(struct ctl_history *h);

/* Sets a job's record, which is borrowed until the next call, or NULL. Returns false, without an
 * error, if the history cannot be read. */
CB_MUST_USE bool
ctl_history_find(struct ctl_history *h, uint64_t id, const struct wire_record **out);

struct ctl_history_listing {
    struct wire_history_query query;
    const struct ctl_filter *filter; /* its text may also be in an error */
    uint64_t limit;
    uint64_t until_ns; /* the listing stops early at this monotonic time; 0: never */
};

/* Visits finished jobs. `query.from` then says where to go on; 0: there are no more. */
CB_MUST_USE bool ctl_history_list(struct ctl_history *h,
                                  struct ctl_history_listing *l,
                                  ctl_record_fn visit,
                                  void *data,
                                  struct cb_buf *error);
/* Returns the last page that was read, for what it says about the history. */
const struct wire_history_page *ctl_history_page(const struct ctl_history *h);
/* Gives each job its last error text, which is borrowed until the next call. Jobs stay without one
 * if no member answers. */
void ctl_history_add_errors(struct ctl_history *h, struct wire_job_row *jobs, size_t n);
/* After that call: returns whether a job has no text, but failed when the history was not
 * complete. */
bool ctl_history_may_lack_error(const struct ctl_history *h, const struct wire_job_row *job);
/* Sets for each job whether that schedule has put it. */
CB_MUST_USE bool ctl_history_find_runs(struct ctl_history *h,
                                       const struct wire_job_row *jobs,
                                       size_t n,
                                       const char *schedule,
                                       bool *is_run,
                                       struct cb_buf *error);

#endif
