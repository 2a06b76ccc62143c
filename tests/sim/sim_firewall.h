/* A firewall that blocks gRPC and passes Raft, and the two properties of ADR 39 (P37).
 *
 * The checks use only the simulator's knowledge of which proxy can use which member.
 *
 * Owns:     sim.firewall, from sim_firewall_begin until everything is repaired.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_FIREWALL_H
#define CB_TESTS_SIM_SIM_FIREWALL_H

#include "sim/sim.h"

/* Requires a cluster without faults, whose members have converged. */
void sim_firewall_begin(struct sim *s);
/* Returns true if the firewall drops the calls of one member to another. */
bool sim_firewall_drops_call(const struct sim_node *from, const struct sim_node *to);
/* Returns true if the firewall keeps the proxy from using the last leader. */
bool sim_firewall_strands(const struct sim_proxy *p);
/* Checks a transfer of leadership, as its TimeoutNow is sent. */
void sim_firewall_check_transfer(struct sim_node *from, const struct sim_node *to);

#endif
