/* What page.js asks of the server. Arguments come in the query, answers are JSON.
 *
 * Owns:     nothing; it keeps no state between requests.
 * Does not: check who asks, or stay the same between versions: scripts use the commands' --json.
 * Threads:  one; calls block while the cluster is asked.
 * Errors:   a status of 400 or above, and one line of text. */
#ifndef CB_CTL_CMD_DASHBOARD_DASHBOARD_API_H
#define CB_CTL_CMD_DASHBOARD_DASHBOARD_API_H

#include "common/http/http.h"
#include "ctl/jobs/ctl_queue.h"

/* `reply` stands at 200 and plain text. */
void dashboard_api_answer(struct ctl_queue *q,
                          const char *name,
                          const struct http_request *request,
                          struct http_reply *reply);

#endif
