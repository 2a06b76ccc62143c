/* A group's gate, which `group-rate`, `group-backoff` and an operator's pause close (ADR 41).
 *
 * A gate exists while it has recent grants or a pause, also without a job, and keeps its tube.
 * Only timers and operations change it, so a group's rank never depends on the time.
 * Owns:     a tube's gates, and each group's pointer to its own.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_GATE_H
#define CB_NODE_JSM_FEATURES_GATE_H

#include "node/jsm/features/group.h"
#include "node/jsm/index/grants.h"

/* What a gate stores. A time of 0 stands for none. */
struct jsm_gate_state {
    uint64_t pause_until_ns, backoff_until_ns;
    /* These have the times of the events, not their ends, so that a new policy visits no gate. */
    uint64_t released_ns; /* the last release with a delay */
    struct jsm_grants grants;
};

struct jsm_gate {
    struct jsm_stored stored;
    uint64_t id;
    struct jsm_tube *tube;
    struct jsm_gate_state state;
    struct jsm_timer timer; /* the end of its pause or its backoff */
    struct cb_heap_node by_grant, by_release, as_paused, by_worth;
    void *same_slot; /* the next one in its slot of jsm_gates.by_name */
    uint8_t name_len;
    uint8_t name[];
};

/* Exists while its tube has a gate. */
struct jsm_gates {
    struct jsm_tube *tube;
    struct cb_map by_name;
    struct cb_heap by_grant, by_release;        /* the oldest first */
    struct jsm_timer rate_timer, backoff_timer; /* when the policy ends that oldest one */
    struct cb_heap paused, forgettable;         /* each gate is in one of them */
    /* How its namespace counts it. */
    struct jsm_namespace *ns;
    uint32_t n_paused, n_forgettable;
    struct cb_heap_node by_size;
};

struct jsm_all_gates {
    uint64_t n_tubes, n_paused, n_forgettable;
    struct cb_heap by_namespace; /* the one with the most forgettable gates first */
};

/* ---- gate.c: what closes a gate, and what opens it ---- */

/* `max_grants` is as in struct jsm_group_rules. */
enum cb_gate jsm_gate_cause(const struct jsm_gate *gate, uint32_t max_grants);
/* Returns the time until all causes have ended. */
uint64_t jsm_gate_left_ns(const struct jsm_gate *gate, uint32_t max_grants);
/* To be called after a job was reserved, and before one is released. */
void jsm_gate_count_grant(const struct jsm_job *j);
void jsm_gate_back_off(const struct jsm_job *j);
/* Returns the grant of that time to the reserved job's group, if it still counts. */
void jsm_gate_refund(const struct jsm_job *j, uint64_t granted_ns);
/* Applies GROUP_PAUSE. */
struct cb_reply jsm_gate_pause(struct jsm *m, const struct cb_command *cmd);
/* Returns false if a pause of that group would exceed a limit. */
bool jsm_gate_admit_pause(struct jsm *m, struct cb_span tube, struct cb_span group);
/* Pauses the group unless it has a longer pause. */
void jsm_gate_restore(struct jsm *m, struct cb_span tube, struct cb_span group, uint32_t seconds);
/* Runs a timer of a gate, or of a tube's gates. May end its tube. */
void jsm_gate_run(struct jsm_timer *timer);
/* Forgets some of the gates that exceed the limit which they share with the idle tubes. */
void jsm_gates_forget_some(struct jsm *m);

/* ---- gate_table.c ---- */

void jsm_all_gates_init(struct jsm *m);
/* To be called before the namespaces and the tubes are freed. */
void jsm_all_gates_fini(struct jsm *m);
/* Returns NULL if the group has no gate. `t` may be NULL. */
struct jsm_gate *jsm_gate_find(const struct jsm_tube *t, struct cb_span name);
/* The caller sets its state, and then indexes it. */
struct jsm_gate *jsm_gate_create(struct jsm_tube *t, struct cb_span name, uint64_t id);
/* To be called after a change of its state. */
void jsm_gate_index(struct jsm_gate *gate);
void jsm_gate_destroy(struct jsm_gate *gate);
/* Return when the tube's present policy ends that bucket of grants, and a backoff at the latest. */
uint64_t jsm_gate_bucket_end_ns(const struct jsm_gate *gate, uint64_t bucket);
uint64_t jsm_gate_backoff_limit_ns(const struct jsm_gate *gate);
/* To be called after the tube's policy has changed, and after a namespace was opened. */
void jsm_gates_update_timers(struct jsm_gates *gates);
void jsm_gates_regroup(struct jsm *m);
/* Returns the gate to forget first. Needs a forgettable one. */
struct jsm_gate *jsm_gates_least_needed(const struct jsm *m);

/* ---- gate_record.c ---- */

/* Returns the group's name, or an empty span if the record is invalid. */
struct cb_span jsm_gate_fields_read(struct cb_reader *r, struct jsm_gate_state *state);

static inline struct cb_span jsm_gate_name(const struct jsm_gate *gate)
{
    return cb_span(gate->name, gate->name_len);
}

static inline bool jsm_gate_is_needed(const struct jsm_gate_state *s)
{
    return s->pause_until_ns != 0 || s->backoff_until_ns != 0 || s->grants.n > 0;
}

static inline uint64_t jsm_gate_count(const struct jsm *m)
{
    return m->all_gates->n_paused + m->all_gates->n_forgettable;
}

#endif
