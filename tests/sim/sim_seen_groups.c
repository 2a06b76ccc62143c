/* P29: workers never hold more jobs of a group than its limit.
 * P30: no job of an ordered group runs or fails before the last run of an earlier put's job, and
 *      none expires while such a job is buried.
 * P38: no last job is reserved while another job of its group is in the tube.
 *
 * A client knows only that an event lay between its command and the reply, so the checks use what
 * is certain for every such moment. */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "sim/sim_seen.h"

/* Returns the weakest rules that can have applied during that time. */
static struct seen_rules
weakest_rules(const struct seen_tube *t, uint64_t from_ns, uint64_t until_ns)
{
    struct seen_rules weakest = {.is_ordered = true};
    for (const struct seen_rules *r = t->rules; r != NULL; r = r->next) {
        if (r->sent_ns <= until_ns && r->replaced_ns >= from_ns) {
            weakest.is_ordered &= r->is_ordered;
            weakest.limit = cb_max(weakest.limit, r->limit);
        }
    }
    return weakest;
}

static bool share_group(struct seen_body a, struct seen_body b)
{
    return seen_tenant(a) != 0 && seen_tenant(a) == seen_tenant(b);
}

/* ---- P29 ---- */

static bool was_held_at(const struct seen_job *j, uint64_t at_ns)
{
    return j->at_ns <= at_ns && at_ns <= j->held_until_ns;
}

static void check_limit(struct sim *s, const struct seen_tube *t, const struct seen_job *run)
{
    uint64_t limit = weakest_rules(t, run->asked_ns, run->at_ns).limit;
    uint64_t held = 0;
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        held += was_held_at(j, run->at_ns) && share_group(j->body, run->body);
    }
    s->counters.p29_at_limit += held == limit;
    if (held > limit) {
        sim_fail(s, "P29",
                 "at %" PRIu64 " ms, workers hold %" PRIu64 " jobs of the group of job %" PRIu64
                 " in %s, whose limit is %" PRIu64,
                 run->at_ns / CB_NS_PER_MS, held, run->id, t->name, limit);
    }
}

/* ---- P30 ---- */

/* Returns true if a window can have returned the job of another put. */
static bool may_be_repeat(const struct seen_tube *t, const struct seen_put *p)
{
    bool has_dedup = seen_policy(t, CB_POLICY_DEDUP_WINDOW) > 0;
    bool has_window = has_dedup || seen_policy(t, CB_POLICY_RESEND_WINDOW) > 0;
    for (const struct seen_put *q = t->puts; has_window && q != NULL; q = q->next) {
        if (q != p && seen_is_equal(q->body, p->body) && q->sent_ns <= p->answered_ns &&
            (has_dedup || q->id == p->id || q->id == 0)) {
            return true;
        }
    }
    return false;
}

/* Returns true if the producer can rely on the job's place. */
static bool has_place(const struct seen_tube *t, const struct seen_put *p)
{
    return p->id != 0 && !p->is_delayed && !may_be_repeat(t, p) &&
           (seen_policy(t, CB_POLICY_UNIQUE) == 0 ||
            weakest_rules(t, p->sent_ns, p->answered_ns).is_ordered);
}

/* Finds the times between which the put's job was certainly at the front of its group. */
static void find_turn(struct sim *s, const struct seen_tube *t, struct seen_put *p)
{
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        if (j->id != p->id || j->how == SEEN_CLEARED) {
            continue;
        }
        bool is_run = j->how != SEEN_FAILED;
        if (is_run) {
            p->unfinished_ns = cb_max(p->unfinished_ns, cb_max(j->asked_ns, j->held_until_ns));
        }
        if (!is_run && seen_incident_ns(s, MODEL_EXPIRED, j->id, 0, j->at_ns) != 0) {
            (void)sim_excuse(s, SIM_EXCUSE_expired_in_line); /* check_expiry covers it instead */
            continue;
        }
        /* A job can have failed at any time before it was found. */
        uint64_t from_ns = is_run ? j->asked_ns : 0;
        if (weakest_rules(t, from_ns, j->at_ns).is_ordered) {
            p->started_ns = cb_min(p->started_ns, j->at_ns);
        }
    }
}

static void check_order(struct sim *s, const struct seen_tube *t, const struct seen_put *later)
{
    for (const struct seen_put *p = later->next; p != NULL; p = p->next) {
        if (p->answered_ns >= later->sent_ns || p->id == later->id ||
            !share_group(p->body, later->body)) {
            continue;
        }
        s->counters.p30_pairs += p->unfinished_ns > later->answered_ns;
        if (p->unfinished_ns > later->started_ns) {
            sim_fail(s, "P30",
                     "job %" PRIu64 " of %s ran or failed by %" PRIu64 " ms, but job %" PRIu64
                     " of an earlier put still ran after %" PRIu64 " ms",
                     later->id, t->name, later->started_ns / CB_NS_PER_MS, p->id,
                     p->unfinished_ns / CB_NS_PER_MS);
        }
    }
}

