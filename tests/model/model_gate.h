/* The gates of groups, as one array in the order of their creation. */
#ifndef CB_TESTS_MODEL_MODEL_GATE_H
#define CB_TESTS_MODEL_MODEL_GATE_H

#include "common/base/cb_group.h"
#include "model/model.h"

struct model_gate {
    struct model_tube *tube;
    struct model_bytes group;
    uint64_t pause_end, backoff_end; /* 0: none */
    struct model_bucket *buckets;    /* `until` is the time of a bucket's last grant */
    uint32_t n_buckets;
    uint64_t bucket_opened, released;
};

/* Returns NULL if the job's group has no gate. */
struct model_gate *model_gate_of(const struct model *m, const struct model_job *j);
enum cb_gate model_gate_cause(const struct model *m, const struct model_job *j);
void model_gate_count_grant(struct model *m, const struct model_job *j);
void model_gate_back_off(struct model *m, const struct model_job *j);
bool model_gate_refuses_pause(const struct model *m, const struct cb_command *q);
/* Applies GROUP_PAUSE, or a LOAD_GROUP_PAUSE that was accepted. */
struct cb_reply model_gate_pause(struct model *m, const struct cb_command *q);

/* Each pair gives the time of an event, or JSM_NEVER, and applies that event. */
uint64_t model_gate_refill_time(const struct model *m, const struct model_gate *g);
void model_gate_refill(struct model *m, struct model_gate *g);
uint64_t model_gate_limit_time(const struct model *m, const struct model_gate *g);
void model_gate_limit(struct model *m, struct model_gate *g);
uint64_t model_gate_end_time(const struct model_gate *g);
void model_gate_end(struct model *m, struct model_gate *g);

void model_gates_forget_some(struct model *m);
void model_gates_fini(struct model *m);

#endif
