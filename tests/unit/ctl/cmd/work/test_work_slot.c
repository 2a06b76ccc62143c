/* A slot of `coolbeans work` and its link keep the rules for the TTR, tries, time limits, output
 * and failures in a row (docs/reference/work.md) in random sequences of exits, signals, reconnects,
 * slow readers and write errors. The server's replies are cut anywhere, and it stalls or closes the
 * connection at any byte.
 *
 * The checks use the world's own record of what happened, not the slot's state or the job's
 * counters. */
#include "common/base/cb_math.h"
#include "support/seed.h"
#include "unit/ctl/cmd/work/world.h"

#define SEQUENCES 20000
/* Handshakes and incomplete replies do not count. */
#define STEPS 120

/* ---- the connection ---- */

static uint64_t latency_ns(struct world *w)
{
    bool is_greeting = w->request.action == WORK_GREET;
    uint64_t kind = w->profile == CHAOS ? below(w, is_greeting ? 240 : 24) : 2;
    uint64_t usual_ns = is_greeting ? 2 * MS : 20 * MS;
    if (kind == 0) {
        return 1000 * S;
    }
    return below(w, kind == 1 ? ttr_ns(w) : usual_ns);
}

static void send_request(struct world *w, enum work_action action)
{
    struct cb_buf *out = &w->link.out;
    w->ahead = w->request;
    if (action == WORK_CONNECT) {
        work_link_reset(&w->link);
    } else {
        w->link.counts_workers = below(w, 8) == 0;
        w->link.n_workers = 0;
        work_link_send(&w->link, &w->slot);
    }
    w->request = (struct request){.action = action,
                                  .sent_ns = w->now_ns,
                                  .len = cb_buf_len(out),
                                  .end = NEVER,
                                  .is_touch = action == WORK_TOUCH};
    w->request.apply_ns = w->now_ns + latency_ns(w);
    cb_buf_append(&w->connection.to_server, cb_buf_span(out).ptr, cb_buf_len(out));
    cb_buf_clear(out);
}

/* Returns the request that the server reads next. */
static struct request *next_to_apply(struct world *w)
{
    return w->ahead.action != WORK_WAIT && w->ahead.end == NEVER ? &w->ahead : &w->request;
}

static void apply_request(struct world *w)
{
    struct request *r = next_to_apply(w);
    struct connection *c = &w->connection;
    const struct job *j = &w->job;
    if (r->action != WORK_CONNECT) {
        serve(w, cb_span(cb_buf_span(&c->to_server).ptr, r->len), r);
        cb_buf_consume(&c->to_server, r->len);
    }
    r->stats = j->counters;
    r->n_updates = j->n_updates;
    bool is_taken = !w->is_detached ? !is_reserved(j)
                                    : j->state == BURIED ||
                                          (is_reserved(j) && j->counters.reserves != w->n_reserves);
    r->shows_loss = r->reply != WORK_OK || (r->action == WORK_STATS && is_taken);
    r->apply_ns = NEVER;
    r->end = c->n_received + cb_buf_len(&c->to_client);
    if (c->receive_ns == NEVER) {
        c->receive_ns = w->now_ns + latency_ns(w);
    }
}

/* Records what the request's reply shows, if that is complete. */
static void note_reply(struct world *w, struct request *request)
{
    struct request r = *request;
    if (r.action == WORK_WAIT || r.end > w->connection.n_received) {
        return;
    }
    request->action = WORK_WAIT;
    if (r.action == WORK_RESERVE) {
        w->knows_loss = w->has_run = w->has_failure = w->has_success = false;
        w->is_rejected = false;
        w->n_reserves = w->unanswered_ns = 0;
        w->n_updates = r.n_updates;
        w->has_job = r.reply == WORK_OK;
    }
    if (r.action == WORK_STATS && !r.shows_loss) {
        w->n_reserves = r.stats.reserves;
    }
    if (r.reply == WORK_OK && r.action != WORK_STATS && r.action > WORK_GREET) {
        w->confirmed_ns = r.sent_ns;
        w->is_detached = false;
        w->n_reserves += r.action == WORK_RESERVE_JOB;
    }
    w->knows_loss = w->knows_loss || r.shows_loss;
    w->has_success = w->has_success && r.action != WORK_DELETE;
    check(w, r.action != WORK_STATS || !w->link.counts_workers || w->link.n_workers == 2,
          "counts-workers");
}

