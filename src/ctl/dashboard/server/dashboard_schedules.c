#include "ctl/dashboard/server/dashboard_schedules.h"

#include "common/base/cb_tube_name.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_schedules.h"

#define SCHEDULES_SHOWN 25

json_t *dashboard_get_schedules(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_schedules all = {0};
    struct zone_files zones = {0};
    size_t len = strlen(a->filter);
    const char *from = cb_tube_name_is_valid(cb_span_str(a->filter)) ? a->filter : "";
    json_t *answer = NULL;
    if (ctl_schedules_read(q->leader, from, SCHEDULES_SHOWN, &all)) {
        json_t *list = json_array();
        for (uint32_t i = 0; i < all.n; i++) {
            struct cb_schedule *s = &all.rows[i].definition;
            s->body = CB_SPAN_NULL;
            if (s->name.len >= len && memcmp(s->name.ptr, a->filter, len) == 0) {
                json_t *row = ctl_schedule_json_with_progress(&all.rows[i], &zones);
                ctl_json_set_number(row, "blocker", ctl_schedule_blocker(&all.rows[i]));
                json_array_append_new(list, row);
            }
        }
        answer = json_pack("{s:o,s:I}", "schedules", list, "total", (json_int_t)all.total);
    }
    zone_files_fini(&zones);
    ctl_schedules_fini(&all);
    return answer;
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
