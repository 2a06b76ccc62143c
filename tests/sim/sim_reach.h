/* Faults between a proxy and one member, and the proxies' reports of them (Queue.ReportReach). */
#ifndef CB_TESTS_SIM_SIM_REACH_H
#define CB_TESTS_SIM_SIM_REACH_H

#include "sim/sim.h"

/* Implements engine_ops.reach_send. */
void sim_reach_send(void *ctx, uint32_t node, const struct wire_reach *m);
/* Drops the packets between the two until all faults end. */
void sim_reach_block(struct sim_proxy *p, struct sim_node *n, bool only_large);
/* Returns true if a message of this size is lost. The connection then fails within 2 s. */
bool sim_reach_drops(struct sim_stream *st, size_t len);

#endif
