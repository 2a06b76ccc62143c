/* Reads the tubes, statistics and usage of namespaces (ADR 32).
 *
 * Owns:     nothing; results are borrowed until the next jsm_apply.
 * Threads:  as jsm.h. */
#ifndef CB_NODE_JSM_JSM_NAMESPACE_H
#define CB_NODE_JSM_JSM_NAMESPACE_H

#include "node/jsm/jsm.h"

struct jsm_namespace;

/* Returns NULL unless the namespace was opened. The functions below treat NULL as empty. */
const struct jsm_namespace *jsm_namespace_find(const struct jsm *m, struct cb_span name);
/* Returns true for a dead letter of the namespace in a tube that belongs to no namespace. A team
 * sees it in its origin, but only by its id and among the failed jobs. */
bool jsm_namespace_has_letter(struct cb_span ns, const struct jsm_job_view *job);
uint32_t jsm_namespace_tube_count(const struct jsm_namespace *ns);
/* Returns the full name of a tube. The first is the namespace's `default`. */
struct cb_span jsm_namespace_tube_name(const struct jsm_namespace *ns, uint32_t i);
/* Sets the numbers of jobs, timeouts and tubes, and zeroes the rest. */
void jsm_namespace_stats(const struct jsm_namespace *ns, struct jsm_view *out);

struct jsm_namespace_usage {
    struct cb_span name;          /* empty: everything outside the open namespaces */
    uint64_t jobs, bytes;         /* a dead letter counts toward its origin */
    uint64_t max_jobs, max_bytes; /* 0: none */
    uint64_t tubes, watches, connections, remembered_puts;
    /* These two are not replicated. */
    uint64_t client_bytes; /* an estimate of its part of jsm_memory.watches */
    uint64_t puts_refused; /* by its caps */
};

/* Returns the number of open namespaces and one for the rest, or 0 if none is open. */
uint32_t jsm_namespace_usage_count(const struct jsm *m);
/* The rest comes first, and the namespaces follow in the order of their names. */
struct jsm_namespace_usage jsm_namespace_usage_at(const struct jsm *m, uint32_t i);
/* No namespace can be removed from the state, so displays leave out one that nobody uses. */
bool jsm_namespace_is_idle(const struct jsm *m, const struct jsm_namespace_usage *u);

/* The one rule for the tables that namespaces share (CB_RESERVED_PARTS). Returns true if a table
 * of `limit` may not grow to `total` for a namespace that would then have `held` of it. */
bool jsm_namespace_must_yield(const struct jsm *m, uint64_t held, uint64_t total, uint64_t limit);

#endif
