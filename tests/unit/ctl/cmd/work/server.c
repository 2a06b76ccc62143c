/* The server of test_work_slot.c: one job, and the protocol. It checks each command it gets. */
#include <string.h>

#include "common/base/cb_step.h"
#include "unit/ctl/cmd/work/world.h"

/* ---- the job ---- */

bool is_reserved(const struct job *j)
{
    return j->state == OURS || j->state == ORPHANED || j->state == OTHERS;
}

void reserve(struct world *w, enum state holder)
{
    w->job.state = holder;
    w->job.counters.reserves++;
    w->job.expires_ns = w->now_ns + ttr_ns(w);
}

void end_without_outcome(struct job *j)
{
    j->state = READY;
    j->n_unfinished++;
    j->is_first_reservation = false;
}

void release(struct job *j)
{
    j->state = READY;
    j->counters.releases++;
    j->n_tries++;
    j->is_first_reservation = false;
}

void bury(struct job *j)
{
    j->state = BURIED;
    j->counters.buries++;
}

void kick(struct job *j, bool is_redrive)
{
    j->state = READY;
    j->counters.kicks++;
    j->n_runs = 0;
    j->is_kicked = j->is_first_reservation = true;
    if (is_redrive) {
        j->counters.reserves = j->counters.releases = 0;
        j->n_tries = j->n_rounds = j->n_unfinished = 0;
        j->is_redriven = true;
    }
}

static void check_bury_before_run(const struct world *w)
{
    const struct job *j = &w->job;
    check(w, !w->has_run, "only-failures-count");
    check(w, w->tries != 0 && j->n_unfinished >= w->tries, "poison-not-early");
    /* Two rounds of lost reservations before a kick leave the same counters as one on each side. */
    bool is_ambiguous = w->profile == CHAOS && j->n_unfinished >= 2 * w->tries;
    check(w, !j->is_first_reservation || is_ambiguous, "kicked-runs-again");
}

static void apply_failure(struct world *w, bool is_bury)
{
    struct job *j = &w->job;
    bool is_used_up = w->tries != 0 && j->n_tries + 1 >= w->tries * (j->n_rounds + 1);
    check(w, w->has_failure, "only-failures-count");
    w->has_failure = false;
    if (w->is_rejected) {
        check(w, is_bury, "rejected-is-buried");
        j->n_tries++;
        bury(j);
    } else if (is_bury) {
        check(w, is_used_up, "buried-not-early");
        j->n_tries++;
        j->n_rounds++;
        bury(j);
    } else {
        check(w, !is_used_up || (j->is_kicked && w->profile != CALM && w->profile != STREAKS),
              "buried-not-late");
        release(j);
    }
}

static void apply_to_held(struct world *w, enum work_action action)
{
    if (action == WORK_TOUCH) {
        w->job.expires_ns = w->now_ns + ttr_ns(w);
    } else if (action == WORK_HAND_BACK) {
        check(w, !w->has_failure || w->job.is_replaced, "dropped-output-counts");
        bury(&w->job);
        kick(&w->job, false);
    } else if (action == WORK_BURY && !w->has_failure) {
        check_bury_before_run(w);
        bury(&w->job);
    } else {
        apply_failure(w, action == WORK_BURY);
    }
}

static enum work_reply execute(struct world *w, enum work_action action)
{
    struct job *j = &w->job;
    if (action == WORK_STATS && j->state != GONE) {
        return WORK_OK;
    }
    if (action == WORK_RESERVE && j->state == READY) {
        j->is_replaced = false;
        reserve(w, OURS);
    } else if (action == WORK_RESERVE_JOB && (j->state == READY || j->state == BURIED)) {
        j->is_kicked = j->is_kicked || j->state == BURIED; /* it has the same effect */
        reserve(w, OURS);
        return j->is_replaced ? WORK_OTHER_JOB : WORK_OK;
    } else if (action == WORK_DELETE && j->state != ORPHANED && j->state != OTHERS) {
        check(w, w->has_success && !j->is_replaced, "only-success-deletes");
        check(w, !w->output.is_unwritten, "output-before-delete");
        j->state = GONE;
    } else if (j->state == OURS && action != WORK_RESERVE && action != WORK_RESERVE_JOB) {
        apply_to_held(w, action);
    } else {
        return WORK_NOT_FOUND;
    }
    return WORK_OK;
}

/* ---- the protocol ---- */

