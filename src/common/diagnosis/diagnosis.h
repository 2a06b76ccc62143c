/* Decides whether a tube is in trouble, and why its jobs wait (reference/diagnosis.md, ADR 42).
 *
 * Symptoms decide the concern, and the state explains them. The result depends only on the tube's
 * row. Fields that were not measured are 0, so the rules that need them do not match.
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_DIAGNOSIS_DIAGNOSIS_H
#define CB_COMMON_DIAGNOSIS_DIAGNOSIS_H

#include "common/wire/wire_jobs.h"

/* A longer wait is no deployment and no peak. The alert rules have the same limit. */
#define DIAGNOSIS_LONG_WAIT_MS 900000

enum tube_state {
    TUBE_OK,
    TUBE_FAILED,
    TUBE_RETRYING,
    TUBE_POSTPONED,
    TUBE_PAUSED,
    TUBE_LOOPING,
    TUBE_NO_WORKERS,
    TUBE_HELD,
    TUBE_BLOCKED,
    TUBE_GROUPS_CLOSED,
    TUBE_LIMITED,
    TUBE_BEHIND,
};

/* The most serious comes first. */
enum symptom {
    SYMPTOM_NONE,
    SYMPTOM_STALLED,
    SYMPTOM_FAILING,
    SYMPTOM_FAILED,
    SYMPTOM_BEHIND,
    SYMPTOM_EXPIRING,
    SYMPTOM_LOOPING,
    SYMPTOM_BLOCKED,
    SYMPTOM_FULL,
    SYMPTOM_END
};

/* Their names in JSON and in metrics; NULL for SYMPTOM_NONE. */
extern const char *const symptom_names[SYMPTOM_END];

enum concern {
    CONCERN_NORMAL,  /* it comes and goes in healthy traffic */
    CONCERN_NOTICE,  /* it lasts, but may be intended */
    CONCERN_TROUBLE, /* it has a symptom */
};

/* Trouble for which `doctor --tubes` warns and an alert fires. */
enum alarm {
    ALARM_NONE,
    ALARM_FULL,
    ALARM_LOOPING,
    ALARM_NO_WORKERS,
    ALARM_STOPPED,
    ALARM_LATE,
    ALARM_FAILED,
    ALARM_END
};

/* Their names in metrics; NULL for ALARM_NONE. */
extern const char *const alarm_names[ALARM_END];

struct diagnosis {
    enum concern concern;
    enum symptom symptom; /* the most serious one */
    unsigned symptoms;    /* see diagnosis_has */
    enum tube_state state;
    enum tube_state wait; /* of the ready jobs; `state` may be about failed ones instead */
    enum alarm alarm;     /* the first one */
    unsigned alarms;      /* a bit for each, so that a lasting one hides no other */
};

struct diagnosis diagnose(const struct wire_tube_row *t);

static inline bool diagnosis_has(const struct diagnosis *d, enum symptom s)
{
    return (d->symptoms >> s & 1) != 0;
}

/* Returns true if a ready job is neither a dead letter nor a held last job. */
static inline bool diagnosis_has_work(const struct wire_tube_row *t)
{
    return t->ready > t->dead_letters + t->groups.held_last_jobs;
}

/* Returns true if a job has waited longer than the tube's `max-wait`. */
static inline bool diagnosis_is_late(const struct wire_tube_row *t)
{
    return t->max_wait_ms != 0 && t->longest_wait_ms > t->max_wait_ms;
}

/* Returns true if the suspect's reservation is far longer than the tube's known runs. */
bool diagnosis_has_overdue_run(const struct wire_tube_row *t);
/* Returns how long a job has been available while no run began or ended. */
uint64_t diagnosis_idle_ms(const struct wire_tube_row *t);
/* Returns the age of the backlog's oldest job. The backlog leaves out closed groups. */
uint64_t diagnosis_backlog_age_ms(const struct wire_tube_row *t);
/* Returns the change of the backlog in a minute, or 0 if it is unknown. */
int64_t diagnosis_growth(const struct wire_tube_row *t);
/* Returns the time until the backlog is gone, or UINT64_MAX if it does not shrink. */
uint64_t diagnosis_drain_ms(const struct wire_tube_row *t);
/* Returns the last minute's runs that were neither failed nor postponed. */
uint64_t diagnosis_finished(const struct wire_tube_row *t);

#endif
