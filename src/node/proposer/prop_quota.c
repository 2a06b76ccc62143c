/* Limits on the state that workers cannot free (ADR 27). The owner derives them from its count of
 * memory. Quotas go into the log, and the proxies refuse new clients themselves. */
#include "common/base/cb_math.h"
#include "node/jsm/jsm_namespace.h"
#include "node/proposer/prop_internal.h"

/* A tube can take this many times the bytes of its name in a note. */
#define NOTE_GROWTH 128

static bool must_yield(const struct proposer *p, struct budget_clients held)
{
    const struct budget_clients *all = &p->quota.kept.clients;
    const struct budget_clients *max = &p->quota.kept.clients_max;
    return jsm_namespace_must_yield(p->machine, held.bytes + 1, all->bytes + 1, max->bytes) ||
           jsm_namespace_must_yield(p->machine, held.connections + 1, all->connections + 1,
                                    max->connections) ||
           jsm_namespace_must_yield(p->machine, held.watches + 1, all->watches + 1, max->watches);
}

static void list_refused_namespaces(struct proposer *p)
{
    struct prop_quota *q = &p->quota;
    bool is_crowded = !q->kept.refuses_clients && must_yield(p, q->kept.clients);
    q->refused_len = q->n_refused = 0;
    for (uint32_t i = 0; is_crowded && i < jsm_namespace_usage_count(p->machine); i++) {
        const struct jsm_namespace_usage u = jsm_namespace_usage_at(p->machine, i);
        if (must_yield(p, (struct budget_clients){u.client_bytes, u.connections, u.watches}) &&
            q->refused_len + u.name.len < sizeof(q->refused)) {
            if (u.name.len > 0) {
                memcpy(q->refused + q->refused_len, u.name.ptr, u.name.len);
            }
            q->refused_len += (uint32_t)u.name.len;
            q->refused[q->refused_len++] = '/';
            q->n_refused++;
        }
    }
}

void proposer_limit_kept(struct proposer *p, const struct budget_kept *kept)
{
    if (kept->refuses_clients != p->quota.kept.refuses_clients) {
        p->env.log(p->env.data, PROPOSER_LOG_CLIENTS_REFUSED, "", kept->refuses_clients);
    }
    p->quota.kept = *kept;
    p->quota.is_known = true;
    list_refused_namespaces(p);
    if (kept->refuses_clients || p->quota.n_refused > 0) {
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
    const struct budget_kept *kept = &p->quota.kept;
    uint64_t reserved =
        jsm_namespace_usage_count(p->machine) > 0 ? kept->clients_max.bytes / CB_RESERVED_PARTS : 0;
    return p->quota.is_known ? cb_excess(kept->client_bytes, reserved) / NOTE_GROWTH : UINT64_MAX;
}

bool proposer_refuses_clients(const struct proposer *p)
{
    return p->quota.kept.refuses_clients;
}

uint32_t proposer_refused_namespaces(const struct proposer *p)
{
    return p->quota.n_refused;
}
