#include "ctl/cmd/dashboard/dashboard_api.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/base/cb_tube_name.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/jobs/ctl_body.h"
#include "ctl/jobs/ctl_clear.h"
#include "ctl/jobs/ctl_failure.h"
#include "ctl/jobs/ctl_groups.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_redrive.h"
#include "ctl/jobs/ctl_schedules.h"
#include "ctl/pki/files.h"

/* Limits one request of a search that the page continues, so that other pages get their turn. */
#define SEARCH_NS (200 * CB_NS_PER_MS)
#define JOBS_SHOWN 25
#define SCHEDULES_SHOWN 25
#define WORKERS_SHOWN 200
#define PREVIEW_BYTES 200
#define BODY_BYTES 65536 /* more makes a browser slow; 'coolbeans show' has it all */

/* The arguments of any request. */
struct args {
    const struct dashboard_call *call;
    struct dashboard_overview *overview;
    bool wants_history, allows_partial;
    const char *tube, *filter;
    const char *grep; /* NULL: all jobs */
    uint32_t state, condition, order, sort, seconds;
    uint64_t id, from, list, below_id, kicks;
};

/* The jobs that were counted last. Only these can be cleared or redriven, and only by the page that
 * got this number with their count. */
static struct {
    uint64_t number;
    bool has_grep;
    struct path description; /* for the log */
    struct ctl_clear clear;
    struct ctl_redrive redrive;
} counted;

/* ---- reading ---- */

static json_t *get_overview(struct ctl_queue *q, const struct args *a)
{
    const struct dashboard_overview_query query = {a->tube, a->filter, (enum ctl_tube_order)a->sort,
                                                   a->wants_history};
    json_t *answer = dashboard_overview_json(a->overview, &query);
    (void)q;
    if (answer != NULL) {
        ctl_json_set(answer, "user",
                     json_pack("{s:s,s:b,s:b}", "name", a->call->user, "is_admin",
                               a->call->is_admin, "has_session", a->call->has_session));
    }
    return answer;
}

static json_t *get_policy(struct ctl_queue *q, const struct args *a)
{
    struct ctl_policies policies = {0};
    json_t *answer = NULL;
    if (ctl_policies_read(q->leader, &policies)) {
        answer = json_object();
        ctl_json_set(answer, "policy", ctl_json_tube_policy(&policies.set, cb_span_str(a->tube)));
        ctl_json_set(answer, "counts", ctl_json_tube_counts(&policies, cb_span_str(a->tube)));
    }
    ctl_policies_fini(&policies);
    return answer;
}

static json_t *get_groups(struct ctl_queue *q, const struct args *a)
{
    struct ctl_tubes one = {0};
    json_t *answer = ctl_queue_tubes(q, a->tube, &one) ? ctl_groups_json(&one.pages[0]) : NULL;
    ctl_tubes_fini(&one);
    return answer;
}

/* Lists those whose names begin with the filter, without their bodies. */
static json_t *get_schedules(struct ctl_queue *q, const struct args *a)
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
                json_array_append_new(list, ctl_schedule_json_with_progress(&all.rows[i], &zones));
            }
        }
        answer = json_pack("{s:o,s:I}", "schedules", list, "total", (json_int_t)all.total);
    }
    zone_files_fini(&zones);
    ctl_schedules_fini(&all);
    return answer;
}

static json_t *get_workers(struct ctl_queue *q, const struct args *a)
{
    return ctl_json_workers(q, a->tube, WORKERS_SHOWN);
}

/* With "text": the body as the terminal would show it. Frees `text`. */
static json_t *job_with_text(const struct wire_job_row *job, size_t body_bytes, struct cb_buf *text)
{
    json_t *object = ctl_json_job_start(job, body_bytes);
    ctl_json_set(object, "text", ctl_json_text(cb_buf_span(text)));
    cb_buf_fini(text);
    return object;
}

static void add_job(void *jobs, const struct wire_job_row *job)
{
    struct cb_buf text = CB_BUF_NULL;
    ctl_text_preview(&text, cb_span(job->body.ptr, cb_min(job->body.len, PREVIEW_BYTES)), job->size,
                     SIZE_MAX);
    json_array_append_new(jobs, job_with_text(job, PREVIEW_BYTES, &text));
}