static void close_connection(struct world *w)
{
    struct connection *c = &w->connection;
    if (w->ahead.action == WORK_TOUCH) { /* it may have worked */
        w->unanswered_ns = w->ahead.sent_ns;
    }
    cb_buf_fini(&c->to_server);
    cb_buf_fini(&c->to_client);
    cb_buf_fini(&c->in_body);
    *c = (struct connection){.receive_ns = NEVER, .watches_default = true};
    w->request.action = w->ahead.action = WORK_WAIT;
    w->is_detached = true;
    if (w->job.state == OURS && w->profile == CHAOS && below(w, 2) == 0) {
        w->job.state = ORPHANED;
    } else if (w->job.state == OURS) {
        end_without_outcome(&w->job);
    }
}

static void lose_connection(struct world *w)
{
    close_connection(w);
    work_slot_on_close(&w->slot, w->now_ns);
}

/* Decides what follows a piece that is not the last. */
static void continue_reply(struct world *w)
{
    static const uint64_t gaps_ns[] = {1000 * S, 55 * S, 55 * S, S};
    uint64_t kind = w->profile == CHAOS ? below(w, w->request.action == WORK_GREET ? 100 : 10) : 5;
    w->connection.receive_ns = w->now_ns + below(w, kind < 4 ? gaps_ns[kind] : MS);
    if (kind == 4) {
        lose_connection(w);
    }
}

/* Passes a piece of the replies to the link. Returns true if it was the last. */
static bool receive(struct world *w)
{
    struct connection *c = &w->connection;
    struct request *r = &w->request;
    size_t len = cb_buf_len(&c->to_client);
    c->receive_ns = NEVER;
    if (r->action == WORK_CONNECT) {
        work_slot_on_reply(&w->slot, WORK_CONNECT, WORK_OK, NULL, w->now_ns);
        r->action = WORK_WAIT;
        return true;
    }
    len = below(w, 3) == 0 ? 1 + below(w, len) : len;
    if (cb_buf_span(&c->in_body).ptr[len - 1] ||
        (r->action == WORK_RESERVE && r->progress_ns == 0)) {
        r->progress_ns = w->now_ns;
    }
    cb_buf_append(&w->link.in, cb_buf_span(&c->to_client).ptr, len);
    cb_buf_consume(&c->to_client, len);
    cb_buf_consume(&c->in_body, len);
    c->n_received += len;
    check(w, work_link_receive(&w->link, &w->slot, w->now_ns) == WORK_LINK_OK,
          "takes-valid-replies");
    note_reply(w, &w->ahead);
    note_reply(w, r);
    check(w,
          w->slot.request == r->action && w->slot.is_touch_ahead == (w->ahead.action != WORK_WAIT),
          "gets-each-reply");
    if (cb_buf_len(&c->to_client) > 0) {
        continue_reply(w);
        return false;
    }
    return true;
}

/* The slot must not close the connection before `from_ns`, and must have closed it at `to_ns`. */
static void
check_close(const struct world *w, enum work_action action, uint64_t from_ns, uint64_t to_ns)
{
    check(w, action != WORK_CLOSE || w->now_ns >= from_ns, "waits-for-reply");
    check(w, action != WORK_WAIT || w->slot.wake_ns <= to_ns, "keeps-limit");
}

