/* This node's history of jobs, and the method Jobs.ListHistory (ADR 36).
 *
 * The loop only copies events into a limited buffer. A thread of its own does all I/O, and nothing
 * ever waits for it: if it is too slow, events are dropped.
 * Owns:     the thread, the buffers and the calls that wait, until the process exits.
 * Threads:  the loop's.
 * Errors:   none leave; they are counted and logged. */
#ifndef CB_NODE_HISTORY_HISTORY_H
#define CB_NODE_HISTORY_HISTORY_H

#include "common/rpc/rpc_server.h"
#include "node/core/core.h"
#include "node/history/history_task.h"

/* All of it lives as long as the process. */
struct history_config {
    struct core *core;
    const struct cb_clock *clock;
    const char *data_dir;
    const uint64_t *cluster;   /* 0 until the node belongs to one */
    const uint64_t *bytes_max; /* a reload changes it */
};

struct history;

/* Before `server` is started, and before the first entry is applied. It watches the core. */
struct history *
history_create(uv_loop_t *loop, struct rpc_server *server, const struct history_config *config);
/* Before the server is closed: refuses what waits, and whatever still comes. */
void history_stop(struct history *h);
/* Stores the last events and closes the file, unless its disk hangs. */
void history_close(struct history *h);

struct history_counters history_counters(const struct history *h);
uint64_t history_memory_bytes(const struct history *h);

#endif
