/* Schedules in the model. It shares their encodings and placeholders with the state machine. */
#ifndef CB_TESTS_MODEL_MODEL_SCHEDULE_H
#define CB_TESTS_MODEL_MODEL_SCHEDULE_H

#include "common/base/cb_schedule.h"
#include "model/model.h"

struct model_schedule {
    struct model_bytes bytes;
    struct cb_schedule definition;
    struct cb_schedule_progress progress;
    /* For the simulator: its first cursor, and the due time of each of its jobs. */
    int64_t start_s;
    int64_t *runs;
    uint32_t n_runs;
};

/* Returns NULL if there is none. */
struct model_schedule *model_schedule(const struct model *m, struct cb_span name);
struct cb_reply model_schedule_operate(struct model *m, const struct cb_command *q);
void model_schedules_fini(struct model *m);

#endif