/* check_touches has the limit of a touch. */
static void check_limit(const struct world *w, enum work_action action)
{
    const struct request *r = &w->request;
    bool is_stopping = w->slot.is_stopping;
    bool is_needed = w->command.is_running || (!is_stopping && (!w->has_job || w->has_success));
    bool is_useless = is_stopping && !w->has_job;
    uint64_t began_ns = cb_max(r->sent_ns, r->progress_ns);
    uint64_t last_ns = r->sent_ns + 500 * MS;
    if (r->action == WORK_CONNECT) {
        check_close(w, action, is_needed ? NEVER : 0, is_useless ? 0 : NEVER);
    } else if (r->action == WORK_GREET) {
        check_close(w, action, is_needed ? began_ns + 2 * S : last_ns,
                    is_useless ? last_ns : began_ns + 2 * S);
    } else if (r->action == WORK_RESERVE && r->progress_ns == 0) {
        uint64_t limit_ns = is_stopping ? last_ns : began_ns + 360 * S;
        check_close(w, action, limit_ns, limit_ns);
    } else if (r->action != WORK_WAIT && !r->is_touch) {
        check_close(w, action, began_ns + 60 * S, began_ns + 60 * S);
    }
    bool has_probe = w->connection.has_probe;
    check(w, !is_useless || (action != WORK_CONNECT && (action != WORK_GREET || has_probe)),
          "keeps-limit");
    check(w, !has_probe || (action != WORK_RESERVE && action != WORK_EXIT), "no-stray-job");
}

/* ---- standard output ---- */

static bool has_output_faults(const struct world *w)
{
    return w->profile == OUTPUT || (w->profile == CHAOS && w->seed % 2 == 0);
}

static void close_output(struct world *w)
{
    w->output = (struct work_output){WORK_STREAM_CLOSED, .is_unwritten = w->output.is_unwritten};
}

/* Other slots write too, so the stream can fail while this one has no output. */
static void change_output(struct world *w)
{
    struct work_output *o = &w->output;
    uint64_t kind = below(w, 24);
    if (kind == 0 || o->stream == WORK_STREAM_CLOSED) {
        close_output(w);
    } else if (kind < 4) {
        o->stream = WORK_STREAM_FAILING;
    } else if (kind < 12 && w->command.is_running) {
        o->is_unwritten = o->is_full = true;
        o->is_stalled = kind < 9;
    } else {
        *o = (struct work_output){.is_unwritten = o->is_unwritten && kind < 8};
    }
    w->output_ns = w->now_ns + below(w, below(w, 2) == 0 ? 50 * MS : 2 * ttr_ns(w));
}

static void report_output(struct world *w)
{
    bool is_dropped = w->output.is_unwritten && w->output.stream == WORK_STREAM_CLOSED;
    bool is_failure = work_slot_on_output(&w->slot, w->output, w->now_ns);
    check(w, is_failure == (is_dropped && w->has_success), "only-dropped-output-fails");
    w->has_success = w->has_success && !is_failure;
    w->has_failure = w->has_failure || is_failure;
}

/* Checks the slot's next action, which can be WORK_WAIT. */
static void check_output(const struct world *w, enum work_action action, bool is_stopping)
{
    const struct work_output *o = &w->output;
    bool is_closed = o->stream == WORK_STREAM_CLOSED;
    bool is_queued = o->is_unwritten && !is_closed;
    if (action == WORK_GIVE_UP) {
        check(w, is_closed || (o->stream == WORK_STREAM_FAILING && is_stopping),
              "output-is-retried");
        return;
    }
    check(w, !is_closed || w->has_given_up, "closed-pipe-exits");
    check(w, o->stream != WORK_STREAM_FAILING || !is_stopping, "stop-ends-retries");
    if (action == WORK_RESERVE || action == WORK_START) {
        check(w, o->stream == WORK_STREAM_OK, "no-job-during-error");
    }
    check(w, !is_queued || (action != WORK_RESERVE && action != WORK_EXIT), "waits-for-reader");
    if (w->profile == OUTPUT && w->has_success && is_queued) {
        check(w, w->job.state == OURS, "kept-for-reader");
    }
    if (action == WORK_TOUCH && w->has_success && w->request.is_touch) {
        check(w, w->now_ns >= w->request.sent_ns + cb_min(ttr_ns(w) / 4, 9 * S),
              "touches-are-paced");
    }
}

