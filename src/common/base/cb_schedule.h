/* A schedule's definition, its progress, and the steps that advance it (ADR 30). Log entries,
 * stored records, listings and backups all use these encodings. Times are seconds since 1970.
 *
 * Owns:     nothing; decoded values borrow from their bytes.
 * Threads:  any.
 * Errors:   an invalid value fails the reader. */
#ifndef CB_COMMON_BASE_CB_SCHEDULE_H
#define CB_COMMON_BASE_CB_SCHEDULE_H

#include "common/base/cb_bytes.h"
#include "common/base/cb_date.h"

/* ---- definitions ---- */

/* Limits the length of an expression, a zone's name and its rule. */
#define CB_SCHEDULE_TEXT_MAX 500
/* Limits the distance of a local time from UTC (RFC 8536, section 3.2). */
#define CB_SCHEDULE_OFFSET_MAX_S (26 * CB_HOUR_S)
/* The feature level of `max_late_s`, CB_STEP_MISS and the day L. Release 0.4.0 rejects all three as
 * invalid, so it cannot misread them. */
#define CB_SCHEDULE_LEVEL_LATENESS 7

struct cb_schedule {
    struct cb_span name; /* has the syntax of a tube's name */
    struct cb_span tube; /* empty in a change that removes the schedule */
    uint32_t every_s;    /* 0: `cron` applies */
    struct cb_span cron;
    struct cb_span zone;      /* empty: UTC */
    struct cb_span zone_rule; /* a POSIX TZ string, for hosts that lack the zone's file */
    uint32_t pri, ttr;
    uint32_t max_late_s; /* a later run is missed; 0: no limit */
    bool skips_overlap, is_paused;
    struct cb_span body;
};

/* A list is the encodings of schedules in the order of their names, each name at most once. */
void cb_schedule_put(struct cb_buf *out, const struct cb_schedule *s);
/* Appends encoded schedules in the order of their names, as a list needs them. Returns a name that
 * occurs twice, which borrows from `unsorted`, or an empty span. */
struct cb_span cb_schedule_put_sorted(struct cb_buf *out, struct cb_span unsorted);
/* Takes the first schedule off a list, and returns its bytes. Returns an empty span at the end, or
 * before bytes that cannot be decoded. */
struct cb_span cb_schedule_take(struct cb_span *list, struct cb_schedule *out);
/* Returns true if the list is sorted and all its values are valid. */
bool cb_schedule_list_is_valid(struct cb_span list, bool allows_removals);
/* Returns the feature level that the list needs beyond that of all schedules, or 0. */
uint32_t cb_schedule_list_level(struct cb_span list);
/* Returns the order of two names, as strcmp does. */
int cb_schedule_compare_names(struct cb_span a, struct cb_span b);
/* Returns true if both have the same due times. */
bool cb_schedule_has_same_times(const struct cb_schedule *a, const struct cb_schedule *b);
/* Returns the length of a job's body, with its placeholders replaced. */
size_t cb_schedule_body_len(struct cb_span body);

/* ---- progress ---- */

/* Each due time counts once as RUN, SKIPPED or MISSED. */
enum cb_schedule_event {
    CB_SCHEDULE_RUN,
    CB_SCHEDULE_SKIPPED, /* because the previous job was not finished */
    CB_SCHEDULE_MISSED,  /* it was too late, the next run was due already, or the times changed */
    CB_SCHEDULE_LATE,    /* a run; it also counts as RUN */
    CB_SCHEDULE_REFUSED, /* the tube or the cluster was full; it counts as another event later */
    CB_SCHEDULE_MANUAL,
    CB_SCHEDULE_EVENTS
};

extern const char *const cb_schedule_event_names[CB_SCHEDULE_EVENTS];

struct cb_schedule_progress {
    uint64_t revision;  /* changes with each definition and step; no other schedule ever has it */
    bool is_started;    /* false from a change of the due times until the leader's next step */
    uint64_t since_ns;  /* the cluster clock at that change or a later step; 0: unknown */
    int64_t cursor_s;   /* the due times up to this one are finished */
    int32_t offset_s;   /* the zone's offset then, by the zone data of that leader */
    int64_t next_s;     /* the leader's next due time; 0: none since a pause */
    int64_t last_due_s; /* 0: none yet */
    enum cb_schedule_event last_event;
    uint64_t last_job;                 /* 0: none yet */
    uint64_t manual_token, manual_job; /* of the last manual run */
    uint64_t counts[CB_SCHEDULE_EVENTS];
};

void cb_schedule_progress_put(struct cb_buf *out, const struct cb_schedule_progress *p);
void cb_schedule_progress_get(struct cb_reader *r, struct cb_schedule_progress *p);

/* ---- steps ---- */

enum cb_schedule_step_kind {
    CB_STEP_MOVE, /* sets the cursor without a run */
    CB_STEP_RUN,
    CB_STEP_RUN_LATE,
    CB_STEP_MANUAL,
    CB_STEP_MISS, /* counts the run as missed, because it is too late */
};

struct cb_schedule_step {
    struct cb_span name;
    enum cb_schedule_step_kind kind;
    uint64_t expected; /* the revision; MANUAL: the number of earlier manual runs */
    int64_t time_s;    /* not 0 */
    int32_t offset_s;
    int64_t next_s;  /* the due time after `time_s` */
    uint64_t missed; /* the due times that this step passes over */
    uint64_t token;  /* the source of {{uuid}} */
};

void cb_schedule_step_put(struct cb_buf *out, const struct cb_schedule_step *step);
CB_MUST_USE bool cb_schedule_step_decode(struct cb_span bytes, struct cb_schedule_step *out);
/* Appends the body of the step's job: {{time}} and {{uuid}} are replaced. */
void cb_schedule_expand(struct cb_buf *out,
                        struct cb_span body,
                        const struct cb_schedule_step *step);

#endif
