#include "ctl/dashboard/server/dashboard_api.h"

#include <inttypes.h>

#include "common/base/cb_extras.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_step.h"
#include "common/base/cb_tube_name.h"
#include "common/sys/cb_clock.h"
#include "common/sys/cb_log.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/dashboard/monitor/dashboard_probe.h"
#include "ctl/dashboard/server/dashboard_jobs.h"
#include "ctl/dashboard/server/dashboard_schedules.h"
#include "ctl/dashboard/server/dashboard_selections.h"
#include "ctl/jobs/ctl_action.h"
#include "ctl/jobs/ctl_groups.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_usage.h"
#include "ctl/pki/files.h"

/* Limits each step of a search or a count, so that other pages get their turn. */
#define SEARCH_NS (200 * CB_NS_PER_MS)
#define NAMESPACES_SHOWN 25
#define WORKERS_SHOWN 200
#define WORKERS_READ 20000 /* limits the work of each refresh */

/* ---- reading ---- */

static json_t *get_overview(struct ctl_queue *q, const struct dashboard_args *a)
{
    const struct dashboard_overview_query query = {a->tube, a->filter, (enum ctl_tube_order)a->sort,
                                                   a->from, a->wants_history};
    json_t *answer = dashboard_overview_json(a->overview, &query);
    if (answer != NULL) {
        ctl_json_set(answer, "namespace", json_pack("s?", q->targets->ns));
        ctl_json_set(answer, "user",
                     json_pack("{s:s,s:b,s:b}", "name", a->call->user, "is_admin",
                               a->call->is_admin, "has_session", a->call->has_session));
    }
    return answer;
}

/* Explains an overview that has just failed. */
static json_t *get_outage(CB_UNUSED struct ctl_queue *q, const struct dashboard_args *a)
{
    return json_pack("{s:O?}", "outage", a->overview->outage);
}

/* It needs no cluster, so it also works during an outage. */
static json_t *get_events(CB_UNUSED struct ctl_queue *q, const struct dashboard_args *a)
{
    if (!a->overview->is_shared) {
        return json_pack("{s:n,s:[]}", "since_ms", "events");
    }
    int64_t offset_ms = dashboard_wall_offset_ms();
    json_t *answer = dashboard_events_json(&a->overview->events, a->tube, offset_ms);
    ctl_json_set(answer, "now_ms", json_integer(dashboard_now_ms() + offset_ms));
    return answer;
}

static json_t *get_policy(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_policies policies = {0};
    json_t *answer = NULL;
    if (ctl_policies_read(q->leader, &policies)) {
        answer = json_object();
        ctl_json_set(answer, "policy", ctl_json_tube_policy(&policies, cb_span_str(a->tube)));
        ctl_json_set(answer, "counts", ctl_json_tube_counts(&policies, cb_span_str(a->tube)));
    }
    ctl_policies_fini(&policies);
    return answer;
}

static json_t *get_move_caveats(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_policies policies = {0};
    struct cb_buf text = CB_BUF_NULL;
    struct pause_escape escape = {0};
    struct ctl_job job = {0};
    bool ok = ctl_policies_read(q->leader, &policies);
    if (ok && a->to != NULL) {
        ok = (a->id == 0 || (jobs_read(q, a->id, false, &job) && ctl_queue_holder(q, &job))) &&
             pause_escape_add(&escape, q, cb_span_str(a->tube), job.row.group, a->to);
    }
    if (ok && a->to != NULL) {
        pause_escape_print(&text, &escape, "", a->to);
        jobs_move_compare_tubes(&text, &policies, a->tube, a->to);
    }
    pause_escape_fini(&escape);
    ctl_policies_fini(&policies);
    return ok ? json_pack("{s:o}", "caveats", ctl_json_take_text(&text)) : NULL;
}

static json_t *get_groups(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_tubes one = {0};
    json_t *answer = ctl_queue_tubes(q, a->tube, &one) ? ctl_groups_json(&one.pages[0]) : NULL;
    ctl_tubes_fini(&one);
    return answer;
}

static json_t *get_workers(struct ctl_queue *q, const struct dashboard_args *a)
{
    return ctl_json_workers(q, a->tube, WORKERS_READ, WORKERS_SHOWN);
}