/* ---- failures in a row ---- */

static void count_outcome(struct world *w, bool is_success)
{
    static const uint64_t waits_ms[] = {100, 200, 400, 800, 1600, 3200, 6400};
    struct failures *f = &w->failures;
    if (is_success) {
        *f = (struct failures){0};
        work_streak_on_success(&w->streak);
        return;
    }
    uint64_t id = w->profile == STREAKS ? below(w, 1 + w->seed % 8) : 0;
    uint64_t attempt = 1 + below(w, 4);
    w->streak.is_alone = below(w, 4) != 0;
    bool is_long = __builtin_popcount(f->jobs) >= 3;
    bool waits =
        is_long && (!w->streak.is_alone || attempt == 1 || f->lone_failures == 3 * f->lone_waits);
    f->lone_failures = w->streak.is_alone ? f->lone_failures + is_long : 0;
    f->lone_waits = w->streak.is_alone ? f->lone_waits + waits : 0;
    if (waits) {
        f->until_ns = w->now_ns + cb_min(waits_ms[cb_min(f->n_waits++, 6)] * MS, w->wait_max_ns);
    }
    f->jobs |= 1U << id;
    bool is_logged = work_streak_on_failure(&w->streak, id, attempt, w->now_ns);
    check(w, w->streak.resume_ns <= f->until_ns, "no-needless-wait");
    check(w, w->streak.resume_ns >= f->until_ns, "waits-after-failures");
    check(w, is_logged == (waits && f->n_waits == 1 && w->wait_max_ns > 0), "streak-logged-once");
}

static void check_pace(const struct world *w, enum work_action action)
{
    bool must_wait = w->now_ns < w->failures.until_ns;
    check(w, action != WORK_RESERVE || !must_wait, "waits-after-failures");
    if (action == WORK_WAIT && w->request.action == WORK_WAIT && !w->has_job &&
        w->profile != CHAOS && !w->output.is_unwritten) {
        check(w, must_wait || w->output.stream == WORK_STREAM_FAILING, "no-needless-wait");
        check(w, w->slot.wake_ns <= w->now_ns + 200 * MS, "notices-other-slots");
    }
}

/* ---- the command, and its guard ---- */

static void start_command(struct world *w)
{
    struct job *j = &w->job;
    check(w, !w->slot.is_stopping && !w->command.is_running, "no-start-after-stop");
    check(w, w->now_ns < w->confirmed_ns + ttr_ns(w) * 3 / 4 - EARLY_NS, "starts-within-ttr");
    if (w->tries != 0 && w->profile == CRASHES && !j->is_redriven) {
        check(w, j->n_runs < w->tries, "poison-not-late");
    }
    enum work_exit how = below(w, has_output_faults(w) ? 2 : 8) == 0 ? WORK_SUCCEEDED : WORK_FAILED;
    how = w->profile == CHAOS && below(w, 20) == 0 ? WORK_NOT_STARTED : how;
    how = w->profile == CHAOS && below(w, 10) == 0 ? WORK_REJECTED : how;
    uint64_t run_ns = how >= WORK_NOT_STARTED ? 0 : below(w, below(w, 2) == 0 ? 3 * ttr_ns(w) : S);
    check(w, cb_span_eq(cb_buf_span(&w->link.body), body_of(j, w->n_updates)), "body-is-intact");
    w->command =
        (struct command){.is_running = true,
                         .how = how,
                         .timeout_ns = w->timeout_ns != 0 ? w->now_ns + w->timeout_ns : NEVER,
                         .exit_ns = w->now_ns + run_ns};
    w->output = (struct work_output){0};
    j->n_runs++;
    j->is_first_reservation = false;
    w->has_run = true;
    if (w->profile == CRASHES) {
        w->fault_ns = w->now_ns;
    }
}

