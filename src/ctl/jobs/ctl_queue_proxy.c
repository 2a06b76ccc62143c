/* The part of ctl_queue.h that is done in the beanstalkd protocol. */
#include <inttypes.h>
#include <signal.h>

#include "common/base/cb_extras.h"
#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_queue.h"

/* ---- one job ---- */

static bool ask_of_job(struct ctl_queue *q, const char *command, uint64_t id, const char *reply)
{
    q->is_missing = false;
    if (!beanstalk_ask(&q->proxy, "%s %" PRIu64, command, id)) {
        return false;
    }
    q->is_missing = beanstalk_said(&q->proxy, "NOT_FOUND");
    if (q->is_missing) {
        return CB_FAIL(q->error, CTL_NO_JOB, id);
    }
    return beanstalk_expect(&q->proxy, reply);
}

static bool read_stats(struct ctl_queue *q, uint64_t id, struct ctl_job *out)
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
    return ctl_text_read_state(state, &out->row.state, q->error);
}

static bool read_job(struct ctl_queue *q, uint64_t id, bool with_body, struct ctl_job *out)
{
    if (!read_stats(q, id, out) || (with_body && !ask_of_job(q, "peek", id, "FOUND"))) {
        return false;
    }
    out->row.body = with_body ? q->proxy.body : CB_SPAN_NULL;
    out->row.size = out->row.body.len;
    return true;
}

/* The protocol says NOT_FOUND also of a job in the wrong state. */
static bool
send_change(struct ctl_queue *q, enum cb_op op, const char *command, uint64_t id, const char *reply)
{
    struct ctl_job job;
    if (!beanstalk_ask(&q->proxy, "%s %" PRIu64, command, id)) {
        return false;
    }
    if (!beanstalk_said(&q->proxy, "NOT_FOUND")) {
        return beanstalk_expect(&q->proxy, reply);
    }
    if (read_stats(q, id, &job)) {
        ctl_queue_explain(q, op, &job.row);
    }
    return false;
}

bool ctl_queue_is_unsupported(const struct ctl_queue *q)
{
    /* A proxy without a leader does not know yet, which is no reason to use weaker commands. */
    return beanstalk_said(&q->proxy, "UNKNOWN_COMMAND") ||
           (beanstalk_said(&q->proxy, "UNSUPPORTED") && strstr(q->proxy.line, "; retry") == NULL);
}

/* If the connection closed between the two commands, the job would become ready. Signals therefore
 * wait until both are done. */
static bool bury_in_two_steps(struct ctl_queue *q, const struct wire_job_row *job)
{
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    bool ok = send_change(q, CB_OP_JOB_BURY, "reserve-job", job->id, "RESERVED") &&
              beanstalk_ask(&q->proxy, "bury %" PRIu64 " %" PRIu64, job->id, job->priority) &&
              beanstalk_expect(&q->proxy, "BURIED");
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return ok;
}

static bool bury(struct ctl_queue *q, uint64_t id)
{
    struct ctl_job job;
    do { /* NOT_FOUND: the job's state has changed since it was read */
        if (!read_stats(q, id, &job)) {
            return false;
        }
        if (job.row.state == CB_STATE_BURIED) {
            return true;
        }
        if (job.row.state == CB_STATE_RESERVED) {
            ctl_queue_explain(q, CB_OP_JOB_BURY, &job.row);
            return false;
        }
        if (!beanstalk_ask(&q->proxy, "bury-if %" PRIu64 " %s", id,
                           ctl_text_state(job.row.state))) {
            return false;
        }
    } while (beanstalk_said(&q->proxy, "NOT_FOUND"));
    return ctl_queue_is_unsupported(q) ? bury_in_two_steps(q, &job.row)
                                       : beanstalk_expect(&q->proxy, "BURIED");
}

