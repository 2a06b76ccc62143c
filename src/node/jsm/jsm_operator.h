/* The operations of the operator role: ids, the maintenance lease and loads.
 *
 * They belong to no session, so nothing filters out a resent one. Each is idempotent instead.
 * Owns:     the lease, and the sources of loads.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_OPERATOR_H
#define CB_NODE_JSM_JSM_OPERATOR_H

#include "node/jsm/jsm.h"

struct jsm_source;

/* The right to stop a member. It is free from `until_ns` on. */
struct jsm_lease {
    uint64_t token, member, until_ns;
};

/* ---- jsm_operator.c ---- */

/* Applies the operation, and appends its reply to those of the entry. */
void jsm_operate(struct jsm *m, const struct cb_command *cmd);
void jsm_replies_clear(struct jsm *m);

/* ---- jsm_source.c ---- */

struct jsm_source *jsm_source_create(struct jsm *m, uint64_t token);
/* Replaces the note, unless the new one is empty. */
void jsm_source_set_note(struct jsm *m, struct jsm_source *s, struct cb_span note);
void jsm_sources_fini(struct jsm *m);
struct cb_reply jsm_source_find(const struct jsm *m, const struct cb_command *cmd);
struct cb_reply jsm_source_begin(struct jsm *m, const struct cb_command *cmd);
/* Applies LOAD_JOB or LOAD_PAUSE if it has the source's next position. */
struct cb_reply jsm_source_load(struct jsm *m, const struct cb_command *cmd);

#endif
