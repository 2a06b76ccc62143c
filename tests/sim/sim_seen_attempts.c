/* P23: a job's `reserves` and `attempts` never exceed the runs that can have started.
 *
 * A run can have started if the reply to a reserve reached a worker's host. The exception is the
 * job of a dying process that goes to another of its connections (sim_app_worker.c). */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "sim/sim_seen.h"

/* Counts the runs that were requested before the statistics arrived, and began after `since_ns`. */
static uint64_t count_runs(const struct seen_tube *t,
                           const struct seen_stats *x,
                           enum seen_how how,
                           uint64_t since_ns)
{
    uint64_t n = 0;
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        n += j->id == x->id && j->how == how && j->asked_ns < x->at_ns && j->at_ns >= since_ns;
    }
    return n;
}

/* A job that absorbs a put under `unique` starts again with all its attempts. Returns the time of
 * the last put that the job is known to have absorbed, or 0. */
static uint64_t restarted_ns(const struct seen_tube *t, const struct seen_stats *x)
{
    if (seen_policy(t, CB_POLICY_DEDUP_WINDOW) > 0 || seen_policy(t, CB_POLICY_RESEND_WINDOW) > 0) {
        return 0; /* a window also returns the id, and changes nothing */
    }
    const struct seen_put *p = t->puts;
    while (p != NULL && !(p->id == x->id && p->answered_ns < x->asked_ns)) {
        p = p->next;
    }
    return p != NULL ? p->sent_ns : 0;
}

/* Counts up to `wanted` unanswered reserves that can have taken the job. Each explains one job. */
static uint64_t
blame(struct seen_tube *t, const struct seen_stats *x, uint64_t wanted, bool is_orphaned)
{
    uint64_t n = 0;
    for (int is_new = 0; is_new <= 1; is_new++) {
        for (struct seen_reserve *u = t->unanswered; u != NULL && n < wanted; u = u->next) {
            if (u->blamed_id == (is_new ? 0 : x->id) && u->sent_ns < x->at_ns &&
                u->conn->is_orphaned == is_orphaned) {
                u->blamed_id = x->id;
                n++;
            }
        }
    }
    return n;
}

/* The proxy reports an undelivered job when the connection ends. That report is too late if the
 * session has ended, or the TTR has expired. Only the TTR also counts as an attempt. A job that the
 * proxy withholds after a gap has lost its reservation already. */
static void check(struct sim *s, struct seen_tube *t, const struct seen_stats *x)
{
    uint64_t since_ns = restarted_ns(t, x);
    uint64_t read = count_runs(t, x, SEEN_RUN, since_ns);
    uint64_t runs = read + count_runs(t, x, SEEN_UNREAD, since_ns);
    /* Another connection's reservation may still be reported as undelivered. */
    uint64_t reserves = cb_excess(x->reserves, x->is_reserved && !x->is_own);
    uint64_t attempts = x->attempts + x->is_own;
    uint64_t extra = cb_excess(cb_max(reserves, attempts), runs);
    uint64_t withheld = cb_min(extra, sim_answers_withheld(s->answers, x->id));
    extra -= withheld;
    uint64_t timed_out = blame(t, x, cb_min(extra, x->timeouts), false);
    uint64_t orphaned = blame(t, x, extra - timed_out, true);
    if (orphaned + timed_out < extra || attempts > runs + x->timeouts) {
        sim_fail(s, "P23",
                 "at %" PRIu64 " ms, job %" PRIu64 " of %s has %" PRIu64 " reserves and %" PRIu64
                 " failed attempts, but only %" PRIu64 " runs can have started",
                 x->at_ns / CB_NS_PER_MS, x->id, t->name, x->reserves, x->attempts, runs);
    }
    s->counters.p23_stats++;
    (void)sim_excuse(s, withheld > 0 ? SIM_EXCUSE_withheld : SIM_NO_EXCUSE);
    bool needs_unread = cb_max(reserves, attempts) > read && runs > read;
    (void)sim_excuse(s, needs_unread ? SIM_EXCUSE_reply_unread : SIM_NO_EXCUSE);
    (void)sim_excuse(s, orphaned > 0 ? SIM_EXCUSE_session_ended : SIM_NO_EXCUSE);
    (void)sim_excuse(s, timed_out > 0 ? SIM_EXCUSE_timed_out : SIM_NO_EXCUSE);
}

void seen_check_attempts(struct sim *s, struct seen_tube *t)
{
    /* The oldest go first, because they have the fewest reserves to choose from. */
    struct seen_stats *oldest = NULL;
    while (t->stats != NULL) {
        struct seen_stats *x = t->stats;
        t->stats = x->next;
        x->next = oldest;
        oldest = x;
    }
    for (const struct seen_stats *x = oldest; x != NULL; x = x->next) {
        check(s, t, x);
    }
}
