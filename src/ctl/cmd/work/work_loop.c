#include "ctl/cmd/work/work_loop.h"

#include <inttypes.h>
#include <poll.h>
#include <sys/eventfd.h>

#include "common/base/cb_math.h"
#include "common/base/cb_step.h"
#include "common/beanstalk/beanstalk.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_proxy.h"
#include "ctl/cmd/work/work_error.h"
#include "ctl/cmd/work/work_output.h"

#define CONNECT_NS (2 * CB_NS_PER_S)
#define FULL_POLL_MS 10
/* Limits how late a slot that waits for its output notices a reply or a stop. */
#define OUTPUT_WAIT_NS (50 * CB_NS_PER_MS)
#define LOGGED_ERROR_MAX 256

struct loop {
    struct work *work;
    struct work_slot slot;
    struct beanstalk server;
    unsigned n_replies; /* to the requests in flight; the last one counts */
    bool takes_errors;
    char tube[CB_TUBE_NAME_MAX + 1]; /* as the listener names it */
    bool has_warned;                 /* that it cannot connect */
    bool is_detached;                /* as counted in `work` */

    uint64_t id, attempt; /* attempt 0: the command has not run */
    struct cb_buf body, error;
    struct work_child child;
};

static uint64_t now_ns(void)
{
    return cb_clock_boottime_ns(cb_clock_system());
}

void work_give_up(struct work *w)
{
    atomic_store(&w->has_failed, true);
    CB_ASSERT(eventfd_write(w->stop_fd, 1) == 0);
}

/* ---- connecting ---- */

/* beanstalkd and older proxies would keep each error text as a job. Only they accept this body. */
static bool find_out_about_errors(struct loop *l)
{
    struct beanstalk *p = &l->server;
    if (!beanstalk_ask(p, "use " CB_ERRORS_TUBE) || !beanstalk_expect(p, "USING") ||
        !beanstalk_ask(p, "put 0 %d 1 5\r\nprobe", INT32_MAX)) {
        return false;
    }
    l->takes_errors = beanstalk_said(p, "BAD_FORMAT");
    return (!beanstalk_said(p, "INSERTED") ||
            beanstalk_ask(p, "delete %" PRIu64, beanstalk_number(p))) &&
           beanstalk_ask(p, "use %s", l->tube);
}

/* A listener of another namespace has other jobs, so that is no reason to try again. */
static bool name_tube(struct loop *l)
{
    struct beanstalk *p = &l->server;
    struct cb_buf error = CB_BUF_NULL;
    p->error = &error;
    bool ok = ctl_proxy_name_tube(p, l->work->ns, l->work->tube, l->tube);
    if (!ok && p->fd >= 0) {
        work_output_log("%.*s", CTL_TEXT(cb_buf_span(&error)));
        l->has_warned = true;
        work_give_up(l->work);
    }
    p->error = NULL;
    cb_buf_fini(&error);
    return ok || beanstalk_close(p);
}

static void connect_slot(struct loop *l)
{
    struct beanstalk *p = &l->server;
    l->n_replies = 0;
    const char *failure = beanstalk_connect(p, l->work->address, CONNECT_NS);
    bool ok = failure == NULL && name_tube(l) && find_out_about_errors(l) &&
              beanstalk_ask(p, "watch %s", l->tube) && beanstalk_expect(p, "WATCHING") &&
              (strcmp(l->tube, "default") == 0 || beanstalk_ask(p, "ignore default"));
    if (ok) {
        beanstalk_set_timeout(p, WORK_REPLY_S);
        work_slot_on_reply(&l->slot, WORK_OK, NULL, now_ns());
    } else {
        work_slot_on_close(&l->slot, now_ns());
    }
    if (!ok && !l->has_warned) {
        work_output_log("cannot connect to %s: %s; trying again", l->work->address,
                        failure != NULL ? failure : "no valid reply");
    }
    l->has_warned = !ok;
}

/* ---- requests and replies ---- */

