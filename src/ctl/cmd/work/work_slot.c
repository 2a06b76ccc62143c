#include "ctl/cmd/work/work_slot.h"

#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/wait.h>

#include "common/base/cb_math.h"
#include "common/base/cb_step.h"
#include "common/beanstalk/beanstalk.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_proxy.h"
#include "ctl/cmd/work/work_child.h"
#include "ctl/cmd/work/work_output.h"

#define CONNECT_NS (2 * CB_NS_PER_S)
/* A proxy without a leader closes its connections itself, after 24 s by default. */
#define REPLY_S 60
/* A waiting reserve is repeated after this time, to notice a host that has vanished. */
#define RESERVE_S 300
#define RECONNECT_MS 200
/* Idle slots wait longer, so that busy ones get their jobs back first. */
#define IDLE_RECONNECT_MS 1000
#define TOUCHES_PER_TTR 3
#define EXIT_POLL_MS 50
#define SUMMARY_MAX 256

struct job {
    uint64_t id, pri, attempt, reserves, ttr_ns;
    struct cb_buf body;
    uint64_t touched_ns; /* its TTR has begun no earlier */
    uint64_t asked_ns;   /* of a touch without a reply yet; 0: none */
    bool is_held;        /* by the current connection */
    bool is_lost;        /* to another client, or deleted */
    bool is_reconnecting;
    uint64_t retry_ns;
};

struct slot {
    struct work *work;
    struct beanstalk server;
    bool takes_errors;
    char tube[CB_TUBE_NAME_MAX + 1]; /* as the listener names it */
    bool has_warned;                 /* that it cannot connect */
};

static uint64_t now_ns(void)
{
    return cb_clock_boottime_ns(cb_clock_system());
}

CB_PRINTF(1, 2) static void say(const char *format, ...)
{
    char text[1024];
    struct cb_buf line = CB_BUF_NULL;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    cb_buf_printf(&line, "coolbeans work: %s\n", text);
    work_output_write(cb_buf_span(&line));
    cb_buf_fini(&line);
}

void work_stop(struct work *w)
{
    CB_ASSERT(eventfd_write(w->stop_fd, 1) == 0);
}

static void give_up(struct work *w)
{
    atomic_store(&w->has_failed, true);
    work_stop(w);
}

/* Waits for the time or for `fd`, which may be -1. Returns true if the slots must stop. */
static bool wait_for_stop(const struct work *w, int fd, int ms, bool *is_readable)
{
    struct pollfd fds[] = {{.fd = w->stop_fd, .events = POLLIN}, {.fd = fd, .events = POLLIN}};
    (void)poll(fds, 2, ms); /* after a signal neither is ready */
    if (is_readable != NULL) {
        *is_readable = fds[1].revents != 0;
    }
    return fds[0].revents != 0;
}

/* ---- the connection ---- */

static bool put_to_errors(struct beanstalk *p, struct cb_span body)
{
    struct cb_buf command = CB_BUF_NULL;
    cb_buf_printf(&command, "put 0 %" PRIu32 " 1 %zu\r\n", (uint32_t)INT32_MAX, body.len);
    cb_buf_append(&command, body.ptr, body.len);
    cb_buf_append_str(&command, "\r\n");
    return beanstalk_send_pipelined(p, &command) && beanstalk_read(p);
}

/* beanstalkd and older proxies would keep each error text as a job. Only they accept this body. */
static bool find_out_about_errors(struct slot *s)
{
    struct beanstalk *p = &s->server;
    if (!beanstalk_ask(p, "use " CB_ERRORS_TUBE) || !beanstalk_expect(p, "USING") ||
        !put_to_errors(p, cb_span_str("probe"))) {
        return false;
    }
    s->takes_errors = beanstalk_said(p, "BAD_FORMAT");
    return (!beanstalk_said(p, "INSERTED") ||
            beanstalk_ask(p, "delete %" PRIu64, beanstalk_number(p))) &&
           beanstalk_ask(p, "use %s", s->tube);
}

