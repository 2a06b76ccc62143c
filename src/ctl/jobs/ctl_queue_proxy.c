/* The route through a proxy, in the beanstalkd protocol. */
#include <inttypes.h>

#include "common/base/cb_extras.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/jobs_route.h"

static_assert(CTL_BATCH_MAX + 2 <= CB_CLIENT_PIPELINE_MAX, "a batch is sent before any reply");

/* ---- jobs ---- */

static bool ask_of_job(struct ctl_queue *q, const char *command, uint64_t id, const char *reply)
{
    if (!beanstalk_ask(&q->proxy, "%s %" PRIu64, command, id)) {
        return false;
    }
    q->is_missing = beanstalk_said(&q->proxy, "NOT_FOUND");
    return q->is_missing ? CB_FAIL(q->error, CTL_NO_JOB, id) : beanstalk_expect(&q->proxy, reply);
}

bool by_proxy_read(struct ctl_queue *q, uint64_t id, bool with_body, struct ctl_job *out)
{
    const struct beanstalk *p = &q->proxy;
    if (!ask_of_job(q, "stats-job", id, "OK")) {
        return false;
    }
    out->row = (struct wire_job_row){
        .id = id,
        .priority = beanstalk_stat_number(p, "pri"),
        .age_ms = beanstalk_stat_number(p, "age") * 1000,
        .left_ms = beanstalk_stat_number(p, "time-left") * 1000,
        .delay = beanstalk_stat_number(p, "delay"),
        .ttr = beanstalk_stat_number(p, "ttr"),
        .reserves = beanstalk_stat_number(p, "reserves"),
        .timeouts = beanstalk_stat_number(p, "timeouts"),
        .releases = beanstalk_stat_number(p, "releases"),
        .buries = beanstalk_stat_number(p, "buries"),
        .kicks = beanstalk_stat_number(p, "kicks"),
        .attempts = beanstalk_stat_number(p, "attempts"),
    };
    char failure[16];
    beanstalk_stat(p, "last-failure", failure, sizeof(failure));
    for (uint32_t f = CB_FAILURE_TTR; f < CB_FAILURE_END; f++) {
        if (strcmp(failure, cb_failure_name(f)) == 0) {
            out->row.failure = f;
        }
    }
    beanstalk_stat(p, "origin", out->origin, sizeof(out->origin));
    out->row.origin = cb_span_str(out->origin);
    char state[16];
    beanstalk_stat(p, "state", state, sizeof(state));
    beanstalk_stat(p, "tube", out->tube, sizeof(out->tube));
    if (!ctl_text_read_state(state, &out->row.state, q->error) ||
        (with_body && !ask_of_job(q, "peek", id, "FOUND"))) {
        return false;
    }
    out->row.body = with_body ? q->proxy.body : CB_SPAN_NULL;
    out->row.size = out->row.body.len;
    return true;
}

/* A plain delete would mean that the job is done, and dedup-window would drop its next put. The
 * last `use` lets the emptied tube disappear although the connection stays open. */
static bool delete_here(struct beanstalk *p, const struct jobs_change *c)
{
    struct cb_buf commands = CB_BUF_NULL;
    struct seen_job *end = c->jobs + c->n;
    bool has_state = c->jobs->state != 0;
    cb_buf_printf(&commands, "use %s\r\n", c->tube);
    for (const struct seen_job *j = c->jobs; j < end; j++) {
        cb_buf_printf(&commands, "delete-here%s %" PRIu64 "%s%s\r\n", has_state ? "-if" : "", j->id,
                      has_state ? " " : "", has_state ? ctl_text_state(j->state) : "");
    }
    cb_buf_append_str(&commands, "use default\r\n");
    bool ok =
        beanstalk_send_pipelined(p, &commands) && beanstalk_read(p) && beanstalk_expect(p, "USING");
    for (struct seen_job *j = c->jobs; ok && j < end && (ok = beanstalk_read(p)); j++) {
        bool may_be_migrating = c->source != JOBS_LISTED && beanstalk_said(p, "NOT_FOUND");
        ok = may_be_migrating || older_is_needed(p) || take_reply(p, "DELETED", j);
    }
    ok = ok && beanstalk_read(p) && beanstalk_expect(p, "USING");
    /* Workers change states all the time, so a state is checked right before its job's delete. */
    for (size_t i = 0, step = has_state ? 1 : c->n; ok && i < c->n; i += step) {
        ok = older_delete(p, c->tube, c->jobs + i, step);
    }
    return ok;
}

static bool move(struct beanstalk *p, const struct jobs_move *m, struct seen_job *j)
{
    char priority[16] = "-", delay[16] = "-";
    if (m->has_priority) {
        (void)snprintf(priority, sizeof(priority), "%" PRIu32, m->priority);
    }
    if (m->has_time) {
        (void)snprintf(delay, sizeof(delay), "%" PRIu32,
                       (uint32_t)((jobs_move_left_ns(m) + CB_NS_PER_S - 1) / CB_NS_PER_S));
    }
    if (!beanstalk_ask(p, "coolbeans-move %" PRIu64 " %s %s", j->id, priority, delay)) {
        return false;
    }
    if (beanstalk_said(p, "INTERNAL_ERROR") || beanstalk_said(p, "UNKNOWN_COMMAND")) {
        return CB_FAIL(p->error,
                       "cannot move job %" PRIu64 ": it is on a beanstalkd, or the cluster's "
                       "feature level is too low; see 'coolbeans upgrade-plan'",
                       j->id);
    }
    return take_reply(p, "MOVED", j);
}

