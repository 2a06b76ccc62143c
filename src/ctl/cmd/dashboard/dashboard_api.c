#include "ctl/cmd/dashboard/dashboard_api.h"

#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/jobs/ctl_clear.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_redrive.h"

#define TUBES_SHOWN 50
#define JOBS_SHOWN 25
#define PREVIEW_BYTES 200
#define BODY_BYTES 65536 /* more makes a browser slow; 'coolbeans show' has it all */

/* The arguments of any request. */
struct args {
    const char *tube, *filter;
    const char *grep; /* NULL: all jobs */
    uint32_t state, order, sort, seconds;
    uint64_t id, from, list, below_id;
};

/* The jobs that were counted last. Only these can be cleared or redriven, and only by the page that
 * got this number with their count. */
static struct {
    uint64_t number;
    bool has_grep;
    struct ctl_clear clear;
    struct ctl_redrive redrive;
} counted;

/* ---- reading ---- */

static json_t *cluster_of(const struct wire_status *s)
{
    if (s == NULL || !s->serving) {
        return json_null();
    }
    json_t *members = json_array();
    for (uint32_t i = 0; i < s->n_members; i++) {
        const struct wire_member *m = &s->members[i];
        json_t *member = json_pack("{s:b}", "leads", m->id == s->id);
        ctl_json_set(member, "name", ctl_json_text(m->name));
        ctl_json_set(member, "role", ctl_json_text(m->role));
        ctl_json_set(member, "trouble", ctl_json_text(m->trouble));
        json_array_append_new(members, member);
    }
    return json_pack("{s:o,s:i,s:b,s:o}", "members", members, "survives", (int)s->survives,
                     "puts_refused", s->puts_refused, "problem", ctl_json_text(s->problem));
}

