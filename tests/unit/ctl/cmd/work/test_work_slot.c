/* A slot of `coolbeans work` keeps the rules for the TTR, tries, output and failures in a row
 * (docs/reference/work.md) in 100,000 random sequences of exits, replies, silences, signals,
 * reconnects, slow readers and write errors.
 *
 * The checks use the world's own record of what happened, not the slot's state or the job's
 * counters. mutants/ has a planted fault for each rule. */
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_rng.h"
#include "ctl/cmd/work/work_slot.h"
#include "ctl/cmd/work/work_streak.h"
#include "support/seed.h"

#define SEQUENCES 100000
#define STEPS 120
#define NEVER UINT64_MAX
#define MS CB_NS_PER_MS
#define S CB_NS_PER_S
/* How much earlier than the TTR a SIGKILL may come. */
#define EARLY_NS (100 * MS)

/* CALM has no fault, CRASHES only those of the worker, OUTPUT only stops and those of standard
 * output, and CHAOS all. STREAKS is calm, but has several jobs and other slots. */
enum profile { CALM, CRASHES, OUTPUT, STREAKS, CHAOS };
/* ORPHANED: reserved by a closed connection of the slot. */
enum state { READY, OURS, ORPHANED, OTHERS, BURIED, GONE };

struct job {
    enum state state;
    struct work_stats counters;
    uint64_t expires_ns;
    bool is_replaced; /* its body, since the slot reserved it */
    /* Since its put or redrive: */
    uint64_t n_tries, n_rounds, n_unfinished;
    /* Since its put, kick or redrive: */
    uint64_t n_runs;
    bool is_kicked, is_redriven, is_first_reservation;
};

struct request {
    enum work_action action; /* WORK_WAIT: none */
    uint64_t sent_ns, apply_ns, reply_ns;
    enum work_reply reply;
    struct work_stats stats;
    bool shows_loss, is_touch;
};

struct command {
    bool is_running, is_terminated;
    enum work_exit how;
    uint64_t timeout_ns, exit_ns;
    struct work_deadline deadline;
};

/* Since the last success: */
struct failures {
    unsigned jobs; /* one bit for each id */
    uint64_t n_waits, until_ns;
    uint64_t lone_failures, lone_waits; /* since another worker last watched the tube */
};

struct world {
    uint64_t seed, now_ns, fault_ns, tries, timeout_ns;
    struct cb_rng rng;
    enum profile profile;
    struct work_slot slot;
    struct job job;
    struct request request;
    struct command command;
    struct work_output output;
    uint64_t output_ns; /* its next change */
    bool has_given_up;
    struct work_streak streak;
    uint64_t wait_max_ns;
    struct failures failures;
    bool has_job;
    uint64_t ended_ns; /* when its job was ready for an outcome */
    /* What the slot was told about its current job: */
    uint64_t confirmed_ns, n_reserves;
    bool is_detached, knows_loss, has_run, has_failure, has_success;
};

static void check(const struct world *w, bool holds, const char *rule)
{
    if (!holds) {
        printf("SEED=%" PRIu64 " violates %s at %" PRIu64 " ms\n", w->seed, rule, w->now_ns / MS);
        exit(1);
    }
}

static uint64_t below(struct world *w, uint64_t bound)
{
    return cb_rng_below(&w->rng, bound);
}

static uint64_t ttr_ns(const struct world *w)
{
    return w->job.counters.ttr_ns;
}

/* ---- the server ---- */

static bool is_reserved(const struct job *j)
{
    return j->state == OURS || j->state == ORPHANED || j->state == OTHERS;
}

static void reserve(struct world *w, enum state holder)
{
    w->job.state = holder;
    w->job.counters.reserves++;
    w->job.expires_ns = w->now_ns + ttr_ns(w);
}

static void end_without_outcome(struct job *j)
{
    j->state = READY;
    j->n_unfinished++;
    j->is_first_reservation = false;
}

static void release(struct job *j)
{
    j->state = READY;
    j->counters.releases++;
    j->n_tries++;
    j->is_first_reservation = false;
}

static void bury(struct job *j)
{
    j->state = BURIED;
    j->counters.buries++;
}

