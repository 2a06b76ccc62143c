#include "sim/sim_grid_clients.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "sim/sim_faults_internal.h"
#include "sim/sim_socket.h"

enum { PRODUCER_BYTES = 30000, DRAIN_BATCH = 250 };

struct client {
    struct grid_load *load;
    enum grid_habit habit; /* GRID_HABITS: it sends only what grid_send is given */
    const char *tube;
    uint32_t parameter;
    struct sim_socket *socket;
    struct cb_buf input;
    struct cb_buf deletes; /* for the jobs that it holds */
    uint64_t n_deletes;
    uint64_t replies_due;
    uint64_t held, sent_ns, confirmed_ns; /* a toucher's job, and when it sent its touches */
    bool expects_body, is_done;
};

static void step(void *arg);

static void count_run(struct grid_load *load, uint64_t id)
{
    static char once, twice;
    const char *runs = cb_map_remove(&load->runs, id);
    load->ran_twice += runs == &once;
    cb_map_put(&load->runs, id, runs == NULL ? &once : &twice);
}

static bool begins(const char *line, const char *word)
{
    return strncmp(line, word, strlen(word)) == 0;
}

static void on_line(struct client *c, const char *line)
{
    struct grid_load *load = c->load;
    if (begins(line, "RESERVED ")) {
        uint64_t id = strtoull(line + strlen("RESERVED "), NULL, 10);
        count_run(load, id);
        c->expects_body = true;
        if (c->habit == GRID_TOUCHER) {
            c->held = id;
            c->confirmed_ns = sim_now(load->sim);
        } else {
            cb_buf_printf(&c->deletes, "delete %" PRIu64 "\r\n", id);
            c->n_deletes++;
        }
        return;
    }
    if (begins(line, "TOUCHED")) {
        /* Such a worker has stopped its command by now, and starts it again. */
        load->ran_twice += sim_now(load->sim) - c->confirmed_ns > SECONDS(c->parameter);
        c->confirmed_ns = c->sent_ns;
    } else if (begins(line, "DELETED")) {
        load->deleted++;
        load->last_delete_ns = sim_now(load->sim);
    } else if (begins(line, "INSERTED ")) {
        load->produced += c->habit == GRID_PRODUCER;
        c->is_done = c->habit == GRID_ONE_PUT;
    } else if (begins(line, "TIMED_OUT")) {
        c->is_done = c->habit == GRID_DRAINER;
    } else if (!c->expects_body && !begins(line, "USING") && !begins(line, "WATCHING") &&
               !begins(line, "KICKED") && !begins(line, "NOT_FOUND")) {
        sim_fail(load->sim, "grid", "a client got %.20s", line);
    }
    c->expects_body = false;
    c->replies_due--;
}

static uint64_t pause_ns(const struct client *c)
{
    switch (c->habit) {
    case GRID_PROBE:
        return MILLIS(100);
    case GRID_PRODUCER:
        return sim_between(c->load->sim, MILLIS(200), MILLIS(300));
    case GRID_WORKER:
        return c->n_deletes > 0 ? MILLIS(c->parameter) : 0;
    case GRID_CYCLER:
        return c->n_deletes > 0 ? SECONDS(1) : 0;
    case GRID_TOUCHER:
        return cb_excess(c->confirmed_ns + SECONDS(c->parameter) / 3, sim_now(c->load->sim));
    case GRID_ONE_PUT:
    case GRID_DRAINER:
    case GRID_HABITS:
        break;
    }
    return 0;
}

static void on_received(void *user, struct cb_span bytes)
{
    struct client *c = user;
    struct grid_load *load = c->load;
    cb_buf_append(&c->input, bytes.ptr, bytes.len);
    for (;;) {
        struct cb_span rest = cb_buf_span(&c->input);
        const uint8_t *end = rest.len > 0 ? memchr(rest.ptr, '\n', rest.len) : NULL;
        if (end == NULL) {
            break;
        }
        on_line(c, (const char *)rest.ptr);
        cb_buf_consume(&c->input, (size_t)(end + 1 - rest.ptr));
    }
    if (c->replies_due > 0 || c->habit == GRID_HABITS) {
        return;
    }
    if (c->habit == GRID_PROBE) {
        load->longest_ns = cb_max(load->longest_ns, sim_now(load->sim) - load->probe_began_ns);
        load->probe_began_ns = 0;
    }
    sim_at(load->sim, sim_now(load->sim) + pause_ns(c), step, c);
}