static json_t *get_overview(struct ctl_queue *q, const struct args *a)
{
    struct ctl_tubes tubes = {0};
    json_t *answer = NULL;
    if (ctl_queue_tubes(q, NULL, &tubes)) {
        const struct wire_tube_row total = ctl_tubes_total(&tubes);
        const struct wire_tube_row *chosen = ctl_tubes_find(&tubes, cb_span_str(a->tube));
        json_t *shown = json_array();
        answer = json_pack("{s:o,s:o}", "tubes", shown, "total", ctl_json_tube(&total));
        ctl_json_set(answer, "chosen", chosen != NULL ? ctl_json_tube(chosen) : json_null());
        ctl_json_set(answer, "cluster", cluster_of(ctl_leader_status(q->leader)));
        ctl_tubes_filter(&tubes, a->filter);
        ctl_tubes_sort(&tubes, (enum ctl_tube_order)a->sort);
        ctl_json_set_number(answer, "matches", tubes.n);
        for (size_t i = 0; i < tubes.n && i < TUBES_SHOWN; i++) {
            json_array_append_new(shown, ctl_json_tube(&tubes.rows[i]));
        }
    }
    ctl_tubes_fini(&tubes);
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

/* With "text": the body as the terminal would show it. Frees `text`. */
static json_t *job_with_text(const struct wire_job_row *job, struct cb_buf *text)
{
    json_t *object = ctl_json_job(job);
    ctl_json_set(object, "text", ctl_json_text(cb_buf_span(text)));
    cb_buf_fini(text);
    return object;
}

static void add_job(void *jobs, const struct wire_job_row *job)
{
    struct cb_buf text = CB_BUF_NULL;
    ctl_text_preview(&text, job->body, job->size, SIZE_MAX);
    json_array_append_new(jobs, job_with_text(job, &text));
}

static json_t *get_jobs(struct ctl_queue *q, const struct args *a)
{
    struct wire_job_query query = ctl_queue_query(a->tube);
    query.state = a->state;
    query.order = a->order;
    query.from = a->from;
    query.body_bytes = PREVIEW_BYTES;
    json_t *jobs = json_array();
    if (!ctl_queue_grep(q, &query, a->grep, JOBS_SHOWN, add_job, jobs)) {
        json_decref(jobs);
        return NULL;
    }
    return json_pack("{s:o,s:I}", "jobs", jobs, "next", (json_int_t)query.from);
}

static json_t *get_job(struct ctl_queue *q, const struct args *a)
{
    struct ctl_job job;
    struct cb_buf text = CB_BUF_NULL;
    if (!ctl_queue_job(q, a->id, &job) ||
        (job.row.state == WIRE_JOB_RESERVED && !ctl_queue_holder(q, &job))) {
        return NULL;
    }
    job.row.body.len = job.row.size < BODY_BYTES ? job.row.size : BODY_BYTES;
    ctl_text_escape_lines(&text, ctl_text_whole_characters(job.row.body, job.row.size));
    json_t *answer = job_with_text(&job.row, &text);
    ctl_json_set(answer, "can_redrive", json_boolean(ctl_redrive_applies(&job.row)));
    return answer;
}

static void forget_counted(void)
{
    counted.number++;
    ctl_clear_fini(&counted.clear);
    ctl_redrive_fini(&counted.redrive);
}

static json_t *count_reply(uint64_t count)
{
    return json_pack("{s:I,s:I}", "count", (json_int_t)count, "list", (json_int_t)counted.number);
}

static json_t *get_clear_count(struct ctl_queue *q, const struct args *a)
{
    forget_counted();
    if (!ctl_clear_list(&counted.clear, q, a->tube, a->state, a->grep)) {
        forget_counted();
        return NULL;
    }
    counted.has_grep = a->grep != NULL;
    json_t *answer = count_reply(counted.clear.count);
    ctl_json_set_number(answer, "below_id", counted.clear.below_id);
    return answer;
}

static bool supports_redrive(struct ctl_queue *q)
{
    return ctl_admin_check_release(q->leader, q->targets, CB_OP_REDRIVE, "redriving jobs");
}

static json_t *get_redrive_count(struct ctl_queue *q, const struct args *a)
{
    forget_counted();
    if (!ctl_redrive_list(&counted.redrive, q, a->tube, a->grep) || !supports_redrive(q)) {
        forget_counted();
        return NULL;
    }
    return count_reply(counted.redrive.count);
}

/* ---- changing ---- */

static json_t *post_delete(struct ctl_queue *q, const struct args *a)
{
    return ctl_queue_delete(q, a->id) ? json_object() : NULL;
}

static json_t *post_kick(struct ctl_queue *q, const struct args *a)
{
    return ctl_queue_kick(q, a->id) ? json_object() : NULL;
}

static json_t *post_kick_buried(struct ctl_queue *q, const struct args *a)
{
    uint64_t n = UINT32_MAX;
    return ctl_queue_kick_tube(q, a->tube, WIRE_JOB_BURIED, &n) ? ctl_json_count("kicked", n)
                                                                : NULL;
}

static json_t *post_pause(struct ctl_queue *q, const struct args *a)
{
    return ctl_queue_pause(q, a->tube, a->seconds) ? json_object() : NULL;
}

static json_t *post_redrive_job(struct ctl_queue *q, const struct args *a)
{
    return supports_redrive(q) && ctl_redrive_job(q, a->id, NULL) ? json_object() : NULL;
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
    bool is_named = a->list == 0 && !counted.has_grep && strcmp(a->tube, c->tube) == 0 &&
                    a->state == c->state && a->below_id == c->below_id;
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
    return is_counted(q, a) && ctl_redrive_batch(r, q, NULL, CTL_REDRIVE_BATCH)
               ? batch_reply(r->redriven, ctl_redrive_next(r))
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

static const struct route *find_route(const char *method, const char *name)
{
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        if (strcmp(method, routes[i].method) == 0 && strcmp(name, routes[i].name) == 0) {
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
    a->tube = arg(r, "tube", "");
    a->filter = arg(r, "filter", "");
    a->grep = arg(r, "grep", "")[0] != '\0' ? arg(r, "grep", "") : NULL;
    return ctl_text_read_state(arg(r, "state", "any"), &a->state, error) &&
           ctl_text_read_order(arg(r, "order", "oldest"), &a->order, error) &&
           ctl_text_read_word(arg(r, "sort", "name"), ctl_tube_orders, &a->sort, error) &&
           ctl_text_read_seconds(arg(r, "time", "0"), &a->seconds, error) &&
           ctl_text_read_number(arg(r, "id", "0"), "a job's id", &a->id, error) &&
           ctl_text_read_number(arg(r, "from", "0"), "a number", &a->from, error) &&
           ctl_text_read_number(arg(r, "below_id", "0"), "a job's id", &a->below_id, error) &&
           ctl_text_read_number(arg(r, "list", "0"), "a number", &a->list, error);
}

void dashboard_api_answer(struct ctl_queue *q,
                          const char *name,
                          const struct http_request *request,
                          struct http_reply *reply)
{
    const struct route *route = find_route(http_request_method(request), name);
    struct args a;
    if (route == NULL) {
        reply->status = 404;
        cb_buf_append_str(&reply->body, "there is no such page, or not for this method");
        return;
    }
    if (!read_args(request, &a, &reply->body) ||
        (route->needs_tube && !ctl_text_check_tube(a.tube, &reply->body))) {
        reply->status = 400;
        return;
    }
    bool is_connected = !route->needs_proxy || ctl_proxy_connect(&q->proxy, q->targets);
    json_t *answer = is_connected ? route->answer(q, &a) : NULL;
    /* An open connection would keep the tube that it uses alive, and not outlast its proxy. */
    beanstalk_close(&q->proxy);
    if (answer == NULL) {
        reply->status = 502;
        reply->body = cb_buf_take(q->error);
        return;
    }
    reply->content_type = "application/json";
    cli_json_append(&reply->body, answer);
}