/* A listener of another namespace has other jobs, so that is no reason to try again. */
static bool name_tube(struct slot *s)
{
    struct beanstalk *p = &s->server;
    struct cb_buf error = CB_BUF_NULL;
    p->error = &error;
    bool ok = ctl_proxy_name_tube(p, s->work->ns, s->work->tube, s->tube);
    if (!ok && p->fd >= 0) {
        say("%.*s", CTL_TEXT(cb_buf_span(&error)));
        s->has_warned = true;
        give_up(s->work);
    }
    p->error = NULL;
    cb_buf_fini(&error);
    return ok || beanstalk_close(p);
}

static bool connect_slot(struct slot *s)
{
    struct beanstalk *p = &s->server;
    const char *tube = s->tube;
    const char *failure = beanstalk_connect(p, s->work->address, CONNECT_NS);
    bool ok = failure == NULL && name_tube(s) && find_out_about_errors(s) &&
              beanstalk_ask(p, "watch %s", tube) && beanstalk_expect(p, "WATCHING") &&
              (strcmp(tube, "default") == 0 || beanstalk_ask(p, "ignore default"));
    if (ok) {
        beanstalk_set_timeout(p, REPLY_S);
    } else if (!s->has_warned) {
        say("cannot connect to %s: %s; trying again", s->work->address,
            failure != NULL ? failure : "no valid reply");
    }
    s->has_warned = !ok;
    return ok;
}

/* ---- keeping a job ---- */

static void set_reconnecting(struct slot *s, struct job *j, bool is_on)
{
    if (j->is_reconnecting != is_on) {
        atomic_fetch_add(&s->work->n_reconnecting, is_on ? 1 : -1U);
    }
    j->is_reconnecting = is_on;
}

static void lose_connection(struct slot *s, struct job *j)
{
    beanstalk_close(&s->server);
    j->is_held = false;
    j->asked_ns = 0;
    set_reconnecting(s, j, true);
}

/* The id alone is not enough: an update can have replaced the body, and a reset reuses ids. */
static void check_taken_job(struct slot *s, struct job *j, uint64_t asked_ns)
{
    struct beanstalk *p = &s->server;
    j->is_held = cb_span_eq(p->body, cb_buf_span(&j->body));
    j->is_lost = !j->is_held;
    j->touched_ns = asked_ns;
    j->reserves++;
    if (j->is_lost && beanstalk_ask(p, "stats-job %" PRIu64, j->id)) {
        (void)!beanstalk_ask(p, "release %" PRIu64 " %" PRIu64 " 0", j->id,
                             beanstalk_stat_number(p, "pri"));
    }
}

/* The cluster may not know yet that the old connection has ended. Its reservation then still has
 * our count of reserves. */
static void take_back(struct slot *s, struct job *j)
{
    struct beanstalk *p = &s->server;
    uint64_t asked_ns = now_ns();
    j->retry_ns = asked_ns + RECONNECT_MS * CB_NS_PER_MS;
    if ((p->fd < 0 && !connect_slot(s)) || !beanstalk_ask(p, "reserve-job %" PRIu64, j->id)) {
        return;
    }
    if (beanstalk_said(p, "RESERVED")) {
        check_taken_job(s, j, asked_ns);
    } else if (!beanstalk_said(p, "NOT_FOUND")) {
        j->is_lost = true;
    } else if (beanstalk_ask(p, "stats-job %" PRIu64, j->id)) {
        j->is_lost = !beanstalk_said(p, "OK") || beanstalk_stat_number(p, "reserves") > j->reserves;
    }
    set_reconnecting(s, j, !j->is_held && !j->is_lost);
}

static void take_touch_reply(struct slot *s, struct job *j)
{
    if (j->asked_ns == 0 || !beanstalk_read(&s->server)) {
        lose_connection(s, j);
    } else if (beanstalk_said(&s->server, "TOUCHED")) {
        j->touched_ns = j->asked_ns;
    } else {
        j->is_held = false;
        j->is_lost = true; /* to take it back could undo an operator's --force */
    }
    j->asked_ns = 0;
}

