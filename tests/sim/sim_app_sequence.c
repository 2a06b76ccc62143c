/* Careful applications, whose effects sim_seen_effects.c judges. A producer resends each put until
 * it succeeds, through any proxy. A worker finishes its job even if it has lost its connection. */
#include <inttypes.h>

#include "sim/sim_app.h"

#define ACCOUNTS 3

/* ---- a producer for each account ---- */

enum style { STAYS, CLOSES, PIPES, STYLE_COUNT };

static void send_next(struct app *a);
static void send_again(struct app *a);

/* Equal bodies come in pairs, so that no later put hides the loss of the second. */
static struct seen_body body_after(const struct app *a, struct seen_body last)
{
    if (a->tube->use != SEEN_EQUAL_JOBS) {
        return (struct seen_body){last.key, last.version + 1};
    }
    return (struct seen_body){last.key + (a->place % 2 == 0 ? 3 * ACCOUNTS : 0), 0};
}

static void on_put(struct app *a, const struct app_reply *r)
{
    bool is_done = app_is(r, "INSERTED");
    if (is_done) {
        a->place++;
        a->job_body = body_after(a, a->job_body);
    }
    if (a->style != STAYS) {
        app_close(a);
    }
    /* After a refusal it is still the same put, of which an earlier copy may be a job. */
    app_after(a, 0, sim_one_in(a->sim, 4) ? SECONDS(5) : MILLIS(500),
              is_done ? send_next : send_again);
}

static void send_again(struct app *a)
{
    a->patience_ns = sim_between(a->sim, SEEN_PATIENCE_MIN_NS, SECONDS(3));
    app_send_put(a);
    if (a->style == PIPES) {
        app_half_close(a);
    }
}

static void send_next(struct app *a)
{
    a->put = (struct app_put){.body = a->job_body,
                              .resends_left = UINT32_MAX,
                              .first_ns = sim_now(a->sim),
                              .then = on_put};
    if (a->tube->use == SEEN_LEDGER) {
        sim_fault_slow_grant(a->sim, SECONDS(a->tube->ttr_s));
    }
    send_again(a);
}

/* ---- workers ---- */

static void reserve(struct app *a);

static void start_over(struct app *a)
{
    app_close(a);
    app_after(a, 0, MILLIS(400), reserve);
}

static void on_finished(struct app *a, const struct app_reply *r)
{
    (void)r;
    a->held_id = 0;
    app_after(a, 0, MILLIS(20), reserve);
}

static void delete_job(struct app *a)
{
    a->recover = sim_one_in(a->sim, 2) ? delete_job : start_over;
    app_send(a, on_finished, "delete %" PRIu64, a->job_id);
}

static void finish(struct app *a)
{
    a->recover = start_over;
    if (sim_one_in(a->sim, 5)) {
        app_send(a, on_finished, "release %" PRIu64 " 1 0", a->job_id);
        return;
    }
    a->run->effect_ns = sim_now(a->sim);
    a->run->skipped_ns = a->sim->clock_ahead_ns - a->run->grant.clock_ahead_ns;
    a->run->has_lost_conn = a->socket == NULL;
    delete_job(a);
}

static void on_reserved(struct app *a, const struct app_reply *r)
{
    struct sim *s = a->sim;
    uint64_t ttr_ns = SECONDS(a->tube->ttr_s);
    if (!app_is(r, "RESERVED")) {
        app_after(a, 0, MILLIS(200), reserve);
        return;
    }
    a->job_id = r->id;
    a->run->conn = a->conn;
    a->run->grant = sim_socket_last_grant(a->socket);
    a->run->is_from_before_gap = a->run->grant.applied_ns < a->proxy->back_ns;
    if (sim_one_in(s, 60)) {
        a->run->has_closed = true;
        app_close(a);
    }
    /* Only a long run outlasts the crash of its proxy, and only short ones can overtake it. */
    bool is_slow = a->tube->use == SEEN_LEDGER && sim_has(s, SIM_FAULT_PROXY) && sim_one_in(s, 3);
    uint64_t max_ns = sim_one_in(s, 60)  ? 2 * ttr_ns
                      : is_slow          ? ttr_ns / 4 * 3
                      : sim_one_in(s, 6) ? ttr_ns / 2
                                         : MILLIS(200);
    app_after(a, 0, max_ns, finish);
}

/* It waits for as long as it takes, as `reserve` in most libraries does. */
static void reserve(struct app *a)
{
    a->recover = start_over;
    a->patience_ns = SECONDS(30);
    app_send(a, on_reserved, sim_one_in(a->sim, 2) ? "reserve" : "reserve-with-timeout 5");
}

void app_start_sequences(struct sim *s, struct seen_tube *t)
{
    for (uint32_t i = 0; i < ACCOUNTS; i++) {
        struct app *producer = app_create(s, t);
        producer->style = (uint32_t)sim_between(s, 0, STYLE_COUNT - 1);
        producer->job_body.key = 3 * i; /* each has another tenant */
        app_after(producer, 0, SECONDS(1), send_next);
    }
    for (uint32_t i = 0; i < ACCOUNTS + 2; i++) {
        struct app *worker = app_create(s, t);
        worker->is_worker = true;
        start_over(worker);
    }
}
