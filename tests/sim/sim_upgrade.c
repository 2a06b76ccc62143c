/* Members of earlier releases, their upgrades, and the cluster's feature level. An old member runs
 * the current code, limited to the feature level of its release. */
#include "common/base/cb_math.h"
#include "model/model.h"
#include "sim/sim_faults_internal.h"

#define LEVEL_OF(unused, level) level,
static const uint32_t released[] = {SIM_RELEASED_LEVELS(LEVEL_OF, 0)};
#define RELEASES (sizeof released / sizeof released[0])

/* ---- the plan of a seed ---- */

/* Prefers a release that has the features which the seed uses. */
static uint32_t draw_level(const struct sim_options *o, struct cb_rng *rng)
{
    bool needs_operator = (o->has_policies || o->has_loads) && cb_rng_chance(rng, 3, 4);
    size_t first = 0;
    while (needs_operator && released[first] < JSM_LEVEL_OPERATOR) {
        first++;
    }
    return released[first + cb_rng_below(rng, RELEASES - first)];
}

void sim_upgrade_draw(struct sim_options *o)
{
    /* Applications and resets need the newest feature level from the start. */
    if (o->has_apps || o->has_resets) {
        return;
    }
    struct cb_rng rng;
    cb_rng_init(&rng, o->seed ^ UINT64_C(0x6c6576656c));
    o->old_level = draw_level(o, &rng);
    if (o->old_level == JSM_LEVEL_MAX) { /* such a member is like a new one, so it shows less */
        o->old_level = draw_level(o, &rng);
    }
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

static uint64_t policy_actions(const struct sim *s)
{
    const struct model *m = sim_oracle_model(s->oracle);
    uint64_t sum = 0;
    for (size_t i = 0; i < sizeof m->n_actions / sizeof m->n_actions[0]; i++) {
        sum += m->n_actions[i];
    }
    return sum;
}

void sim_upgrade_applied(struct sim *s, uint32_t level)
{
    struct sim_counters *c = &s->counters;
    if (s->upgrade.had_old_member && level == s->options.old_level) {
        s->upgrade.had_old_level = true;
#define COUNT(unused, n) c->level_##n##_entries += level == (n);
        SIM_RELEASED_LEVELS(COUNT, 0)
#undef COUNT
    }
    if (level < JSM_LEVEL_MAX) {
        c->old_policy_actions = policy_actions(s);
    } else if (s->upgrade.level < JSM_LEVEL_MAX) {
        c->raised_with_policies += c->old_policy_actions > 0;
    }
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
    if (s->upgrade.had_old_level && !has_old_member(s) && s->upgrade.level == JSM_LEVEL_MAX) {
#define COUNT(unused, n) s->counters.level_##n##_upgrades += s->options.old_level == (n);
        SIM_RELEASED_LEVELS(COUNT, 0)
#undef COUNT
    }
}