/* Returns when it must be called again. */
static uint64_t keep_job(struct slot *s, struct job *j)
{
    char line[CB_LINE_MAX];
    if (!j->is_held && !j->is_lost && now_ns() >= j->retry_ns) {
        take_back(s, j);
    }
    uint64_t touch_ns = j->touched_ns + j->ttr_ns / TOUCHES_PER_TTR;
    if (j->is_held && j->asked_ns == 0 && now_ns() >= touch_ns) {
        j->asked_ns = now_ns();
        (void)snprintf(line, sizeof(line), "touch %" PRIu64 "\r\n", j->id);
        if (!beanstalk_send(&s->server, cb_span_str(line))) {
            lose_connection(s, j);
        }
    }
    if (j->asked_ns != 0 && now_ns() >= j->asked_ns + REPLY_S * CB_NS_PER_S) {
        lose_connection(s, j);
    }
    return !j->is_held        ? j->retry_ns
           : j->asked_ns != 0 ? j->asked_ns + REPLY_S * CB_NS_PER_S
                              : touch_ns;
}

/* Without a connection, another worker may get the job once its TTR has ended. */
static bool must_let_go(const struct job *j)
{
    return j->is_lost ||
           (!j->is_held && j->retry_ns > j->touched_ns + j->ttr_ns + RECONNECT_MS * CB_NS_PER_MS);
}

/* Returns when the command has exited. Returns true if that is because of --timeout. */
static bool watch(struct slot *s, struct job *j, struct work_child *child)
{
    uint64_t end_ns = s->work->timeout_ns != 0 ? now_ns() + s->work->timeout_ns : UINT64_MAX;
    for (work_child_poll(child); !child->has_exited; work_child_poll(child)) {
        uint64_t wake_ns = cb_min(keep_job(s, j), end_ns);
        if (must_let_go(j) || now_ns() >= end_ns) {
            work_child_stop(child);
            return !must_let_go(j);
        }
        bool is_full = work_output_is_full();
        struct pollfd fds[] = {{.fd = j->is_held ? s->server.fd : -1, .events = POLLIN},
                               {.fd = is_full ? -1 : child->errors_fd, .events = POLLIN},
                               {.fd = child->exit_fd, .events = POLLIN}};
        uint64_t ms = cb_excess(wake_ns, now_ns()) / CB_NS_PER_MS + 1;
        if (poll(fds, 3,
                 (int)cb_min(ms, child->exit_fd >= 0 && !is_full ? INT32_MAX : EXIT_POLL_MS)) > 0 &&
            fds[0].revents != 0) {
            take_touch_reply(s, j);
        }
    }
    return false;
}

/* ---- ending a job ---- */

static bool names_error(struct cb_span line)
{
    static const char *const words[] = {"rror", "ERROR", "xception", "panic", "fatal", "FATAL"};
    for (size_t i = 0;
         i < sizeof(words) / sizeof(words[0]) && line.ptr[0] > ' ' && line.ptr[0] != '#'; i++) {
        if (memmem(line.ptr, line.len, words[i], strlen(words[i])) != NULL) {
            return true;
        }
    }
    return false;
}

/* Most programs write their reason last, but Node, PHP and Go follow it with a stack trace. */
static struct cb_span find_reason(struct cb_span rest)
{
    struct cb_span last = CB_SPAN_NULL;
    struct cb_span last_error = CB_SPAN_NULL;
    while (rest.len > 0) {
        last = ctl_text_take_line(&rest);
        last_error = last.len > 0 && names_error(last) ? last : last_error;
    }
    return last_error.len > 0 ? last_error : last;
}

