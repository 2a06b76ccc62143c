#include "node/proposer/prop_context.h"

struct prop_clock_entry prop_last_entry(const struct jsm *machine, uint64_t term)
{
    return (struct prop_clock_entry){.stamp_ns = jsm_stamp_ns(machine),
                                     .index = jsm_index(machine),
                                     .term = term,
                                     .begun = jsm_clock_index(machine)};
}

void prop_update_clock(struct prop_context *ctx, uint64_t term, enum prop_clock_how how)
{
    const struct prop_clock_entry e = prop_last_entry(ctx->machine, term);
    prop_clock_applied(&ctx->clock, &e, how, prop_now_ns(ctx));
}

void prop_check_wall_clock(const struct prop_context *ctx)
{
    uint64_t now = prop_cluster_ns(ctx);
    uint64_t wall = prop_clock_by_wall(&ctx->clock, cb_clock_wall_ns(ctx->env.clock));
    uint64_t apart = now > wall ? now - wall : wall - now;
    if (wall != 0 && apart > PROP_CLOCK_LOG_NS) {
        prop_log(ctx, PROPOSER_LOG_CLOCK_DIFFERS, now > wall ? "ahead" : "behind",
                 apart / CB_NS_PER_S);
    }
}

static bool has_same_members(const struct wire_levels *a, const struct wire_levels *b)
{
    bool is_same = a->n_members == b->n_members;
    for (uint32_t i = 0; is_same && i < a->n_members; i++) {
        is_same = a->members[i].max == b->members[i].max &&
                  strcmp(a->members[i].name, b->members[i].name) == 0;
    }
    return is_same;
}

void prop_levels_set_members(struct prop_context *ctx, const struct wire_levels *levels)
{
    if (!has_same_members(&ctx->levels.wire, levels)) {
        ctx->levels.wire = *levels;
        ctx->levels.changes++;
    }
}

/* Uses the applied level: a level that is only proposed can be lost with this leader. */
const struct prop_levels *prop_levels_get(struct prop_context *ctx)
{
    uint32_t level = jsm_level(ctx->machine);
    ctx->levels.changes += ctx->levels.wire.cluster != level;
    ctx->levels.wire.cluster = level;
    return &ctx->levels;
}

enum proposer_call prop_levels_check(struct prop_context *ctx, uint32_t level, struct cb_buf *why)
{
    if (level <= jsm_level(ctx->machine)) {
        return PROPOSER_CALL_TAKEN;
    }
    const struct wire_levels *levels = &prop_levels_get(ctx)->wire;
    wire_levels_explain(levels, level, why);
    for (uint32_t i = 0; i < levels->n_members; i++) {
        if (levels->members[i].max != 0 && levels->members[i].max < level) {
            return PROPOSER_CALL_TOO_OLD;
        }
    }
    return PROPOSER_CALL_LATER;
}
