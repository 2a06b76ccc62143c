#include "sim/sim_app.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"

#define TEXT_MAX 512 /* of a command or a reply */
#define RESENDS_MAX 4
/* Makes a body long enough to be evicted from the body cache. */
#define PADDING "\"text\":\"Pack my box with five dozen liquor jugs, and deliver it before noon.\""

/* ---- time ---- */

struct event {
    struct app *app;
    app_step *step;
    const uint64_t *counter; /* the event is void once this has changed */
    uint64_t value;
};

static void on_event(void *arg)
{
    struct event e = *(struct event *)arg;
    cb_free(arg);
    if (!e.app->is_stopped && *e.counter == e.value) {
        e.step(e.app);
    }
}

static void schedule(struct app *a, uint64_t in_ns, app_step *step, const uint64_t *counter)
{
    struct event *e = cb_malloc(sizeof *e);
    *e = (struct event){a, step, counter, *counter};
    sim_at(a->sim, sim_now(a->sim) + in_ns, on_event, e);
}

void app_after(struct app *a, uint64_t min_ns, uint64_t max_ns, app_step *step)
{
    a->timer++;
    schedule(a, sim_between(a->sim, min_ns, max_ns), step, &a->timer);
}

struct app *app_create(struct sim *s, struct seen_tube *t)
{
    struct app *a = cb_calloc(1, sizeof *a);
    a->sim = s;
    a->tube = t;
    a->patience_ns = SECONDS(10);
    a->next = s->apps->all;
    s->apps->all = a;
    return a;
}

/* ---- replies ---- */

static uint64_t number_after(const char *text, const char *label)
{
    const char *at = strstr(text, label);
    return at != NULL ? strtoull(at + strlen(label), NULL, 10) : 0;
}

/* Copies the first reply to `text`, and returns its length; 0 if it is incomplete. */
static size_t parse_reply(struct cb_span in, char text[static TEXT_MAX], struct app_reply *r)
{
    snprintf(text, TEXT_MAX, "%.*s", (int)in.len, in.len > 0 ? (const char *)in.ptr : "");
    char *end = strstr(text, "\r\n");
    if (end == NULL) {
        return 0;
    }
    *r = (struct app_reply){0};
    snprintf(r->word, sizeof r->word, "%.*s", (int)strcspn(text, " \r"), text);
    char *rest;
    r->id = strtoull(text + strlen(r->word), &rest, 10);
    size_t len = (size_t)(end - text) + 2;
    if (app_is(r, "RESERVED") || app_is(r, "FOUND") || app_is(r, "OK")) {
        len += (app_is(r, "OK") ? r->id : strtoull(rest, NULL, 10)) + 2;
    }
    CB_ASSERT(len < TEXT_MAX);
    text[len] = '\0';
    r->body.key = (uint32_t)number_after(text, "\"key\":");
    r->body.version = (uint32_t)number_after(text, "\"version\":");
    return len <= in.len ? len : 0;
}

struct seen_job *app_saw(struct app *a, enum seen_how how, uint64_t id, struct seen_body body)
{
    struct seen_job *j = cb_malloc(sizeof *j);
    *j = (struct seen_job){.next = a->tube->jobs,
                           .how = how,
                           .id = id,
                           .body = body,
                           .asked_ns = sim_now(a->sim),
                           .at_ns = sim_now(a->sim)};
    a->tube->jobs = j;
    return j;
}

static struct seen_stats *record_stats(struct app *a, const struct app_command *c, const char *yaml)
{
    struct seen_stats *x = cb_malloc(sizeof *x);
    *x = (struct seen_stats){.next = a->tube->stats,
                             .id = c->id,
                             .asked_ns = c->sent_ns,
                             .at_ns = sim_now(a->sim),
                             .reserves = number_after(yaml, "\nreserves: "),
                             .attempts = number_after(yaml, "\nattempts: "),
                             .timeouts = number_after(yaml, "\ntimeouts: "),
                             .is_reserved = strstr(yaml, "\nstate: reserved") != NULL};
    a->tube->stats = x;
    return x;
}

static void
record(struct app *a, const struct app_command *c, struct app_reply *r, const char *text)
{
    if (c->put != NULL) {
        c->put->answered_ns = sim_now(a->sim);
        c->put->id = app_is(r, "INSERTED") ? r->id : 0;
    } else if (app_is(r, "RESERVED")) {
        uint64_t withheld_ns = sim_socket_withheld_ns(a->socket);
        if (withheld_ns != 0 && c->sent_ns > withheld_ns) {
            sim_fail(a->sim, "P35", "a reserve gets a job although its proxy withholds jobs");
        }
        a->run = app_saw(a, SEEN_RUN, r->id, r->body);
        a->run->asked_ns = c->sent_ns;
        a->held_id = r->id;
    } else if (app_is(r, "TOUCHED") || app_is(r, "RELEASED") || app_is(r, "BURIED")) {
        CB_ASSERT(a->run->id == c->id);
        a->run->held_until_ns = c->sent_ns;
        a->run->buried_ns = app_is(r, "BURIED") ? sim_now(a->sim) : 0;
    } else if (app_is(r, "OK")) {
        r->stats = record_stats(a, c, text);
    }
    /* The proxy acknowledges error texts and early deletes by itself, which confirms nothing. */
    bool may_be_early = a->sim->options.has_early_delete && a->run != NULL && a->run->id == c->id;
    if ((c->put != NULL && app_is(r, "INSERTED")) || (app_is(r, "DELETED") && !may_be_early)) {
        sim_apps_session_confirmed(a->proxy, c->sent_ns);
        a->conn->confirmed_ns = c->sent_ns;
    }
}

