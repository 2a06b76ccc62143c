/* Two runs of the tool at once. Both take the maintenance lease, raise the next id and load the
 * same source. Neither waits for a reply, so calls overlap, repeat, and meet every fault.
 *
 * The oracle compares what the state machine does with the model. This file checks that the leader
 * returns each reply to the right call, and that no position is loaded twice. */
#include <inttypes.h>

#include "common/base/cb_mem.h"
#include "model/model.h"
#include "sim/sim_client_internal.h"
#include "sim/sim_faults_internal.h"

#define SOURCE 77
#define SOURCE_IDS 1009 /* a prime, so that id_at visits each id once */
#define SOURCE_POSITIONS 400
#define FIRST_ID 20000
#define CALL_MAX 12
#define BODY_MAX 100 /* long enough to be evicted from the body cache */

struct tool {
    struct sim *sim;
    uint64_t token;
    uint64_t position; /* the last that it knows to be loaded */
    bool has_begun;
    bool *is_reported; /* by position; shared with the other tool */
};

struct call {
    struct tool *tool;
    struct sim_node *node;
    uint32_t n;
    struct cb_command commands[CALL_MAX];
    uint8_t bodies[CALL_MAX][BODY_MAX];
};

static uint64_t id_at(uint64_t position)
{
    return FIRST_ID + position * 389 % SOURCE_IDS;
}

/* Both tools must send the same job at the same position. */
static struct cb_command load_at(uint64_t position, uint8_t body[BODY_MAX])
{
    struct cb_command q = {.token = SOURCE, .position = position, .tube = cb_span_str("default")};
    if (position % 97 == 1) {
        q.op = CB_OP_LOAD_PAUSE;
        q.delay = 1;
        return q;
    }
    q.op = CB_OP_LOAD_JOB;
    q.id = id_at(position);
    q.state = (uint32_t[]){CB_STATE_READY, CB_STATE_DELAYED, CB_STATE_BURIED}[position % 3];
    q.ttr = 2;
    q.age_ns = SECONDS(position * 1000);
    q.left_ns = MILLIS(position % 7 * 500);
    q.reserves = position % 4;
    struct cb_buf bytes = CB_BUF_NULL;
    q.body = cb_span(body, BODY_MAX - position % 5);
    sc_body_append(&bytes, (uint64_t[]){SOURCE, position}, BODY_MAX);
    memcpy(body, cb_buf_span(&bytes).ptr, BODY_MAX);
    cb_buf_fini(&bytes);
    q.note = cb_span(body, position % 3);
    return q;
}

static void check_load(struct tool *t, const struct cb_command *q, const struct cb_reply *r)
{
    struct sim *s = t->sim;
    if (r->code != CB_REPLY_DONE && r->code != CB_REPLY_REPEATED) {
        return;
    }
    const struct model_source *source = model_source(sim_oracle_model(s->oracle), SOURCE);
    bool is_done = r->code == CB_REPLY_DONE;
    if (source == NULL || source->progress.position < q->position ||
        (is_done && (t->is_reported[q->position] || source->ids[q->position - 1] != r->id))) {
        sim_fail(s, "load", "position %" PRIu64 " was reported as job %" PRIu64 ", unlike the log",
                 q->position, r->id);
    }
    t->is_reported[q->position] |= is_done;
    t->position = q->position > t->position ? q->position : t->position;
    s->counters.jobs_loaded += is_done;
    s->counters.loads_repeated += !is_done;
}

static void on_replies(void *owner, const struct cb_reply *replies, uint32_t n)
{
    struct call *c = owner;
    struct sim *s = c->tool->sim;
    s->counters.calls_lost += replies == NULL;
    for (uint32_t i = 0; replies != NULL && i < n; i++) {
        const struct cb_command *q = &c->commands[i];
        const struct cb_reply *r = &replies[i];
        sim_note(s, r->code, r->id);
        if (q->op == CB_OP_LOAD_JOB || q->op == CB_OP_LOAD_PAUSE) {
            check_load(c->tool, q, r);
        } else if (q->op == CB_OP_LOAD_BEGIN) {
            c->tool->has_begun = true;
        } else if (q->op == CB_OP_LEASE && r->code == CB_REPLY_REFUSED) {
            s->counters.leases_refused++;
        } else if (q->op == CB_OP_LEASE ? r->id != q->id : r->id < q->id) {
            sim_fail(s, "load", "%s of %" PRIu64 " returned %" PRIu64, cb_op_specs[q->op].name,
                     q->id, r->id);
        }
    }
    cb_free(c);
}