static bool is_timeout_paused(const struct world *w)
{
    const struct command *c = &w->command;
    return w->output.is_stalled && c->timeout_ns != NEVER && w->now_ns < c->timeout_ns;
}

static uint64_t timeout_at_ns(const struct world *w)
{
    return is_timeout_paused(w) ? NEVER : w->command.timeout_ns;
}

static void update_deadline(struct world *w)
{
    struct work_deadline d = work_slot_deadline(&w->slot);
    uint64_t end_ns = w->confirmed_ns + ttr_ns(w);
    uint64_t grace_ns = cb_min(ttr_ns(w) / 4, 2 * S);
    check(w, !w->knows_loss || d.term_ns <= w->now_ns, "stops-when-lost");
    check(w, d.kill_ns <= end_ns, "killed-by-ttr");
    check(w, d.term_ns + grace_ns <= d.kill_ns && d.kill_ns <= d.term_ns + 2 * S, "term-first");
    check(w, d.term_ns <= timeout_at_ns(w), "stops-at-timeout");
    check(w, w->knows_loss || d.term_ns >= cb_min(end_ns - grace_ns - EARLY_NS, timeout_at_ns(w)),
          w->output.is_stalled ? "stall-pauses-timeout" : "survives-outage");
    w->command.deadline = d;
}

/* Only a touch reveals a cancelled job. Such touches must not move the time at which the slot
 * gives up its connection: a minute after the TTR needed a touch, or the job an outcome. */
static void check_touches(struct world *w, enum work_action action)
{
    if (w->command.is_running || (w->has_success && w->output.is_unwritten)) {
        w->ended_ns = NEVER;
    } else {
        w->ended_ns = cb_min(w->ended_ns, w->now_ns);
    }
    if (w->is_detached || w->knows_loss) {
        return;
    }
    if (w->request.action == WORK_WAIT) {
        check(w,
              !w->command.is_running || action != WORK_WAIT ||
                  w->slot.wake_ns <= w->confirmed_ns + 20 * S,
              "notices-cancellation");
        check(w,
              !w->command.is_running || action != WORK_TOUCH ||
                  w->now_ns >= w->confirmed_ns + cb_min(ttr_ns(w) / 3, 20 * S),
              "no-early-touch");
    } else if (w->request.is_touch) {
        check(w, action != WORK_WAIT || !w->has_success || w->output.is_unwritten,
              "delete-follows-touch");
        uint64_t needed_ns = cb_min(w->confirmed_ns + ttr_ns(w) / 3, w->ended_ns);
        uint64_t limit_ns = cb_max(needed_ns, w->request.sent_ns) + 60 * S;
        check(w, action != WORK_CLOSE || w->now_ns >= limit_ns, "survives-stall");
        check(w, action != WORK_WAIT || w->slot.wake_ns <= limit_ns, "notices-silence");
    }
}

static void terminate(struct world *w)
{
    struct command *c = &w->command;
    check(w, w->profile == CHAOS || c->deadline.term_ns == timeout_at_ns(w), "touches-in-time");
    c->is_terminated = true;
    c->how = WORK_STOPPED;
    c->exit_ns = cb_min(c->deadline.kill_ns, w->now_ns + below(w, 3 * S));
}

