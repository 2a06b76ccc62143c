/* The room on the nodes' disks (design D9): puts are refused only when disks are short of it. */
#include <inttypes.h>

#include "sim/sim_faults_internal.h"
#include "sim/sim_limits.h"

/* From a look at a disk to the entry that it leads to: an answer counts for a while, and an entry
 * can wait for a majority. */
#define WORD_LATE_NS SECONDS(60)

uint64_t sim_space_free(void *data)
{
    const struct sim_node *n = data;
    return n->disk_is_full ? 0 : n->disk_is_low ? SIM_RESERVE_SPACE / 2 : sim_disk_free(data);
}

/* ---- the fault ---- */

static void mend_low(struct sim *s, unsigned who, uint64_t what)
{
    (void)what;
    struct sim_node *n = &s->nodes[who];
    n->disk_is_low = false;
    s->short_ns = sim_now(s);
}

/* Often of so many that it is a majority. */
void sim_fault_disk_low(struct sim *s)
{
    uint64_t times = sim_between(s, 1, 2 * s->options.first);
    for (uint64_t i = 0; i < times; i++) {
        struct sim_node *n = sim_fault_any_node(s);
        if (!n->disk_is_low) {
            sim_trace(s, "n%u: disk low", (unsigned)n->id);
            s->counters.disks_low++;
            n->disk_is_low = true;
            sim_fault_mend_in(s, sim_between(s, SECONDS(1), SECONDS(20)), mend_low, (unsigned)n->id,
                              0);
        }
    }
}

/* ---- what the log says ---- */

static bool any_is_short(struct sim *s)
{
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        if (sim_space_free(&s->nodes[id]) < SIM_LARGE_DISK) {
            return true;
        }
    }
    return s->short_ns != 0 && sim_now(s) - s->short_ns < WORD_LATE_NS;
}

void sim_space_applied(struct sim *s, bool is_short)
{
    if (is_short && !s->is_short) {
        s->counters.spaces_short++;
        s->refused_since_ns = sim_now(s);
        s->counters.memory_short += s->options.has_small_memory && !any_is_short(s);
        if (!any_is_short(s) && !s->options.has_small_memory) {
            sim_fail(s, "D9", "puts are refused, and no disk was short of space for %u s",
                     (unsigned)(WORD_LATE_NS / CB_NS_PER_S));
        }
    }
    s->is_short = is_short;
}

void sim_space_end(struct sim *s)
{
    if (s->is_short) {
        sim_fail(s, "P18", "puts are still refused, though the queue is empty");
    }
    s->counters.full_clusters_drained += s->options.has_small_disks && s->counters.puts_refused > 0;
}