struct cb_span body_of(const struct job *j, uint64_t n_updates)
{
    static const char text[] = "\r\nTOUCHED\r\nOK 2\r\n\0 looks like replies\r\n";
    return cb_span(text, (j->id * 7 + n_updates) % sizeof(text));
}

static void add_bytes(struct world *w, struct cb_span bytes, bool is_in_body)
{
    struct connection *c = &w->connection;
    cb_buf_append(&c->to_client, bytes.ptr, bytes.len);
    memset(cb_buf_reserve(&c->in_body, bytes.len + 1), is_in_body, bytes.len);
    cb_buf_commit(&c->in_body, bytes.len);
}

static void add_line(struct world *w, const char *line)
{
    add_bytes(w, cb_span_str(line), false);
    add_bytes(w, cb_span_str("\r\n"), false);
}

static void add_body(struct world *w, const char *head, struct cb_span body)
{
    char line[64];
    (void)snprintf(line, sizeof(line), "%s %zu\r", head, body.len);
    add_bytes(w, cb_span_str(line), false);
    add_bytes(w, cb_span_str("\n"), true);
    add_bytes(w, body, true);
    add_bytes(w, cb_span_str("\r"), true);
    add_bytes(w, cb_span_str("\n"), false);
}

static void add_stats(struct world *w)
{
    static const char *const states[] = {[READY] = "ready",
                                         [OURS] = "reserved",
                                         [ORPHANED] = "reserved",
                                         [OTHERS] = "reserved",
                                         [BURIED] = "buried"};
    const struct work_stats *c = &w->job.counters;
    char text[256];
    (void)snprintf(text, sizeof(text),
                   "---\nstate: %s\npri: %" PRIu64 "\nttr: %" PRIu64 "\nreserves: %" PRIu64
                   "\ntimeouts: %" PRIu64 "\nreleases: %" PRIu64 "\nburies: %" PRIu64
                   "\nkicks: %" PRIu64 "\n",
                   states[w->job.state], c->pri, c->ttr_ns / S, c->reserves, c->timeouts,
                   c->releases, c->buries, c->kicks);
    add_body(w, "OK", cb_span_str(text));
}

/* Takes `text` off the front of the commands, if it is there. */
static bool take(struct cb_span *rest, const char *text)
{
    bool is_there = rest->len > 0 && cb_span_starts_with(*rest, text);
    if (is_there) {
        *rest = cb_span(rest->ptr + strlen(text), rest->len - strlen(text));
    }
    return is_there;
}

static void need(const struct world *w, struct cb_span *rest, const char *text)
{
    check(w, take(rest, text), "valid-commands");
}

static uint64_t take_number(const struct world *w, struct cb_span *rest, const char *end)
{
    uint64_t number = 0;
    for (; rest->len > 0 && rest->ptr[0] >= '0' && rest->ptr[0] <= '9'; rest->ptr++, rest->len--) {
        number = number * 10 + (uint64_t)(rest->ptr[0] - '0');
    }
    need(w, rest, end);
    return number;
}

static void need_tube(const struct world *w, struct cb_span *rest)
{
    check(w, take(rest, "shop/") == (w->server == PREFIXED), "names-its-tube");
    check(w, take(rest, w->link.tube) && take(rest, "\r\n"), "names-its-tube");
}

static void serve_put(struct world *w, struct cb_span *rest)
{
    struct connection *c = &w->connection;
    uint64_t len = take_number(w, rest, "\r\n");
    check(w, c->uses_errors && len <= rest->len, "valid-commands");
    struct cb_span body = cb_span(rest->ptr, len);
    *rest = cb_span(rest->ptr + len, rest->len - len);
    need(w, rest, "\r\n");
    if (!take(&body, "error ")) {
        c->has_probe = w->server == BEANSTALKD;
        add_line(w, c->has_probe ? "INSERTED 999999" : "BAD_FORMAT");
        return;
    }
    check(w, w->server != BEANSTALKD, "no-stray-job");
    check(w, take_number(w, &body, " ") == w->job.id && body.len > 0, "valid-commands");
    c->has_error_text = true;
    add_line(w, "INSERTED 0");
}

