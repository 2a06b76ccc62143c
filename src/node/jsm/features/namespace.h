/* Namespaces (ADR 32). A namespace is stored in its tube `default`, which then never ends.
 *
 * Owns:     an index of each namespace's tubes, so that reads do not pass over those of others. It
 *           is not stored. Its order can differ between nodes, so no operation may depend on it.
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
};

void jsm_namespace_open(struct jsm *m, struct cb_span name);
/* Builds the indexes after a load. Returns false if a tube other than a `default` has the flag. */
bool jsm_namespaces_load_done(struct jsm *m);
void jsm_namespaces_fini(struct jsm *m);
/* These do nothing for a tube outside the open namespaces. */
void jsm_namespace_add_tube(struct jsm_tube *t);
void jsm_namespace_remove_tube(const struct jsm_tube *t);
void jsm_namespace_count_job(const struct jsm_tube *t);
void jsm_namespace_count_timeout(const struct jsm_tube *t);

#endif
