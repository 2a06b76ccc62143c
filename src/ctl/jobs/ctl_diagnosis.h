/* The words for a tube's diagnosis, for all commands and the dashboard (reference/diagnosis.md).
 * Each text is one line without its end, and may be empty.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_CTL_DIAGNOSIS_H
#define CB_CTL_JOBS_CTL_DIAGNOSIS_H

#include <jansson.h>

#include "common/diagnosis/diagnosis.h"

/* Returns `waits` of `policy show --json`, or NULL if no job is ready. */
const char *ctl_diagnosis_waits(const struct wire_tube_row *t);
/* Appends the state for a table, such as "full, no workers" or "stalled, held". */
void ctl_diagnosis_label(struct cb_buf *out, const struct wire_tube_row *t);
/* Appends the symptoms, and then their cause. */
void ctl_diagnosis_facts(struct cb_buf *out, const struct wire_tube_row *t);
/* Appends the next step, and its command. */
void ctl_diagnosis_advice(struct cb_buf *out, const struct wire_tube_row *t);
/* Does the same for `policy show`, which does not suggest itself. */
void ctl_diagnosis_advice_in_policy(struct cb_buf *out, const struct wire_tube_row *t);
/* Returns null if the tube has neither a state nor a symptom. */
json_t *ctl_diagnosis_json(const struct wire_tube_row *t);
/* Appends why a ready job of the tube waits. `group` is NULL if the job has none. */
void ctl_diagnosis_of_job(struct cb_buf *out,
                          const struct wire_tube_row *t,
                          const struct wire_job_row *job,
                          const struct wire_group_row *group);

#endif
