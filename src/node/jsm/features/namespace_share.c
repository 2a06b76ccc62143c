/* What each namespace holds of the cluster, and the rule for the tables that they share. */
#include "node/jsm/features/failure.h"
#include "node/jsm/features/failure_origin.h"
#include "node/jsm/features/namespace.h"

/* The index 0 is for the tubes outside. */
static struct jsm_namespace *namespace_at(const struct jsm *m, uint32_t i)
{
    return i == 0 ? &m->namespaces->outside : m->namespaces->open[i - 1];
}

/* ---- counts ---- */

/* The numbers wrap around to subtract. */
static void add(struct jsm_amount *to, struct jsm_amount n)
{
    to->jobs += n.jobs;
    to->bytes += n.bytes;
}

static struct jsm_amount *amount_for(const struct jsm *m, const struct jsm_origin *o)
{
    return &jsm_namespace_for(m, cb_span(o->name, o->len))->counts.amount;
}

static void charge_tube(struct jsm_tube *t, int64_t jobs, int64_t bytes)
{
    const struct jsm_amount n = {(uint64_t)jobs, (uint64_t)bytes};
    add(&t->own_jobs, n);
    add(&jsm_namespace_of(t)->counts.amount, n);
}

void jsm_namespace_charge(const struct jsm_job *j, int64_t jobs, int64_t bytes)
{
    struct jsm_origin *o = jsm_extras_of(j)->origin_tube;
    if (o == NULL) {
        charge_tube(j->tube, jobs, bytes);
        return;
    }
    const struct jsm_amount n = {(uint64_t)jobs, (uint64_t)bytes};
    add(&o->amount, n);
    add(amount_for(j->tube->machine, o), n);
}

void jsm_namespace_follow_move(const struct jsm_job *j, struct jsm_tube *from)
{
    if (jsm_extras_of(j)->origin_tube == NULL) {
        charge_tube(from, -1, -(int64_t)j->body->len);
        charge_tube(j->tube, 1, (int64_t)j->body->len);
    }
}

void jsm_namespace_count_use(const struct jsm_tube *t, enum jsm_tube_use old)
{
    uint64_t *by_use = jsm_namespace_of(t)->counts.tubes_by_use;
    if (old != JSM_USE_NONE) {
        by_use[old]--;
    }
    if (t->use != JSM_USE_NONE) {
        by_use[t->use]++;
    }
}

void jsm_namespace_count_clients(const struct jsm_tube *t, int users, int watchers)
{
    struct jsm_namespace_counts *counts = &jsm_namespace_of(t)->counts;
    counts->conns += (uint64_t)users;
    counts->watches += (uint64_t)watchers;
}

void jsm_namespaces_recount(struct jsm *m)
{
    for (uint32_t i = 0; i <= m->namespaces->n_open; i++) {
        namespace_at(m, i)->counts = (struct jsm_namespace_counts){0};
    }
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        const struct jsm_tube *t = m->tubes[i];
        struct jsm_namespace_counts *counts = &jsm_namespace_of(t)->counts;
        add(&counts->amount, t->own_jobs);
        counts->conns += t->n_using;
        counts->watches += t->n_watching;
        jsm_namespace_count_use(t, JSM_USE_NONE);
    }
    CB_LIST_FOREACH(it, &m->failure_index->all_origins)
    {
        const struct jsm_origin *o = CB_CONTAINER(it, struct jsm_origin, link);
        add(amount_for(m, o), o->amount);
    }
}

/* ---- the rule ---- */

/* Rounds up. */
static uint64_t part_of(uint64_t limit, uint64_t parts)
{
    return limit / parts + (limit % parts != 0);
}

bool jsm_namespace_must_yield(const struct jsm *m, uint64_t held, uint64_t total, uint64_t limit)
{
    return m->namespaces->n_open > 0 && jsm_has(m, JSM_RULE_SMALL_NAMESPACES) &&
           total > limit - part_of(limit, CB_RESERVED_PARTS) &&
           held > part_of(limit, CB_SMALL_PARTS);
}

bool jsm_namespace_may_take_watch(const struct jsm_tube *used, uint64_t limit)
{
    struct jsm *m = used->machine;
    uint64_t held = jsm_namespace_of(used)->counts.watches;
    bool yields = jsm_namespace_must_yield(m, held + 1, m->n_watches + 1, limit);
    m->limit_hits[JSM_LIMIT_ALL_WATCHES] += yields;
    return !yields;
}

bool jsm_namespace_may_take_tube(struct jsm *m, const struct jsm_namespace *ns)
{
    bool yields = jsm_namespace_must_yield(m, ns->counts.tubes_by_use[JSM_USE_JOBS] + 1,
                                           m->n_tubes_by_use[JSM_USE_JOBS] + 1,
                                           m->limit_now[JSM_LIMIT_TUBES]);
    m->limit_hits[JSM_LIMIT_TUBES] += yields;
    return !yields;
}

/* ---- reads ---- */

uint32_t jsm_namespace_usage_count(const struct jsm *m)
{
    return m->namespaces->n_open + (m->namespaces->n_open > 0);
}

/* A watch also has a place in its connection's list and map, and among its tube's waiters. */
static uint64_t client_bytes(const struct jsm *m, const struct jsm_namespace_counts *counts)
{
    enum { WATCH_INDEX_BYTES = 48 };
    return counts->conns * cb_account_cost(sizeof(struct jsm_conn)) +
           counts->watches * (cb_account_cost(sizeof(struct jsm_watch)) + WATCH_INDEX_BYTES) +
           counts->tubes_by_use[JSM_USE_CLIENTS] * (m->memory.tubes.bytes / cb_max(m->n_tubes, 1));
}

struct jsm_namespace_usage jsm_namespace_usage_at(const struct jsm *m, uint32_t i)
{
    CB_ASSERT(i <= m->namespaces->n_open);
    const struct jsm_namespace *ns = namespace_at(m, i);
    const struct jsm_namespace_counts *c = &ns->counts;
    const struct jsm_amount caps = jsm_namespace_caps(ns);
    return (struct jsm_namespace_usage){
        .name = jsm_namespace_name(ns),
        .jobs = c->amount.jobs,
        .bytes = c->amount.bytes,
        .max_jobs = caps.jobs,
        .max_bytes = caps.bytes,
        .tubes = c->tubes_by_use[JSM_USE_CLIENTS] + c->tubes_by_use[JSM_USE_JOBS] +
                 c->tubes_by_use[JSM_USE_IDLE],
        .watches = c->watches,
        .connections = c->conns,
        .remembered_puts = ns->n_remembered,
        .client_bytes = client_bytes(m, c),
        .puts_refused = ns->puts_refused,
    };
}