/* Returns false if the next command is one for the job. */
static bool serve_other(struct world *w, struct cb_span *rest)
{
    struct connection *c = &w->connection;
    if (take(rest, "coolbeans-cluster\r\n")) {
        if (w->server == LISTENER) {
            add_line(w, "UNKNOWN_COMMAND");
        } else {
            add_body(w, "OK", cb_span_str("---\ncluster: 1f\n"));
        }
    } else if (take(rest, "coolbeans-namespace\r\n")) {
        add_body(w, "OK", cb_span_str("---\nnamespace: \"shop\"\n"));
    } else if (take(rest, "use ")) {
        c->uses_errors = take(rest, CB_ERRORS_TUBE "\r\n");
        if (!c->uses_errors) {
            need_tube(w, rest);
        }
        add_line(w, "USING it");
    } else if (take(rest, "put 0 2147483647 1 ")) {
        serve_put(w, rest);
    } else if (take(rest, "delete 999999\r\n")) {
        c->has_probe = false;
        add_line(w, "DELETED");
    } else if (take(rest, "watch ")) {
        need_tube(w, rest);
        c->watches_tube = true;
        add_line(w, "WATCHING 2");
    } else if (take(rest, "ignore default\r\n")) {
        c->watches_default = false;
        add_line(w, "WATCHING 1");
    } else if (take(rest, "stats-tube ")) {
        need_tube(w, rest);
        add_body(w, "OK", cb_span_str("---\ncurrent-watching: 2\n"));
    } else {
        return false;
    }
    return true;
}

static enum work_action parse_job_command(struct world *w, struct cb_span *rest)
{
    static const char *const keywords[] = {
        [WORK_STATS] = "stats-job ",         [WORK_TOUCH] = "touch ",
        [WORK_RESERVE_JOB] = "reserve-job ", [WORK_DELETE] = "delete ",
        [WORK_RELEASE] = "release ",         [WORK_BURY] = "bury "};
    struct connection *c = &w->connection;
    check(w, !c->uses_errors, "names-its-tube");
    if (take(rest, "reserve-with-timeout 300\r\n")) {
        bool is_default = w->server != PREFIXED && strcmp(w->link.tube, "default") == 0;
        check(w, c->watches_tube && c->watches_default == is_default, "names-its-tube");
        return WORK_RESERVE;
    }
    enum work_action action = WORK_STATS;
    while (action < WORK_BURY && !cb_span_starts_with(*rest, keywords[action])) {
        action++;
    }
    need(w, rest, keywords[action]);
    check(w, take_number(w, rest, action < WORK_RELEASE ? "\r\n" : " ") == w->job.id,
          "valid-commands");
    if (action < WORK_RELEASE) {
        return action;
    }
    uint64_t pri = take_number(w, rest, action == WORK_RELEASE ? " 0\r\n" : "\r\n");
    check(w, pri == w->job.counters.pri, "keeps-priority");
    if (action == WORK_BURY && take(rest, "kick-job ")) {
        check(w, take_number(w, rest, "\r\n") == w->job.id, "valid-commands");
        add_line(w, w->job.state == OURS ? "BURIED" : "NOT_FOUND");
        return WORK_HAND_BACK;
    }
    check(w, c->has_error_text || w->server == BEANSTALKD, "failure-has-text");
    c->has_error_text = false;
    return action;
}

static void add_result(struct world *w, const struct request *r)
{
    static const char *const successes[] = {[WORK_TOUCH] = "TOUCHED",
                                            [WORK_DELETE] = "DELETED",
                                            [WORK_RELEASE] = "RELEASED",
                                            [WORK_BURY] = "BURIED",
                                            [WORK_HAND_BACK] = "KICKED"};
    char head[32];
    if (r->reply == WORK_NOT_FOUND) {
        add_line(w, r->action == WORK_RESERVE ? "TIMED_OUT" : "NOT_FOUND");
    } else if (r->action == WORK_STATS) {
        add_stats(w);
    } else if (r->action == WORK_RESERVE || r->action == WORK_RESERVE_JOB) {
        (void)snprintf(head, sizeof(head), "RESERVED %" PRIu64, w->job.id);
        add_body(w, head, body_of(&w->job, w->job.n_updates));
    } else {
        add_line(w, successes[r->action]);
    }
}

void serve(struct world *w, struct cb_span commands, struct request *r)
{
    bool has_result = r->action == WORK_GREET;
    while (commands.len > 0) {
        if (!serve_other(w, &commands)) {
            check(w, !has_result && parse_job_command(w, &commands) == r->action, "valid-commands");
            r->reply = execute(w, r->action);
            add_result(w, r);
            has_result = true;
        }
    }
    check(w, has_result, "valid-commands");
}