/* The first line is the one that lists show. */
static void describe_failure(struct cb_buf *out, const struct work_child *child, bool has_timed_out)
{
    struct cb_span all = cb_buf_span(&child->errors);
    while (all.len > 0 && (all.ptr[all.len - 1] == '\n' || all.ptr[all.len - 1] == '\r')) {
        all.len--;
    }
    if (has_timed_out) {
        cb_buf_append_str(out, "killed at --timeout");
    } else if (WIFSIGNALED(child->status)) {
        cb_buf_printf(out, "signal %d", WTERMSIG(child->status));
    } else {
        cb_buf_printf(out, "exit status %d", WEXITSTATUS(child->status));
    }
    if (all.len == 0) {
        return;
    }
    struct cb_span reason = find_reason(all);
    size_t summary_len = cb_min(reason.len, SUMMARY_MAX);
    cb_buf_append_str(out, ": ");
    cb_buf_append(out, reason.ptr, summary_len);
    if (summary_len < all.len) {
        size_t len = cb_min(all.len, CB_HISTORY_TEXT_MAX - cb_buf_len(out) - 1);
        cb_buf_append_str(out, "\n");
        cb_buf_append(out, all.ptr + all.len - len, len);
    }
}

static bool send_error(struct slot *s, const struct job *j, struct cb_span text)
{
    struct cb_buf body = CB_BUF_NULL;
    cb_buf_printf(&body, "error %" PRIu64 " ", j->id);
    cb_buf_append(&body, text.ptr, text.len);
    bool ok = !s->takes_errors || (beanstalk_ask(&s->server, "use " CB_ERRORS_TUBE) &&
                                   beanstalk_expect(&s->server, "USING") &&
                                   put_to_errors(&s->server, cb_buf_span(&body)) &&
                                   beanstalk_ask(&s->server, "use %s", s->tube));
    cb_buf_fini(&body);
    return ok;
}

/* A kick does not reset the count of reserves, so each round of tries ends at a multiple. Taking a
 * job back can have passed one. */
static bool is_last_try(const struct slot *s, const struct job *j)
{
    return s->work->tries != 0 && j->reserves / s->work->tries > (j->attempt - 1) / s->work->tries;
}

/* An empty `failure` deletes the job. */
static bool send_outcome(struct slot *s, const struct job *j, struct cb_span failure)
{
    struct beanstalk *p = &s->server;
    if (j->asked_ns != 0 && !beanstalk_read(p)) {
        return false;
    }
    if (failure.len == 0) {
        return beanstalk_ask(p, "delete %" PRIu64, j->id);
    }
    return send_error(s, j, failure) &&
           beanstalk_ask(p,
                         is_last_try(s, j) ? "bury %" PRIu64 " %" PRIu64
                                           : "release %" PRIu64 " %" PRIu64 " 0",
                         j->id, j->pri);
}

/* Work that is done must not run again, so its delete is tried until the stop. A failed job returns
 * by itself. Returns false if the server has not confirmed the outcome. */
static bool settle(struct slot *s, struct job *j, struct cb_span failure)
{
    for (;;) {
        if (j->is_held && send_outcome(s, j, failure)) {
            return !beanstalk_said(&s->server, "NOT_FOUND");
        }
        if (j->is_held) {
            lose_connection(s, j);
        }
        if (!j->is_lost) {
            take_back(s, j);
        }
        bool may_end = failure.len > 0 || wait_for_stop(s->work, -1, 0, NULL);
        if (j->is_lost || (must_let_go(j) && may_end)) {
            return false;
        }
        (void)poll(NULL, 0, j->is_held ? 0 : RECONNECT_MS);
    }
}

