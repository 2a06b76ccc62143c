/* Workers. They finish jobs in the ways that frameworks do, run late, lose patience and die. */
#include <inttypes.h>

#include "common/base/cb_step.h"
#include "sim/sim_app.h"

/* The kernel closes the sockets of a dying process one by one. */
#define DEATH_MAX_NS MILLIS(40)

static void reserve(struct app *a);

static void start_over(struct app *a)
{
    app_close(a);
    app_after(a, 0, MILLIS(400), reserve);
}

static void on_error_sent(struct app *a, const struct app_reply *r)
{
    if (!app_is(r, "INSERTED") || r->id != a->job_id) {
        sim_fail(a->sim, "answers", "the error text of job %" PRIu64 " got the reply %s %" PRIu64,
                 a->job_id, r->word, r->id);
    }
}

/* Sends an error text if the worker is connected, and then uses its own tube again. */
static void send_error(struct app *a)
{
    char body[64];
    int len = snprintf(body, sizeof body, "error %" PRIu64 " no such address", a->job_id);
    if (a->socket != NULL) {
        app_send(a, NULL, "use " CB_ERRORS_TUBE);
        app_send(a, on_error_sent, "put 0 0 1 %d\r\n%s", len, body);
        app_send(a, NULL, "use %s", app_tube(a, a->tube->name));
    }
}

static void on_finished(struct app *a, const struct app_reply *r)
{
    (void)r;
    a->held_id = 0;
    if (sim_one_in(a->sim, 16)) { /* Laravel reports an exception after it has deleted the job */
        send_error(a);
    }
    app_after(a, 0, MILLIS(20), reserve);
}

/* ---- a process dies ---- */

static bool is_waiting(const struct app *a)
{
    return a->n_sent == 1 && a->sent[0].is_reserve &&
           a->sent[0].sent_ns + MILLIS(1) < sim_now(a->sim) && cb_buf_len(&a->in) == 0 &&
           sim_socket_unread(a->socket).len == 0;
}

/* The job of a closed connection may go to a sibling that is still open. No run can follow. */
static void close_dying(struct app *a)
{
    bool holds = a->held_id != 0 && a->n_sent == 0 &&
                 sim_now(a->sim) < a->job_ns + SECONDS(a->tube->ttr_s) / 2;
    for (struct app *b = a->sibling; holds && b != a; b = b->sibling) {
        if (b->is_frozen && b->proxy == a->proxy && is_waiting(b)) {
            b->doomed_id = a->held_id;
        }
    }
    app_close(a);
    app_after(a, DEATH_MAX_NS, MILLIS(600), reserve);
}

static void die(struct app *first)
{
    struct app *a = first;
    do {
        app_freeze(a);
        app_after(a, 0, a == first && sim_one_in(a->sim, 2) ? 0 : DEATH_MAX_NS, close_dying);
        a = a->sibling;
    } while (a != first);
}

/* ---- the end of a run of a job ---- */

/* After a lost connection, the worker repeats the delete on a new one. */
static void delete_job(struct app *a)
{
    a->recover = sim_one_in(a->sim, 2) ? delete_job : start_over;
    app_send(a, on_finished, "delete %" PRIu64, a->job_id);
}

static void on_retry_put(struct app *a, const struct app_reply *r)
{
    if (app_is(r, "INSERTED")) {
        a->sim->counters.app_retries++;
        delete_job(a);
    } else {
        start_over(a);
    }
}

static void succeed_or_fail(struct app *a)
{
    struct sim *s = a->sim;
    a->recover = start_over;
    if (a->tube->is_poisoned) {
        die(a);
        return;
    }
    if (sim_one_in(s, 6)) {
        send_error(a);
    }
    switch (sim_between(s, 0, 15)) {
    case 0:
    case 1:
        app_send(a, on_finished, "release %" PRIu64 " 1 %d", a->job_id, sim_one_in(s, 4));
        break;
    case 2:
        app_send(a, on_finished, "bury %" PRIu64 " 1", a->job_id);
        break;
    case 3:
    case 4: /* a retry, as Symfony Messenger makes it */
        app_put(a, a->job_body, sim_one_in(s, 2), on_retry_put, start_over);
        break;
    case 5:
    case 6:
        die(a);
        break;
    case 7:
        app_close(a);
        app_after(a, 0, MILLIS(500), delete_job);
        break;
    case 8: /* it swallows an exception, leaves the job to its TTR, and may sleep */
        s->counters.app_abandoned++;
        app_after(a, SECONDS(a->tube->ttr_s) / 2, SECONDS(sim_one_in(s, 2) ? 20 : a->tube->ttr_s),
                  reserve);
        break;
    default:
        delete_job(a);
    }
}

static void work(struct app *a)
{
    uint64_t ttr_ns = SECONDS(a->tube->ttr_s);
    if (sim_one_in(a->sim, 4 + 4 * a->tube->ttr_s)) {
        a->sim->counters.app_late_runs++;
        app_after(a, ttr_ns, ttr_ns + SECONDS(2), succeed_or_fail);
    } else {
        app_after(a, 0, MILLIS(200), succeed_or_fail);
    }
}

/* ---- one job at a time ---- */

static void on_touched(struct app *a, const struct app_reply *r)
{
    if (a->job_stats != NULL) {
        a->job_stats->is_own = app_is(r, "TOUCHED");
    }
    work(a);
}

static void on_stats(struct app *a, const struct app_reply *r)
{
    a->job_stats = r->stats;
    app_send(a, on_touched, "touch %" PRIu64, a->job_id);
}

