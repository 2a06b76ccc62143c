#include "ctl/dashboard/server/dashboard_schedules.h"

#include "common/base/cb_step.h"
#include "common/base/cb_tube_name.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/dashboard/monitor/dashboard_probe.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_record.h"
#include "ctl/jobs/ctl_schedules.h"

#define SCHEDULES_SHOWN 25
#define ENDS_KEPT 1024
#define END_RETRY_MS 10000 /* between two searches for a job that the history lacks */

/* A job's end never changes, so a page that refreshes need not ask the history again. */
static struct known_end {
    uint64_t job;
    const char *word;
    int64_t retry_ms;
} ends[ENDS_KEPT];

/* Returns NULL if the record does not tell. */
static const char *name_end(const struct wire_record *r)
{
    const struct wire_step *end = r != NULL ? ctl_record_end(r) : NULL;
    switch (end != NULL ? end->kind : CB_STEP_NONE) {
    case CB_STEP_DELETED:
        return "finished";
    case CB_STEP_DELETED_BY_OTHER:
        return "removed";
    case CB_STEP_EXPIRED:
        return "expired";
    case CB_STEP_SUPERSEDED:
        return "superseded";
    default:
        return NULL;
    }
}

static const char *end_of_last_job(struct ctl_queue *q, const struct ctl_schedule *s)
{
    uint64_t job = s->progress.last_job;
    if (job == 0 || s->last_job == NULL || s->last_job->state != 0) {
        return NULL;
    }
    struct known_end *known = &ends[job % ENDS_KEPT];
    if (known->job != job) {
        *known = (struct known_end){.job = job};
    }
    if (known->word == NULL && dashboard_now_ms() >= known->retry_ms && ctl_queue_has_time(q)) {
        known->word = name_end(ctl_history_find(ctl_queue_history(q), job, false));
        known->retry_ms = dashboard_now_ms() + END_RETRY_MS;
    }
    return known->word;
}

static json_t *row_json(struct ctl_schedule s, struct zone_files *zones)
{
    s.definition.body = CB_SPAN_NULL;
    json_t *row = ctl_schedule_json_with_progress(&s, zones);
    ctl_json_set_number(row, "blocker", ctl_schedule_blocker(&s));
    return row;
}

enum rank { RANK_FAILED, RANK_BLOCKED, RANK_OTHER, RANK_END };

static enum rank rank_of(const struct ctl_schedule *s)
{
    if (ctl_schedule_has_failed(s) ||
        (s->last_job != NULL && s->last_job->condition == CB_CONDITION_FAILED)) {
        return RANK_FAILED;
    }
    return ctl_schedule_is_blocked(s) ? RANK_BLOCKED : RANK_OTHER;
}

static json_t *list_by_rank(struct ctl_queue *q, const struct dashboard_args *a)
{
    const struct ctl_schedules *all = dashboard_overview_schedules(a->overview);
    if (all == NULL) {
        return NULL;
    }
    struct zone_files zones = {0};
    json_t *list = json_array();
    uint64_t n = 0;
    for (enum rank rank = 0; rank < RANK_END; rank++) {
        for (const struct ctl_schedule *s = all->rows; s < all->rows + all->n; s++) {
            const struct cb_span name = s->definition.name;
            if (rank_of(s) != rank ||
                memmem(name.ptr, name.len, a->contains, strlen(a->contains)) == NULL) {
                continue;
            }
            if (n++ >= a->from && json_array_size(list) < SCHEDULES_SHOWN) {
                json_t *row = row_json(*s, &zones);
                ctl_json_set(row, "last_job_end", json_pack("s?", end_of_last_job(q, s)));
                json_array_append_new(list, row);
            }
        }
    }
    zone_files_fini(&zones);
    uint64_t next = a->from + json_array_size(list);
    return json_pack("{s:o,s:I,s:I,s:I}", "schedules", list, "total", (json_int_t)all->total,
                     "matches", (json_int_t)n, "next", (json_int_t)(next < n ? next : 0));
}

