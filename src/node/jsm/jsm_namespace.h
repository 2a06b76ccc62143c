/* Reads the tubes and statistics of a namespace (ADR 32).
 *
 * Owns:     nothing; results are borrowed until the next jsm_apply.
 * Threads:  as jsm.h. */
#ifndef CB_NODE_JSM_JSM_NAMESPACE_H
#define CB_NODE_JSM_JSM_NAMESPACE_H

#include "node/jsm/jsm.h"

struct jsm_namespace;

/* Returns NULL unless the namespace was opened. The functions below treat NULL as empty. */
const struct jsm_namespace *jsm_namespace_find(const struct jsm *m, struct cb_span name);
uint32_t jsm_namespace_tube_count(const struct jsm_namespace *ns);
/* Returns the full name of a tube. The first is the namespace's `default`. */
struct cb_span jsm_namespace_tube_name(const struct jsm_namespace *ns, uint32_t i);
/* Sets the numbers of jobs, timeouts and tubes, and zeroes the rest. */
void jsm_namespace_stats(const struct jsm_namespace *ns, struct jsm_view *out);

#endif
