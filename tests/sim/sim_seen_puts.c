/* P22: each acknowledged put is followed by a run, unless its job is still there or was cleared.
 *
 * A put and its resends are one put, which begins with the first transmission. In most tubes each
 * put needs a job of its own. Under `unique` or `dedup-window`, puts may share a job. */
#include <inttypes.h>

#include "common/base/cb_map.h"
#include "common/base/cb_math.h"
#include "sim/sim_seen.h"

static bool is_after(const struct seen_job *j, const struct seen_put *p)
{
    return j->id != 0 && j->how != SEEN_UNREAD && j->at_ns > p->first_ns;
}

/* Returns the first time that a client saw the put's job with the put's body, or SEEN_NEVER. */
static uint64_t first_seen_ns(const struct seen_tube *t, const struct seen_put *p)
{
    uint64_t ns = SEEN_NEVER;
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        /* A clear whose delete got no reply has seen the job, but has no time. */
        uint64_t at_ns = cb_min(j->at_ns, SEEN_NEVER - 1);
        ns = j->id == p->id && seen_is_equal(j->body, p->body) ? cb_min(ns, at_ns) : ns;
    }
    return ns;
}

/* ---- a job for each put ---- */

static bool claim(struct cb_map *claimed, uint64_t id)
{
    if (id == 0 || cb_map_get(claimed, id) != NULL) {
        return false;
    }
    cb_map_put(claimed, id, claimed);
    return true;
}

static bool has_own_job(const struct seen_tube *t, const struct seen_put *p, struct cb_map *claimed)
{
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        if (j->id == p->id && seen_is_equal(j->body, p->body) && is_after(j, p)) {
            return claim(claimed, j->id);
        }
    }
    return false;
}

/* A put that was taken for a resend at first becomes a job whose id no reply has carried. Puts come
 * here newest first, so any such job that fits this put also fits those that follow. */
static bool
has_other_job(const struct seen_tube *t, const struct seen_put *p, struct cb_map *claimed)
{
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        if (seen_is_equal(j->body, p->body) && is_after(j, p) && claim(claimed, j->id)) {
            return true;
        }
    }
    return false;
}

/* ---- a job for several puts ---- */

/* A put that was kept aside has an earlier job's id, and is applied after its reply. It then still
 * replaces a holder's put, which may have the old body. */
static bool
may_follow(const struct seen_tube *t, const struct seen_put *q, const struct seen_put *p)
{
    bool may_be_kept = seen_policy(t, CB_POLICY_RESEND_WINDOW) > 0 && q->id < p->id;
    return q->answered_ns > p->first_ns ||
           (p->held_id != 0 && may_be_kept && q->answered_ns + 2 * CB_NS_PER_S > p->first_ns);
}

/* Returns true if the body is that of `p`, or of a put that may have been applied after it. */
static bool is_as_new(const struct seen_tube *t, const struct seen_put *p, struct seen_body body)
{
    const struct seen_put *q = t->puts;
    while (q != NULL && !(seen_is_equal(q->body, body) && may_follow(t, q, p))) {
        q = q->next;
    }
    return q != NULL;
}

static bool
stands_for(const struct seen_tube *t, const struct seen_job *j, const struct seen_put *p)
{
    if (t->policy.values[CB_POLICY_UNIQUE].text.len == 0 || j->body.key != p->body.key) {
        return seen_is_equal(j->body, p->body);
    }
    /* A clear deletes the job some time after it has read the body. */
    return seen_policy(t, CB_POLICY_ON_DUPLICATE) == 0 || j->how == SEEN_CLEARED ||
           is_as_new(t, p, j->body);
}

static bool has_shared_job(const struct seen_tube *t, const struct seen_put *p)
{
    const struct seen_job *j = t->jobs;
    while (j != NULL && !(is_after(j, p) && stands_for(t, j, p))) {
        j = j->next;
    }
    return j != NULL;
}

/* ---- puts that an earlier put has absorbed ---- */

/* The cluster's clock drifts, and stands still while no member can keep it. */
static bool is_within(const struct sim *s, uint64_t from_ns, uint64_t until_ns, uint64_t window_s)
{
    uint64_t error_ns = cb_excess(s->stamped_ns + s->clock_ahead_ns, s->stamp_ns) + 4 * CB_NS_PER_S;
    return window_s > 0 && cb_excess(until_ns, from_ns) <= window_s * CB_NS_PER_S + error_ns;
}