static void time_out(struct app *a);

static void received(void *user, struct cb_span bytes)
{
    struct app *a = user;
    char text[TEXT_MAX];
    struct app_reply r;
    size_t len;
    cb_buf_append(&a->in, bytes.ptr, bytes.len);
    while (!a->is_frozen && (len = parse_reply(cb_buf_span(&a->in), text, &r)) > 0) {
        if (a->n_sent == 0) {
            sim_fail(a->sim, "answers", "an application got a reply without a command: %s", text);
        }
        struct app_command c = a->sent[0];
        memmove(a->sent, a->sent + 1, --a->n_sent * sizeof c);
        cb_buf_consume(&a->in, len);
        a->progress++;
        if (a->n_sent > 0) {
            schedule(a, a->patience_ns, time_out, &a->progress);
        }
        record(a, &c, &r, text);
        if (c.then != NULL) {
            c.then(a, &r);
        }
    }
}

/* ---- the end of a connection ---- */

/* `a->in` has the replies that the application did not read. */
static void record_end(struct app *a)
{
    char text[TEXT_MAX];
    struct app_reply r;
    for (uint32_t i = 0; i < a->n_sent; i++) {
        size_t len = parse_reply(cb_buf_span(&a->in), text, &r);
        cb_buf_consume(&a->in, len);
        if (len > 0 && app_is(&r, "RESERVED") && r.id != a->doomed_id) {
            app_saw(a, SEEN_UNREAD, r.id, r.body)->asked_ns = a->sent[i].sent_ns;
        } else if (a->sent[i].is_reserve) {
            struct seen_reserve *u = cb_malloc(sizeof *u);
            *u = (struct seen_reserve){a->tube->unanswered, a->conn, a->sent[i].sent_ns, 0};
            a->tube->unanswered = u;
            uint32_t in_row = ++a->tube->unanswered_in_row[a->proxy->number];
            a->tube->most_unanswered = (uint32_t)cb_max(a->tube->most_unanswered, in_row);
            a->sim->counters.app_doomed_grants += len > 0 && app_is(&r, "RESERVED");
        }
    }
    a->conn->closed_ns = sim_now(a->sim);
    a->conn->noticed_ns = a->n_sent == 0 ? sim_now(a->sim) : SEEN_NEVER;
    a->conn->has_failed |= a->n_sent > 0;
    cb_buf_clear(&a->in);
    a->socket = NULL;
    a->n_sent = 0;
    a->held_id = a->doomed_id = 0;
    a->progress++;
}

static void end_with(struct app *a, void (*close_socket)(struct sim_socket *k))
{
    struct sim_socket *k = a->socket;
    if (k != NULL) {
        cb_buf_append(&a->in, sim_socket_unread(k).ptr, sim_socket_unread(k).len);
        a->conn->has_failed = close_socket == sim_socket_abort;
        a->conn->was_reset = a->conn->has_failed || a->n_sent > 0;
        record_end(a);
        close_socket(k);
    }
    a->is_frozen = false;
}

void app_close(struct app *a)
{
    end_with(a, sim_socket_close);
}

void app_abort(struct app *a)
{
    end_with(a, sim_socket_abort);
}

void app_half_close(struct app *a)
{
    if (a->socket != NULL) {
        a->expects_close = true;
        sim_socket_half_close(a->socket);
    }
}

void app_freeze(struct app *a)
{
    a->timer++;
    a->progress++;
    a->is_frozen = true;
    if (a->socket != NULL) {
        sim_socket_stop_reading(a->socket);
    }
}

static void recover_soon(struct app *a)
{
    app_after(a, 0, sim_one_in(a->sim, 2) ? MILLIS(1) : MILLIS(300), a->recover);
}

static void time_out(struct app *a)
{
    app_close(a);
    recover_soon(a);
}

/* An application that is not waiting for a reply notices nothing, and later connects again. */
static void lost(void *user, bool by_proxy)
{
    struct app *a = user;
    bool was_waiting = a->n_sent > 0 && !a->is_frozen;
    if (!by_proxy) {
        cb_buf_append(&a->in, sim_socket_unread(a->socket).ptr, sim_socket_unread(a->socket).len);
    }
    a->conn->has_failed = !by_proxy || !a->expects_close;
    a->conn->was_reset = !by_proxy;
    record_end(a);
    if (was_waiting) {
        recover_soon(a);
    }
}

