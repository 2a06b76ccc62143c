/* Divides the machine's memory by what can free it, for the budget (ADR 27). */
#include "node/jsm/features/gate.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/throttle.h"
#include "node/jsm/features/window.h"

/* The tubes share their tables, so their memory is divided by their number. */
static uint64_t tube_bytes(const struct jsm *m, uint64_t n)
{
    return m->memory.tubes.bytes / cb_max(m->n_tubes, 1) * n;
}

static uint64_t buffer_bytes(const struct jsm *m)
{
    const struct cb_buf *all[] = {&m->sifted,  &m->evictable, &m->gone,
                                  &m->replies, &m->replaced,  &m->policies->set.bytes};
    uint64_t sum = 0;
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        sum += cb_account_cost(all[i]->cap);
    }
    return sum;
}

/* Nothing can refuse a dead letter, and it creates its group in the next tube. */
static uint64_t split_group_bytes(const struct jsm *m)
{
    enum { INDEX_BYTES = 160 }; /* of a small group's heaps, and its places in its tube's */
    uint64_t n = cb_min(m->all_groups->n_jobs - m->all_groups->n_groups,
                        m->all_groups->n_groups * cb_max(m->policies->set.longest_chain, 1));
    return n * (sizeof(struct jsm_group) + INDEX_BYTES);
}

struct jsm_memory jsm_read_memory(const struct jsm *m)
{
    const struct jsm_accounts *a = &m->memory;
    uint64_t watched = tube_bytes(m, m->n_tubes_by_use[JSM_USE_CLIENTS]);
    uint64_t rate = cb_account_cost(sizeof(struct jsm_rate));
    uint64_t n_idle = m->n_tubes_by_use[JSM_USE_IDLE];
    uint64_t n_gated = cb_min(m->all_gates->n_tubes, m->n_tubes_by_use[JSM_USE_JOBS]);
    uint64_t idle = tube_bytes(m, n_idle + n_gated) + rate * n_idle;
    uint64_t policies = cb_account_cost(m->policies->set.n * sizeof(struct cb_policy));
    return (struct jsm_memory){
        .jobs = sizeof(*m) + a->jobs.bytes + a->tubes.bytes + a->rates.bytes - watched - idle +
                policies + buffer_bytes(m),
        .watches = {a->connections.bytes + watched, m->n_watches},
        .remembered = {a->windows.bytes, m->windows->by_end.len + m->windows->recent_by_body.len},
        .idle_tubes = {idle + a->gates.bytes, n_idle + jsm_gate_count(m)},
        .cached_bodies = m->resident_bytes - m->small_bytes,
        .large_bodies = cb_excess(m->body_bytes, m->small_bytes),
        .reusable = cb_pool_free_bytes(&m->job_pool) + cb_pool_free_bytes(&m->evicted_pool),
        .watched_rates = rate * m->n_tubes_by_use[JSM_USE_CLIENTS],
        .split_groups = split_group_bytes(m),
        .n_connections = m->n_conns,
    };
}