/* Returns the number of replies that the commands cause. */
static unsigned write_error(struct loop *l, struct cb_buf *out)
{
    struct cb_buf body = CB_BUF_NULL;
    if (cb_buf_len(&l->error) == 0) { /* it is buried before a run */
        cb_buf_append_str(&l->error, "its workers died or disconnected in all of its --tries; "
                                     "fix the cause, then run 'coolbeans redrive'");
    }
    if (!l->takes_errors) {
        return 0;
    }
    cb_buf_printf(&body, "error %" PRIu64 " ", l->id);
    cb_buf_append(&body, cb_buf_span(&l->error).ptr, cb_buf_len(&l->error));
    cb_buf_printf(out, "use " CB_ERRORS_TUBE "\r\nput 0 %d 1 %zu\r\n", INT32_MAX,
                  cb_buf_len(&body));
    cb_buf_append(out, cb_buf_span(&body).ptr, cb_buf_len(&body));
    cb_buf_printf(out, "\r\nuse %s\r\n", l->tube);
    cb_buf_fini(&body);
    return 3;
}

static bool is_streak_long(struct work *w)
{
    pthread_mutex_lock(&w->streak_lock);
    bool is_long = work_streak_is_long(&w->streak);
    pthread_mutex_unlock(&w->streak_lock);
    return is_long;
}

/* Takes the reply to stats-tube. Without one, other workers must be assumed. */
static void count_workers(struct loop *l)
{
    struct work *w = l->work;
    pthread_mutex_lock(&w->streak_lock);
    w->streak.is_alone = beanstalk_said(&l->server, "OK") &&
                         beanstalk_stat_number(&l->server, "current-watching") <= w->parallel;
    pthread_mutex_unlock(&w->streak_lock);
}

static void send_request(struct loop *l, enum work_action request)
{
    static const char *const keywords[] = {[WORK_STATS] = "stats-job",
                                           [WORK_TOUCH] = "touch",
                                           [WORK_RESERVE_JOB] = "reserve-job",
                                           [WORK_DELETE] = "delete"};
    struct cb_buf out = CB_BUF_NULL;
    uint64_t pri = l->slot.job.stats.pri;
    l->n_replies++;
    if (request == WORK_RESERVE) {
        cb_buf_printf(&out, "reserve-with-timeout %d\r\n", WORK_RESERVE_S);
    } else if (request == WORK_HAND_BACK) {
        l->n_replies++;
        cb_buf_printf(&out, "bury %" PRIu64 " %" PRIu64 "\r\nkick-job %" PRIu64 "\r\n", l->id, pri,
                      l->id);
    } else if (request == WORK_RELEASE || request == WORK_BURY) {
        l->n_replies += write_error(l, &out);
        cb_buf_printf(&out,
                      request == WORK_BURY ? "bury %" PRIu64 " %" PRIu64 "\r\n"
                                           : "release %" PRIu64 " %" PRIu64 " 0\r\n",
                      l->id, pri);
    } else if (request == WORK_STATS && is_streak_long(l->work)) {
        l->n_replies++;
        cb_buf_printf(&out, "stats-tube %s\r\nstats-job %" PRIu64 "\r\n", l->tube, l->id);
    } else {
        cb_buf_printf(&out, "%s %" PRIu64 "\r\n", keywords[request], l->id);
    }
    if (!beanstalk_send_pipelined(&l->server, &out)) {
        work_slot_on_close(&l->slot, now_ns());
    }
}

static struct work_stats read_stats(const struct beanstalk *p)
{
    char state[16];
    beanstalk_stat(p, "state", state, sizeof(state));
    return (struct work_stats){.pri = beanstalk_stat_number(p, "pri"),
                               .ttr_ns = cb_clamp(beanstalk_stat_number(p, "ttr"), 1, UINT32_MAX) *
                                         CB_NS_PER_S,
                               .reserves = beanstalk_stat_number(p, "reserves"),
                               .releases = beanstalk_stat_number(p, "releases"),
                               .timeouts = beanstalk_stat_number(p, "timeouts"),
                               .buries = beanstalk_stat_number(p, "buries"),
                               .kicks = beanstalk_stat_number(p, "kicks"),
                               .is_reserved = strcmp(state, "reserved") == 0,
                               .is_buried = strcmp(state, "buried") == 0};
}

/* Returns false, and closes the connection, if the server has refused the reserve. */
static bool take_job(struct loop *l)
{
    struct beanstalk *p = &l->server;
    if (beanstalk_said(p, "UNKNOWN_COMMAND")) {
        work_output_log("%s does not let this client reserve jobs", l->work->address);
        work_give_up(l->work);
    }
    l->id = beanstalk_number(p);
    l->attempt = 0;
    cb_buf_append(&l->body, p->body.ptr, p->body.len);
    return beanstalk_said(p, "TIMED_OUT") || beanstalk_expect(p, "RESERVED");
}

