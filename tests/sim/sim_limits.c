#include "sim/sim_limits.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "node/entry/entry_decoder.h"
#include "sim/sim_client_internal.h"
#include "sim/sim_faults_internal.h"

/* A few dozen tubes or remembered puts then fill their share of SIM_SMALL_MEMORY. */
#define KEPT_SCALE 3000
#define JOB_SCALE 500
/* An empty state machine keeps up to so much in pools and buffers. */
#define EMPTY_BYTES (400 * CB_KIB)
#define CHANGES_OF_A_REQUEUE UINT64_C(3)

void sim_limits_scale_memory(void *data, struct jsm_memory *state)
{
    const struct sim *s = ((const struct sim_node *)data)->sim;
    state->jobs = cb_excess(state->jobs - state->cached_bodies, EMPTY_BYTES) * JOB_SCALE;
    state->cached_bodies = state->reusable = 0;
    state->large_bodies *= JOB_SCALE;
    state->remembered.bytes *= KEPT_SCALE;
    state->idle_tubes.bytes *= 8 * KEPT_SCALE;                   /* few tubes have a rate */
    state->watches.bytes *= s->faults_are_over ? 1 : KEPT_SCALE; /* the drain watches all tubes */
}

static void count_hits(struct sim_node *n, const struct jsm *machine)
{
    struct sim_counters *c = &n->sim->counters;
    uint64_t *const counters[JSM_LIMIT_END] = {
#define JSM_LIMIT(symbol, name, value) &c->limit_##symbol,
#include "node/jsm/jsm_limit.def"
    };
    for (enum jsm_limit b = 0; b < JSM_LIMIT_END; b++) {
        *counters[b] += cb_excess(jsm_limit_hits(machine, b), n->bound_hits[b]);
        n->bound_hits[b] = jsm_limit_hits(machine, b);
    }
    const struct jsm_lowered_limits q = jsm_lowered_limits_now(machine);
    c->quota_watches += q.watches != 0;
    c->quota_remembered += q.remembered != 0;
    c->quota_idle_tubes += q.idle_tubes != 0;
    c->clients_refused += proposer_refuses_clients(core_proposer(n->core));
}

/* Returns the changes of jobs that an item may cause without steps. The leader limits the items
 * that can cause many, so those are excused. */
static uint64_t job_allowance(const struct jsm_item *item)
{
    enum { CHANGES_OF_A_COMMAND = 8, EXCUSED = 1000000 };
    enum cb_op op = item->command.op;
    if (op == CB_OP_KICK || op == CB_OP_KICK_IF) {
        return EXCUSED;
    }
    bool closes = op == CB_OP_CONN_CLOSE || op == CB_OP_CONN_ABORT || op == CB_OP_CONN_DROP;
    return closes ? SC_HELD_MAX * CHANGES_OF_A_REQUEUE : CHANGES_OF_A_COMMAND;
}

/* Returns true if the jobs of ending sessions explain `excess` changes. An OPEN can end the session
 * of an earlier process. After a start or a fetched state, only the limit is known. */
static bool
is_excused(const struct sim_node *n, const struct jsm_entry *e, uint64_t index, uint64_t excess)
{
    uint64_t held = 0;
    for (const struct jsm_item *item = e->items; item < e->items + e->n_items; item++) {
        if (item->kind == JSM_ITEM_END_SESSION || item->kind == JSM_ITEM_OPEN) {
            held += n->sim->options.bounds.max[JSM_LIMIT_BLAMED_JOBS];
        }
    }
    if (n->reserved_index + 1 == index) {
        held = cb_min(held, n->reserved);
    }
    return excess <= held * CHANGES_OF_A_REQUEUE && sim_excuse(n->sim, SIM_EXCUSE_ending_session);
}

/* The state machine counts its work apart from its steps, so this finds work that it does not
 * charge. A step can settle a job, move it, and grant it. Work that begins with the last step is
 * finished, which can visit one connection's watches twice. */
static void check_work(struct sim_node *n, const struct jsm_entry *e, const struct jsm *machine)
{
    enum { CHANGES_OF_A_STEP = 4 };
    const struct sim_options *o = &n->sim->options;
    const struct jsm_work work = jsm_read_work(machine);
    uint64_t steps = o->steps != 0 ? o->steps : CB_DUE_PER_ENTRY_MAX;
    uint64_t jobs = steps * CHANGES_OF_A_STEP;
    uint64_t widest = cb_min(o->bounds.max[JSM_LIMIT_WATCHES], SC_TUBES_MAX);
    uint64_t watches = 2 * (steps * o->bounds.watches_per_step + 2 * widest);
    for (uint32_t i = 0; i < e->n_items; i++) {
        jobs += job_allowance(&e->items[i]);
        watches += 2 * widest;
    }
    if ((work.jobs > jobs && !is_excused(n, e, jsm_index(machine), work.jobs - jobs)) ||
        work.watches > watches) {
        sim_fail(n->sim, "steps",
                 "an entry of %u items and %" PRIu64 " steps changed %" PRIu64
                 " jobs and visited %" PRIu64 " watches",
                 e->n_items, steps, work.jobs, work.watches);
    }
}

void sim_limits_applied(struct sim_node *n, struct cb_span bytes, const struct jsm *machine)
{
    static struct entry_decoder decoder;
    struct entry_header header;
    struct jsm_entry entry;
    if (n->sim->options.has_small_limits) {
        CB_ASSERT(entry_decode(&decoder, bytes, &header, &entry) == ENTRY_OK);
        check_work(n, &entry, machine);
        count_hits(n, machine);
        struct jsm_view stats;
        jsm_read_stats(machine, &stats);
        n->reserved = stats.reserved;
        n->reserved_index = jsm_index(machine);
    }
}
