/* Explains why a tube's jobs wait, for all commands and the dashboard (docs/reference/jobs.md).
 *
 * The result depends only on the tube's row. An older leader leaves fields at 0, so the rules that
 * need them do not match.
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_CTL_DIAGNOSIS_H
#define CB_CTL_JOBS_CTL_DIAGNOSIS_H

#include <jansson.h>

#include "common/wire/wire_jobs.h"

/* A longer wait is no deployment and no peak. The alert rules have the same limit. */
#define CTL_LONG_WAIT_MS 900000

enum ctl_tube_state {
    CTL_TUBE_OK,
    CTL_TUBE_FAILED,
    CTL_TUBE_RETRYING,
    CTL_TUBE_PAUSED,
    CTL_TUBE_LOOPING,
    CTL_TUBE_NO_WORKERS,
    CTL_TUBE_HELD,
    CTL_TUBE_BLOCKED,
    CTL_TUBE_GROUPS_CLOSED,
    CTL_TUBE_LIMITED,
    CTL_TUBE_BEHIND,
};

enum ctl_concern {
    CTL_NORMAL, /* it comes and goes in healthy traffic */
    CTL_NOTICE, /* it lasts, but may be intended */
    CTL_TROUBLE,
};

struct ctl_diagnosis {
    enum ctl_tube_state state;
    enum ctl_tube_state wait; /* of the ready jobs; `state` may be about failed ones instead */
    enum ctl_concern concern;
};

struct ctl_diagnosis ctl_diagnose(const struct wire_tube_row *t);
/* Returns how long a job has been available while no run began or ended. */
uint64_t ctl_diagnosis_idle_ms(const struct wire_tube_row *t);
/* Returns the change of the ready jobs in a minute, or 0 if it is unknown. */
int64_t ctl_diagnosis_growth(const struct wire_tube_row *t);
/* Returns the time until no job is ready, or UINT64_MAX if their number does not fall. */
uint64_t ctl_diagnosis_drain_ms(const struct wire_tube_row *t);
/* Returns `waits` of `policy show --json`, or NULL if no job is ready. */
const char *ctl_diagnosis_waits(const struct wire_tube_row *t);

/* ---- ctl_diagnosis_text.c; each text is one line without its end, and may be empty ---- */

/* Appends the state for a table, such as "full, no workers". */
void ctl_diagnosis_label(struct cb_buf *out, const struct wire_tube_row *t);
void ctl_diagnosis_facts(struct cb_buf *out, const struct wire_tube_row *t);
/* Appends the next step, and its command. */
void ctl_diagnosis_advice(struct cb_buf *out, const struct wire_tube_row *t);
/* Returns null if the tube has no state and is not full. */
json_t *ctl_diagnosis_json(const struct wire_tube_row *t);
/* Appends why a ready job of the tube waits. `group` is NULL if the job has none. */
void ctl_diagnosis_of_job(struct cb_buf *out,
                          const struct wire_tube_row *t,
                          const struct wire_job_row *job,
                          const struct wire_group_row *group);

#endif