static void kick(struct job *j, bool is_redrive)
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
    if (is_bury) {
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
    if (action == WORK_CONNECT || (action == WORK_STATS && j->state != GONE)) {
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

static uint64_t latency_ns(struct world *w)
{
    uint64_t kind = w->profile == CHAOS ? below(w, 24) : 2;
    return kind == 0 ? 1000 * S : below(w, kind == 1 ? ttr_ns(w) : 20 * MS);
}

static void apply_request(struct world *w)
{
    struct request *r = &w->request;
    const struct job *j = &w->job;
    r->reply = execute(w, r->action);
    r->stats = j->counters;
    r->stats.is_reserved = is_reserved(j);
    r->stats.is_buried = j->state == BURIED;
    bool is_taken = !w->is_detached ? !is_reserved(j)
                                    : j->state == BURIED ||
                                          (is_reserved(j) && j->counters.reserves != w->n_reserves);
    r->shows_loss = r->reply != WORK_OK || (r->action == WORK_STATS && is_taken);
    r->apply_ns = NEVER;
    r->reply_ns = w->now_ns + latency_ns(w);
}

static void deliver_reply(struct world *w)
{
    struct request r = w->request;
    w->request.action = WORK_WAIT;
    if (r.action == WORK_RESERVE) {
        w->knows_loss = w->has_run = w->has_failure = w->has_success = false;
        w->n_reserves = 0;
        w->has_job = r.reply == WORK_OK;
    }
    if (r.action == WORK_STATS && !r.shows_loss) {
        w->n_reserves = r.stats.reserves;
    }
    if (r.reply == WORK_OK && r.action != WORK_STATS && r.action != WORK_CONNECT) {
        w->confirmed_ns = r.sent_ns;
        w->is_detached = false;
        w->n_reserves += r.action == WORK_RESERVE_JOB;
    }
    w->knows_loss = w->knows_loss || r.shows_loss;
    w->has_success = w->has_success && r.action != WORK_DELETE;
    work_slot_on_reply(&w->slot, r.reply, &r.stats, w->now_ns);
}

static void close_connection(struct world *w)
{
    w->request.action = WORK_WAIT;
    w->is_detached = true;
    if (w->job.state == OURS && w->profile == CHAOS && below(w, 2) == 0) {
        w->job.state = ORPHANED;
    } else if (w->job.state == OURS) {
        end_without_outcome(&w->job);
    }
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
    uint64_t run_ns = how == WORK_NOT_STARTED ? 0 : below(w, below(w, 2) == 0 ? 3 * ttr_ns(w) : S);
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
    w->has_failure =
        c->how == WORK_FAILED || (c->is_terminated && c->deadline.term_ns == timeout_at_ns(w));
    bool is_failure = work_slot_on_exit(&w->slot, c->how, c->deadline.term_ns);
    check(w, is_failure == w->has_failure, "only-failures-count");
    w->output.is_unwritten |= has_output_faults(w) && below(w, 2) == 0;
    if (w->has_success || w->has_failure) {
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
    } else if (kind < 8 && (w->slot.is_connected || w->request.action == WORK_CONNECT)) {
        close_connection(w);
        work_slot_on_close(&w->slot, w->now_ns);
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
            check(w, w->job.state != OURS || !w->slot.is_connected, "leaves-no-job-reserved");
            bool may_give_up = w->slot.is_stopping && w->now_ns >= w->confirmed_ns + ttr_ns(w);
            check(w, !w->has_success || w->knows_loss || may_give_up, "success-is-deleted");
            w->has_success = w->has_job = false;
        } else {
            if (w->request.action == WORK_TOUCH) { /* its reply is dropped, so it may have worked */
                w->confirmed_ns = w->request.sent_ns;
            }
            w->request = (struct request){.action = action,
                                          .sent_ns = w->now_ns,
                                          .apply_ns = w->now_ns + latency_ns(w),
                                          .reply_ns = NEVER,
                                          .is_touch = action == WORK_TOUCH};
        }
        if (action == WORK_EXIT) {
            restart_worker(w);
        }
    }
}

/* Advances the clock to the next event, and lets it happen. */
static void step(struct world *w)
{
    const struct request *r = &w->request;
    const struct command *c = &w->command;
    uint64_t expiry_ns = is_reserved(&w->job) ? w->job.expires_ns : NEVER;
    uint64_t request_ns = r->action != WORK_WAIT ? cb_min(r->apply_ns, r->reply_ns) : NEVER;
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
    } else if (next_ns == exit_ns) {
        exit_command(w);
    } else if (next_ns == term_ns) {
        terminate(w);
    } else if (next_ns == expiry_ns) {
        check(w, w->job.state != OURS || !c->is_running, "killed-by-ttr");
        w->job.counters.timeouts++;
        w->job.n_tries++;
        end_without_outcome(&w->job);
    } else if (next_ns == request_ns && r->apply_ns != NEVER) {
        apply_request(w);
    } else if (next_ns == request_ns) {
        deliver_reply(w);
    }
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
    restart_worker(&w);
    for (int i = 0; i < STEPS; i++) {
        run_slot(&w);
        bool is_idle = w.request.action == WORK_RESERVE && w.request.apply_ns != NEVER;
        if (is_idle && w.job.state == BURIED) {
            kick(&w.job, below(&w, 3) == 0);
        } else if (is_idle && w.job.state == GONE) {
            w.job = (struct job){.counters.ttr_ns = ttr_ns(&w)};
        }
        step(&w);
    }
}

int main(int argc, char **argv)
{
    uint64_t first = seed_of_test(argc, argv);
    for (uint64_t i = 0; i < SEQUENCES; i++) {
        run_sequence(first + i);
    }
    printf("%d sequences keep the rules\n", SEQUENCES);
    return 0;
}