static json_t *get_jobs(struct ctl_queue *q, const struct args *a)
{
    struct wire_job_query query = ctl_queue_query(a->tube);
    query.state = a->state;
    query.order = a->order;
    query.from = a->from;
    query.condition = a->condition;
    query.body_bytes =
        a->condition != 0 || a->grep != NULL
            ? CTL_BODY_FAILURE_BYTES
            : ctl_failure_body_bytes(ctl_tubes_find(&a->overview->tubes, cb_span_str(a->tube)));
    json_t *jobs = json_array();
    q->grep_until_ns = a->allows_partial ? cb_clock_monotonic_ns(cb_clock_system()) + SEARCH_NS : 0;
    bool ok =
        ctl_queue_grep(q, &query, &(struct ctl_filter){.grep = a->grep}, JOBS_SHOWN, add_job, jobs);
    q->grep_until_ns = 0;
    if (!ok) {
        json_decref(jobs);
        return NULL;
    }
    return json_pack("{s:o,s:I}", "jobs", jobs, "next", (json_int_t)query.from);
}

static json_t *get_job(struct ctl_queue *q, const struct args *a)
{
    struct ctl_job job;
    struct cb_buf text = CB_BUF_NULL;
    if (!ctl_queue_job(q, a->id, &job) || !ctl_queue_holder(q, &job)) {
        return NULL;
    }
    job.row.body.len = job.row.size < BODY_BYTES ? job.row.size : BODY_BYTES;
    ctl_text_escape_lines(&text, ctl_text_whole_characters(job.row.body, job.row.size));
    json_t *answer = job_with_text(&job.row, BODY_BYTES, &text);
    ctl_json_set(answer, "tube", json_string(job.tube));
    if (job.row.group.len > 0) {
        ctl_json_set(answer, "group_status", ctl_group_json(&job.group));
    }
    ctl_json_set(answer, "can_redrive", json_boolean(ctl_redrive_applies(&job.row)));
    return answer;
}

static void forget_counted(void)
{
    /* A page can outlive a restart, so a counter could confirm another page's selection. The
     * number fits in a double. */
    counted.number = cb_random() >> 12 | 1;
    ctl_clear_fini(&counted.clear);
    ctl_redrive_fini(&counted.redrive);
}

static json_t *count_reply(const struct args *a, uint64_t count)
{
    counted.description = files_path("tube=%s state=%s jobs=%" PRIu64 " grep=%s", a->tube,
                                     a->state != 0 ? ctl_text_state(a->state) : "any", count,
                                     cb_log_quote(a->grep != NULL ? a->grep : "").text);
    return json_pack("{s:I,s:I}", "count", (json_int_t)count, "list", (json_int_t)counted.number);
}

static json_t *get_clear_count(struct ctl_queue *q, const struct args *a)
{
    forget_counted();
    if (!ctl_clear_list(&counted.clear, q, a->tube, a->state,
                        &(struct ctl_filter){.grep = a->grep})) {
        forget_counted();
        return NULL;
    }
    counted.has_grep = a->grep != NULL;
    json_t *answer = count_reply(a, counted.clear.count);
    ctl_json_set_number(answer, "below_id", counted.clear.below_id);
    ctl_json_set_number(answer, "dead_letters", counted.clear.dead_letters);
    ctl_json_set_number(answer, "retrying", counted.clear.retrying);
    return answer;
}

static bool supports_redrive(struct ctl_queue *q)
{
    return ctl_admin_check_release(q->leader, q->targets, CB_OP_REDRIVE, "redriving jobs");
}

static json_t *get_redrive_count(struct ctl_queue *q, const struct args *a)
{
    forget_counted();
    if (!ctl_redrive_list(&counted.redrive, q, a->tube, NULL,
                          &(struct ctl_filter){.grep = a->grep}) ||
        !supports_redrive(q)) {
        forget_counted();
        return NULL;
    }
    json_t *answer = count_reply(a, counted.redrive.jobs.count);
    ctl_json_set_number(answer, "of_symfony", counted.redrive.of_symfony);
    return answer;
}

/* ---- changing ---- */

/* Reads the job, and fails unless it is as the page showed it. A redrive counts as a kick. Callers
 * written for earlier releases send only the id. */
static bool read_unchanged(struct ctl_queue *q, const struct args *a, struct ctl_job *job)
{
    if (!ctl_queue_job(q, a->id, job)) {
        return false;
    }
    if (a->state != 0 && (job->row.state != a->state || job->row.kicks != a->kicks ||
                          strcmp(job->tube, a->tube) != 0)) {
        cb_buf_printf(q->error,
                      "job %" PRIu64 " has changed meanwhile and is now %s in %s; nothing was done",
                      a->id, ctl_text_state(job->row.state), job->tube);
        return false;
    }
    return true;
}

static json_t *post_delete(struct ctl_queue *q, const struct args *a)
{
    struct ctl_job job;
    bool ok = a->state == 0 ? ctl_queue_delete(q, a->id)
                            : read_unchanged(q, a, &job) && ctl_clear_job(q, &job);
    return ok ? json_object() : NULL;
}

