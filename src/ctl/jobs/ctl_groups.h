/* Shows the groups of a tube as text and as JSON. Producers choose the names, so text escapes them.
 *
 * Owns:     nothing; returned JSON is the caller's.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_CTL_GROUPS_H
#define CB_CTL_JOBS_CTL_GROUPS_H

#include <jansson.h>

#include "common/base/cb_policy.h"
#include "common/wire/wire_jobs.h"

/* Both take the reply to a query for one tube, and show its largest, closed and blocked groups. */
void ctl_groups_print(struct cb_buf *out, const struct wire_tube_page *page);
json_t *ctl_groups_json(const struct wire_tube_page *page);

/* Returns what has closed its gate, or NULL. */
const char *ctl_group_gate(const struct wire_group_row *g);
/* Appends a line such as "acme: 3 jobs, blocked for 5m00s by job 17 (buried)". */
void ctl_group_print(struct cb_buf *out, const struct wire_group_row *g);
/* Returns an object in which "text" is the escaped name. */
json_t *ctl_group_json(const struct wire_group_row *g);
/* Returns the number of jobs that the group's last jobs wait for. */
uint64_t ctl_group_batch_left(const struct wire_group_row *g);

#endif
