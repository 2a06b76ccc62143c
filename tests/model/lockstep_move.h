/* The arguments of random moves.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_MODEL_LOCKSTEP_MOVE_H
#define CB_TESTS_MODEL_LOCKSTEP_MOVE_H

#include "model/lockstep_log.h"

/* Chooses the new values of a move of any kind, and the job of a client's. `tube` is a candidate
 * for the new tube. */
struct cb_command lockstep_move(struct cb_rng *rng,
                                const struct lockstep_profile *p,
                                const struct model *m,
                                struct cb_command q,
                                struct cb_span tube);

#endif