/* ---- commands ---- */

static const struct sim_socket_ops socket_ops = {received, lost, NULL};

static bool is_confined(const struct app *a)
{
    return a->tube->ns[0] != '\0' && !a->is_operator;
}

const char *app_tube(const struct app *a, const char *name)
{
    return is_confined(a) ? name + strlen(a->tube->ns) + 1 : name;
}

static struct app_command *add_command(struct app *a, app_answered *then, const char *text)
{
    CB_ASSERT(a->n_sent < APP_PIPELINE_MAX);
    if (a->n_sent == 0) {
        schedule(a, a->patience_ns, time_out, &a->progress);
    }
    sim_socket_write(a->socket, cb_span_str(text));
    a->sent[a->n_sent] = (struct app_command){
        .then = then, .sent_ns = sim_now(a->sim), .is_reserve = strncmp(text, "reserve", 7) == 0};
    return &a->sent[a->n_sent++];
}

/* Returns false if no proxy accepts connections. The application then recovers later. */
static bool connect_once(struct app *a)
{
    if (a->socket != NULL) {
        return true;
    }
    bool is_home_up = a->home != NULL && sim_proxy_accepts(a->home);
    a->proxy = is_home_up ? a->home : sim_socket_pick_proxy(a->sim);
    if (a->proxy == NULL) {
        app_after(a, MILLIS(100), MILLIS(500), a->recover);
        return false;
    }
    struct seen_conn **conns = &a->sim->apps->proxies[a->proxy->number].conns;
    a->conn = cb_malloc(sizeof *a->conn);
    *a->conn =
        (struct seen_conn){.next = *conns, .closed_ns = SEEN_NEVER, .noticed_ns = SEEN_NEVER};
    *conns = a->conn;
    a->socket = sim_socket_open(a->proxy, &socket_ops, a);
    if (is_confined(a)) {
        sim_socket_confine(a->socket, a->tube->ns);
    }
    a->expects_close = false;
    char text[TEXT_MAX];
    if (strcmp(app_tube(a, a->tube->name), "default") != 0) {
        snprintf(text, sizeof text, "use %s\r\n", app_tube(a, a->tube->name));
        (void)add_command(a, NULL, text);
    }
    if (a->is_worker) {
        snprintf(text, sizeof text, "watch %s\r\n", app_tube(a, a->tube->name));
        (void)add_command(a, NULL, text);
    }
    return true;
}

void app_send(struct app *a, app_answered *then, const char *fmt, ...)
{
    char text[TEXT_MAX];
    va_list ap;
    va_start(ap, fmt);
    int len = vsnprintf(text, sizeof text - 2, fmt, ap);
    va_end(ap);
    memcpy(text + len, "\r\n", 3);
    if (connect_once(a)) {
        add_command(a, then, text)->id = number_after(text, " ");
    }
}

void app_quit(struct app *a)
{
    if (a->socket != NULL) {
        sim_socket_write(a->socket, cb_span_str("quit\r\n"));
        app_close(a);
    }
}

static void resend(struct app *a);

void app_send_put(struct app *a)
{
    char body[TEXT_MAX / 2];
    char text[TEXT_MAX];
    a->recover = resend;
    if (!connect_once(a)) {
        return;
    }
    uint32_t tenant = seen_tenant(a->put.body);
    snprintf(body, sizeof body, "{\"key\":%u,\"version\":%u,\"%s\":%u,\"last\":%s," PADDING "}",
             a->put.body.key, a->put.body.version, tenant != 0 ? "tenant" : "guest", tenant,
             seen_is_last(a->put.body) ? "true" : "false");
    snprintf(text, sizeof text, "put %u %u %u %zu\r\n%s\r\n", a->put.body.version % 3,
             a->put.delay_s, a->tube->ttr_s, strlen(body), body);
    struct seen_put *p = cb_malloc(sizeof *p);
    *p = (struct seen_put){.next = a->tube->puts,
                           .conn = a->conn,
                           .body = a->put.body,
                           .first_ns = a->put.first_ns,
                           .sent_ns = sim_now(a->sim),
                           .answered_ns = SEEN_NEVER,
                           .is_delayed = a->put.delay_s > 0,
                           .held_id = a->held_id};
    a->tube->puts = p;
    add_command(a, a->put.then, text)->put = p;
}

static void resend(struct app *a)
{
    if (a->put.resends_left == 0) {
        a->put.give_up(a);
        return;
    }
    a->put.resends_left--;
    a->sim->counters.app_resends++;
    a->patience_ns = cb_max(a->patience_ns, MILLIS(500));
    app_send_put(a);
}

void app_put(
    struct app *a, struct seen_body body, uint32_t delay_s, app_answered *then, app_step *give_up)
{
    a->put.body = body;
    a->put.delay_s = delay_s;
    a->put.resends_left = (uint32_t)sim_between(a->sim, 0, RESENDS_MAX);
    a->put.first_ns = sim_now(a->sim);
    a->put.then = then;
    a->put.give_up = give_up;
    app_send_put(a);
}
