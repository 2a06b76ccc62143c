/* The grid scores pacing (ADR 40) at the daemon's own limits. Each *row* is one situation, in which
 * databases have a speed for each changed record. See tests/sim/README.md.
 *
 * Owns:     nothing. Each row runs in its own process, on a copy of a cluster that was filled once.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_GRID_H
#define CB_TESTS_SIM_SIM_GRID_H

#include "sim/sim_args.h"

static inline bool sim_is_grid(const struct sim *s)
{
    return s->options.grid.rows != NULL;
}

/* Replaces all options but the seed. */
void sim_grid_options(struct sim_options *o, const struct sim_args *a);
/* Prints the scores of each selected row. Fails if one of them breaks a promise. */
void sim_grid_run(struct sim *s);

#endif