static void on_reserved(struct app *a, const struct app_reply *r)
{
    bool is_piped = a->expects_close;
    a->tube->unanswered_in_row[a->proxy->number] = 0;
    if (is_piped) {
        app_close(a);
    }
    if (!app_is(r, "RESERVED")) {
        app_after(a, 0, MILLIS(200), reserve);
        return;
    }
    a->job_id = r->id;
    a->job_body = r->body;
    a->job_ns = sim_now(a->sim);
    a->patience_ns = SECONDS(3);
    a->recover = work;
    if (is_piped) {
        app_after(a, 0, MILLIS(500), delete_job);
    } else if (sim_one_in(a->sim, 12) && !a->tube->is_poisoned) {
        app_abort(a); /* perhaps before its host has acknowledged the job */
        app_after(a, 0, SECONDS(1), delete_job);
    } else if (sim_one_in(a->sim, 4)) {
        work(a);
    } else { /* as Laravel reads `reserves` before a run */
        app_send(a, on_stats, "stats-job %" PRIu64, a->job_id);
    }
}

static void reserve(struct app *a)
{
    struct sim *s = a->sim;
    a->recover = start_over;
    a->patience_ns = sim_between(s, 1, sim_one_in(s, 8) ? MILLIS(20) : SECONDS(4));
    if (sim_one_in(s, 12) && !a->tube->is_poisoned) { /* printf | nc */
        app_close(a);
        app_send(a, on_reserved, "reserve");
        app_half_close(a);
    } else if (sim_one_in(s, 2)) {
        app_send(a, on_reserved, "reserve");
    } else {
        app_send(a, on_reserved, "reserve-with-timeout %" PRIu64, sim_between(s, 0, 2));
    }
}

void app_start_workers(struct sim *s, struct seen_tube *t, uint32_t connections)
{
    struct sim_proxy *home = sim_one_in(s, 4) ? NULL : sim_socket_pick_proxy(s);
    struct app *first = NULL;
    for (uint32_t i = 0; i < connections; i++) {
        struct app *a = app_create(s, t);
        first = first != NULL ? first : a;
        a->is_worker = true;
        a->home = home;
        a->sibling = i > 0 ? first->sibling : a;
        first->sibling = a;
        start_over(a);
    }
}

/* ---- several jobs on one connection, as fivebeans runs them ---- */

static void on_probed(struct app *probe, const struct app_reply *r)
{
    struct sim *s = probe->sim;
    struct hist_causes causes;
    sim_calm_causes(s, &causes);
    if (r->stats != NULL && r->stats->is_reserved && r->stats->timeouts == 0 &&
        probe->probed_conn->closed_ns == SEEN_NEVER &&
        causes.without_ns(causes.data, probe->probed_number, probe->job_ns, r->stats->asked_ns) >
            SIM_CALM_STALL_MAX_NS) {
        sim_miss(s, "P14", "the delete of job %" PRIu64 " waits behind a reserve", probe->job_id);
    }
    s->counters.app_deletes_probed++;
    app_close(probe);
}

static void ask_about_job(struct app *probe)
{
    app_send(probe, on_probed, "stats-job %" PRIu64, probe->job_id);
}

/* The delete of a job from an earlier connection waits for a reserve, as do all commands after it
 * (docs/reference/protocol.md). */
static bool awaits_inherited_delete(const struct app *a)
{
    for (uint32_t i = 0; i < a->n_sent; i++) {
        if (a->inherited_id != 0 && a->sent[i].id == a->inherited_id) {
            return true;
        }
    }
    return false;
}

/* Under `concurrency` a delete takes effect without waiting for the reserve before it. Its reply
 * does wait, so another connection checks that the job is gone. */
static void probe_later(struct app *a, uint64_t id)
{
    struct app *probe = a->sibling;
    if (seen_policy(a->tube, CB_POLICY_CONCURRENCY) > 0 && a->held_id == id &&
        !awaits_inherited_delete(a)) {
        probe->job_id = id;
        probe->job_ns = sim_now(a->sim);
        probe->probed_conn = a->conn;
        probe->probed_number = sim_socket_number(a->socket);
        app_close(probe);
        app_after(probe, SIM_CALM_STALL_MAX_NS + MILLIS(200), SECONDS(6), ask_about_job);
    }
}

static void on_reserved_more(struct app *a, const struct app_reply *r)
{
    a->is_reserving = false;
    if (app_is(r, "RESERVED")) {
        a->running[a->n_running++] = r->id;
    }
}

static void juggle(struct app *a)
{
    app_after(a, MILLIS(5), MILLIS(150), juggle);
    if (a->n_sent + 2 > APP_PIPELINE_MAX) {
        return;
    }
    if (a->socket == NULL && a->n_running > 0) {
        a->inherited_id = a->running[a->n_running - 1];
    }
    if (a->n_running > 0 && sim_one_in(a->sim, 2)) {
        a->sim->counters.app_deletes_behind += a->is_reserving;
        probe_later(a, a->running[0]);
        app_send(a, NULL, "delete %" PRIu64, a->running[0]);
        memmove(a->running, a->running + 1, --a->n_running * sizeof a->running[0]);
    }
    if (!a->is_reserving && a->n_running < APP_JOBS_MAX) {
        a->is_reserving = true;
        app_send(a, on_reserved_more, "reserve");
    }
}

static void juggle_again(struct app *a)
{
    a->is_reserving = false;
    juggle(a);
}

void app_start_multi_worker(struct sim *s, struct seen_tube *t)
{
    struct app *a = app_create(s, t);
    a->is_worker = true;
    a->recover = juggle_again;
    a->sibling = app_create(s, t);
    a->sibling->recover = app_close;
    juggle(a);
}
