/* Namespaces (ADR 32). A namespace is stored in its tube `default`, which then never ends.
 *
 * Owns:     an index of each namespace's tubes, so that reads do not pass over those of others. It
 *           is not stored. Its order can differ between nodes, so no operation may depend on it.
 *           Also the counts of what each namespace holds, which follow from the stored state.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_NAMESPACE_H
#define CB_NODE_JSM_FEATURES_NAMESPACE_H

#include "node/jsm/jsm_namespace.h"
#include "node/jsm/queue/queue.h"

struct jsm_namespace {
    struct jsm_tube **tubes; /* the first is its `default` */
    uint32_t n_tubes, cap;
    /* Pipelined `stats` commands share one pass over the tubes, or they could stall the leader. */
    struct jsm_view sums;
    uint64_t sums_index; /* the entry after which they were taken */

    /* namespace_share.c */
    struct jsm_namespace_counts {
        struct jsm_amount amount;
        uint64_t conns, watches; /* by the tubes that they use and watch */
        uint64_t tubes_by_use[JSM_USE_NONE];
    } counts;

    uint64_t puts_refused; /* not replicated */

    /* window.c */
    struct cb_heap windows_by_size;
    struct cb_heap_node window_node; /* in jsm_windows.by_namespace, while it has a window */
    uint64_t n_remembered;

    /* gate_table.c */
    struct cb_heap gates_by_size;
    struct cb_heap_node gate_node; /* in jsm_all_gates.by_namespace, while it has a gate */
    uint64_t n_paused_gates, n_forgettable_gates;
};

struct jsm_namespaces {
    struct jsm_namespace outside; /* stands for all other tubes, but does not list them */
    struct jsm_namespace **open;  /* by name */
    uint32_t n_open;
};

/* ---- namespace.c ---- */

void jsm_namespaces_init(struct jsm *m);
void jsm_namespace_open(struct jsm *m, struct cb_span name);
/* Builds the indexes after a load. Returns false if a tube other than a `default` has the flag,
 * or a tube without the flag has caps. */
bool jsm_namespaces_load_done(struct jsm *m);
/* Before and after the tubes and jobs are freed. */
void jsm_namespaces_close(struct jsm *m);
void jsm_namespaces_fini(struct jsm *m);
/* Returns the open namespace of a tube that need not exist, or of a pattern; else `outside`. */
struct jsm_namespace *jsm_namespace_for(const struct jsm *m, struct cb_span tube);
/* Returns an empty span for `outside`. */
struct cb_span jsm_namespace_name(const struct jsm_namespace *ns);
/* Orders them by name. */
bool jsm_namespace_precedes(const struct jsm_namespace *a, const struct jsm_namespace *b);
/* These do nothing for a tube outside the open namespaces. */
void jsm_namespace_add_tube(struct jsm_tube *t);
void jsm_namespace_remove_tube(const struct jsm_tube *t);
void jsm_namespace_count_job(const struct jsm_tube *t);
void jsm_namespace_count_timeout(const struct jsm_tube *t);

static inline struct jsm_namespace *jsm_namespace_of(const struct jsm_tube *t)
{
    return t->ns != NULL ? t->ns : &t->machine->namespaces->outside;
}

/* Zeros stand for no cap. */
static inline struct jsm_amount jsm_namespace_caps(const struct jsm_namespace *ns)
{
    return ns == NULL || ns->n_tubes == 0 ? (struct jsm_amount){0}
                                          : (struct jsm_amount){ns->tubes[0]->namespace_max_jobs,
                                                                ns->tubes[0]->namespace_max_bytes};
}

/* ---- namespace_share.c ---- */

/* Sets the counts of all namespaces from those of the tubes and the dead letters' origins. */
void jsm_namespaces_recount(struct jsm *m);
/* Adds to the jobs and bytes of the job's origin, or else of its tube. */
void jsm_namespace_charge(const struct jsm_job *j, int64_t jobs, int64_t bytes);
void jsm_namespace_follow_move(const struct jsm_job *j, struct jsm_tube *from);
/* A tube begins and ends with JSM_USE_NONE. */
void jsm_namespace_count_use(const struct jsm_tube *t, enum jsm_tube_use old);
void jsm_namespace_count_clients(const struct jsm_tube *t, int users, int watchers);

/* These apply jsm_namespace_must_yield to one more, and count a refusal as a hit of the limit. */
bool jsm_namespace_may_take_watch(const struct jsm_tube *used, uint64_t limit);
bool jsm_namespace_may_take_tube(struct jsm *m, const struct jsm_namespace *ns);

#endif
