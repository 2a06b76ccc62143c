/* In seeds whose commits hold only a few changes, ordinary traffic is a flood (ADR 40). Unstored
 * changes must stay bounded on every node, and background work must continue beside the clients. */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "node/core/core_internal.h"
#include "node/jsm/queue/queue.h"
#include "sim/sim_faults_internal.h"
#include "sim/sim_grid.h"

#define STALL_MAX_NS MILLIS(500)
#define SMALL_BACKLOG_BYTES (2 * CB_KIB)
#define LOW_LIMIT_NS MILLIS(300)

uint64_t sim_flood_deferred_max(const struct sim *s)
{
    bool is_small = !s->options.has_catch_up && s->options.seed % 2 == 0;
    return is_small ? SMALL_BACKLOG_BYTES : CB_RAFT_LOG_BYTES / 3;
}

bool sim_flood_may_ack(void *core, const struct replica_ack *ack)
{
    const struct core *c = core;
    const struct sim_node *n = c->env.data;
    if (!n->acks_at_once) {
        return core_pace_may_ack(core, ack);
    }
    return ack->log_excess == 0 && replica_deferred_bytes(n->replica) <= c->memory.deferred;
}

/* ---- starts with more unfinished tubes than a commit holds ---- */

/* Loading marks these tubes as changed. */
static uint32_t count_unfinished(const struct jsm *m)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        n += cb_heap_node_is_in(&m->tubes[i]->unmatched) || m->tubes[i]->n_bulk_kicks > 0;
    }
    return n;
}

static void on_stored(void *arg)
{
    struct sim_node *n = arg;
    if (sim_is_safety(n->sim)) {
        (void)sim_fault_crash_one_shortly(n);
    }
}

void sim_flood_committing(struct sim_node *n, uint64_t ns)
{
    struct sim *s = n->sim;
    if (sim_has(s, SIM_FAULT_CRASH) && sim_is_safety(s) && s->options.nodes == s->options.first &&
        count_unfinished(core_machine(n->core)) > 1 && sim_one_in(s, 3)) {
        sim_at(s, sim_now(s) + ns + 1, on_stored, n);
    }
}

static void on_limit_restored(void *arg)
{
    struct sim_node *n = arg;
    n->core->config.changes_max = n->sim->options.changes_max;
}

/* The clients have few tubes, so the limit falls for a moment, as it does on a nearly full disk. */
void sim_flood_loaded(struct sim_node *n)
{
    uint32_t unfinished = count_unfinished(core_machine(n->core));
    if (unfinished > 1) {
        n->sim->counters.starts_with_unfinished_tubes++;
        n->core->config.changes_max = unfinished - 1;
        fake_at(&n->fake->process, sim_now(n->sim) + LOW_LIMIT_NS, on_limit_restored,
                sim_drop_nothing, n);
    }
}

/* ---- the pace of entries ---- */

/* Each flush changes the state digest. A leader has limited its own entries before it proposed. */
static void check_changes(struct sim_node *n, bool is_own, const struct jsm *machine)
{
    if (!is_own && n->flood.changes > n->sim->options.changes_max &&
        n->flood.state_digest == jsm_state_digest(machine)) {
        sim_fail(n->sim, "pacing", "%s applies an entry although %" PRIu64 " changes are unstored",
                 n->name, n->flood.changes);
    }
    n->flood.changes = jsm_news_count(machine);
    n->flood.state_digest = jsm_state_digest(machine);
}

/* A refused entry keeps its allowance and gets a later stamp, so one gap is no stall. */
static void check_progress(struct sim_node *n, const struct entry_header *h, const struct jsm *m)
{
    struct sim_flood *f = &n->flood;
    bool is_stalled = h->allowance.is_set && h->allowance.steps == 0 && h->term == f->term &&
                      jsm_next_due_ns(m) <= jsm_stamp_ns(m);
    n->sim->counters.entries_without_allowance += is_stalled;
    if (is_stalled && f->stalled_ns > STALL_MAX_NS) {
        sim_miss(n->sim, "background", "no entry has had an allowance for %" PRIu64 " ms",
                 f->stalled_ns / CB_NS_PER_MS);
    }
    uint64_t gap_ns = cb_min(jsm_stamp_ns(m) - f->stamp_ns, STALL_MAX_NS / 4);
    f->stalled_ns = is_stalled ? f->stalled_ns + gap_ns : 0;
    f->stamp_ns = jsm_stamp_ns(m);
    f->term = h->term;
}

void sim_flood_applied(struct sim_node *n, const struct replica_entry *e, const struct jsm *machine)
{
    static struct entry_decoder decoder;
    struct entry_header header;
    struct jsm_entry entry;
    if (n->sim->options.changes_max != 0) {
        CB_ASSERT(entry_decode(&decoder, e->bytes, &header, &entry) == ENTRY_OK);
        check_changes(n, e->live && header.proposer == n->id, machine);
        check_progress(n, &header, machine);
    }
}
