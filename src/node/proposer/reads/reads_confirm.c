/* A read is correct if this node still led after it arrived: then no other node has replied to
 * anything, and this node has applied all that it replied to (Raft thesis, section 6.4). A later
 * entry proves that too, but takes a sync, so the other members are asked at once. One round serves
 * all reads that arrived before it. */
#include "node/proposer/reads/reads_internal.h"

/* A round is repeated after this time, because its messages may be lost. */
#define ROUND_TIMEOUT_NS (100 * CB_NS_PER_MS)

struct proposer_ticket reads_take_ticket(struct reads *all, bool sees_notes)
{
    all->last_ticket = (struct proposer_ticket){
        .term = all->ctx->term,
        .batch = pipeline_next_batch(all->pipeline),
        .round = all->ctx->round,
        .notes = sees_notes ? sessions_want_notes(all->sessions) : 0,
        .since_ns = prop_cluster_ns(all->ctx),
    };
    return all->last_ticket;
}

/* A round runs no timers, so it is enough only if none was due when the read arrived. */
bool reads_is_valid(const struct reads *all, const struct proposer_ticket *t)
{
    return pipeline_is_note_applied(all->pipeline, t->notes) &&
           (pipeline_is_applied(all->pipeline, t->batch) ||
            (t->round < all->confirmed && jsm_next_due_ns(all->ctx->machine) > t->since_ns));
}

static bool needs_round(const struct reads *all)
{
    return !pipeline_is_applied(all->pipeline, all->last_ticket.batch) &&
           all->confirmed <= all->last_ticket.round;
}

static bool is_round_open(const struct reads *all)
{
    return all->ctx->round > all->confirmed;
}

bool reads_confirm(struct reads *all, uint64_t now_ns)
{
    struct prop_context *ctx = all->ctx;
    if (!needs_round(all) || (is_round_open(all) && now_ns < all->round_ns + ROUND_TIMEOUT_NS)) {
        return true;
    }
    uint64_t round = ctx->env.confirm(ctx->env.data);
    all->round_ns = now_ns;
    if (round == 0) {
        all->fallback_batch = pipeline_next_batch(all->pipeline);
        return false;
    }
    CB_ASSERT(round > ctx->round);
    ctx->round = round;
    if (ctx->clock.n_others == 0) {
        reads_confirmed(all, round); /* no other node could lead */
    }
    return true;
}

bool reads_have_arrived(const struct reads *all)
{
    return all->last_ticket.batch == pipeline_next_batch(all->pipeline);
}

bool reads_need_entry(const struct reads *all)
{
    return all->fallback_batch == all->last_ticket.batch && reads_have_arrived(all);
}

uint64_t reads_next_ns(const struct reads *all)
{
    return needs_round(all) && is_round_open(all) ? all->round_ns + ROUND_TIMEOUT_NS : JSM_NEVER;
}

void reads_confirmed(struct reads *all, uint64_t round)
{
    if (round > all->confirmed && round <= all->ctx->round) {
        all->confirmed = round;
        reads_wake(all);
    }
}

void reads_wake(const struct reads *all)
{
    CB_LIST_FOREACH(it, &all->readers)
    {
        const struct reader *rd = CB_CONTAINER(it, struct reader, link);
        rd->events->wake(rd->owner);
    }
}