/* kick-job takes no condition, so the job can still change between the two commands. */
static json_t *post_kick(struct ctl_queue *q, const struct args *a)
{
    struct ctl_job job;
    return read_unchanged(q, a, &job) && ctl_queue_kick(q, a->id) ? json_object() : NULL;
}

static json_t *post_kick_buried(struct ctl_queue *q, const struct args *a)
{
    uint64_t n = UINT32_MAX;
    return ctl_queue_kick_tube(q, a->tube, WIRE_JOB_BURIED, &n) ? ctl_json_count("kicked", n)
                                                                : NULL;
}

static json_t *post_pause(struct ctl_queue *q, const struct args *a)
{
    const char *warning = NULL;
    return ctl_queue_pause(q, a->tube, a->seconds, &warning)
               ? json_pack("{s:s*}", "warning", warning)
               : NULL;
}

static json_t *post_redrive_job(struct ctl_queue *q, const struct args *a)
{
    struct ctl_job job;
    return supports_redrive(q) && read_unchanged(q, a, &job) && ctl_redrive_job(q, &job)
               ? json_object()
               : NULL;
}

static bool is_counted(struct ctl_queue *q, const struct args *a)
{
    if (a->list != counted.number) {
        cb_buf_append_str(q->error, "another page has counted jobs meanwhile; start again");
    }
    return a->list == counted.number;
}

/* The page requests each batch, so it can show progress, and stop. */
static json_t *batch_reply(uint64_t done, uint64_t next_id)
{
    return json_pack("{s:I,s:b}", "done", (json_int_t)done, "has_more", next_id != 0);
}

static json_t *post_clear(struct ctl_queue *q, const struct args *a)
{
    struct ctl_clear *c = &counted.clear;
    /* Callers written for 0.2.0 name the selection instead of its number. */
    bool is_named = a->list == 0 && !a->overview->is_shared && !counted.has_grep &&
                    strcmp(a->tube, c->tube) == 0 && a->state == c->state &&
                    a->below_id == c->below_id;
    uint64_t before = c->deleted;
    if (!(is_named || is_counted(q, a)) || !ctl_clear_batch(c, q)) {
        return NULL;
    }
    json_t *answer = batch_reply(c->deleted, ctl_clear_next(c));
    ctl_json_set_number(answer, "deleted", c->deleted - before);
    ctl_json_set_number(answer, "next", ctl_clear_next(c));
    return answer;
}

static json_t *post_redrive(struct ctl_queue *q, const struct args *a)
{
    struct ctl_redrive *r = &counted.redrive;
    return is_counted(q, a) && ctl_redrive_batch(r, q, NULL, CTL_BATCH_MAX)
               ? batch_reply(r->jobs.done, ctl_batch_next(&r->jobs))
               : NULL;
}

/* ---- requests ---- */

static const struct route {
    const char *method, *name;
    json_t *(*answer)(struct ctl_queue *q, const struct args *a); /* NULL: see q->error */
    bool needs_tube, needs_proxy;
} routes[] = {
    {"GET", "overview", get_overview, false, false},
    {"GET", "jobs", get_jobs, true, false},
    {"GET", "job", get_job, false, true},
    {"GET", "policy", get_policy, true, false},
    {"GET", "groups", get_groups, true, false},
    {"GET", "schedules", get_schedules, false, false},
    {"GET", "workers", get_workers, true, false},
    {"GET", "count", get_clear_count, true, false},
    {"GET", "redrive-count", get_redrive_count, true, false},
    {"POST", "delete", post_delete, false, true},
    {"POST", "kick", post_kick, false, true},
    {"POST", "kick-buried", post_kick_buried, true, true},
    {"POST", "pause", post_pause, true, true},
    {"POST", "clear", post_clear, false, true},
    {"POST", "redrive", post_redrive, false, false},
    {"POST", "redrive-job", post_redrive_job, false, true},
};

static const struct route *find_route(const struct dashboard_call *call)
{
    const char *method = http_request_method(call->request);
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        if (strcmp(method, routes[i].method) == 0 && strcmp(call->name, routes[i].name) == 0) {
            return &routes[i];
        }
    }
    return NULL;
}

static const char *arg(const struct http_request *r, const char *name, const char *otherwise)
{
    const char *value = http_request_query(r, name);
    return value != NULL ? value : otherwise;
}

