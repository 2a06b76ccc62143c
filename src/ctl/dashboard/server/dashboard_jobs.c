#include "ctl/dashboard/server/dashboard_jobs.h"

#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/dashboard/server/dashboard_kind.h"
#include "ctl/jobs/ctl_failure.h"
#include "ctl/jobs/ctl_groups.h"
#include "ctl/jobs/ctl_history.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_record.h"
#include "ctl/jobs/jobs_change.h"

#define JOBS_SHOWN 25
#define FAILURES_MAX 1000 /* of one request */
#define TIMES_MAX 20000   /* limits the jobs that one request counts by time */
#define PREVIEW_BYTES 200
#define BODY_BYTES 65536 /* more makes a browser slow; 'coolbeans show' has it all */

/* ---- kinds of failures ---- */

static uint32_t condition_of_kinds(const struct dashboard_args *a)
{
    return a->condition == CB_CONDITION_RETRYING ? a->condition : CB_CONDITION_FAILED;
}

static bool has_kind(const void *data, const struct wire_job_row *job)
{
    const struct dashboard_args *a = data;
    struct dashboard_kind f;
    dashboard_kind_read(&f, a->tube, job);
    return job->condition == condition_of_kinds(a) &&
           (f.by_error == a->kind || f.by_group == a->kind);
}

struct ctl_selection dashboard_selection(const struct dashboard_args *a)
{
    struct ctl_selection s = {.tube = a->tube,
                              .state = a->state,
                              .condition = a->condition,
                              .filter = {.grep = {a->grep},
                                         .group = a->group,
                                         .schedule = a->schedule,
                                         .failed = a->period,
                                         .has_time = ctl_period_is_set(a->period),
                                         .accepts = a->kind != 0 ? has_kind : NULL,
                                         .data = a}};
    if (a->is_search) {
        (void)ctl_filter_parse_field(&s.filter.or_field, a->grep); /* most texts are no field */
    }
    return s;
}

/* ---- lists ---- */

/* Sets "text" to the start of the body, as a terminal would show it. */
static json_t *with_preview(json_t *job, struct cb_span body, uint64_t size)
{
    struct cb_buf text = CB_BUF_NULL;
    ctl_text_preview(&text, cb_span(body.ptr, cb_min(body.len, PREVIEW_BYTES)), size, SIZE_MAX);
    ctl_json_set(job, "text", ctl_json_take_text(&text));
    return job;
}

/* `failure` is null for a job that is ready or running again, however often it has failed. */
static json_t *job_json(const struct wire_job_row *job, size_t body_bytes)
{
    json_t *object = ctl_json_job_start(job, body_bytes);
    ctl_json_set(object, "cause",
                 json_pack("s?", job->reserves > 0 ? ctl_failure_of(job).cause : NULL));
    return object;
}

struct listing {
    const struct dashboard_args *args;
    json_t *jobs;
};

static void add_job(void *data, const struct wire_job_row *job)
{
    const struct listing *l = data;
    json_t *row = with_preview(job_json(job, PREVIEW_BYTES), job->body, job->size);
    ctl_json_set_number(row, "now_ms", l->args->overview->queue->page_ms);
    if (ctl_period_is_set(l->args->period)) {
        ctl_json_set_number(row, "failed_ms",
                            cb_excess(l->args->overview->queue->page_ms, job->cause_ago_ms));
    }
    json_array_append_new(l->jobs, row);
}

static void add_failure(void *data, const struct wire_job_row *job)
{
    const struct listing *l = data;
    struct dashboard_kind f;
    dashboard_kind_read(&f, l->args->tube, job);
    /* This estimate can change between two requests, so it is no part of a kind. */
    bool may_lack_error =
        ctl_history_may_lack_error(ctl_queue_history(l->args->overview->queue), job);
    struct cb_span line = ctl_text_whole_characters(
        cb_span(f.line.ptr, cb_min(f.line.len, PREVIEW_BYTES)), f.line.len);
    json_array_append_new(
        l->jobs,
        json_pack("{s:I,s:I,s:o,s:s,s:o,s:s?,s:o,s:b,s:b,s:o}", "by_error", (json_int_t)f.by_error,
                  "by_group", (json_int_t)f.by_group, "tube", ctl_json_any_text(job->tube), "type",
                  f.type.name, "error", ctl_json_any_text(line), "cause", ctl_failure_of(job).cause,
                  "group", ctl_json_any_text(job->group), "can_redrive",
                  jobs_can_change(CB_OP_REDRIVE, job), "may_lack_error", may_lack_error, "owner",
                  ctl_json_any_text(ctl_failure_owner(job, l->args->tube))));
}

