/* In seeds whose commits hold only a few changes, ordinary traffic is a flood (ADR 40). Unstored
 * changes must stay bounded on every node, and background work must continue beside the clients. */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "node/entry/entry_decoder.h"
#include "sim/sim.h"

#define STALL_MAX_NS (500 * CB_NS_PER_MS)

/* The checks of a lasting degradation assume the daemon's limit. */
uint32_t sim_flood_changes_max(const struct sim *s)
{
    return s->options.has_lasting ? 0 : s->options.changes_max;
}

/* Each flush changes the state digest. A leader has limited its own entries before it proposed. */
static void check_changes(struct sim_node *n, bool is_own, const struct jsm *machine)
{
    if (!is_own && n->flood.changes > sim_flood_changes_max(n->sim) &&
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
        sim_fail(n->sim, "background", "no entry has had an allowance for %" PRIu64 " ms",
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
    if (sim_flood_changes_max(n->sim) != 0) {
        CB_ASSERT(entry_decode(&decoder, e->bytes, &header, &entry) == ENTRY_OK);
        check_changes(n, e->live && header.proposer == n->id, machine);
        check_progress(n, &header, machine);
    }
}