static bool read_args(const struct http_request *r, struct args *a, struct cb_buf *error)
{
    static const char *const conditions[] = {"any", "failed", "retrying", NULL};
    a->wants_history = http_request_query(r, "history") != NULL;
    a->allows_partial = http_request_query(r, "partial") != NULL;
    a->tube = arg(r, "tube", "");
    a->filter = arg(r, "filter", "");
    a->grep = arg(r, "grep", "")[0] != '\0' ? arg(r, "grep", "") : NULL;
    return ctl_text_read_state(arg(r, "state", "any"), &a->state, error) &&
           ctl_text_read_word(arg(r, "condition", "any"), conditions, &a->condition, error) &&
           ctl_text_read_order(arg(r, "order", "oldest"), &a->order, error) &&
           ctl_text_read_word(arg(r, "sort", "name"), ctl_tube_orders, &a->sort, error) &&
           ctl_text_read_seconds(arg(r, "time", "0"), &a->seconds, error) &&
           ctl_text_read_number(arg(r, "id", "0"), "a job's id", &a->id, error) &&
           ctl_text_read_number(arg(r, "from", "0"), "a number", &a->from, error) &&
           ctl_text_read_number(arg(r, "below_id", "0"), "a job's id", &a->below_id, error) &&
           ctl_text_read_number(arg(r, "kicks", "0"), "a number", &a->kicks, error) &&
           ctl_text_read_number(arg(r, "list", "0"), "a number", &a->list, error);
}

static bool spans_tubes(const struct route *route, const struct args *a)
{
    return a->tube[0] == '\0' && (route->answer == get_workers ||
                                  (route->answer == get_jobs && a->condition != CB_CONDITION_NONE));
}

static bool is_action(const struct route *route)
{
    return strcmp(route->method, "GET") != 0;
}

/* Counting replaces the list that an admin is about to confirm. */
bool dashboard_api_needs_admin(const struct dashboard_call *call)
{
    const struct route *route = find_route(call);
    return route != NULL && (is_action(route) || route->answer == get_clear_count ||
                             route->answer == get_redrive_count);
}

static struct path describe_target(const struct route *route, const struct args *a)
{
    if (route->answer == post_clear || route->answer == post_redrive) {
        return a->list == counted.number ? counted.description : files_path("jobs=0");
    }
    if (route->answer == post_pause) {
        return files_path("tube=%s seconds=%" PRIu32, a->tube, a->seconds);
    }
    return route->needs_tube ? files_path("tube=%s", a->tube) : files_path("job=%" PRIu64, a->id);
}

static json_t *run_route(struct ctl_queue *q, const struct route *route, const struct args *a)
{
    bool is_connected = !route->needs_proxy || ctl_proxy_connect(&q->proxy, q->targets);
    json_t *answer = is_connected ? route->answer(q, a) : NULL;
    /* An open connection would keep the tube that it uses alive, and not outlast its proxy. */
    beanstalk_close(&q->proxy);
    return answer;
}

/* The line is written first, so that not even a crash leaves an action without one. */
static json_t *run_logged(struct ctl_queue *q, const struct route *route, const struct args *a)
{
    const struct cb_log_value user = cb_log_quote(a->call->user);
    if (!cb_log_always(CB_LOG_INFO, "dashboard.action", "user=%s action=%s %s", user.text,
                       route->name, describe_target(route, a).text)) {
        cb_buf_append_str(q->error, "the dashboard cannot write its log, so nothing was changed");
        return NULL;
    }
    json_t *answer = run_route(q, route, a);
    a->overview->valid_until_ns = 0;
    if (answer == NULL) {
        (void)cb_log_always(CB_LOG_WARN, "dashboard.action_failed",
                            "user=%s action=%s err=\"%.*s\"", user.text, route->name,
                            CTL_TEXT(cb_buf_span(q->error)));
    }
    return answer;
}

/* Returns the status, and writes the body. */
static unsigned answer_call(struct args *a, struct cb_buf *body)
{
    const struct route *route = find_route(a->call);
    struct ctl_queue *q = a->overview->queue;
    if (route == NULL) {
        cb_buf_append_str(body, "there is no such page, or not for this method");
        return 404;
    }
    if (dashboard_api_needs_admin(a->call) && !a->call->is_admin) {
        cb_log(CB_LOG_WARN, "dashboard.denied", "user=%s action=%s",
               cb_log_quote(a->call->user).text, route->name);
        cb_buf_append_str(body, "you have read-only access");
        return 403;
    }
    if (!read_args(a->call->request, a, body) ||
        (route->needs_tube && !spans_tubes(route, a) && !ctl_text_check_tube(a->tube, body))) {
        return 400;
    }
    bool is_logged = a->overview->is_shared && is_action(route);
    json_t *answer = is_logged ? run_logged(q, route, a) : run_route(q, route, a);
    if (answer == NULL) {
        *body = cb_buf_take(q->error);
        return 502;
    }
    cli_json_append(body, answer);
    return 200;
}

void dashboard_api_answer(struct dashboard_overview *overview, struct dashboard_call *call)
{
    struct args a = {.call = call, .overview = overview};
    call->reply.status = answer_call(&a, &call->reply.body);
    call->reply.content_type = call->reply.status == 200 ? "application/json" : NULL;
}
