/* Random operations on schedules, for the lock-step test and the simulator. */
#ifndef CB_TESTS_MODEL_LOCKSTEP_SCHEDULE_H
#define CB_TESTS_MODEL_LOCKSTEP_SCHEDULE_H

#include "model/model_schedule.h"

/* Appends changes to some of the schedules "a" to "d". */
void lockstep_schedules(struct cb_rng *rng,
                        struct cb_span tube,
                        struct cb_span body,
                        struct cb_buf *out);
/* Appends a step of one of them, which is sometimes outdated. */
void lockstep_schedule_step(struct cb_rng *rng,
                            const struct model *m,
                            enum cb_schedule_step_kind kind,
                            struct cb_buf *out);

#endif