/* Returns true if the cluster cannot have known that the client read the reply. A proxy that
 * reaches the cluster reports that within two seconds. */
static bool is_in_doubt(const struct seen_tube *t, const struct seen_put *q)
{
    const struct seen_conn *c = q->conn;
    if (q->answered_ns == SEEN_NEVER) {
        return t->use != SEEN_EQUAL_JOBS; /* there each is resent, which uses it up */
    }
    return c->confirmed_ns < q->answered_ns &&
           (c->was_reset ||
            (c->is_orphaned && c->proxy_confirmed_ns < q->answered_ns + 2 * CB_NS_PER_S));
}

/* A resend that is absorbed and fails too restarts the window. Returns when it can last have done
 * so, or 0. Its client got no reply, so only the log tells the time. */
static uint64_t renewed_ns(const struct sim *s, const struct seen_tube *t, const struct seen_put *p)
{
    unsigned n = 0;
    for (const struct seen_put *q = t->puts; q != NULL; q = q->next) {
        n += q->sent_ns < p->first_ns && seen_is_equal(q->body, p->body) && is_in_doubt(t, q);
    }
    return n >= 2 ? sim_answers_earlier_put_ns(s->answers, p->id, p->answered_ns) : 0;
}

/* Returns the first time that an equal put returned the same id before this one, or SEEN_NEVER. */
static uint64_t first_inserted_ns(const struct seen_tube *t, const struct seen_put *p)
{
    uint64_t ns = SEEN_NEVER;
    for (const struct seen_put *q = t->puts; q != NULL; q = q->next) {
        if (q->id == p->id && q->answered_ns < p->answered_ns && seen_is_equal(q->body, p->body)) {
            ns = cb_min(ns, q->answered_ns);
        }
    }
    return ns;
}

/* Returns true if a window can have returned the put's id: that job was seen with this body, and
 * was neither held by the put's connection nor known to have failed or been cleared. */
static bool may_be_remembered(const struct sim *s,
                              const struct seen_tube *t,
                              const struct seen_put *p,
                              enum cb_policy_key window)
{
    const struct seen_job *last = NULL; /* a kick lets a failed job run again */
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        if (j->id == p->id && j->at_ns < p->first_ns && (last == NULL || j->at_ns > last->at_ns)) {
            last = j;
        }
    }
    /* A late put gets the id of an equal one, whatever became of that job. */
    bool is_late =
        window == CB_POLICY_RESEND_WINDOW &&
        seen_incident_ns(s, MODEL_LATE_PUT_MATCHED, p->id, p->sent_ns, p->answered_ns) != 0;
    if (!is_late && last != NULL && (last->how == SEEN_FAILED || last->how == SEEN_CLEARED)) {
        return false;
    }
    uint64_t seen_ns = first_seen_ns(t, p);
    /* A newer body can replace the job before it runs. The first put is checked for that. */
    if (seen_ns == SEEN_NEVER && window == CB_POLICY_DEDUP_WINDOW &&
        seen_policy(t, CB_POLICY_ON_DUPLICATE) > 0) {
        seen_ns = first_inserted_ns(t, p);
    }
    bool is_by_key = t->policy.values[CB_POLICY_UNIQUE].text.len > 0;
    /* A resend returns the id of the job that `unique` chose, which may have another body. */
    bool is_seen = seen_ns != SEEN_NEVER || (is_by_key && window == CB_POLICY_RESEND_WINDOW);
    uint64_t from_ns =
        window == CB_POLICY_RESEND_WINDOW ? cb_max(seen_ns, renewed_ns(s, t, p)) : seen_ns;
    return p->id != p->held_id && is_seen &&
           is_within(s, from_ns, p->first_ns, seen_policy(t, window));
}

static bool shares_id(const struct seen_tube *t, const struct seen_put *p)
{
    const struct seen_put *q = t->puts;
    while (q != NULL && (q == p || q->id != p->id || !seen_is_equal(q->body, p->body))) {
        q = q->next;
    }
    return q != NULL;
}

/* Nobody can tell an equal put from the resend of a put in doubt, so each of those excuses one put.
 * Equal puts claim each other's jobs, so the one that is left over can be any of them. */
