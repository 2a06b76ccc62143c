/* Makes a namespace look like a cluster of its own to the calls that are confined to it (ADR 37).
 *
 * This runs on the leader, before an operation is logged. That is safe because each operation
 * carries the condition under which it was translated: a job's tube, or the version of all policies
 * or schedules. An empty namespace stands for the whole cluster.
 * Owns:     a translated call owns its commands and their texts.
 * Threads:  one. */
#ifndef CB_NODE_JOBS_JOBS_SCOPE_H
#define CB_NODE_JOBS_JOBS_SCOPE_H

#include "common/base/cb_command.h"
#include "common/base/cb_policy.h"
#include "node/jsm/jsm_schedule.h"

#define JOBS_SCOPE_TOO_LONG "a name has more than 200 bytes together with its namespace"

/* Appends a policy as the namespace sees it. Returns false if it is not one of the namespace's. A
 * dead-letter tube outside appears as `none`, and stays while the namespace leaves it at that. */
bool jobs_scope_put_policy(struct cb_buf *out, struct cb_span ns, const struct cb_policy *p);
/* Appends one policy `*` with the keys that wider patterns give the namespace's tubes, except
 * dead-letter. */
void jobs_scope_put_inherited(struct cb_buf *out, struct cb_span ns, const struct cb_policies *set);

/* A schedule belongs to its tube's namespace, in which NAMESPACE/NAME is called NAME. If the
 * namespace also has a schedule that is stored as NAME, that one keeps the name. */
struct jobs_scope_schedule {
    struct cb_span name;
    const struct jsm_schedule_view *view;
};

/* Returns the namespace's schedules in the order of their names. The caller frees the array. */
struct jobs_scope_schedule *
jobs_scope_schedules(const struct jsm *m, struct cb_span ns, uint32_t *n);

struct jobs_scope_call {
    struct cb_command *commands;
    uint8_t (*names)[2][CB_TUBE_NAME_MAX]; /* for each command */
    struct cb_buf body;
    const char *problem; /* after a failure */
    bool is_forbidden;
};

/* Translates operations that use the names inside a namespace. `out` needs jobs_scope_call_fini
 * after any result. */
CB_MUST_USE bool jobs_scope_translate(struct jobs_scope_call *out,
                                      const struct jsm *m,
                                      struct cb_span ns,
                                      const struct cb_command *commands,
                                      uint32_t n);
void jobs_scope_call_fini(struct jobs_scope_call *call);

#endif