static void exit_command(struct world *w)
{
    struct command *c = &w->command;
    c->is_running = false;
    w->has_success = c->how == WORK_SUCCEEDED;
    w->is_rejected = c->how == WORK_REJECTED && !w->knows_loss;
    w->has_failure = c->how == WORK_FAILED || c->how == WORK_REJECTED ||
                     (c->is_terminated && c->deadline.term_ns == timeout_at_ns(w));
    bool is_failure = work_slot_on_exit(&w->slot, c->how, c->deadline.term_ns);
    check(w, is_failure == w->has_failure, "only-failures-count");
    check(w, (w->slot.job.outcome == WORK_BURY) == w->is_rejected, "rejected-is-buried");
    w->output.is_unwritten |= has_output_faults(w) && below(w, 2) == 0;
    if (w->has_success || (w->has_failure && !w->is_rejected)) {
        count_outcome(w, w->has_success);
    }
}

/* ---- faults ---- */

static void restart_worker(struct world *w)
{
    close_connection(w);
    w->command.is_running = w->has_job = w->has_success = w->has_given_up = false;
    w->output = (struct work_output){0};
    w->slot = (struct work_slot){.tries = w->tries, .timeout_ns = w->timeout_ns};
    work_link_drop_job(&w->link);
}

static void act_as_other_client(struct world *w)
{
    struct job *j = &w->job;
    uint64_t kind = below(w, 8);
    if (j->state == ORPHANED) {
        end_without_outcome(j);
    } else if (j->state == OTHERS) {
        release(j);
    } else if (j->state == READY && kind < 2 && w->is_detached) {
        j->is_replaced = true; /* an update spares a job whose worker may still delete it */
        j->n_updates++;
    } else if (j->state == READY) {
        reserve(w, OTHERS);
    } else if (j->state == OURS && kind == 0) {
        bury(j);
    } else if (j->state == OURS && kind == 1) {
        j->state = GONE;
    }
}

static void inject_fault(struct world *w)
{
    uint64_t kind = w->profile == CHAOS ? below(w, 16) : 0;
    if (w->profile == STREAKS) {
        count_outcome(w, below(w, 8) == 0); /* in another slot */
    } else if (w->profile == OUTPUT || kind == 1) {
        w->slot.is_stopping = true;
    } else if (kind == 0) {
        restart_worker(w);
    } else if (kind < 8 &&
               (w->slot.connection != WORK_OFFLINE || w->request.action == WORK_CONNECT)) {
        lose_connection(w);
    } else {
        act_as_other_client(w);
    }
    uint64_t gap_ns = w->profile != CHAOS ? 8 * ttr_ns(w) : below(w, 2) == 0 ? 50 * MS : ttr_ns(w);
    w->fault_ns = w->profile != CRASHES ? w->now_ns + below(w, gap_ns) : NEVER;
}

/* ---- a sequence ---- */

static void run_slot(struct world *w)
{
    for (;;) {
        bool is_stopping = w->slot.is_stopping;
        w->slot.resume_ns = w->streak.resume_ns;
        report_output(w);
        if (w->command.is_running && !w->command.is_terminated) {
            update_deadline(w);
        }
        enum work_action action = work_slot_next(&w->slot, w->now_ns);
        check_output(w, action, is_stopping);
        check_pace(w, action);
        check_touches(w, action);
        check_limit(w, action);
        if (action == WORK_WAIT) {
            return;
        }
        if (action == WORK_CLOSE) {
            close_connection(w);
        } else if (action == WORK_START) {
            start_command(w);
        } else if (action == WORK_GIVE_UP) {
            w->has_given_up = true;
            close_output(w);
        } else if (action == WORK_FINISH || action == WORK_EXIT) {
            check(w, !w->command.is_running, "stop-lets-finish");
            check(w, w->job.state != OURS || w->slot.connection == WORK_OFFLINE,
                  "leaves-no-job-reserved");
            uint64_t began_ns = cb_max(w->confirmed_ns, w->unanswered_ns);
            bool may_give_up = w->slot.is_stopping && w->now_ns >= began_ns + ttr_ns(w);
            check(w, !w->has_success || w->knows_loss || may_give_up, "success-is-deleted");
            w->has_success = w->has_job = false;
            work_link_drop_job(&w->link);
        } else {
            send_request(w, action);
        }
        if (action == WORK_EXIT) {
            restart_worker(w);
        }
    }
}

