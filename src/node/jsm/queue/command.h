/* The protocol's commands, one function each. Each runs after the timers that were due.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_COMMAND_H
#define CB_NODE_JSM_QUEUE_COMMAND_H

#include "node/jsm/queue/conn.h"

/* Applies a command of an open connection, and creates its result unless it waits or has none. */
void jsm_run_command(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd);

#endif
