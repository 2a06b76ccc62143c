/* What the reads of jsm.h share. They show the state as of the machine's time, and change nothing.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_VIEWS_VIEWS_H
#define CB_NODE_JSM_VIEWS_VIEWS_H

#include "node/jsm/queue/queue.h"

void jsm_view_job(const struct jsm *m, const struct jsm_job *j, struct jsm_job_view *out);
/* Returns NULL if the connection has closed, or no request has opened it yet. */
const struct jsm_conn *jsm_read_conn(const struct jsm *m, uint64_t session, uint64_t conn);

#endif