/* Advances the clock to the next event, and lets it happen. Returns true if it counts. */
static bool step(struct world *w)
{
    const struct request *r = next_to_apply(w);
    bool counts = r->action != WORK_GREET;
    const struct command *c = &w->command;
    uint64_t expiry_ns = is_reserved(&w->job) ? w->job.expires_ns : NEVER;
    uint64_t apply_ns = r->action != WORK_WAIT ? r->apply_ns : NEVER;
    uint64_t request_ns = cb_min(apply_ns, w->connection.receive_ns);
    uint64_t exit_ns = c->is_running ? c->exit_ns : NEVER;
    uint64_t term_ns = c->is_running && !c->is_terminated ? c->deadline.term_ns : NEVER;
    uint64_t next_ns = cb_min(cb_min(cb_min(expiry_ns, request_ns), cb_min(exit_ns, term_ns)),
                              cb_min(cb_min(w->fault_ns, w->output_ns), w->slot.wake_ns));
    if (is_timeout_paused(w)) {
        w->command.timeout_ns += cb_excess(next_ns, w->now_ns);
    }
    w->now_ns = cb_max(w->now_ns, next_ns);
    if (next_ns == w->fault_ns) {
        inject_fault(w);
    } else if (next_ns == w->output_ns) {
        change_output(w);
    } else if (next_ns == exit_ns || (next_ns == term_ns && w->knows_loss && below(w, 4) == 0)) {
        exit_command(w); /* a command can exit before its guard learns of the loss */
    } else if (next_ns == term_ns) {
        terminate(w);
    } else if (next_ns == expiry_ns) {
        check(w, w->job.state != OURS || !c->is_running, "killed-by-ttr");
        w->job.counters.timeouts++;
        w->job.n_tries++;
        end_without_outcome(&w->job);
    } else if (next_ns == apply_ns) {
        apply_request(w);
    } else if (next_ns == request_ns) {
        counts = receive(w) && counts;
    }
    return counts;
}

static void run_sequence(uint64_t seed)
{
    static const uint64_t ttrs_s[] = {1, 2, 4, 10, 60, 600};
    static const uint64_t longest_waits_ms[] = {0, 50, 100, 2000, 2000, 5000};
    struct world w = {.seed = seed, .now_ns = S};
    cb_rng_init(&w.rng, seed);
    w.streak.wait_max_ns = w.wait_max_ns =
        longest_waits_ms[below(&w, sizeof(longest_waits_ms) / sizeof(longest_waits_ms[0]))] * MS;
    w.profile = (enum profile)cb_min(below(&w, 10), CHAOS);
    w.job.counters.ttr_ns = ttrs_s[below(&w, sizeof(ttrs_s) / sizeof(ttrs_s[0]))] * S;
    w.tries = below(&w, 5);
    w.timeout_ns = below(&w, 3) == 0 ? 1 + below(&w, 2 * ttr_ns(&w)) : 0;
    w.output_ns = has_output_faults(&w) ? w.now_ns : NEVER;
    w.fault_ns = w.profile >= OUTPUT ? w.now_ns + below(&w, ttr_ns(&w)) : NEVER;
    w.job.counters.pri = below(&w, UINT32_MAX);
    w.server = (enum server)below(&w, SERVERS);
    w.link.tube = below(&w, 4) == 0 ? "default" : "mail";
    w.link.ns = w.server == PREFIXED || w.server == LISTENER ? "shop" : NULL;
    restart_worker(&w);
    for (int i = 0; i < STEPS; i += step(&w)) {
        run_slot(&w);
        bool is_idle = w.request.action == WORK_RESERVE && w.request.apply_ns != NEVER;
        if (is_idle && w.job.state == BURIED) {
            kick(&w.job, below(&w, 3) == 0);
        } else if (is_idle && w.job.state == GONE) {
            w.job = (struct job){.id = w.job.id + 1,
                                 .counters = {.pri = w.job.id, .ttr_ns = ttr_ns(&w)}};
        }
    }
    close_connection(&w);
    work_link_fini(&w.link);
}