bool by_proxy_change(struct ctl_queue *q, const struct jobs_change *c)
{
    struct beanstalk *p = &q->proxy;
    struct seen_job *j = c->jobs;
    const struct jobs_action *action = jobs_action_of(j->op);
    CB_ASSERT(action->by_proxy >= (c->n == 1 ? JOBS_PROXY_SINGLE : JOBS_PROXY_LISTED));
    switch (action->effect) {
    case JOBS_DELETES:
        return delete_here(p, c);
    case JOBS_BURIES:
        return beanstalk_ask(p, "bury-if %" PRIu64 " %s", j->id, ctl_text_state(j->state)) &&
               (older_is_needed(p) ? older_bury(p, j) : take_reply(p, "BURIED", j));
    case JOBS_RETRIES:
        return beanstalk_ask(p, "kick-job %" PRIu64, j->id) && take_reply(p, "KICKED", j);
    case JOBS_MOVES:
        return move(p, c->move, j);
    }
    CB_UNREACHABLE("the effect of an action");
}

/* Only the plain delete takes a job whose worker has lost its proxy. */
bool by_proxy_delete_reserved(struct ctl_queue *q, struct seen_job *job)
{
    return beanstalk_ask(&q->proxy, "delete %" PRIu64, job->id) &&
           take_reply(&q->proxy, "DELETED", job);
}

/* ---- one tube ---- */

static bool use(struct ctl_queue *q, const char *tube)
{
    char name[CB_TUBE_NAME_MAX + 1];
    return ctl_proxy_name_tube(&q->proxy, q->targets->ns, tube, name) &&
           beanstalk_ask(&q->proxy, "use %s", name) && beanstalk_expect(&q->proxy, "USING");
}

static bool expect_of_tube(struct ctl_queue *q, const char *tube, const char *reply)
{
    if (beanstalk_said(&q->proxy, "NOT_FOUND")) {
        return CB_FAIL(q->error, CTL_NO_TUBE, tube);
    }
    return beanstalk_expect(&q->proxy, reply);
}

bool ctl_queue_begin_puts(struct ctl_queue *q, const char *tube)
{
    return ctl_queue_route(q, CTL_WORK_PUT) == CTL_ROUTE_PROXY && use(q, tube);
}

void ctl_queue_append_put(struct cb_buf *out, const struct wire_job_row *job)
{
    cb_buf_printf(out, "put %" PRIu64 " %" PRIu64 " %" PRIu64 " %zu\r\n", job->priority, job->delay,
                  job->ttr, job->body.len);
    cb_buf_append(out, job->body.ptr, job->body.len);
    cb_buf_append_str(out, "\r\n");
}

const char *ctl_queue_put_refusal(const struct beanstalk *p)
{
    static const struct {
        const char *reply, *why;
    } refusals[] = {
        {"JOB_TOO_BIG", "the body is larger than the proxy's -z allows"},
        {"DRAINING", "the proxy is draining; use another one"},
        {"OUT_OF_MEMORY", "the cluster, the namespace or the tube is full; see 'coolbeans status', "
                          "'coolbeans namespace list' and 'coolbeans policy list'"},
    };
    for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++) {
        if (beanstalk_said(p, refusals[i].reply)) {
            return refusals[i].why;
        }
    }
    return NULL;
}

bool ctl_queue_put(struct ctl_queue *q, const char *tube, struct wire_job_row *job)
{
    struct cb_buf put = CB_BUF_NULL;
    ctl_queue_append_put(&put, job);
    bool is_sent = ctl_queue_begin_puts(q, tube) && beanstalk_send(&q->proxy, cb_buf_span(&put));
    bool ok = is_sent && beanstalk_read(&q->proxy);
    q->is_lost = is_sent && !ok;
    cb_buf_fini(&put);
    const char *refusal = ok ? ctl_queue_put_refusal(&q->proxy) : NULL;
    if (refusal != NULL) {
        return CB_FAIL(q->error, "the job was refused: %s", refusal);
    }
    job->id = beanstalk_number(&q->proxy);
    return ok && beanstalk_expect(&q->proxy, "INSERTED");
}

bool by_proxy_kick_tube(struct ctl_queue *q, const char *tube, uint32_t state, uint64_t *n)
{
    struct beanstalk *p = &q->proxy;
    if (!beanstalk_ask(p, "stats-tube %s", tube) || !expect_of_tube(q, tube, "OK") ||
        !use(q, tube) || !beanstalk_ask(p, "kick-if %" PRIu64 " %s", *n, ctl_text_state(state))) {
        return false;
    }
    if (older_is_needed(p)) {
        return older_kick_tube(p, tube, state, n);
    }
    *n = beanstalk_number(p);
    return beanstalk_expect(p, "KICKED");
}

bool by_proxy_pause(struct ctl_queue *q, const char *tube, uint32_t seconds, const char **warning)
{
    struct beanstalk *p = &q->proxy;
    if (!beanstalk_ask(p, "coolbeans-pause %s %" PRIu32, tube, seconds)) {
        return false;
    }
    if (beanstalk_said(p, "OUT_OF_MEMORY")) {
        return CB_FAIL(q->error, CTL_PAUSE_IS_FULL, tube);
    }
    if (!older_is_needed(p)) {
        return beanstalk_expect(p, "PAUSED");
    }
    *warning = seconds > 0 ? "this server has only beanstalkd's pause, which ends as soon as the "
                             "tube has neither jobs nor clients"
                           : NULL;
    return beanstalk_ask(p, "pause-tube %s %" PRIu32, tube, seconds) &&
           expect_of_tube(q, tube, "PAUSED");
}