static json_t *get_namespaces(struct ctl_queue *q, const struct dashboard_args *a)
{
    return ctl_usage_json(q->leader, q->targets->ns, a->wants_all ? UINT32_MAX : NAMESPACES_SHOWN);
}

/* ---- changing ---- */

/* Reads the job, and fails unless it is as the page showed it. A redrive counts as a kick. The
 * fingerprint is optional. */
static bool read_unchanged(struct ctl_queue *q, const struct dashboard_args *a, struct ctl_job *job)
{
    bool is_exact = a->fingerprint != 0;
    if (!jobs_read(q, a->id, is_exact, job) || (is_exact && !ctl_queue_holder(q, job))) {
        return false;
    }
    job->row.revision = is_exact ? job->row.revision : CB_REVISION_FINAL;
    return (job->row.state == a->state && job->row.kicks == a->kicks &&
            strcmp(job->tube, a->tube) == 0 &&
            (!is_exact || a->fingerprint == dashboard_job_fingerprint(&job->row))) ||
           CB_FAIL(q->error, "job %" PRIu64 " has changed and is now %s in %s; nothing was done",
                   a->id, ctl_text_state(job->row.state), job->tube);
}

static json_t *post_job(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_job job;
    const struct jobs_change c = {.source = JOBS_OPENED, .to = a->to, .move = a->move};
    bool ok = a->state == 0
                  ? jobs_change_id(q, a->op, a->id, 0, c) == JOBS_DONE
                  : read_unchanged(q, a, &job) && jobs_change_one(q, a->op, &job, c) == JOBS_DONE;
    return ok ? json_object() : NULL;
}

/* Buries a job, but only during the reservation that the page showed. */
static json_t *post_take(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct ctl_job job;
    const struct jobs_change c = {.source = JOBS_OPENED, .force = true};
    bool ok =
        read_unchanged(q, a, &job) && (a->state == CB_STATE_RESERVED ||
                                       CB_FAIL(q->error, "job %" PRIu64 " is not reserved", a->id));
    job.row.reserves = a->reserves;
    return ok && jobs_change_one(q, CB_OP_JOB_BURY, &job, c) == JOBS_DONE ? json_object() : NULL;
}

static json_t *post_kick_buried(struct ctl_queue *q, const struct dashboard_args *a)
{
    uint64_t n = UINT32_MAX;
    return ctl_action_kick_tube(q, a->tube, CB_STATE_BURIED, &n) ? ctl_json_count("kicked", n)
                                                                 : NULL;
}

static json_t *post_pause(struct ctl_queue *q, const struct dashboard_args *a)
{
    const char *warning = NULL;
    return jobs_pause(q, a->tube, a->seconds, &warning) ? json_pack("{s:s*}", "warning", warning)
                                                        : NULL;
}

static json_t *post_pause_group(struct ctl_queue *q, const struct dashboard_args *a)
{
    struct jobs_warnings warnings = {0};
    if (!jobs_pause_group(q, a->tube, a->group, a->seconds, &warnings) ||
        (a->seconds == 0 && !jobs_check_groups_resumed(q, a->tube))) {
        return NULL;
    }
    json_t *list = json_array();
    for (unsigned i = 0; i < warnings.n; i++) {
        json_array_append_new(list, json_string(warnings.lines[i]));
    }
    return json_pack("{s:o}", "warnings", list);
}

/* ---- what the log says of an action ---- */

static const char *arg(const struct http_request *r, const char *name, const char *otherwise)
{
    const char *value = http_request_query(r, name);
    return value != NULL ? value : otherwise;
}

static struct path log_job(const struct dashboard_args *a)
{
    return files_path("job=%" PRIu64, a->id);
}

static struct path log_move(const struct dashboard_args *a)
{
    const struct http_request *r = a->call->request;
    return files_path(
        "job=%" PRIu64 " to=%s priority=%s at_ms=%s", a->id, cb_log_quote(arg(r, "to", "")).text,
        cb_log_quote(arg(r, "priority", "")).text, cb_log_quote(arg(r, "at_ms", "")).text);
}

static struct path log_list(const struct dashboard_args *a)
{
    return dashboard_selection_describe(a->list);
}

static struct path log_tube(const struct dashboard_args *a)
{
    return files_path("tube=%s", a->tube);
}

static struct path log_pause(const struct dashboard_args *a)
{
    return files_path("tube=%s seconds=%" PRIu32, a->tube, a->seconds);
}

