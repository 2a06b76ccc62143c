/* The ends of a proxy's process that src/proxy/leave brings about, and their check (P35).
 *
 *     a stop:      closing
 *     a drain:     (withholding  ->)  draining  ->  closing
 *     a handover:  quiescing  ->  the next process serves
 *
 * Owns:     nothing. The phase is in struct sim_proxy.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_LEAVE_H
#define CB_TESTS_SIM_SIM_LEAVE_H

#include "sim/sim.h"

/* Closes all clients, as after SIGTERM. The proxy restarts at any step of that, or after it. */
void sim_leave_stop(struct sim_proxy *p);
/* These two are faults. They choose the proxy. */
void sim_leave_drain(struct sim *s);
void sim_leave_hand_over(struct sim *s);
/* Continues with the next phase if it is due. Call it at the end of each turn. */
void sim_leave_step(struct sim_proxy *p);

#endif
