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

/* Visits the records that exist for these jobs, in their order. */
CB_MUST_USE bool ctl_history_look_up(struct ctl_history *h,
                                     const uint64_t *ids,
                                     size_t n,
                                     ctl_record_fn visit,
                                     void *data,
                                     struct cb_buf *error);
/* Visits up to `limit` finished jobs. `query->from` then says where to go on; 0: there are no more.
 * The filter's text may also be in an error. */
CB_MUST_USE bool ctl_history_list(struct ctl_history *h,
                                  struct wire_history_query *query,
                                  const struct ctl_filter *filter,
                                  uint64_t limit,
                                  ctl_record_fn visit,
                                  void *data,
                                  struct cb_buf *error);
/* Returns the last page that was read, for what it says about the history. */
const struct wire_history_page *ctl_history_page(const struct ctl_history *h);
/* Gives each job its last error text, which is borrowed until the next call. Jobs stay without one
 * if no member answers. */
void ctl_history_add_errors(struct ctl_history *h, struct wire_job_row *jobs, size_t n);

#endif