static json_t *list_jobs(struct ctl_queue *q,
                         const struct dashboard_args *a,
                         size_t body_bytes,
                         uint64_t limit,
                         ctl_job_fn add)
{
    struct listing l = {a, json_array()};
    const struct ctl_selection s = dashboard_selection(a);
    struct wire_job_query query = ctl_selection_query(&s);
    query.from = a->from;
    query.order = a->order;
    query.body_bytes = (uint32_t)body_bytes;
    q->undated = 0;
    bool ok = ctl_queue_grep(q, &query, &s.filter, limit, add, &l);
    json_t *answer =
        ok ? json_pack("{s:O,s:I}", "jobs", l.jobs, "next", (json_int_t)query.from) : NULL;
    if (ok && q->undated > 0) {
        ctl_json_set_number(answer, "skipped_unknown_time", q->undated);
    }
    json_decref(l.jobs);
    return answer;
}

json_t *dashboard_get_jobs(struct ctl_queue *q, const struct dashboard_args *a)
{
    size_t body_bytes =
        a->condition != 0 || a->grep != NULL
            ? CTL_BODY_FAILURE_BYTES
            : ctl_failure_body_bytes(ctl_tubes_find(&a->overview->tubes, cb_span_str(a->tube)));
    return list_jobs(q, a, body_bytes, JOBS_SHOWN, add_job);
}

json_t *dashboard_get_failures(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct dashboard_args failed = *a;
    failed.order = WIRE_ORDER_NEWEST;
    failed.condition = condition_of_kinds(a);
    return list_jobs(q, &failed, CTL_BODY_FAILURE_BYTES, FAILURES_MAX, add_failure);
}

struct failure_times {
    struct ctl_queue *queue;
    json_t *seconds;
};

static void add_failure_time(void *data, const struct wire_job_row *job)
{
    const struct failure_times *t = data;
    if (job->cause_ago_ms == 0) {
        t->queue->undated++;
        return;
    }
    char key[24];
    (void)snprintf(key, sizeof(key), "%" PRIu64,
                   cb_excess(t->queue->page_ms, job->cause_ago_ms) / 1000);
    ctl_json_set(t->seconds, key,
                 json_integer(json_integer_value(json_object_get(t->seconds, key)) + 1));
}

json_t *dashboard_get_failure_times(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct failure_times t = {q, json_object()};
    struct ctl_selection s = dashboard_selection(a);
    s.condition = condition_of_kinds(a);
    struct wire_job_query query = ctl_selection_query(&s);
    query.from = a->from;
    query.order = WIRE_ORDER_NEWEST;
    q->undated = 0;
    json_t *answer = NULL;
    if (ctl_queue_grep(q, &query, &s.filter, TIMES_MAX, add_failure_time, &t)) {
        answer = json_pack("{s:O,s:I,s:I}", "seconds", t.seconds, "next", (json_int_t)query.from,
                           "skipped_unknown_time", (json_int_t)q->undated);
    }
    json_decref(t.seconds);
    return answer;
}

static void add_unfinished(void *data, const struct wire_job_row *job)
{
    const struct listing *l = data;
    if (job->condition == CB_CONDITION_NONE) {
        json_t *row = with_preview(ctl_json_job_start(job, PREVIEW_BYTES), job->body, job->size);
        ctl_json_set(row, "tube",
                     job->tube.len > 0 ? ctl_json_any_text(job->tube) : json_string(l->args->tube));
        json_array_append_new(l->jobs, row);
    }
}

json_t *dashboard_get_unfinished(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct listing l = {a, json_array()};
    const struct ctl_selection s = dashboard_selection(a);
    struct wire_job_query query = ctl_selection_query(&s);
    query.all_tubes = a->tube[0] == '\0';
    query.from = a->from;
    query.body_bytes = CTL_BODY_FAILURE_BYTES;
    json_t *answer = NULL;
    if (ctl_queue_grep(q, &query, &s.filter, JOBS_SHOWN, add_unfinished, &l)) {
        /* A client may continue for as long as `next_tube` is not empty. */
        const char *next_tube = query.all_tubes ? "*" : a->tube;
        answer = json_pack("{s:O,s:s,s:I}", "jobs", l.jobs, "next_tube",
                           query.from != 0 ? next_tube : "", "next", (json_int_t)query.from);
    }
    json_decref(l.jobs);
    return answer;
}

