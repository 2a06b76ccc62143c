/* What outlives a term and is shared by all layers of the proposer.
 *
 * Times are CLOCK_BOOTTIME, except stamps and due times, which are of the cluster clock.
 * Threads:  the proposer's. */
#ifndef CB_NODE_PROPOSER_PROP_CONTEXT_H
#define CB_NODE_PROPOSER_PROP_CONTEXT_H

#include "common/base/cb_list.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "node/proposer/proposer.h"

struct prop_levels {
    struct wire_levels wire;
    uint64_t changes;
};

struct prop_context {
    struct proposer_config config;
    struct proposer_env env;
    const struct jsm *machine;
    struct prop_clock clock;
    uint64_t term;
    uint64_t round; /* the last result of env.confirm, in any term */
    struct prop_levels levels;
    struct proposer_counters counters;
    struct histogram commit_times;
};

static inline uint64_t prop_now_ns(const struct prop_context *ctx)
{
    return cb_clock_boottime_ns(ctx->env.clock);
}

static inline uint64_t prop_cluster_ns(const struct prop_context *ctx)
{
    return prop_clock_now(&ctx->clock, prop_now_ns(ctx));
}

static inline void
prop_log(const struct prop_context *ctx, enum proposer_log what, const char *text, uint64_t number)
{
    ctx->env.log(ctx->env.data, what, text, number);
}

/* Describes the last applied entry, which is of `term`, for the cluster clock. */
struct prop_clock_entry prop_last_entry(const struct jsm *machine, uint64_t term);
/* Reports that entry to the cluster clock. */
void prop_update_clock(struct prop_context *ctx, uint64_t term, enum prop_clock_how how);
/* Logs a large difference between the cluster clock and this node's wall clock. */
void prop_check_wall_clock(const struct prop_context *ctx);

void prop_levels_set_members(struct prop_context *ctx, const struct wire_levels *levels);
/* Returns the feature levels of the cluster and its members. */
const struct prop_levels *prop_levels_get(struct prop_context *ctx);
/* Returns TAKEN if the cluster has that feature level. Otherwise appends the cause to `why`. */
enum proposer_call prop_levels_check(struct prop_context *ctx, uint32_t level, struct cb_buf *why);

#endif
