/* Changes selected jobs in two steps. A page has them counted and gets a number for that list.
 * With `partial`, it repeats that request with the number while the reply has `has_more`.
 * Once its user has confirmed the count, it requests one batch of the list after another.
 *
 * Owns:     the latest lists, so that several pages can work at once.
 * Threads:  one; calls block.
 * Errors:   NULL or false, with one line in the queue's buffer. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_SELECTIONS_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_SELECTIONS_H

#include "ctl/dashboard/server/dashboard_api.h"
#include "ctl/pki/files.h"

json_t *dashboard_get_count(struct ctl_queue *q, const struct dashboard_args *a);
json_t *dashboard_post_batch(struct ctl_queue *q, const struct dashboard_args *a);
/* Returns a list's fields for the log. */
struct path dashboard_selection_describe(uint64_t number);

#endif