static bool change_job(struct ctl_queue *q, enum cb_op op, uint64_t id)
{
    return op == CB_OP_JOB_BURY   ? bury(q, id)
           : op == CB_OP_JOB_KICK ? send_change(q, op, "kick-job", id, "KICKED")
                                  : send_change(q, op, "delete", id, "DELETED");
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

bool ctl_queue_put(struct ctl_queue *q, const char *tube, struct wire_job_row *job)
{
    static const struct {
        const char *reply, *why;
    } refusals[] = {
        {"JOB_TOO_BIG", "the body is larger than the proxy's -z allows"},
        {"DRAINING", "the proxy is draining; use another one"},
        {"OUT_OF_MEMORY", "the cluster, the namespace or the tube is full; see 'coolbeans status', "
                          "'coolbeans namespace list' and 'coolbeans policy list'"},
    };
    struct cb_buf put = CB_BUF_NULL;
    cb_buf_printf(&put, "put %" PRIu64 " %" PRIu64 " %" PRIu64 " %zu\r\n", job->priority,
                  job->delay, job->ttr, job->body.len);
    cb_buf_append(&put, job->body.ptr, job->body.len);
    cb_buf_append_str(&put, "\r\n");
    bool is_sent = use(q, tube) && beanstalk_send(&q->proxy, cb_buf_span(&put));
    bool ok = is_sent && beanstalk_read(&q->proxy);
    q->is_lost = is_sent && !ok;
    cb_buf_fini(&put);
    for (size_t i = 0; ok && i < sizeof(refusals) / sizeof(refusals[0]); i++) {
        if (beanstalk_said(&q->proxy, refusals[i].reply)) {
            return CB_FAIL(q->error, "the job was refused: %s", refusals[i].why);
        }
    }
    job->id = beanstalk_number(&q->proxy);
    return ok && beanstalk_expect(&q->proxy, "INSERTED");
}

/* The protocol's kick takes delayed jobs when none is buried, and the count of buried jobs may be
 * outdated by then. So buried jobs are kicked by id, one at a time. */
static bool kick_buried_by_id(struct ctl_queue *q, uint64_t *n)
{
    struct beanstalk *p = &q->proxy;
    uint64_t most = *n;
    for (*n = 0; *n < most; *n += beanstalk_said(p, "KICKED")) {
        if (!beanstalk_ask(p, "peek-buried")) {
            return false;
        }
        if (beanstalk_said(p, "NOT_FOUND")) {
            break;
        }
        if (!beanstalk_expect(p, "FOUND") ||
            !beanstalk_ask(p, "kick-job %" PRIu64, beanstalk_number(p)) ||
            !(beanstalk_said(p, "NOT_FOUND") || beanstalk_expect(p, "KICKED"))) {
            return false;
        }
    }
    return true;
}

static bool kick_tube(struct ctl_queue *q, const char *tube, uint32_t state, uint64_t *n)
{
    struct beanstalk *p = &q->proxy;
    if (!beanstalk_ask(p, "stats-tube %s", tube) || !expect_of_tube(q, tube, "OK")) {
        return false;
    }
    uint64_t buried = beanstalk_stat_number(p, "current-jobs-buried");
    if (!use(q, tube) || !beanstalk_ask(p, "kick-if %" PRIu64 " %s", *n, ctl_text_state(state))) {
        return false;
    }
    if (ctl_queue_is_unsupported(q)) {
        if (state == CB_STATE_BURIED) {
            *n = cb_min(*n, buried);
            return kick_buried_by_id(q, n);
        }
        if (buried > 0) {
            return CB_FAIL(q->error,
                           "%s has buried jobs, which a kick takes first; kick or clear those",
                           tube);
        }
        if (!beanstalk_ask(p, "kick %" PRIu64, *n)) {
            return false;
        }
    }
    *n = beanstalk_number(p);
    return beanstalk_expect(p, "KICKED");
}

struct lookup {
    const char *tube;
    bool is_found;
};

static void look_up(struct ctl_queue *q, void *data)
{
    struct lookup *l = data;
    struct ctl_tubes found = {0};
    l->is_found = ctl_queue_tubes(q, l->tube, &found) && found.n > 0;
    ctl_tubes_fini(&found);
}

/* Returns true if the leader can be reached, and lists the tube for its recent runs. */
static bool is_listed(struct ctl_queue *q, const char *tube)
{
    struct lookup l = {.tube = tube};
    ctl_queue_try_leader(q, look_up, &l);
    return l.is_found;
}

static bool
pause_tube(struct ctl_queue *q, const char *tube, uint32_t seconds, const char **warning)
{
    struct beanstalk *p = &q->proxy;
    /* This also makes a proxy that has just started learn the cluster's feature level. */
    if (!beanstalk_ask(p, "stats-tube %s", tube)) {
        return false;
    }
    *warning = beanstalk_said(p, "NOT_FOUND") && !is_listed(q, tube) ? CTL_PAUSE_WARNING : NULL;
    if (!beanstalk_ask(p, "coolbeans-pause %s %" PRIu32, tube, seconds)) {
        return false;
    }
    if (beanstalk_said(p, "OUT_OF_MEMORY")) {
        return CB_FAIL(q->error, CTL_PAUSE_IS_FULL, tube);
    }
    if (!ctl_queue_is_unsupported(q)) {
        return beanstalk_expect(p, "PAUSED");
    }
    *warning = seconds > 0 ? "this server has only beanstalkd's pause, which ends as soon as the "
                             "tube has neither jobs nor clients"
                           : NULL;
    return beanstalk_ask(p, "pause-tube %s %" PRIu32, tube, seconds) &&
           expect_of_tube(q, tube, "PAUSED");
}

const struct ctl_access ctl_access_by_proxy = {read_job, change_job, kick_tube, pause_tube};
