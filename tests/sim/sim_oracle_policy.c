/* P20: no policy's limit is exceeded, and overdue jobs go. These checks count for themselves, so
 * they hold even if the machine and the model share a mistake. */
#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "model/model_gate.h"
#include "sim/sim_oracle_internal.h"

/* Far more than a leader needs: with one step for each entry, a bulk kick delays the index. */
#define OVERDUE_ENTRIES_MAX 400

static void check_limit(const struct sim_oracle *o,
                        const struct model_job *j,
                        enum cb_policy_key key,
                        uint64_t value)
{
    const struct cb_policy_value *limit = model_policy(o->model, j->tube, key);
    if (limit != NULL && value > limit->n) {
        sim_oracle_violated(o, "P20", "job %" PRIu64 " makes %" PRIu64 " of %s=%" PRIu64, j->id,
                            value, cb_policy_specs[key].name, limit->n);
    }
}

/* Counts the grants of the tube, or of one of its groups, within the period, as long as the
 * policies were the same and no rate was forgotten. */
static uint64_t count_grant(struct sim_oracle *o,
                            const struct model_tube *t,
                            struct model_bytes group,
                            uint64_t period_ns)
{
    const struct model *m = o->model;
    uint64_t key = cb_hash_seeded(t->name.ptr, t->name.len, cb_hash(group.ptr, group.len));
    const struct sim_oracle_grant now = {
        key, m->policies_version + m->n_rates_forgotten + m->n_gates_forgotten, m->now};
    uint64_t n = 0;
    o->grants = cb_realloc(o->grants, (o->n_grants + 1) * sizeof(now));
    o->grants[o->n_grants++] = now;
    for (size_t i = o->n_grants; i-- > 0 && o->grants[i].version == now.version;) {
        n += o->grants[i].tube == now.tube && now.at_ns - o->grants[i].at_ns < period_ns;
    }
    return n;
}

static void check_grant(struct sim_oracle *o, const struct model_job *j, uint64_t n_reserved)
{
    const struct model *m = o->model;
    const struct cb_policy_value *rate = model_policy(m, j->tube, CB_POLICY_RATE);
    const struct cb_policy_value *expire = model_policy(m, j->tube, CB_POLICY_EXPIRE);
    uint64_t n_granted =
        rate != NULL ? count_grant(o, j->tube, (struct model_bytes){0}, rate->second * CB_NS_PER_S)
                     : 0;
    if (m->is_by_id) {
        return;
    }
    check_limit(o, j, CB_POLICY_CONCURRENCY, n_reserved);
    check_limit(o, j, CB_POLICY_RATE, n_granted);
    bool is_kept_dead_letter = j->origin.len > 0 && !model_is_overdue(m, j);
    uint64_t ordered_until = j->tube->groups.ordered_until;
    if (expire != NULL && !is_kept_dead_letter && !j->is_last &&
        (ordered_until == 0 || m->now >= ordered_until + expire->n * CB_NS_PER_S) &&
        m->now - j->created >= j->due_age + expire->n * CB_NS_PER_S) {
        sim_oracle_violated(o, "P20", "job %" PRIu64 " was reserved after it had expired", j->id);
    }
}

static void check_gate(struct sim_oracle *o, const struct model_job *j)
{
    const struct model *m = o->model;
    if (j->group.len == 0 || model_policy(m, j->tube, CB_POLICY_GROUP) == NULL) {
        return;
    }
    const struct cb_policy_value *rate = model_policy(m, j->tube, CB_POLICY_GROUP_RATE);
    uint64_t n_granted =
        rate != NULL ? count_grant(o, j->tube, j->group, rate->second * CB_NS_PER_S) : 0;
    if (m->is_by_id) {
        return;
    }
    check_limit(o, j, CB_POLICY_GROUP_RATE, n_granted);
    const struct model_gate *g = model_gate_of(m, j);
    if (g != NULL && (g->pause_end > m->now || g->backoff_end > m->now)) {
        sim_oracle_violated(o, "P20", "job %" PRIu64 " was reserved from a closed group", j->id);
    }
}

static void check_caps(const struct sim_oracle *o, const struct model_job *j)
{
    const struct model_tube *first = model_namespace_of(o->model, model_span(j->tube->name));
    if (first == NULL) {
        return;
    }
    const struct jsm_namespace_usage u = model_usage(o->model, first);
    if ((u.max_jobs != 0 && u.jobs > u.max_jobs) || (u.max_bytes != 0 && u.bytes > u.max_bytes)) {
        sim_oracle_violated(o, "P20", "job %" PRIu64 " takes its namespace above a cap", j->id);
    }
}

void sim_oracle_check_policy(struct sim_oracle *o, const struct jsm_result *r)
{
    const struct model *m = o->model;
    const struct model_job *j = m->policies.n > 0 && r->id != 0 ? model_job(m, r->id) : NULL;
    /* A put that replaces a job adds none, so a tube that is above a lowered cap accepts it. */
    bool replaces = m->n_actions[CB_ACTION_SUPERSEDED] != o->n_superseded;
    o->n_superseded = m->n_actions[CB_ACTION_SUPERSEDED];
    uint64_t n_jobs = 0;
    uint64_t n_bytes = 0;
    uint64_t n_reserved = 0;
    for (uint32_t i = 0; j != NULL && i < m->n_jobs; i++) {
        const struct model_job *other = m->jobs[i];
        n_jobs += other->tube == j->tube;
        n_bytes += other->tube == j->tube ? other->body.len : 0;
        n_reserved += other->tube == j->tube && other->state == CB_STATE_RESERVED;
    }
    if (j != NULL && r->outcome == JSM_RESERVED && !m->is_repeated_grant) {
        if (j->granted == 0) { /* else an edit may return its grant */
            check_grant(o, j, n_reserved);
            check_gate(o, j);
        }
    } else if (j != NULL && j->state == 0 && !replaces) { /* a put that has created it */
        check_limit(o, j, CB_POLICY_MAX_JOBS, n_jobs);
        check_limit(o, j, CB_POLICY_MAX_BYTES, n_bytes);
        check_caps(o, j);
    }
}

void sim_oracle_check_overdue(struct sim_oracle *o)
{
    const struct model *m = o->model;
    uint64_t id = 0;
    for (uint32_t i = 0; m->policies.n > 0 && id == 0 && i < m->n_jobs; i++) {
        id = model_is_overdue(m, m->jobs[i]) ? m->jobs[i]->id : 0;
    }
    bool waits = id != 0 && id == o->overdue_id;
    o->overdue_entries = waits ? o->overdue_entries + 1 : 0;
    o->overdue_id = id;
    if (o->overdue_entries == OVERDUE_ENTRIES_MAX + 1 && o->env.on_overdue != NULL) {
        o->env.on_overdue(o->env.data, id);
    }
}