static enum work_reply classify(const struct loop *l)
{
    static const char *const successes[] = {"OK",       "TOUCHED", "DELETED",
                                            "RELEASED", "BURIED",  "KICKED"};
    const struct beanstalk *p = &l->server;
    if (beanstalk_said(p, "RESERVED")) {
        return cb_span_eq(p->body, cb_buf_span(&l->body)) ? WORK_OK : WORK_OTHER_JOB;
    }
    for (size_t i = 0; i < sizeof(successes) / sizeof(successes[0]); i++) {
        if (beanstalk_said(p, successes[i])) {
            return WORK_OK;
        }
    }
    return beanstalk_said(p, "NOT_FOUND") ? WORK_NOT_FOUND : WORK_REFUSED;
}

/* Without a request in flight, the socket is readable only because it has closed. */
static void receive_reply(struct loop *l)
{
    bool ok = l->slot.request != WORK_WAIT || beanstalk_close(&l->server);
    for (; ok && l->n_replies > 0; l->n_replies--) {
        ok = beanstalk_read(&l->server);
        if (ok && l->slot.request == WORK_STATS && l->n_replies > 1) {
            count_workers(l);
        }
    }
    if (!ok || (l->slot.request == WORK_RESERVE && !take_job(l))) {
        work_slot_on_close(&l->slot, now_ns());
        return;
    }
    struct work_stats stats =
        l->slot.request == WORK_STATS ? read_stats(&l->server) : (struct work_stats){0};
    work_slot_on_reply(&l->slot, classify(l), &stats, now_ns());
}

/* ---- the command ---- */

static void update_streak(struct loop *l, bool is_success)
{
    struct work *w = l->work;
    pthread_mutex_lock(&w->streak_lock);
    if (is_success) {
        work_streak_on_success(&w->streak);
    } else if (work_streak_on_failure(&w->streak, l->id, l->attempt, now_ns())) {
        work_output_log(
            "%d different jobs have failed in a row; waiting after failures until a job "
            "succeeds (--failure-wait). Check the command on this host",
            WORK_STREAK_JOBS);
    }
    pthread_mutex_unlock(&w->streak_lock);
}

static void end_attempt(struct loop *l)
{
    const struct work_report *r = &l->child.report;
    if (work_slot_on_exit(&l->slot, r->how, r->term_ns)) {
        work_error_describe(&l->error, &l->child);
        update_streak(l, false);
    } else if (r->how == WORK_SUCCEEDED) {
        update_streak(l, true);
    } else if (r->how == WORK_STOPPED) {
        work_output_log("job %" PRIu64 ": the command was stopped, because %s", l->id,
                        r->term_ns >= l->slot.job.lost_ns
                            ? "the job is no longer reserved"
                            : "the server confirmed no touch within the job's TTR");
    } else if (r->how == WORK_NOT_STARTED) { /* it would fail for every job */
        work_output_log("cannot run %s: %s", l->work->argv[0], strerror(r->status));
        work_give_up(l->work);
    }
    cb_buf_fini(&l->child.tails[WORK_CHILD_STDOUT]);
    cb_buf_fini(&l->child.tails[WORK_CHILD_STDERR]);
}

static void start_attempt(struct loop *l)
{
    l->attempt = l->slot.job.stats.reserves;
    const struct work_input input = {l->work->argv, l->work->tube, l->id, l->attempt,
                                     cb_buf_span(&l->body)};
    if (!work_child_start(&l->child, &input, work_slot_deadline(&l->slot))) {
        end_attempt(l);
    }
}

static void finish_job(struct loop *l)
{
    const struct work_slot_job *j = &l->slot.job;
    struct cb_buf summary = CB_BUF_NULL;
    struct cb_span lines = cb_buf_span(&l->error);
    if (lines.len > 0) {
        (void)ctl_text_escape_prose(&summary, ctl_text_take_line(&lines), LOGGED_ERROR_MAX);
        work_output_log("job %" PRIu64 " failed in attempt %" PRIu64 "%s: %.*s", l->id,
                        l->attempt != 0 ? l->attempt : j->stats.reserves - 1,
                        j->is_confirmed && j->outcome == WORK_BURY ? " and is buried" : "",
                        CTL_TEXT(cb_buf_span(&summary)));
    } else if (j->outcome == WORK_DELETE && !j->is_confirmed) {
        work_output_log(
            "job %" PRIu64 " is done, but its delete was not confirmed; it may run again", l->id);
    } else if (j->outcome == WORK_HAND_BACK && !j->is_confirmed) {
        work_output_log("job %" PRIu64 " was not run; if it is buried, run 'coolbeans kick'",
                        l->id);
    }
    cb_buf_fini(&summary);
    cb_buf_fini(&l->error);
    cb_buf_fini(&l->body);
}

