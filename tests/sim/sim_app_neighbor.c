/* P36: a client of another namespace can neither see nor change a job whose id it has guessed. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_mem.h"
#include "model/model.h"
#include "sim/sim_app.h"
#include "sim/sim_socket_internal.h"

/* Its own namespace stays empty, so every job that it finds is somebody else's. */
struct neighbor {
    struct seen_tube own;
    const struct seen_tube *target;
};

static void try_id(struct app *a);

static void try_later(struct app *a)
{
    app_after(a, 0, MILLIS(500), try_id);
}

static void on_tried(struct app *a, const struct app_reply *r)
{
    if (!app_is(r, "NOT_FOUND") && !app_is(r, "OUT_OF_MEMORY")) {
        sim_fail(a->sim, "P36", "a client of another namespace gets %s for job %" PRIu64, r->word,
                 a->job_id);
    }
    a->sim->counters.p36_tries++;
    try_later(a);
}

/* It sends no `use`, so only the proxy can have moved it to its namespace's default tube. */
static void on_requested(struct app *a, const struct app_reply *r)
{
    const struct sim_socket *k = a->socket;
    const struct model_conn *c =
        app_is(r, "NOT_FOUND") && k != NULL && k->instance == a->proxy->instance
            ? model_conn(sim_oracle_model(a->sim->oracle), a->proxy->session, k->engine_number)
            : NULL;
    if (c != NULL && !cb_span_eq(model_span(c->used->name), cb_span_str(a->tube->name))) {
        sim_fail(a->sim, "P36", "a client of a namespace uses a tube outside it");
    }
    on_tried(a, r);
}

static void try_id(struct app *a)
{
    static const char *const commands[] = {"delete", "kick-job", "peek", "stats-job"};
    const struct seen_put *p = CB_CONTAINER(a->tube, struct neighbor, own)->target->puts;
    while (p != NULL && p->id == 0) {
        p = p->next;
    }
    a->job_id = p != NULL ? p->id : 1;
    uint64_t which = sim_between(a->sim, 0, 3); /* the first two are requests */
    app_send(a, which < 2 ? on_requested : on_tried, "%s %" PRIu64, commands[which], a->job_id);
}

void app_start_neighbor(struct sim *s, struct seen_tube *t)
{
    struct neighbor *n = cb_calloc(1, sizeof *n);
    n->target = t;
    (void)snprintf(n->own.ns, sizeof n->own.ns, "other");
    (void)snprintf(n->own.name, sizeof n->own.name, "other/default");
    struct app *a = app_create(s, &n->own);
    a->recover = try_later;
    try_later(a);
}
