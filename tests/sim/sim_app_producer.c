/* Producers. They put equal bodies on purpose, and resend a put whose reply does not arrive. */
#include "sim/sim_app.h"

/* A key is in use only for this long, so that no later put of it hides the loss of its last one. */
#define KEY_LIFE_NS SECONDS(2)

enum style {
    STAYS,  /* keeps its connection */
    CLOSES, /* has a connection for each put, as a PHP request has */
    QUITS,
    PIPES, /* printf | nc */
    STYLE_COUNT
};

static void produce(struct app *a);

static void rest(struct app *a)
{
    app_after(a, 0, sim_one_in(a->sim, 4) ? MILLIS(2) : MILLIS(300) * a->sim->options.pace,
              produce);
}

static void on_put(struct app *a, const struct app_reply *r)
{
    (void)r;
    if (a->style == CLOSES) {
        app_close(a);
    } else if (a->style == QUITS) {
        app_quit(a);
    } else if (sim_one_in(a->sim, 50)) {
        app_abort(a);
    }
    rest(a);
}

static void produce(struct app *a)
{
    struct sim *s = a->sim;
    struct seen_body body = {.key = (uint32_t)(sim_now(s) / KEY_LIFE_NS * 2 + sim_one_in(s, 3))};
    body.version = sim_one_in(s, 2) ? 0 : (uint32_t)sim_between(s, 1, 9);
    body.key = a->tube->is_poisoned ? 0 : body.key;
    if (a->style != STAYS) {
        app_close(a);
    }
    /* Some timeouts are so short that they strike a healthy cluster at every stage of a put. */
    uint64_t usual_ns = 4 * (s->options.net_ns + s->options.disk_ns);
    a->patience_ns = sim_between(s, 1, sim_one_in(s, 6) ? usual_ns : SECONDS(4));
    app_put(a, body, body.version == 1 ? 2 : 0, on_put, rest);
    if (a->style == PIPES) {
        app_half_close(a);
    }
}

void app_start_producer(struct sim *s, struct seen_tube *t)
{
    struct app *a = app_create(s, t);
    a->style = (uint32_t)sim_between(s, 0, STYLE_COUNT - 1);
    rest(a);
}