static void on_arrival(void *arg)
{
    struct call *c = arg;
    struct cb_buf why = CB_BUF_NULL;
    if (proposer_call(core_proposer(c->node->core), c->commands, NULL, c->n, on_replies, c, &why) !=
        PROPOSER_CALL_TAKEN) {
        cb_free(c);
    }
    cb_buf_fini(&why);
}

static void fill(struct call *c)
{
    struct tool *t = c->tool;
    struct sim *s = t->sim;
    if (!s->options.has_loads || t->position + CALL_MAX > SOURCE_POSITIONS || sim_one_in(s, 4)) {
        c->commands[c->n++] = (struct cb_command){.op = CB_OP_LEASE,
                                                  .token = t->token,
                                                  .id = t->token,
                                                  .delay = (uint32_t)sim_between(s, 0, 5)};
        c->commands[c->n++] =
            (struct cb_command){.op = CB_OP_RAISE_NEXT_ID, .id = sim_now(s) / MILLIS(200)};
    } else if (!t->has_begun) {
        c->commands[c->n++] = (struct cb_command){.op = CB_OP_LOAD_BEGIN,
                                                  .token = SOURCE,
                                                  .id = FIRST_ID + SOURCE_IDS - 50,
                                                  .count = UINT32_MAX};
    } else {
        for (uint64_t n = sim_between(s, 1, CALL_MAX); c->n < n; c->n++) {
            c->commands[c->n] = load_at(t->position + 1 + c->n, c->bodies[c->n]);
        }
    }
}

static void on_tick(void *arg)
{
    struct tool *t = arg;
    struct sim *s = t->sim;
    if (!sim_is_safety(s)) {
        return;
    }
    struct sim_node *leader = sim_leader(s);
    if (leader != NULL) {
        struct call *c = cb_calloc(1, sizeof(*c));
        c->tool = t;
        c->node = leader;
        fill(c);
        fake_at(&leader->fake->process, sim_now(s) + sim_latency(s), on_arrival, cb_free, c);
    }
    sim_at(s, sim_now(s) + sim_between(s, 0, s->options.has_loads ? SECONDS(1) : SECONDS(4)),
           on_tick, t);
}

void sim_operator_start(struct sim *s)
{
    if (!s->options.has_operator) {
        return;
    }
    s->shared->has_bury_if = s->options.has_loads;
    bool *is_reported = cb_calloc(SOURCE_POSITIONS + 1, sizeof(*is_reported));
    for (uint64_t token = 1; token <= 2; token++) {
        struct tool *t = cb_malloc(sizeof(*t));
        *t = (struct tool){.sim = s, .token = token, .is_reported = is_reported};
        sim_at(s, sim_now(s), on_tick, t);
    }
}

void sim_operator_rewrite(struct sim_node *n, const struct sim_proxy *from, struct wire_to_node *m)
{
    struct sim *s = n->sim;
    if (from == NULL || !s->options.has_loads || !sim_is_safety(s)) {
        return;
    }
    for (uint32_t i = 0; i < m->n_requests; i++) {
        struct cb_command *q = &m->requests[i].command;
        /* For an unknown tube, at a small limit of tubes or at a namespace's cap, pause-tube gets
         * another reply. */
        if (q->op == CB_OP_PAUSE_TUBE && !s->options.has_small_limits &&
            !cb_span_eq(q->tube, cb_span_str("no-such-tube")) && sim_one_in(s, 2) &&
            memchr(q->tube.ptr, '/', q->tube.len) == NULL) {
            q->op = CB_OP_PAUSE_KEPT;
        }
        enum cb_op op = q->op == CB_OP_DELETE ? CB_OP_DELETE_IF
                        : q->op == CB_OP_KICK ? CB_OP_KICK_IF
                        : q->op == CB_OP_BURY ? CB_OP_BURY_IF
                                              : q->op;
        /* A client forgets a job that it has sent a delete or a bury for, so it must not hold
         * it, nor get it from a reserve that is still in flight. */
        const struct model_job *job = model_job(sim_oracle_model(s->oracle), q->id);
        bool is_free = op == CB_OP_KICK_IF || ((job == NULL || job->reserves == 0) &&
                                               !sim_conn_is_reserving(from, q->conn));
        if (op != q->op && is_free && sim_one_in(s, 2)) {
            q->op = op;
            q->pri = 0;
            q->state = (uint32_t[]){CB_STATE_READY, CB_STATE_DELAYED,
                                    CB_STATE_BURIED}[sim_between(s, 0, 2)];
            if (op == CB_OP_DELETE_IF && sim_one_in(s, 2)) {
                q->op = CB_OP_DELETE_HERE_IF;
            }
            s->counters.conditional_requests++;
        }
    }
}
