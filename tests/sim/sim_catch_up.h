/* Kills each member in turn while followers have a backlog. */
#ifndef CB_TESTS_SIM_SIM_CATCH_UP_H
#define CB_TESTS_SIM_SIM_CATCH_UP_H

#include "sim/sim.h"

/* Requires a cluster without faults, whose members have converged. Sets sim.catch_up until it has
 * repaired everything. */
void sim_catch_up_begin(struct sim *s);

#endif
