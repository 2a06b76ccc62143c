/* Which member may stop now, and in which order all of them are restarted.
 *
 * Unlike one that is removed, a member that is stopped still belongs to those of whom a majority is
 * needed. The leader's word on the others may be a moment old, so each must also say itself that
 * it follows.
 * Owns:     nothing.
 * Does not: send requests. ctl_maintenance.h keeps two commands from acting on one answer.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_CTL_CMD_HEALTH_DOCTOR_ROLLING_H
#define CB_CTL_CMD_HEALTH_DOCTOR_ROLLING_H

#include <jansson.h>

#include "ctl/cmd/health/doctor_facts.h"

enum doctor_stop {
    DOCTOR_STOP_SAFE,
    DOCTOR_STOP_NOT_NOW,
    DOCTOR_STOP_NEVER,  /* the cluster is too small */
    DOCTOR_STOP_NOBODY, /* the name is no member's, or it is unclear of which cluster */
};

/* Appends the reason, for a yes too. */
enum doctor_stop doctor_can_stop(const struct ctl_status *s, const char *name, struct cb_buf *why);

/* Appends the steps of an upgrade for the daemons that do not run `version`. If that is NULL, it is
 * the newest one that runs, unless all run the same. Needs a leader. Returns false if the first
 * step must wait. The array `steps` receives the same order as JSON. */
bool doctor_plan(const struct doctor_facts *f,
                 const char *version,
                 struct cb_buf *out,
                 json_t *steps);

#endif
