/* Schedules in the model. It shares their encodings and placeholders with the state machine. */
#ifndef CB_TESTS_MODEL_MODEL_SCHEDULE_H
#define CB_TESTS_MODEL_MODEL_SCHEDULE_H

#include "common/base/cb_schedule.h"
#include "model/model.h"

struct model_run {
    int64_t due_s;
    uint64_t put_ns;
    uint64_t
        order; /* a job's id would not do, because `unique` can merge a run with an older job */
};

struct model_schedule {
    struct model_bytes bytes;
    struct cb_schedule definition;
    struct cb_schedule_progress progress;
    /* For the simulator: its first cursor, and each of its jobs. */
    int64_t start_s;
    struct model_run *runs;
    uint32_t n_runs;
};

/* Returns NULL if there is none. */
struct model_schedule *model_schedule(const struct model *m, struct cb_span name);
struct cb_reply model_schedule_operate(struct model *m, const struct cb_command *q);
void model_schedules_fini(struct model *m);

#endif
