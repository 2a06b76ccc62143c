#include "node/jsm/features/capacity.h"

#include "node/jsm/features/policy.h"

void jsm_capacity_init(struct jsm *m)
{
    m->admission = cb_account_calloc(&m->memory.jobs, sizeof(*m->admission));
}

void jsm_capacity_fini(struct jsm *m)
{
    cb_account_free(&m->memory.jobs, m->admission, sizeof(*m->admission));
}

static bool is_within(const struct jsm *m, uint64_t jobs, uint64_t bytes)
{
    const struct jsm_capacity *l = &m->admission->capacity;
    bool fits = l->bytes == 0 || (m->body_bytes <= l->bytes && bytes <= l->bytes - m->body_bytes);
    return fits && (l->jobs == 0 || jobs == 0 || m->jobs.len + jobs <= l->jobs);
}

static bool admit(struct jsm *m, uint64_t jobs, uint64_t bytes)
{
    bool fits = !m->admission->is_short_of_space && is_within(m, jobs, bytes);
    m->admission->puts_refused += !fits;
    return fits;
}

bool jsm_admit_job(struct jsm *m, uint64_t body_len)
{
    return admit(m, 1, body_len);
}

/* Returns the tube's cap that would be exceeded, or NULL. */
static const struct cb_policy_value *
exceeded_cap(const struct jsm_tube *t, uint64_t jobs, uint64_t bytes)
{
    const struct cb_policy_value *max_jobs = cb_policy_get(t->policy, CB_POLICY_MAX_JOBS);
    const struct cb_policy_value *max_bytes = cb_policy_get(t->policy, CB_POLICY_MAX_BYTES);
    if (max_jobs != NULL && jobs > 0 && jsm_tube_n_jobs(t) + jobs > max_jobs->n) {
        return max_jobs;
    }
    return max_bytes != NULL && t->body_bytes + bytes > max_bytes->n ? max_bytes : NULL;
}

bool jsm_job_fits(const struct jsm *m, struct cb_span tube, uint64_t body_len)
{
    const struct jsm_tube empty = {.policy = jsm_policy_for(m, tube)};
    const struct jsm_tube *t = jsm_tube_find(m, tube);
    return !m->admission->is_short_of_space && is_within(m, 1, body_len) &&
           exceeded_cap(t != NULL ? t : &empty, 1, body_len) == NULL;
}

bool jsm_exceeds_tubes(const struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    return t->catalog.root == NULL && jsm_has(m, JSM_RULE_TUBE_LIMIT_FOR_PUTS) &&
           jsm_exceeds(m, JSM_LIMIT_TUBES, m->n_tubes_by_use[JSM_USE_JOBS] + 1);
}

bool jsm_admit_put(struct jsm_put *p, uint64_t jobs, uint64_t bytes)
{
    struct jsm *m = p->tube->machine;
    if (p->conn == NULL || jobs + bytes == 0) {
        return true;
    }
    if (admit(m, jobs, bytes) && !jsm_exceeds_tubes(p->tube)) {
        const struct cb_policy_value *cap = exceeded_cap(p->tube, jobs, bytes);
        if (cap == NULL) {
            return true;
        }
        jsm_policy_count(m, cap, CB_ACTION_REFUSED);
    }
    jsm_reply(p->conn, p->request, JSM_OUT_OF_MEMORY);
    return false;
}

/* Dead letters can be what fills a cluster, and only a redrive lets workers drain those. A full
 * cluster therefore still creates a few tubes. */
bool jsm_admit_tube(struct jsm *m, struct cb_span name)
{
    enum { SHARE_WHEN_FULL = 1000 };
    uint64_t n = m->n_tubes_by_use[JSM_USE_JOBS] + 1;
    if (!jsm_has(m, JSM_RULE_TUBE_LIMIT_FOR_OPERATORS) || jsm_tube_find(m, name) != NULL) {
        return true;
    }
    return m->admission->is_short_of_space
               ? n <= m->limits_max.max[JSM_LIMIT_TUBES] / SHARE_WHEN_FULL
               : !jsm_exceeds(m, JSM_LIMIT_TUBES, n);
}

/* ---- reads ---- */

bool jsm_is_within_capacity(const struct jsm *m, uint64_t body_len)
{
    return is_within(m, 1, body_len);
}

struct jsm_capacity jsm_capacity_now(const struct jsm *m)
{
    return m->admission->capacity;
}

bool jsm_is_short_of_space(const struct jsm *m)
{
    return m->admission->is_short_of_space;
}

uint64_t jsm_puts_refused(const struct jsm *m)
{
    return m->admission->puts_refused;
}