/* Returns true if the job was buried before that time, and was still buried afterwards. */
static bool was_buried_at(const struct seen_tube *t, uint64_t id, uint64_t at_ns)
{
    const struct seen_job *before = NULL, *after = NULL;
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        if (j->id == id && j->at_ns > at_ns) {
            after = j;
        } else if (j->id == id && before == NULL && j->how != SEEN_FAILED) {
            before = j;
        } else if (j->id == id && before == NULL) {
            return false; /* the console can have kicked it */
        }
    }
    return before != NULL && before->buried_ns != 0 && before->buried_ns < at_ns && after != NULL &&
           after->peeked_ns > at_ns;
}

static void check_expiry(struct sim *s, const struct seen_tube *t, const struct seen_put *later)
{
    uint64_t expired_ns = seen_incident_ns(s, MODEL_EXPIRED, later->id, 0, SEEN_NEVER);
    if (expired_ns == 0 || !weakest_rules(t, 0, expired_ns).is_ordered || !has_place(t, later) ||
        seen_incident_ns(s, MODEL_EXPIRED, later->id, 0, expired_ns - 1) != 0) {
        return;
    }
    for (const struct seen_put *p = later->next; p != NULL; p = p->next) {
        if (p->answered_ns >= later->sent_ns || p->id == later->id ||
            !share_group(p->body, later->body) || !has_place(t, p)) {
            continue;
        }
        s->counters.p30_expiries++;
        if (was_buried_at(t, p->id, expired_ns)) {
            sim_fail(s, "P30", "job %" PRIu64 " of %s expired behind the buried job %" PRIu64,
                     later->id, t->name, p->id);
        }
    }
}

/* ---- P38 ---- */

/* Returns a time at which the job was still in its tube, because a worker got or held it later. */
static uint64_t present_until_ns(const struct seen_tube *t, uint64_t id)
{
    uint64_t until_ns = 0;
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        if (j->id == id && (j->how == SEEN_RUN || j->how == SEEN_UNREAD)) {
            until_ns = cb_max(until_ns, cb_max(j->asked_ns, j->held_until_ns));
        }
    }
    return until_ns;
}

/* Returns a time before which the run's reserve cannot have been served. */
static uint64_t earliest_grant_ns(const struct seen_tube *t, const struct seen_job *run)
{
    uint64_t put_ns = run->at_ns;
    for (const struct seen_put *p = t->puts; p != NULL; p = p->next) {
        if (seen_is_equal(p->body, run->body) && (p->id == run->id || p->id == 0)) {
            put_ns = cb_min(put_ns, p->sent_ns);
        }
    }
    return cb_max(put_ns, run->asked_ns);
}

static void check_last_job(struct sim *s, const struct seen_tube *t, const struct seen_job *run)
{
    uint64_t from_ns = earliest_grant_ns(t, run);
    for (const struct seen_put *p = t->puts; p != NULL; p = p->next) {
        if (p->id == 0 || p->answered_ns >= from_ns || seen_is_last(p->body) ||
            !share_group(p->body, run->body)) {
            continue;
        }
        uint64_t until_ns = present_until_ns(t, p->id);
        s->counters.p38_waits += until_ns > 0;
        if (until_ns > run->at_ns) {
            sim_fail(s, "P38",
                     "the last job %" PRIu64 " of %s ran at %" PRIu64 " ms, but job %" PRIu64
                     " of its group was there from %" PRIu64 " to %" PRIu64 " ms",
                     run->id, t->name, run->at_ns / CB_NS_PER_MS, p->id,
                     p->answered_ns / CB_NS_PER_MS, until_ns / CB_NS_PER_MS);
        }
    }
}

void seen_check_groups(struct sim *s, struct seen_tube *t)
{
    if (seen_policy(t, CB_POLICY_GROUP) == 0) {
        return;
    }
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        if (was_held_at(j, j->at_ns)) {
            check_limit(s, t, j);
        }
        if (j->how == SEEN_RUN && seen_is_last(j->body) &&
            seen_policy(t, CB_POLICY_GROUP_LAST) > 0) {
            check_last_job(s, t, j);
        }
    }
    for (struct seen_put *p = t->puts; p != NULL; p = p->next) {
        p->started_ns = SEEN_NEVER;
        if (has_place(t, p)) {
            find_turn(s, t, p);
        }
    }
    for (const struct seen_put *p = t->puts; p != NULL; p = p->next) {
        if (p->started_ns != SEEN_NEVER) {
            check_order(s, t, p);
        }
        check_expiry(s, t, p);
    }
}
