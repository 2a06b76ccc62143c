/* Members of the last release, their upgrades, and the cluster's feature level. An old member runs
 * the current code, limited to the feature level of its release. */
#include "common/base/cb_math.h"
#include "common/version/cb_version.h"
#include "sim/sim_faults_internal.h"

/* ---- the plan of a seed ---- */

void sim_upgrade_draw(struct sim_options *o)
{
    /* Applications and resets need the newest feature level from the start. */
    if (o->has_apps || o->has_resets) {
        return;
    }
    struct cb_rng rng;
    cb_rng_init(&rng, o->seed ^ UINT64_C(0x6c6576656c));
    o->old_level = CB_VERSION_LOWEST_LEVEL;
    if ((o->faults >> SIM_FAULT_CRASH & 1) != 0 && cb_rng_chance(&rng, 2, 3)) {
        o->upgrade_ns = o->duration_ns / 4 + cb_rng_below(&rng, o->duration_ns / 3);
    }
}

/* ---- programs ---- */

static bool may_upgrade(struct sim *s)
{
    bool is_lucky = sim_one_in(s, 2);
    return s->options.upgrade_ns != 0 ? sim_now(s) >= s->options.upgrade_ns : is_lucky;
}

void sim_upgrade_choose_program(struct sim_node *n)
{
    struct sim *s = n->sim;
    if (n->level_max == 0) {
        n->is_old = n->id <= s->options.first && s->options.old_level != 0 && sim_one_in(s, 4);
        s->upgrade.had_old_member |= n->is_old;
    } else if (may_upgrade(s) && n->is_old) {
        sim_trace(s, "n%u is upgraded", (unsigned)n->id);
        n->is_old = false;
    }
    n->level_max = n->is_old ? s->options.old_level : JSM_LEVEL_MAX;
}

/* Restarts one old member, and comes back for the next. */
static void roll(struct sim *s, unsigned who, uint64_t what)
{
    for (uint32_t id = 1; id <= s->options.first; id++) {
        struct sim_node *n = &s->nodes[id];
        if (n->is_old && sim_node_is_up(n)) {
            sim_node_crash(n);
            sim_fault_boot(s, id, 0);
            sim_fault_mend_in(s, sim_between(s, 0, SECONDS(4)), roll, who, what);
            return;
        }
    }
}

void sim_upgrade_start(struct sim *s)
{
    if (s->options.upgrade_ns != 0 && s->upgrade.had_old_member) {
        sim_fault_mend_in(s, s->options.upgrade_ns, roll, 0, 0);
    }
}

/* ---- the feature level ---- */

void sim_upgrade_applied(struct sim *s, uint32_t level)
{
    s->upgrade.had_old_level |= s->upgrade.had_old_member && level == s->options.old_level;
    s->upgrade.level = level;
}

/* Returns the feature level that all nodes support, or 0 if one is down. */
static uint32_t common_level(const struct sim *s)
{
    uint32_t level = JSM_LEVEL_MAX;
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        const struct sim_node *n = &s->nodes[id];
        level = (uint32_t)cb_min(level, sim_node_is_up(n) ? n->level_max : 0);
    }
    return level;
}

static bool has_old_member(struct sim *s)
{
    bool has = false;
    for (uint32_t id = 1; id <= s->options.first; id++) {
        has |= s->nodes[id].is_old && sim_is_member(s, id);
    }
    return has;
}

void sim_upgrade_end(struct sim *s)
{
    if (s->upgrade.level < common_level(s)) {
        sim_fail(s, "level", "the cluster has feature level %u, but all nodes support %u",
                 (unsigned)s->upgrade.level, (unsigned)common_level(s));
    }
    s->counters.upgrades +=
        s->upgrade.had_old_level && !has_old_member(s) && s->upgrade.level == JSM_LEVEL_MAX;
}