static const struct seen_put *take_doubt(struct seen_tube *t, const struct seen_put *p)
{
    for (struct seen_put *q = t->puts; q != NULL; q = q->next) {
        bool fits = q == p ? shares_id(t, p) : q->first_ns != p->first_ns;
        if (fits && !q->has_excused && seen_is_equal(q->body, p->body) && is_in_doubt(t, q)) {
            q->has_excused = true;
            return q;
        }
    }
    return NULL;
}

/* A put that was kept aside meets dedup-window later, and can then match a job with another id.
 * That job is older only if `unique` chose the put's id, for a job with another body. */
static bool
may_be_duplicate(const struct sim *s, const struct seen_tube *t, const struct seen_put *p)
{
    struct seen_put kept = *p;
    bool may_be_kept = seen_policy(t, CB_POLICY_RESEND_WINDOW) > 0 && shares_id(t, p);
    bool has_other_body =
        t->policy.values[CB_POLICY_UNIQUE].text.len > 0 && first_seen_ns(t, p) == SEEN_NEVER;
    for (const struct seen_job *j = t->jobs; may_be_kept && j != NULL; j = j->next) {
        kept.id = j->id;
        if ((j->id > p->id || has_other_body) && seen_is_equal(j->body, p->body) &&
            may_be_remembered(s, t, &kept, CB_POLICY_DEDUP_WINDOW)) {
            return true;
        }
    }
    return may_be_remembered(s, t, p, CB_POLICY_DEDUP_WINDOW);
}

/* A put that was kept aside, or whose job a later put replaced, ends in a job with another id. */
static bool has_expired(const struct sim *s, const struct seen_tube *t, const struct seen_put *p)
{
    bool is_lost = seen_incident_ns(s, MODEL_EXPIRED, p->id, 0, SEEN_NEVER) != 0;
    bool may_have_moved = seen_policy(t, CB_POLICY_UNIQUE) > 0 || shares_id(t, p);
    return seen_policy(t, CB_POLICY_EXPIRE) > 0 && seen_policy(t, CB_POLICY_DEAD_LETTER) == 0 &&
           (is_lost || may_have_moved);
}

static enum sim_excuse excuse(const struct sim *s, struct seen_tube *t, const struct seen_put *p)
{
    if (may_be_duplicate(s, t, p)) {
        return SIM_EXCUSE_duplicate;
    }
    const struct seen_put *q =
        may_be_remembered(s, t, p, CB_POLICY_RESEND_WINDOW) ? take_doubt(t, p) : NULL;
    if (q != NULL) {
        return q->answered_ns == SEEN_NEVER ? SIM_EXCUSE_equal_put_unanswered
               : q->conn->was_reset         ? SIM_EXCUSE_equal_put_reset
                                            : SIM_EXCUSE_equal_put_unconfirmed;
    }
    return has_expired(s, t, p) ? SIM_EXCUSE_expired : SIM_NO_EXCUSE;
}

void seen_check_puts(struct sim *s, struct seen_tube *t)
{
    struct cb_map claimed = {0};
    bool shares =
        seen_policy(t, CB_POLICY_UNIQUE) > 0 || seen_policy(t, CB_POLICY_DEDUP_WINDOW) > 0;
    bool has_window = seen_policy(t, CB_POLICY_RESEND_WINDOW) > 0;
    for (struct seen_put *p = t->puts; p != NULL; p = p->next) {
        s->counters.p22_puts += p->id != 0;
        p->is_settled = p->id == 0 || (shares ? has_shared_job(t, p) : has_own_job(t, p, &claimed));
    }
    for (struct seen_put *p = t->puts; p != NULL; p = p->next) {
        if (p->is_settled) {
            continue;
        }
        if (!shares && has_window && has_other_job(t, p, &claimed)) {
            s->counters.p22_other_id++;
        } else if (!sim_excuse(s, excuse(s, t, p))) {
            sim_fail(
                s, "P22",
                "no run follows the put of key %u, version %u in %s, which was sent at %" PRIu64
                " ms and returned job %" PRIu64,
                p->body.key, p->body.version, t->name, p->sent_ns / CB_NS_PER_MS, p->id);
        }
    }
    cb_map_fini(&claimed);
}
