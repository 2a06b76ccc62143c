/* Seeds with small limits: which limits they reach, and that no entry exceeds its steps. */
#ifndef CB_TESTS_SIM_SIM_LIMITS_H
#define CB_TESTS_SIM_SIM_LIMITS_H

#include "sim/sim.h"

#define SIM_SMALL_MEMORY (256 * CB_MIB)
/* For core_env. */
void sim_limits_scale_memory(void *data, struct jsm_memory *state);
/* The node has applied these bytes. */
void sim_limits_applied(struct sim_node *n, struct cb_span bytes, const struct jsm *machine);

#endif
