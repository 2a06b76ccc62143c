#include "node/jsm/jsm_limits.h"

#include "common/base/cb_math.h"
#include "node/jsm/jsm_group_internal.h"

/* ---- memory ---- */

/* The tubes share their tables, so their memory is divided by their number. */
static uint64_t tube_bytes(const struct jsm *m, enum jsm_keeper keeper)
{
    return m->memory.tubes.bytes / cb_max(m->n_tubes, 1) * m->n_kept_by[keeper];
}

static uint64_t buffer_bytes(const struct jsm *m)
{
    const struct cb_buf *all[] = {&m->sifted,  &m->sheddable, &m->gone,
                                  &m->replies, &m->replaced,  &m->policies.set.bytes};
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
    uint64_t n = cb_min(m->n_grouped_jobs - m->n_groups,
                        m->n_groups * cb_max(m->policies.set.longest_chain, 1));
    return n * (sizeof(struct jsm_group) + INDEX_BYTES);
}

struct jsm_memory jsm_read_memory(const struct jsm *m)
{
    const struct jsm_accounts *a = &m->memory;
    uint64_t watched = tube_bytes(m, JSM_KEPT_BY_CLIENTS);
    uint64_t rate = cb_account_cost(sizeof(struct jsm_rate));
    uint64_t idle = tube_bytes(m, JSM_KEPT_BY_RATE) + rate * m->n_kept_by[JSM_KEPT_BY_RATE];
    uint64_t policies = cb_account_cost(m->policies.set.n * sizeof(struct cb_policy));
    return (struct jsm_memory){
        .jobs = sizeof(*m) + a->jobs.bytes + a->tubes.bytes + a->rates.bytes - watched - idle +
                policies + buffer_bytes(m),
        .watches = {a->connections.bytes + watched, m->n_watches},
        .remembered = {a->windows.bytes, m->windows.by_end.len},
        .idle_tubes = {idle, m->n_kept_by[JSM_KEPT_BY_RATE]},
        .cached_bodies = m->resident_bytes - m->small_bytes,
        .large_bodies = cb_excess(m->body_bytes, m->small_bytes),
        .reusable = cb_pool_free_bytes(&m->job_pool) + cb_pool_free_bytes(&m->away_pool),
        .watched_rates = rate * m->n_kept_by[JSM_KEPT_BY_CLIENTS],
        .split_groups = split_group_bytes(m),
        .n_connections = m->n_conns,
    };
}

/* ---- limits ---- */

const struct jsm_limits jsm_default_limits = {
    .max =
        {
#define JSM_LIMIT(symbol, name, value) value,
#include "node/jsm/jsm_limit.def"
        },
    .few_watches = CB_FEW_WATCHES,
    .watches_per_step = CB_WATCHES_PER_STEP,
};

void jsm_set_limits(struct jsm *m, const struct jsm_limits *bounds)
{
    CB_ASSERT(bounds->max[JSM_LIMIT_BULK_KICKS] <= CB_BULK_KICKS_MAX);
    m->bounds = *bounds;
}

const char *jsm_limit_name(enum jsm_limit bound)
{
    static const char *const names[JSM_LIMIT_END] = {
#define JSM_LIMIT(symbol, name, value) name,
#include "node/jsm/jsm_limit.def"
    };
    return names[bound];
}

uint64_t jsm_limit_now(const struct jsm *m, enum jsm_limit bound)
{
    uint64_t quota = bound == JSM_LIMIT_ALL_WATCHES  ? m->quotas.watches
                     : bound == JSM_LIMIT_REMEMBERED ? m->quotas.remembered
                     : bound == JSM_LIMIT_IDLE_TUBES ? m->quotas.idle_tubes
                                                     : 0;
    return quota != 0 ? cb_min(quota, m->bounds.max[bound]) : m->bounds.max[bound];
}

bool jsm_exceeds(struct jsm *m, enum jsm_limit bound, uint64_t n)
{
    bool exceeds = n > jsm_limit_now(m, bound);
    m->bound_hits[bound] += exceeds;
    return exceeds;
}

/* Dead letters can be what fills a cluster, and only a redrive lets workers drain those. A full
 * cluster therefore still creates a few tubes. */
bool jsm_admit_tube(struct jsm *m, struct cb_span name)
{
    enum { SHARE_WHEN_FULL = 1000 };
    uint64_t n = m->n_kept_by[JSM_KEPT_BY_JOBS] + 1;
    if (!jsm_has(m, JSM_RULE_TUBE_LIMIT_FOR_OPERATORS) || jsm_tube_find(m, name) != NULL) {
        return true;
    }
    return m->is_short_of_space ? n <= m->bounds.max[JSM_LIMIT_TUBES] / SHARE_WHEN_FULL
                                : !jsm_exceeds(m, JSM_LIMIT_TUBES, n);
}

uint64_t jsm_limit_hits(const struct jsm *m, enum jsm_limit bound)
{
    return m->bound_hits[bound];
}

struct jsm_lowered_limits jsm_lowered_limits_now(const struct jsm *m)
{
    return m->quotas;
}

/* ---- work ---- */

/* A kick may first finish a bulk kick of its own size. It also makes the next put of a unique key
 * visit that key's jobs again. */
static uint64_t kick_steps(const struct jsm *m, const struct jsm_conn *c, uint64_t count)
{
    uint64_t n = c != NULL ? cb_min(count, c->used->buried.len + c->used->delayed.len) : 0;
    return n + (m->n_crowded_keys > 0 ? CB_DUE_PER_ENTRY_MAX / 4 : 0);
}

/* The leader limits this work at every feature level, also if no entry is charged for it. */
static uint64_t watch_steps(const struct jsm *m, const struct jsm_conn *c)
{
    return c->n_watches / m->bounds.watches_per_step;
}

static uint64_t item_steps(const struct jsm *m, const struct jsm_item *item)
{
    const struct cb_command *cmd = &item->command;
    const struct jsm_conn *c = NULL;
    switch ((int)cmd->op) {
    case CB_OP_RESERVE:
    case CB_OP_RESERVE_WITH_TIMEOUT:
    case CB_OP_RESERVE_AHEAD:
    case CB_OP_CONN_HALF_CLOSE:
        c = jsm_read_conn(m, item->session, cmd->conn);
        return c != NULL ? watch_steps(m, c) : 0;
    case CB_OP_CONN_CLOSE:
    case CB_OP_CONN_ABORT:
    case CB_OP_CONN_DROP:
        c = jsm_read_conn(m, item->session, cmd->conn);
        return c != NULL ? c->held.len + JSM_CLOSE_WEIGHT * watch_steps(m, c) : 0;
    case CB_OP_KICK:
    case CB_OP_KICK_IF:
        return kick_steps(m, jsm_read_conn(m, item->session, cmd->conn), cmd->count);
    case CB_OP_SCHEDULES_SET:
        return CB_DUE_PER_ENTRY_MAX / 4; /* it passes over all schedules */
    case CB_OP_SCHEDULE_STEP:
        return CB_DUE_PER_ENTRY_MAX / 512; /* its job is larger than the item */
    case CB_OP_NAMESPACE_OPEN:
        return jsm_namespace_find(m, cmd->tube) == NULL ? m->n_tubes : 0;
    case CB_OP_POLICIES_SET:
        return m->n_tubes;
    default:
        return 0;
    }
}

uint32_t jsm_read_item_steps(const struct jsm *m, const struct jsm_item *item)
{
    return (uint32_t)cb_min(item_steps(m, item), CB_DUE_PER_ENTRY_MAX);
}

struct jsm_work jsm_read_work(const struct jsm *m)
{
    return m->work;
}