static void add_record(void *jobs, const struct wire_record *r)
{
    json_array_append_new(jobs, with_preview(ctl_record_json(r, 0), r->body, r->size));
}

json_t *dashboard_get_finished(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_history *h = ctl_queue_history(q);
    const struct ctl_coverage *coverage = ctl_history_coverage(h);
    const struct ctl_filter filter = dashboard_selection(a).filter;
    struct ctl_history_listing l = {
        .query = {.from = a->from, .since_ms = a->period.since_ms, .until_ms = a->period.until_ms},
        .filter = &filter,
        .limit = JOBS_SHOWN,
        .until_ns = q->list_until_ns};
    json_t *jobs = json_array();
    (void)snprintf(l.query.tube, sizeof(l.query.tube), "%s", a->tube);
    json_t *answer = NULL;
    if (ctl_history_list(h, &l, add_record, jobs, q->error)) {
        answer = json_pack("{s:O,s:I,s:I}", "jobs", jobs, "next", (json_int_t)l.query.from,
                           "kept_ms", (json_int_t)coverage->kept_ms);
        ctl_record_json_coverage(answer, coverage);
    }
    json_decref(jobs);
    return answer;
}

/* ---- one job ---- */

static json_t *with_body(json_t *job, struct cb_span body, uint64_t size)
{
    struct cb_buf text = CB_BUF_NULL;
    ctl_text_escape_lines(&text, ctl_text_whole_characters(body, size));
    ctl_json_set(job, "text", ctl_json_take_text(&text));
    return job;
}

/* JavaScript's numbers have 53 bits. */
uint64_t dashboard_job_fingerprint(const struct wire_job_row *job)
{
    return (cb_hash_seeded(job->body.ptr, job->body.len, job->revision) >> 12) + 1;
}

static json_t *existing_json(struct ctl_queue *q, struct ctl_job *job, const struct wire_record *r)
{
    uint64_t fingerprint = dashboard_job_fingerprint(&job->row);
    job->row.body.len = cb_min(job->row.size, BODY_BYTES);
    json_t *answer = with_body(job_json(&job->row, BODY_BYTES), job->row.body, job->row.size);
    ctl_json_set(answer, "tube", json_string(job->tube));
    struct cb_buf waits = CB_BUF_NULL;
    ctl_queue_explain(q, job, &waits);
    ctl_json_set(answer, "wait_reason", ctl_json_take_text(&waits));
    ctl_json_set(answer, "fingerprint", json_integer((json_int_t)fingerprint));
    if (job->group.name.len > 0) {
        ctl_json_set(answer, "group_status", ctl_group_json(&job->group));
    }
    ctl_json_set(answer, "can_redrive", json_boolean(jobs_can_change(CB_OP_REDRIVE, &job->row)));
    if (r != NULL) {
        ctl_record_json_steps(answer, r);
    }
    return answer;
}

json_t *dashboard_get_job(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_history *h = ctl_queue_history(q);
    struct ctl_job job;
    bool exists = jobs_read(q, a->id, true, &job);
    uint64_t now_ms = cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_MS;
    if (exists ? !ctl_queue_holder(q, &job) : !q->is_missing) {
        return NULL;
    }
    const struct wire_record *r = ctl_history_find(h, a->id, !exists);
    if (!exists && (r == NULL || r->position == 0)) {
        ctl_record_explain_absence(q->error, a->id, ctl_history_coverage(h));
        return NULL;
    }
    cb_buf_clear(q->error);
    json_t *answer = exists ? existing_json(q, &job, r)
                            : with_body(ctl_record_json(r, BODY_BYTES), r->body, r->size);
    ctl_json_set_number(answer, "now_ms", now_ms);
    if (r != NULL) {
        ctl_json_set(answer, "may_lack_steps",
                     json_boolean(r->put_ms < ctl_history_coverage(h)->since_ms));
    }
    return answer;
}
