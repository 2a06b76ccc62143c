/* Aged seeds: runs whose numbers and clocks begin just below 2^31 or 2^32 (options.age).
 *
 * The product has no setting for its first numbers, so this module writes them into a state
 * machine, a session or a log that has not been used yet. Every node gets the same numbers at the
 * same index. In other seeds these functions change nothing.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_AGE_H
#define CB_TESTS_SIM_SIM_AGE_H

#include "sim/sim.h"

/* Sets o->age. It draws from a generator of its own, so the seed's other options stay the same. */
void sim_age_draw(struct sim_options *o);
/* Ages the oracle's model, before the first entry. */
void sim_age_start(struct sim *s);
/* Writes a founding member's first log. */
void sim_age_bootstrap(struct sim_node *n, const struct replica_config *config);
/* Ages the state machine of a new core, unless it has loaded a state. */
void sim_age_loaded(struct sim_node *n);
/* Ages the session of a new engine. */
void sim_age_proxy(struct sim_proxy *p);
/* Ages a session that the node's last entry has opened, and counts the boundaries that were
 * crossed. `is_first`: the oracle's model has just applied that entry too. */
void sim_age_applied(struct sim_node *n, bool is_first);

#endif
