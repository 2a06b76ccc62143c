/* One degradation that stays while the clients work, and the test of the status's verdict.
 *
 * The other faults end after seconds, so they cannot show that the cluster stays stalled. Here the
 * rest of the cluster must serve within P14's bound plus a delay that follows from the degradation.
 * If the status then allows the loss of a member, that member is killed, and the same bound holds.
 *
 * Owns:     sim.lasting, from sim_lasting_begin until everything is repaired.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_LASTING_H
#define CB_TESTS_SIM_SIM_LASTING_H

#include "sim/sim.h"

/* Requires a cluster without faults, whose members have converged. */
void sim_lasting_begin(struct sim *s);
/* Returns 0 if the proxy itself is degraded. Otherwise returns a number that changes only when the
 * clients' waits must be counted again from zero. */
uint64_t sim_lasting_calm(const struct sim *s, const struct sim_proxy *p);
/* Returns what the degradation may add to a wait, or 0 if there is none. */
uint64_t sim_lasting_delay_ns(const struct sim *s);

#endif
