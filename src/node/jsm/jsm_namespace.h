/* Namespaces (ADR 32). A namespace is stored in its tube `default`, which then never ends.
 *
 * Owns:     an index of each namespace's tubes, so that reads do not pass over those of others. It
 *           is not stored. Its order can differ between nodes, so no operation may depend on it.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_NAMESPACE_H
#define CB_NODE_JSM_JSM_NAMESPACE_H

#include "node/jsm/jsm.h"

struct jsm_namespace;
struct jsm_tube;

/* ---- reads ---- */

/* Returns NULL unless the namespace was opened. The functions below treat NULL as empty. */
const struct jsm_namespace *jsm_namespace_find(const struct jsm *m, struct cb_span name);
uint32_t jsm_namespace_tube_count(const struct jsm_namespace *ns);
/* Returns the full name of a tube. The first is the namespace's `default`. */
struct cb_span jsm_namespace_tube_name(const struct jsm_namespace *ns, uint32_t i);
/* Sets the numbers of jobs, timeouts and tubes, and zeroes the rest. */
void jsm_namespace_stats(const struct jsm_namespace *ns, struct jsm_view *out);

/* ---- for this folder ---- */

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
