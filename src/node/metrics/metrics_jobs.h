/* What the job machine has to tell: jobs by tube and state, commands, clients.
 *
 * Every node has the same state, so each tells the same, but for what it has not applied yet.
 * metrics_tubes.h chooses the tubes that get series.
 * Owns:     nothing.
 * Threads:  the loop's, between two applies.
 * Errors:   none. */
#ifndef CB_NODE_METRICS_METRICS_JOBS_H
#define CB_NODE_METRICS_METRICS_JOBS_H

#include "common/base/cb_buf.h"

struct jsm;

/* Clients that the leader knows and the log does not (ADR 23). */
struct metrics_unlogged {
    void *data;
    /* Corrects the numbers of clients that watch the `n` tubes. */
    void (*add_watchers)(void *data, const struct cb_span *tubes, uint64_t *watching, size_t n);
    uint64_t workers;
};

/* `now_ns` is the cluster's clock: the machine's own stands still while nothing is written.
 * `unlogged` may be NULL. */
void metrics_jobs(const struct jsm *m,
                  uint64_t now_ns,
                  const struct metrics_unlogged *unlogged,
                  struct cb_buf *out);

#endif
