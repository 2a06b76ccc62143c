/* The cluster's clock (design D2) never shows more
 * time than has passed. */
#include <inttypes.h>

#include "sim/sim.h"

/* The drift of the fastest machine (sim_node.c), and what rounding adds. */
#define DRIFT_PER_MILLE 31

/* Wall clocks may be asked when all nodes that can be reached have restarted; but one alone must
 * not move anything. */
static bool is_by_walls(const struct sim *s, uint64_t ns)
{
    uint32_t n = 0;
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        n += s->nodes[id].wall_stepped_on_ns >= ns;
    }
    return n >= (s->options.first > 1 ? 2 : 1);
}

/* When the leader of the term had settled its clock; 0: none has said so. */
static uint64_t settled_ns(const struct sim *s, uint64_t term)
{
    uint64_t at = 0;
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        at = s->nodes[id].served_term == term ? s->nodes[id].served_ns : at;
    }
    return at;
}

/* A leader had to guess. What is lost by that is not made up for until it begins anew again. The
 * stamp is of then or a little later, or stands still for a moment before what is due. */
static void begun(struct sim *s, uint64_t term, uint64_t stamp_ns)
{
    uint64_t at = settled_ns(s, term) + s->clock_ahead_ns;
    uint64_t stamped_ns = stamp_ns + PROPOSER_GRACE_NS;
    s->clock_lost_ns = at > stamped_ns ? at - stamped_ns : 0;
    s->counters.clocks_begun_late += s->clock_lost_ns >= CB_NS_PER_S;
    sim_trace(s, "the cluster's clock begins anew, %" PRIu64 " ms late",
              s->clock_lost_ns / CB_NS_PER_MS);
}

/* It began at the seed's age, with the first leader; so the time since then is at most that of the
 * simulation, whatever wall clocks do, or time that never was has passed for the cluster. */
void sim_clock_stamped(struct sim *s, uint64_t term, const struct jsm *machine)
{
    uint64_t now = sim_now(s), stamp_ns = jsm_stamp_ns(machine) - s->options.age.stamp_ns;
    uint64_t most = now + s->clock_ahead_ns - s->clock_lost_ns;
    most += sim_has(s, SIM_FAULT_CLOCK) ? now / 1000 * DRIFT_PER_MILLE : 0;
    s->stamped_ns = now;
    s->stamp_ns = stamp_ns;
    if (stamp_ns > most) {
        if (!is_by_walls(s, stamp_ns - most)) {
            sim_fail(s, "D2",
                     "the cluster's clock is %" PRIu64 " ms ahead of all time there was, but for "
                     "%" PRIu64 " ms that were lost, and no two wall clocks were put forward by as "
                     "much",
                     (stamp_ns - most) / CB_NS_PER_MS, s->clock_lost_ns / CB_NS_PER_MS);
        }
        sim_trace(s, "wall clocks take the cluster's clock %" PRIu64 " ms ahead",
                  (stamp_ns - most) / CB_NS_PER_MS);
        s->counters.clocks_by_wall++;
        s->clock_ahead_ns += stamp_ns - most;
    }
    if (jsm_clock_index(machine) == jsm_index(machine)) {
        begun(s, term, stamp_ns);
    }
}