static json_t *list_by_prefix(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_schedules all = {0};
    struct zone_files zones = {0};
    size_t len = strlen(a->filter);
    const char *from = cb_tube_name_is_valid(cb_span_str(a->filter)) ? a->filter : "";
    json_t *answer = NULL;
    if (ctl_schedules_read(q->leader, from, SCHEDULES_SHOWN, &all)) {
        json_t *list = json_array();
        for (uint32_t i = 0; i < all.n; i++) {
            const struct cb_schedule *s = &all.rows[i].definition;
            if (s->name.len >= len && memcmp(s->name.ptr, a->filter, len) == 0) {
                json_array_append_new(list, row_json(all.rows[i], &zones));
            }
        }
        answer = json_pack("{s:o,s:I}", "schedules", list, "total", (json_int_t)all.total);
    }
    zone_files_fini(&zones);
    ctl_schedules_fini(&all);
    return answer;
}

json_t *dashboard_get_schedules(struct ctl_queue *q, const struct dashboard_args *a)
{
    return a->contains != NULL ? list_by_rank(q, a) : list_by_prefix(q, a);
}

static json_t *run_json(uint64_t id, bool is_repeated)
{
    return json_pack("{s:I,s:b}", "id", (json_int_t)id, "repeated", is_repeated);
}

/* Returns the manual run that the page had not seen. Keeps the error if there is none. */
static json_t *unseen_run(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_schedules one = {0};
    struct cb_buf refusal = cb_buf_take(q->error);
    const struct ctl_schedule *s = ctl_schedules_read_one(q->leader, a->schedule, &one);
    json_t *answer = NULL;
    if (s != NULL && s->progress.counts[CB_SCHEDULE_MANUAL] > a->expected) {
        answer = run_json(s->progress.manual_job, true);
        cb_buf_clear(&refusal);
    }
    cb_buf_fini(q->error);
    *q->error = refusal;
    ctl_schedules_fini(&one);
    return answer;
}

/* Fails unless the schedule has the tube that the page's prompt named. */
static bool has_tube(const struct cb_schedule *s, const char *tube, struct cb_buf *error)
{
    return cb_span_eq(s->tube, cb_span_str(tube)) ||
           CB_FAIL(error, "no job was put: the schedule has changed, and its tube is now %.*s",
                   CTL_TEXT(s->tube));
}

json_t *dashboard_post_run_schedule(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_schedules one = {0};
    const struct ctl_schedule *s = ctl_schedules_read_one(q->leader, a->schedule, &one);
    uint64_t id = 0;
    enum ctl_schedule_run result =
        s != NULL && has_tube(&s->definition, a->tube, q->error)
            ? ctl_schedule_run(q->leader, &s->definition, a->expected, &id)
            : CTL_SCHEDULE_NOT_RUN;
    ctl_schedules_fini(&one);
    if (result == CTL_SCHEDULE_OUTDATED) {
        return unseen_run(q, a);
    }
    return result == CTL_SCHEDULE_RAN ? run_json(id, false) : NULL;
}

static json_t *set_paused(struct ctl_queue *q, const struct dashboard_args *a, bool is_paused)
{
    struct ctl_schedule_pause pause = {a->schedule, is_paused, q->error};
    struct ctl_schedule_change change = ctl_schedule_pause_change(&pause);
    bool ok = ctl_schedules_change(q, &change);
    ctl_schedule_change_fini(&change);
    a->overview->schedules_due_ns = 0; /* the first page does not report a paused schedule */
    return ok ? json_object() : NULL;
}

json_t *dashboard_post_pause_schedule(struct ctl_queue *q, const struct dashboard_args *a)
{
    return set_paused(q, a, true);
}

json_t *dashboard_post_resume_schedule(struct ctl_queue *q, const struct dashboard_args *a)
{
    return set_paused(q, a, false);
}