static struct path log_group_pause(const struct dashboard_args *a)
{
    return files_path("tube=%s group=%s seconds=%" PRIu32, a->tube, cb_log_quote(a->group).text,
                      a->seconds);
}

static struct path log_schedule(const struct dashboard_args *a)
{
    return files_path("schedule=%s", a->schedule);
}

/* ---- requests ---- */

enum tube_rule {
    TUBE_UNCHECKED,
    TUBE_REQUIRED,
    TUBE_OPTIONAL,
    TUBE_OR_CONDITION, /* only failed and retrying jobs can be listed across tubes */
};

static const struct route {
    const char *method, *name;
    json_t *(*answer)(struct ctl_queue *q, const struct dashboard_args *a); /* NULL: see q->error */
    enum tube_rule tube;
    enum cb_op op;
    struct path (*log)(const struct dashboard_args *a); /* every action has it */
    bool is_count;
    bool spares_planned, needs_schedule, needs_group;
    bool takes_period;     /* also without a condition */
    bool takes_whole_tube; /* so it refuses a narrower selection */
} routes[] = {
    {"GET", "overview", get_overview, .tube = TUBE_UNCHECKED},
    {"GET", "outage", get_outage, .tube = TUBE_UNCHECKED},
    {"GET", "events", get_events, .tube = TUBE_UNCHECKED},
    {"GET", "jobs", dashboard_get_jobs, .tube = TUBE_OR_CONDITION},
    {"GET", "unfinished", dashboard_get_unfinished, .tube = TUBE_OPTIONAL},
    {"GET", "job", dashboard_get_job, .tube = TUBE_UNCHECKED},
    {"GET", "failures", dashboard_get_failures, TUBE_OPTIONAL, .takes_period = true},
    {"GET", "failure-times", dashboard_get_failure_times, TUBE_OPTIONAL, .takes_period = true},
    {"GET", "finished", dashboard_get_finished, TUBE_OPTIONAL, .takes_period = true},
    {"GET", "policy", get_policy, .tube = TUBE_REQUIRED},
    {"GET", "groups", get_groups, .tube = TUBE_REQUIRED},
    {"GET", "schedules", dashboard_get_schedules, .tube = TUBE_UNCHECKED},
    {"GET", "workers", get_workers, .tube = TUBE_OPTIONAL},
    {"GET", "namespaces", get_namespaces, .tube = TUBE_UNCHECKED},
    {"GET", "count", dashboard_get_count, TUBE_REQUIRED, CB_OP_JOB_DELETE, .is_count = true},
    {"GET", "redrive-count", dashboard_get_count, TUBE_REQUIRED, CB_OP_REDRIVE, .is_count = true},
    {"GET", "retry-count", dashboard_get_count, TUBE_OR_CONDITION, CB_OP_REDRIVE, .is_count = true,
     .spares_planned = true},
    {"GET", "bury-count", dashboard_get_count, TUBE_OR_CONDITION, CB_OP_JOB_BURY, .is_count = true,
     .spares_planned = true},
    {"GET", "move-caveats", get_move_caveats, TUBE_REQUIRED, .op = CB_OP_JOB_MOVE},
    {"POST", "retry", dashboard_post_batch, .op = CB_OP_REDRIVE, .log = log_list},
    {"POST", "bury", dashboard_post_batch, .op = CB_OP_JOB_BURY, .log = log_list},
    {"POST", "take", post_take, .log = log_job},
    {"POST", "delete", post_job, .op = CB_OP_JOB_DELETE, .log = log_job},
    {"POST", "kick", post_job, .op = CB_OP_JOB_KICK, .log = log_job},
    {"POST", "move", post_job, .op = CB_OP_JOB_MOVE, .log = log_move},
    {"POST", "kick-buried", post_kick_buried, TUBE_REQUIRED, .log = log_tube,
     .takes_whole_tube = true},
    {"POST", "pause", post_pause, TUBE_REQUIRED, .log = log_pause},
    {"POST", "pause-group", post_pause_group, TUBE_REQUIRED, .log = log_group_pause,
     .needs_group = true},
    {"POST", "clear", dashboard_post_batch, .op = CB_OP_JOB_DELETE, .log = log_list},
    {"POST", "redrive", dashboard_post_batch, .op = CB_OP_REDRIVE, .log = log_list},
    {"POST", "redrive-job", post_job, .op = CB_OP_REDRIVE, .log = log_job},
    {"POST", "run-schedule", dashboard_post_run_schedule, TUBE_REQUIRED, .log = log_schedule,
     .needs_schedule = true},
    {"POST", "pause-schedule", dashboard_post_pause_schedule, .log = log_schedule,
     .needs_schedule = true},
    {"POST", "resume-schedule", dashboard_post_resume_schedule, .log = log_schedule,
     .needs_schedule = true},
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

static const char *optional_arg(const struct http_request *r, const char *name)
{
    return arg(r, name, "")[0] != '\0' ? arg(r, name, "") : NULL;
}

static bool read_args(const struct http_request *r, struct dashboard_args *a, struct cb_buf *error)
{
    static const char *const conditions[] = {"any", "failed", "retrying", NULL};
    if (http_request_query_has_nul(r)) { /* a shorter search would select more jobs */
        return CB_FAIL(error, "the request has a NUL character; search for the text beside it");
    }
    if (optional_arg(r, "since") != NULL || optional_arg(r, "until") != NULL) {
        return CB_FAIL(error, "give the period as since_ms and until_ms, in Unix milliseconds");
    }
    a->wants_history = http_request_query(r, "history") != NULL;
    a->wants_all = http_request_query(r, "all") != NULL;
    a->contains = http_request_query(r, "contains");
    a->allows_partial = http_request_query(r, "partial") != NULL;
    a->tube = arg(r, "tube", "");
    a->filter = arg(r, "filter", "");
    a->is_search = optional_arg(r, "search") != NULL;
    if (a->is_search && optional_arg(r, "grep") != NULL) {
        return CB_FAIL(error, "give either search or grep");
    }
    a->grep = optional_arg(r, a->is_search ? "search" : "grep");
    a->group = optional_arg(r, "group");
    a->schedule = optional_arg(r, "schedule");
    return ctl_text_read_state(arg(r, "state", "any"), &a->state, error) &&
           ctl_text_read_word(arg(r, "condition", "any"), conditions, &a->condition, error) &&
           ctl_text_read_order(arg(r, "order", "oldest"), &a->order, error) &&
           ctl_text_read_word(arg(r, "sort", "name"), ctl_tube_orders, &a->sort, error) &&
           ctl_text_read_seconds(arg(r, "time", "0"), &a->seconds, error) &&
           ctl_text_read_number(arg(r, "id", "0"), "a job's id", &a->id, error) &&
           ctl_text_read_number(arg(r, "from", "0"), "a number", &a->from, error) &&
           ctl_text_read_number(arg(r, "kicks", "0"), "a number", &a->kicks, error) &&
           ctl_text_read_number(arg(r, "reserves", "0"), "a number", &a->reserves, error) &&
           ctl_text_read_number(arg(r, "fingerprint", "0"), "a number", &a->fingerprint, error) &&
           ctl_text_read_number(arg(r, "expected", "0"), "a number", &a->expected, error) &&
           ctl_text_read_number(arg(r, "since_ms", "0"), "a time", &a->period.since_ms, error) &&
           ctl_text_read_number(arg(r, "until_ms", "0"), "a time", &a->period.until_ms, error) &&
           ctl_text_read_number(arg(r, "kind", "0"), "a number", &a->kind, error) &&
           ctl_text_read_number(arg(r, "list", "0"), "a number", &a->list, error);
}

/* The tool's message has this host's zone, and advises a delay, which the route lacks. */
static bool check_due_time(uint64_t at_ms, struct cb_buf *error)
{
    return at_ms >= cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_MS ||
           CB_FAIL(error, "the due time is in the past");
}

static bool check_destination(const char *tube, struct cb_buf *error)
{
    const struct cb_span name = cb_span_str(tube);
    return ctl_text_check_tube(tube, error) &&
           (!cb_span_eq(cb_namespace_strip(cb_namespace_of(name), name),
                        cb_span_str(CB_ERRORS_TUBE)) ||
            CB_FAIL(error, "the tube %s is only for error texts", tube));
}

/* The page sends a Unix time, so the zones of the browser and this host need not agree. */
static bool read_move(const struct http_request *r, struct dashboard_args *a, struct cb_buf *error)
{
    const char *at = optional_arg(r, "at_ms"), *priority = optional_arg(r, "priority");
    uint64_t at_ms;
    a->to = optional_arg(r, "to");
    return (at == NULL ||
            (ctl_text_read_number(at, "a time", &at_ms, error) && check_due_time(at_ms, error) &&
             jobs_move_set_time(a->move, at_ms, error))) &&
           (priority == NULL || jobs_move_set_priority(a->move, priority, error)) &&
           (a->to == NULL || check_destination(a->to, error));
}

static bool
check_tube(const struct route *route, const struct dashboard_args *a, struct cb_buf *error)
{
    bool may_be_empty = route->tube == TUBE_OPTIONAL ||
                        (route->tube == TUBE_OR_CONDITION && a->condition != CB_CONDITION_NONE);
    return route->tube == TUBE_UNCHECKED || (may_be_empty && a->tube[0] == '\0') ||
           ctl_text_check_tube(a->tube, error);
}

static bool is_action(const struct route *route)
{
    return strcmp(route->method, "GET") != 0;
}

/* An action takes one job, one tube or a counted list, so it would ignore a narrower selection. */
static bool ignores_selection(const struct route *route, const struct dashboard_args *a)
{
    bool is_narrow = a->grep != NULL || a->group != NULL || a->schedule != NULL || a->kind != 0 ||
                     a->condition == CB_CONDITION_RETRYING;
    return (is_action(route) && ctl_period_is_set(a->period)) ||
           (route->takes_whole_tube && is_narrow);
}

/* Counting takes memory, and could displace the list that an admin is about to confirm. */
bool dashboard_api_needs_admin(const struct dashboard_call *call)
{
    const struct route *route = find_route(call);
    return route != NULL && (is_action(route) || route->is_count);
}

static json_t *
run_route(struct ctl_queue *q, const struct route *route, const struct dashboard_args *a)
{
    q->route = q->targets->route; /* the leader may have changed */
    bool may_stop = a->allows_partial && !is_action(route);
    q->list_until_ns = may_stop ? cb_clock_monotonic_ns(cb_clock_system()) + SEARCH_NS : 0;
    json_t *answer = route->answer(q, a);
    q->list_until_ns = 0;
    if (is_action(route)) {
        a->overview->schedules_valid_until_ns = 0;
    }
    /* An open connection would keep the tube that it uses alive, and not outlast its proxy. */
    beanstalk_close(&q->proxy);
    return answer;
}

/* The line is written first, so that not even a crash leaves an action without one. */
static json_t *
run_logged(struct ctl_queue *q, const struct route *route, const struct dashboard_args *a)
{
    const struct cb_log_value user = cb_log_quote(a->call->user);
    if (!cb_log_always(CB_LOG_INFO, "dashboard.action", "user=%s action=%s %s", user.text,
                       route->name, route->log(a).text)) {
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
static unsigned answer_call(struct dashboard_args *a, struct jobs_move *move, struct cb_buf *body)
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
    a->move = route->op == CB_OP_JOB_MOVE ? move : NULL;
    if (!read_args(a->call->request, a, body) ||
        (a->move != NULL && !read_move(a->call->request, a, body)) || !check_tube(route, a, body)) {
        return 400;
    }
    if (ignores_selection(route, a)) {
        cb_buf_printf(body,
                      "%s takes no such selection, so nothing was changed; pass the selection to "
                      "a count such as retry-count, and its list to the action",
                      route->name);
        return 400;
    }
    if (ctl_period_is_set(a->period) && a->condition == CB_CONDITION_NONE && !route->takes_period) {
        cb_buf_append_str(body, "since_ms and until_ms select by the time of the last failure; "
                                "add condition=failed or condition=retrying");
        return 400;
    }
    if (route->needs_group && a->group == NULL) {
        cb_buf_append_str(body, "the request has no group");
        return 400;
    }
    if (route->needs_schedule &&
        (a->schedule == NULL || !cb_tube_name_is_valid(cb_span_str(a->schedule)))) {
        cb_buf_append_str(body, "the request has no valid name of a schedule");
        return 400;
    }
    a->op = route->op;
    a->spares_planned = route->spares_planned;
    CB_ASSERT(is_action(route) == (route->log != NULL));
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
    struct dashboard_args a = {.call = call, .overview = overview};
    struct jobs_move move = {0};
    call->reply.status = answer_call(&a, &move, &call->reply.body);
    call->reply.content_type = call->reply.status == 200 ? "application/json" : NULL;
}