static void finish_job(struct slot *s, struct job *j, struct work_child *child, bool has_timed_out)
{
    struct cb_buf failure = CB_BUF_NULL;
    struct cb_buf summary = CB_BUF_NULL;
    if (child->is_stopped && !has_timed_out) {
        say("job %" PRIu64 ": the command was stopped, because the job is no longer reserved",
            j->id);
        return;
    }
    if (has_timed_out || child->status != 0) {
        work_child_kill_rest(child); /* it would run beside the next attempt */
        describe_failure(&failure, child, has_timed_out);
        struct cb_span lines = cb_buf_span(&failure);
        (void)ctl_text_escape_prose(&summary, ctl_text_take_line(&lines), SUMMARY_MAX);
    }
    bool is_settled = settle(s, j, cb_buf_span(&failure));
    if (cb_buf_len(&failure) > 0) {
        say("job %" PRIu64 " failed in attempt %" PRIu64 "%s: %.*s", j->id, j->attempt,
            is_settled && is_last_try(s, j) ? " and is buried" : "",
            CTL_TEXT(cb_buf_span(&summary)));
    } else if (!is_settled) {
        say("job %" PRIu64 " is done, but its delete was not confirmed; it may run again", j->id);
    }
    cb_buf_fini(&failure);
    cb_buf_fini(&summary);
}

static void run_job(struct slot *s, struct job *j)
{
    struct work *w = s->work;
    struct work_child child;
    const struct work_input input = {w->argv, w->tube, j->id, j->attempt, cb_buf_span(&j->body)};
    int error = work_child_start(&child, &input);
    if (error != 0) { /* it would fail for every job, and bury them all */
        say("cannot run %s: %s", w->argv[0], strerror(error));
        (void)!beanstalk_ask(&s->server, "release %" PRIu64 " %" PRIu64 " 0", j->id, j->pri);
        give_up(w);
        return;
    }
    bool has_timed_out = watch(s, j, &child);
    finish_job(s, j, &child, has_timed_out);
    work_child_finish(&child);
    set_reconnecting(s, j, false);
}

/* ---- getting a job ---- */

/* Returns false at the stop, at a timeout and after a failure. */
static bool reserve(struct slot *s, struct job *j)
{
    struct beanstalk *p = &s->server;
    char line[CB_LINE_MAX];
    bool has_reply = false;
    (void)snprintf(line, sizeof(line), "reserve-with-timeout %d\r\n", RESERVE_S);
    if (beanstalk_send(p, cb_span_str(line))) {
        (void)wait_for_stop(s->work, p->fd, (RESERVE_S + REPLY_S) * 1000, &has_reply);
    }
    if (!has_reply || !beanstalk_read(p)) {
        return beanstalk_close(p);
    }
    if (beanstalk_said(p, "UNKNOWN_COMMAND")) {
        say("%s does not let this client reserve jobs", s->work->address);
        give_up(s->work);
    }
    if (beanstalk_said(p, "TIMED_OUT") || !beanstalk_expect(p, "RESERVED")) {
        return false;
    }
    *j = (struct job){.id = beanstalk_number(p), .is_held = true, .touched_ns = now_ns()};
    cb_buf_append(&j->body, p->body.ptr, p->body.len);
    if (!beanstalk_ask(p, "stats-job %" PRIu64, j->id) || !beanstalk_expect(p, "OK")) {
        return false;
    }
    j->pri = beanstalk_stat_number(p, "pri");
    j->attempt = j->reserves = beanstalk_stat_number(p, "reserves");
    j->ttr_ns = cb_clamp(beanstalk_stat_number(p, "ttr"), 1, UINT32_MAX) * CB_NS_PER_S;
    return true;
}

void work_slot_run(void *work)
{
    struct slot s = {.work = work, .server.fd = -1};
    for (int pause_ms = 0; !wait_for_stop(s.work, -1, pause_ms, NULL);) {
        struct job j = {0};
        bool may_reserve = atomic_load(&s.work->n_reconnecting) == 0;
        if (may_reserve && (s.server.fd >= 0 || connect_slot(&s)) && reserve(&s, &j)) {
            run_job(&s, &j);
        }
        cb_buf_fini(&j.body);
        pause_ms = s.server.fd < 0 ? IDLE_RECONNECT_MS : may_reserve ? 0 : RECONNECT_MS;
    }
    beanstalk_close(&s.server);
}