/* ---- the loop ---- */

/* Waits at most `wait_ns`, and passes the events to the slot. */
static void poll_events(struct loop *l, uint64_t wait_ns)
{
    bool is_running = l->slot.job.phase == WORK_RUNNING;
    bool polls_child = is_running && !work_output_is_log_full();
    const struct work_output *output = &l->slot.output;
    if (!is_running && output->is_unwritten && output->stream != WORK_STREAM_CLOSED) {
        work_output_wait(l->child.ends[WORK_CHILD_STDOUT], cb_min(wait_ns, OUTPUT_WAIT_NS));
        wait_ns = 0;
    }
    struct pollfd fds[2 + WORK_CHILD_FDS] = {
        {.fd = l->slot.is_stopping ? -1 : l->work->stop_fd, .events = POLLIN},
        {.fd = l->server.fd, .events = POLLIN}};
    for (int i = 0; i < WORK_CHILD_FDS; i++) {
        bool is_polled = polls_child && !(i == WORK_CHILD_STDOUT && output->is_full);
        fds[2 + i] = (struct pollfd){is_polled ? l->child.fds[i] : -1, POLLIN, 0};
    }
    bool is_full = is_running && (!polls_child || output->is_full);
    uint64_t ms = wait_ns > 0 ? wait_ns / CB_NS_PER_MS + 1 : 0;
    (void)poll(fds, 2 + WORK_CHILD_FDS, (int)cb_min(ms, is_full ? FULL_POLL_MS : INT32_MAX));
    l->slot.is_stopping = l->slot.is_stopping || fds[0].revents != 0;
    if (polls_child && work_child_poll(&l->child, output->is_full)) {
        end_attempt(l);
    }
    if (fds[1].revents != 0) {
        receive_reply(l);
    }
}

/* Updates the guard and the other slots after an event. Returns the slot's next action. */
static enum work_action next_action(struct loop *l)
{
    bool is_detached = work_slot_is_detached(&l->slot);
    (void)atomic_fetch_add(&l->work->n_detached, is_detached - l->is_detached);
    l->is_detached = is_detached;
    l->slot.must_yield = atomic_load(&l->work->n_detached) > 0;
    pthread_mutex_lock(&l->work->streak_lock);
    l->slot.resume_ns = l->work->streak.resume_ns;
    pthread_mutex_unlock(&l->work->streak_lock);
    struct work_output output = work_output_state(l->child.ends[WORK_CHILD_STDOUT]);
    if (work_slot_on_output(&l->slot, output, now_ns())) {
        cb_buf_printf(&l->error, "cannot write standard output: %s", strerror(work_output_error()));
    }
    if (l->slot.job.phase == WORK_RUNNING) {
        work_child_set_deadline(&l->child, work_slot_deadline(&l->slot));
    }
    return work_slot_next(&l->slot, now_ns());
}

void *work_loop_run(void *work)
{
    struct work *w = work;
    struct loop l = {
        .work = w, .slot = {.tries = w->tries, .timeout_ns = w->timeout_ns}, .server.fd = -1};
    for (enum work_action action; (action = next_action(&l)) != WORK_EXIT;) {
        if (action == WORK_CLOSE) {
            beanstalk_close(&l.server);
        } else if (action == WORK_START) {
            start_attempt(&l);
        } else if (action == WORK_FINISH) {
            finish_job(&l);
        } else if (action == WORK_GIVE_UP) {
            work_output_close();
            work_give_up(w);
        } else if (action == WORK_CONNECT) {
            connect_slot(&l);
        } else if (action != WORK_WAIT) {
            send_request(&l, action);
        }
        poll_events(&l, action == WORK_WAIT ? cb_excess(l.slot.wake_ns, now_ns()) : 0);
    }
    beanstalk_close(&l.server);
    return NULL;
}