static void on_lost(void *user, bool by_proxy)
{
    struct client *c = user;
    (void)by_proxy;
    c->load->closed += c->habit == GRID_PROBE;
    c->socket = NULL;
    if (c->replies_due > 0 && c->habit != GRID_HABITS) { /* otherwise its next step is due anyway */
        sim_at(c->load->sim, sim_now(c->load->sim) + MILLIS(200), step, c);
    }
    c->replies_due = c->n_deletes = 0;
    c->expects_body = false;
    cb_buf_clear(&c->input);
    cb_buf_clear(&c->deletes);
}

static void send_commands(struct client *c, struct cb_buf *commands, uint64_t replies)
{
    static const struct sim_socket_ops ops = {on_received, on_lost, NULL};
    if (c->socket == NULL) {
        c->socket = sim_socket_open(&c->load->sim->proxies[0], &ops, c);
    }
    c->replies_due += replies;
    sim_socket_write(c->socket, cb_buf_span(commands));
    cb_buf_fini(commands);
}

static void add_put(struct cb_buf *out, unsigned ttr, uint32_t size)
{
    cb_buf_printf(out, "put 0 0 %u %u\r\n%*s\r\n", ttr, size, (int)size, "x");
}

/* Appends the commands of a client that holds no job. Returns their number. */
static uint64_t add_commands(const struct client *c, struct cb_buf *out)
{
    switch (c->habit) {
    case GRID_PROBE:
        add_put(out, 60, 1);
        return 1;
    case GRID_PRODUCER:
        add_put(out, 60, PRODUCER_BYTES);
        return 1;
    case GRID_ONE_PUT:
        add_put(out, 60, c->parameter);
        return 1;
    case GRID_DRAINER:
        for (int i = 0; i < DRAIN_BATCH; i++) {
            cb_buf_append_str(out, "reserve-with-timeout 0\r\n");
        }
        return DRAIN_BATCH;
    case GRID_WORKER:
        cb_buf_append_str(out, "reserve-with-timeout 1\r\n");
        return 1;
    case GRID_CYCLER:
        add_put(out, c->parameter, 1);
        cb_buf_append_str(out, "reserve-with-timeout 1\r\n");
        return 2;
    case GRID_TOUCHER:
        if (c->held != 0) {
            cb_buf_printf(out, "touch %" PRIu64 "\r\n", c->held);
        } else {
            cb_buf_append_str(out, "reserve\r\n");
        }
        return 1;
    case GRID_HABITS:
        break;
    }
    CB_UNREACHABLE("habit of a client");
}

static void step(void *arg)
{
    struct client *c = arg;
    struct grid_load *load = c->load;
    if (c->n_deletes > 0) {
        send_commands(c, &c->deletes, c->n_deletes);
        c->n_deletes = 0;
        return;
    }
    bool resends = c->habit == GRID_PROBE && load->probe_began_ns != 0;
    if (c->is_done || !(load->is_active[c->habit] || resends)) {
        return;
    }
    if (c->habit == GRID_PROBE && !resends) {
        load->probe_began_ns = sim_now(load->sim);
    }
    struct cb_buf out = CB_BUF_NULL;
    uint64_t replies = 0;
    if (c->socket == NULL) {
        cb_buf_printf(&out, "use %s\r\nwatch %s\r\n", c->tube, c->tube);
        replies = 2;
    }
    replies += add_commands(c, &out);
    c->sent_ns = sim_now(load->sim);
    send_commands(c, &out, replies);
}

void grid_start(struct grid_load *load,
                enum grid_habit habit,
                const char *tube,
                uint32_t count,
                uint32_t parameter,
                uint64_t spread_ns)
{
    struct client *clients = cb_calloc(count, sizeof *clients);
    load->is_active[habit] = true;
    for (struct client *c = clients; c < clients + count; c++) {
        *c = (struct client){.load = load, .habit = habit, .tube = tube, .parameter = parameter};
        sim_at(load->sim, sim_now(load->sim) + sim_between(load->sim, 0, spread_ns), step, c);
    }
}

const uint64_t *grid_send(struct grid_load *load, struct cb_buf *commands, uint64_t replies)
{
    static struct client script = {.habit = GRID_HABITS};
    script.load = load;
    send_commands(&script, commands, replies);
    return &script.replies_due;
}