/* Each '|' ends the reply to one request. Returns the last status. */
static enum work_link_status converse(const char *ns, const char *tube, const char *replies)
{
    struct work_slot slot = {0};
    struct work_link link = {.ns = ns, .tube = tube};
    enum work_link_status status = WORK_LINK_OK;
    work_link_reset(&link);
    work_slot_on_reply(&slot, work_slot_next(&slot, S), WORK_OK, NULL, S);
    for (struct cb_span rest = cb_span_str(replies); rest.len > 0 && status == WORK_LINK_OK;) {
        struct cb_span reply = cb_span_cut(&rest, '|');
        (void)work_slot_next(&slot, S);
        work_link_send(&link, &slot);
        cb_buf_append(&link.in, reply.ptr, reply.len);
        status = work_link_receive(&link, &slot, S);
    }
    work_link_fini(&link);
    return status;
}

static void check_refusals(void)
{
#define GREETED "USING e\r\n|BAD_FORMAT\r\n|USING t\r\n|WATCHING 2\r\n|WATCHING 1\r\n|"
    static const struct {
        const char *ns, *replies;
        enum work_link_status status;
    } cases[] = {
        {"shop", "UNKNOWN_COMMAND\r\n|UNKNOWN_COMMAND\r\n|", WORK_LINK_NO_NAMESPACES},
        {"shop", "UNKNOWN_COMMAND\r\n|OK 14\r\nnamespace: sho\r\n|", WORK_LINK_OTHER_NAMESPACE},
        {"shop", "OUT_OF_MEMORY\r\n|", WORK_LINK_INVALID},
        {NULL, "HTTP/1.1 400 Bad Request\r\n|", WORK_LINK_INVALID},
        {NULL, "USING e\r\nUSING e\r\n|", WORK_LINK_INVALID},
        {NULL, "USING e\r\n|BAD_FORMAT\r\n|USING t\r\n|OUT_OF_MEMORY\r\n|", WORK_LINK_INVALID},
        {NULL, GREETED "UNKNOWN_COMMAND\r\n|", WORK_LINK_CANNOT_RESERVE},
        {NULL, GREETED "DEADLINE_SOON\r\n|", WORK_LINK_INVALID},
        {NULL, GREETED "RESERVED 1 1\r\nxy\r\n|", WORK_LINK_INVALID},
        {NULL, GREETED "RESERVED 1 1073741824\r\n|", WORK_LINK_OK},
        {NULL, GREETED "RESERVED 1 1073741825\r\n|", WORK_LINK_INVALID},
        {NULL, GREETED "RESERVED 1 18446744073709551616\r\n|", WORK_LINK_INVALID},
    };
    const struct world w = {0};
    char text[CB_LINE_MAX + 2] = "";
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        check(&w, converse(cases[i].ns, "t", cases[i].replies) == cases[i].status, "refusals");
    }
    memset(text, 'x', CB_TUBE_NAME_MAX);
    check(&w, converse("shop", text, "OK 0\r\n\r\n|") == WORK_LINK_NAME_TOO_LONG, "refusals");
    memset(text, 'x', CB_LINE_MAX);
    text[CB_LINE_MAX] = '|';
    check(&w, converse(NULL, "t", text) == WORK_LINK_INVALID, "refusals");
}

int main(int argc, char **argv)
{
    uint64_t first = seed_of_test(argc, argv);
    check_refusals();
    for (uint64_t i = 0; i < SEQUENCES; i++) {
        run_sequence(first + i);
    }
    printf("%d sequences keep the rules\n", SEQUENCES);
    return 0;
}
