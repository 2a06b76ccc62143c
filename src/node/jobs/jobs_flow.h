/* Collects the facts from which the tool explains why a tube's jobs wait.
 *
 * Owns:     nothing; texts are borrowed from the state machine.
 * Threads:  the node's loop. */
#ifndef CB_NODE_JOBS_JOBS_FLOW_H
#define CB_NODE_JOBS_JOBS_FLOW_H

#include "node/jobs/jobs_page.h"
#include "node/jsm/jsm_activity.h"

/* Sets `open_ms` and `flow` in a row whose other fields are complete. */
void jobs_flow_fill(struct wire_tube_row *row,
                    const struct proposer_reading *r,
                    const struct jsm_tube_view *t,
                    const struct jsm_minute_view *minute);

#endif
