/* Reads without the log. A read is right when this node still led after it came: then nobody else
 * has answered anything, and what this node has answered is in its machine (Raft thesis, section
 * 6.4). A later entry that is applied shows that too, but it takes a sync, so the other members
 * are asked at once. One question at a time serves all reads that came before it. */
#include "node/proposer/prop_internal.h"

#include "common/base/cb_assert.h"

/* A question without an answer: a message may be lost. */
#define ASK_AGAIN_NS (100 * CB_NS_PER_MS)

/* Returns true if reads wait that neither an applied entry nor a confirmed round answers. */
static bool is_wanted(const struct proposer *p)
{
    return p->is_serving && p->reads_batch > p->applied_batch && p->confirmed <= p->reads_round;
}

static bool is_open(const struct proposer *p)
{
    return p->round > p->confirmed;
}

bool prop_confirm_run(struct proposer *p, uint64_t now_ns)
{
    if (!is_wanted(p) || (is_open(p) && now_ns < p->round_ns + ASK_AGAIN_NS)) {
        return true;
    }
    uint64_t round = p->env.confirm(p->env.data);
    p->round_ns = now_ns;
    if (round == 0) {
        return false;
    }
    CB_ASSERT(round > p->round);
    p->round = round;
    if (p->clock.n_others == 0) {
        proposer_confirmed(p, round); /* there is nobody else who could lead */
    }
    return true;
}

uint64_t prop_confirm_next_ns(const struct proposer *p)
{
    return is_wanted(p) && is_open(p) ? p->round_ns + ASK_AGAIN_NS : JSM_NEVER;
}

bool prop_confirm_covers(const struct proposer *p, const struct prop_read *r)
{
    return r->notes <= p->notes.applied &&
           (r->batch <= p->applied_batch ||
            (r->round < p->confirmed && jsm_next_due_ns(p->machine) > r->since_ns));
}

void proposer_confirmed(struct proposer *p, uint64_t round)
{
    if (p->is_serving && round > p->confirmed && round <= p->round) {
        p->confirmed = round;
        prop_stream_mark_readers(p);
    }
}
