/* Operators' tools: a console that returns failed jobs to work, `coolbeans clear`, and the final
 * drain, which is a clear of every state. In a tube with groups, the drain must get each ready job
 * from a reserve (P31). */
#include <inttypes.h>

#include "sim/sim_app.h"

struct place {
    bool is_dead_letters;
    const char *peek;
};

/* A clear visits the first two, and the console the next two. */
static const struct place places[] = {
    {false, "peek-ready"}, {false, "peek-delayed"}, {false, "peek-buried"},
    {true, "peek-ready"},  {true, "peek-delayed"},  {true, "peek-buried"},
};
enum { BURIED = 2, DEAD_LETTERS = 3, PLACE_COUNT = 6 };

static void peek(struct app *a, app_answered *then)
{
    const struct place *p = &places[a->place];
    app_send(a, NULL, "use %s",
             app_tube(a, p->is_dead_letters ? a->tube->failed_name : a->tube->name));
    app_send(a, then, "%s", p->peek);
}

/* ---- the console ---- */

/* A console does only one of these. A job that it moves must not be kicked at the same time. */
enum { MOVES, KICKS };

static void visit(struct app *a);

static void visit_later(struct app *a)
{
    app_close(a);
    app_after(a, MILLIS(100), SECONDS(1), visit);
}

static void on_returned(struct app *a, const struct app_reply *r)
{
    (void)r;
    visit_later(a);
}

static void on_moved(struct app *a, const struct app_reply *r)
{
    a->recover = visit_later;
    if (app_is(r, "INSERTED")) {
        a->sim->counters.app_moves++;
        app_send(a, on_returned, "delete %" PRIu64, a->job_id);
    } else {
        visit_later(a);
    }
}

static void on_failed_stats(struct app *a, const struct app_reply *r)
{
    (void)r;
    if (a->style == KICKS && a->place == BURIED) {
        app_send(a, on_returned, "kick-job %" PRIu64, a->job_id);
    } else {
        app_send(a, NULL, "use %s", app_tube(a, a->tube->name));
        app_put(a, a->job_body, 0, on_moved, visit_later);
    }
}

static void on_failed_found(struct app *a, const struct app_reply *r)
{
    if (!app_is(r, "FOUND")) {
        visit_later(a);
        return;
    }
    app_saw(a, SEEN_FAILED, r->id, r->body)->peeked_ns = a->place == BURIED ? a->job_ns : 0;
    a->job_id = r->id;
    a->job_body = r->body;
    app_send(a, on_failed_stats, "stats-job %" PRIu64, r->id);
}

static void visit(struct app *a)
{
    a->recover = visit_later;
    a->place = sim_one_in(a->sim, 2) ? BURIED : DEAD_LETTERS;
    a->job_ns = sim_now(a->sim);
    peek(a, on_failed_found);
}

void app_start_console(struct sim *s, struct seen_tube *t)
{
    struct app *a = app_create(s, t);
    a->style = sim_one_in(s, 3) ? KICKS : MOVES;
    visit_later(a);
}

/* ---- clear and drain ---- */

enum { CLEARS, DRAINS };

static void clear(struct app *a);
static void on_found(struct app *a, const struct app_reply *r);

static void on_cleared(struct app *a, const struct app_reply *r)
{
    a->clearing->at_ns = sim_now(a->sim);
    if (!app_is(r, "DELETED")) {
        a->clearing->id = 0; /* a worker took it first, or it expired */
    }
    a->sim->counters.app_cleared += a->style == CLEARS && app_is(r, "DELETED");
    a->job_ns = sim_now(a->sim);
    peek(a, on_found);
}

/* A job may return late, from a proxy whose end is not noticed yet, and until then it blocks its
 * group. One round can take all of the quiet time if no proxy runs, so refusals count in rounds. */
static void end_round(struct app *a)
{
    uint64_t quiet_ns = SECONDS(4) + a->sim->options.session_timeout_ns;
    a->refusals = a->refused_id != 0 ? a->refusals + 1 : 0;
    if (a->style == CLEARS) {
        app_close(a);
        app_after(a, SECONDS(1), SECONDS(10), clear);
    } else if (sim_now(a->sim) < a->job_ns + quiet_ns ||
               (a->refusals > 0 && a->refusals * SECONDS(1) < quiet_ns)) {
        app_after(a, SECONDS(1), SECONDS(1), clear);
    } else if (a->refused_id != 0) {
        sim_fail(a->sim, "P31",
                 "job %" PRIu64 " of %s is ready and nothing blocks it, but a reserve gets no job",
                 a->refused_id, a->tube->name);
    } else {
        app_close(a);
        a->sim->apps->drains--;
    }
}

static void on_drained(struct app *a, const struct app_reply *r)
{
    (void)r;
    a->refused_id = 0;
    a->job_ns = sim_now(a->sim);
    peek(a, on_found);
}

static void on_reserved(struct app *a, const struct app_reply *r)
{
    if (app_is(r, "RESERVED")) {
        a->sim->counters.p31_drained++;
        app_send(a, on_drained, "delete %" PRIu64, r->id);
    } else { /* the next places have the jobs that can block it */
        a->place++;
        peek(a, on_found);
    }
}

static void on_found(struct app *a, const struct app_reply *r)
{
    if (app_is(r, "FOUND") && a->is_worker && a->place == 0) {
        a->refused_id = r->id;
        app_send(a, on_reserved, "reserve-with-timeout 0");
    } else if (app_is(r, "FOUND")) {
        a->clearing = app_saw(a, SEEN_CLEARED, r->id, r->body);
        a->clearing->at_ns = SEEN_NEVER; /* without a reply, the delete can apply at any time */
        app_send(a, NULL, "stats-job %" PRIu64, r->id);
        app_send(a, on_cleared, "delete-here %" PRIu64, r->id);
    } else if (++a->place < (a->style == CLEARS ? BURIED : PLACE_COUNT)) {
        peek(a, on_found);
    } else {
        end_round(a);
    }
}

static void clear(struct app *a)
{
    a->recover = clear;
    a->place = 0;
    a->refused_id = 0;
    peek(a, on_found);
}

void app_start_clearer(struct sim *s, struct seen_tube *t)
{
    struct app *a = app_create(s, t);
    a->style = CLEARS;
    a->is_operator = true;
    end_round(a);
}

void app_start_drain(struct sim *s, struct seen_tube *t)
{
    struct app *a = app_create(s, t);
    a->style = DRAINS;
    a->is_operator = true;
    a->is_worker = seen_policy(t, CB_POLICY_GROUP) > 0;
    a->job_ns = sim_now(s);
    s->apps->drains++;
    clear(a);
}
