/* Limits on the state that workers cannot free (ADR 27). The owner derives them from its count of
 * memory. Quotas go into the log, and the proxies refuse new clients themselves. */
#include "common/base/cb_math.h"
#include "node/proposer/prop_internal.h"

/* A tube can take this many times the bytes of its name in a note. */
#define NOTE_GROWTH 128

void proposer_limit_kept(struct proposer *p, const struct budget_kept *kept)
{
    if (kept->refuses_clients != p->quota.kept.refuses_clients) {
        p->env.log(p->env.data, PROPOSER_LOG_CLIENTS_REFUSED, "", kept->refuses_clients);
    }
    p->quota.kept = *kept;
    p->quota.is_known = true;
    if (kept->refuses_clients) {
        /* A deferred close may free the memory, and refused clients cause no entry for it. */
        (void)prop_notes_want(p);
    }
}

/* The wanted quotas change with every allocation, so small differences are not logged. */
static bool differs(uint64_t logged, uint64_t wanted)
{
    return cb_max(logged, wanted) - cb_min(logged, wanted) > logged / 64;
}

/* Nothing grows without an entry, so quotas never need one of their own. */
void prop_quota_add(struct proposer *p)
{
    struct prop_quota *q = &p->quota;
    const struct jsm_lowered_limits logged =
        q->is_proposed ? q->proposed : jsm_lowered_limits_now(p->machine);
    const struct jsm_lowered_limits wanted = q->kept.quotas;
    if (q->is_known && jsm_read_rule(p->machine, JSM_RULE_LOWERED_LIMITS) &&
        (differs(logged.watches, wanted.watches) || differs(logged.remembered, wanted.remembered) ||
         differs(logged.idle_tubes, wanted.idle_tubes))) {
        q->proposed = wanted;
        q->is_proposed = true;
        entry_builder_add(&p->builder,
                          &(struct jsm_item){.kind = JSM_ITEM_LOWER_LIMITS, .lowered = wanted});
    }
}

uint64_t prop_quota_note_bytes(const struct proposer *p)
{
    return p->quota.is_known ? p->quota.kept.client_bytes / NOTE_GROWTH : UINT64_MAX;
}

bool proposer_refuses_clients(const struct proposer *p)
{
    return p->quota.kept.refuses_clients;
}
