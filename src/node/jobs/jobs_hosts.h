/* Adds up the recent runs of each worker host, and ranks the hosts.
 *
 * Owns:     nothing; the page borrows the names from the state machine.
 * Threads:  as jsm.h. */
#ifndef CB_NODE_JOBS_JOBS_HOSTS_H
#define CB_NODE_JOBS_JOBS_HOSTS_H

#include "common/wire/wire_workers.h"
#include "node/jsm/jsm.h"

/* Fills in the page's hosts, the one whose next run is the likeliest to fail first. An empty `ns`
 * or `tube` selects all. `elapsed_ns` is the time since the last entry. */
void jobs_hosts_add(struct wire_worker_page *page,
                    const struct jsm *m,
                    struct cb_span ns,
                    struct cb_span tube,
                    uint64_t elapsed_ns);

#endif
