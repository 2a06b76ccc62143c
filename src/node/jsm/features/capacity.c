#include "node/jsm/features/capacity.h"

#include "common/base/cb_caps.h"
#include "common/base/cb_namespace.h"
#include "node/jsm/features/namespace.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/jsm_activity.h"

void jsm_capacity_init(struct jsm *m)
{
    m->admission = cb_account_calloc(&m->memory.jobs, sizeof(*m->admission));
}

void jsm_capacity_fini(struct jsm *m)
{
    cb_account_free(&m->memory.jobs, m->admission, sizeof(*m->admission));
}

/* A cap of 0 is none. */
static bool fits_caps(struct jsm_amount held, struct jsm_amount caps, uint64_t jobs, uint64_t bytes)
{
    bool fits = caps.bytes == 0 || (held.bytes <= caps.bytes && bytes <= caps.bytes - held.bytes);
    return fits && (caps.jobs == 0 || jobs == 0 || held.jobs + jobs <= caps.jobs);
}

static bool is_within(const struct jsm *m, uint64_t jobs, uint64_t bytes)
{
    const struct jsm_capacity *l = &m->admission->capacity;
    return fits_caps((struct jsm_amount){m->jobs.len, m->body_bytes},
                     (struct jsm_amount){l->jobs, l->bytes}, jobs, bytes);
}

static bool fits_namespace(const struct jsm_namespace *ns, uint64_t jobs, uint64_t bytes)
{
    return fits_caps(ns->counts.amount, jsm_namespace_caps(ns), jobs, bytes);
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
           exceeded_cap(t != NULL ? t : &empty, 1, body_len) == NULL &&
           fits_namespace(jsm_namespace_for(m, tube), 1, body_len);
}

static bool may_keep_tube(struct jsm *m, const struct jsm_namespace *ns)
{
    return !jsm_exceeds(m, JSM_LIMIT_TUBES, m->n_tubes_by_use[JSM_USE_JOBS] + 1) &&
           jsm_namespace_may_take_tube(m, ns);
}

bool jsm_exceeds_tubes(const struct jsm_tube *t)
{
    struct jsm *m = t->machine;
    return t->catalog.root == NULL && jsm_has(m, JSM_RULE_TUBE_LIMIT_FOR_PUTS) &&
           !may_keep_tube(m, jsm_namespace_of(t));
}

bool jsm_exceeds_empty_tubes(const struct jsm *m, struct cb_span tube)
{
    const struct jsm_namespace *ns = jsm_namespace_for(m, tube);
    uint64_t max_jobs = jsm_namespace_caps(ns).jobs;
    return max_jobs != 0 && ns->counts.tubes_by_use[JSM_USE_JOBS] > max_jobs;
}

bool jsm_admit_put(struct jsm_put *p, uint64_t jobs, uint64_t bytes)
{
    struct jsm *m = p->tube->machine;
    if (p->conn == NULL || jobs + bytes == 0) {
        return true;
    }
    if (admit(m, jobs, bytes) && !jsm_exceeds_tubes(p->tube)) {
        const struct cb_policy_value *cap = exceeded_cap(p->tube, jobs, bytes);
        if (cap != NULL) {
            jsm_policy_count(m, cap, CB_ACTION_REFUSED);
        } else if (p->tube->ns == NULL || fits_namespace(p->tube->ns, jobs, bytes)) {
            return true;
        } else {
            p->tube->ns->puts_refused++;
        }
        p->tube->last_refusal_ns = m->now_ns;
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
               : may_keep_tube(m, jsm_namespace_for(m, name));
}

/* ---- the caps of a namespace ---- */

void jsm_caps_store(struct jsm *m, struct cb_span name, struct jsm_amount caps)
{
    jsm_namespace_open(m, name);
    struct jsm_tube *first = jsm_namespace_find(m, name)->tubes[0];
    first->namespace_max_jobs = caps.jobs;
    first->namespace_max_bytes = caps.bytes;
    jsm_mark(m, &first->stored);
}

struct cb_reply jsm_caps_set(struct jsm *m, const struct cb_command *cmd)
{
    uint8_t text[CB_TUBE_NAME_MAX];
    const struct jsm_amount old = jsm_namespace_caps(jsm_namespace_find(m, cmd->tube));
    const struct jsm_amount caps = {(cmd->count & CB_CAPS_JOBS) != 0 ? cmd->id : old.jobs,
                                    (cmd->count & CB_CAPS_BYTES) != 0 ? cmd->position : old.bytes};
    struct cb_reply reply = {.code = CB_REPLY_DONE, .id = old.jobs, .count = old.bytes};
    bool opens = cmd->count == CB_CAPS_OPEN && jsm_namespace_find(m, cmd->tube) == NULL;
    if (caps.jobs == old.jobs && caps.bytes == old.bytes && !opens) {
        reply.code = CB_REPLY_REPEATED;
    } else if ((cmd->count & CB_CAPS_IF_NONE) != 0 && (old.jobs | old.bytes) != 0) {
        reply.code = CB_REPLY_REFUSED;
    } else if (!jsm_admit_tube(m, cb_namespace_join(cmd->tube, cb_span_str("default"), text))) {
        reply.code = CB_REPLY_FULL;
    } else {
        jsm_caps_store(m, cmd->tube, caps);
    }
    return reply;
}

/* ---- reads ---- */

bool jsm_is_within_capacity(const struct jsm *m, uint64_t body_len)
{
    return is_within(m, 1, body_len);
}

bool jsm_read_is_at_cap(const struct jsm *m, uint32_t place)
{
    const struct jsm_tube *t = m->tubes[place];
    return exceeded_cap(t, 1, 1) != NULL || (t->ns != NULL && !fits_namespace(t->ns, 1, 1));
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
