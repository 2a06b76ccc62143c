#include "node/jsm/jsm_requeue.h"

#include "common/base/cb_math.h"
#include "common/base/cb_sort.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_window.h"

/* Returns true if the worker had the job, and could reach the cluster all the time. */
static bool had_its_chance(const struct jsm_job *j)
{
    const struct jsm_conn *c = j->holder;
    return !c->session->is_detached && j->seq >= c->session->attached_seq &&
           (c->undelivered_from == 0 || j->request < c->undelivered_from);
}

/* Returns how the attempt failed, or 0 if it did not. */
static uint32_t outcome_of(const struct jsm_job *j, enum jsm_requeue_cause cause)
{
    const struct cb_policy *p = j->tube->policy;
    switch (cause) {
    case JSM_REQUEUE_RELEASE:
        return cb_policy_get(p, CB_POLICY_COUNT_RELEASES) == NULL ? CB_FAILURE_RELEASE : 0;
    case JSM_REQUEUE_TTR:
        return had_its_chance(j) ? CB_FAILURE_TTR : 0;
    case JSM_REQUEUE_CONN_CLOSED:
        return had_its_chance(j) ? CB_FAILURE_DISCONNECT : 0;
    case JSM_REQUEUE_BURY:
    case JSM_REQUEUE_PROXY:
        break;
    }
    return 0;
}

/* The same, but 0 also if no policy counts attempts. */
static uint32_t failure_of(const struct jsm_job *j, enum jsm_requeue_cause cause)
{
    const struct cb_policy *p = j->tube->policy;
    bool counts = cb_policy_get(p, CB_POLICY_MAX_ATTEMPTS) != NULL ||
                  cb_policy_get(p, CB_POLICY_BACKOFF) != NULL;
    return counts ? outcome_of(j, cause) : 0;
}

/* Operators see a failure also in a tube without a policy. */
static void report(struct jsm_job *j, enum jsm_requeue_cause cause)
{
    uint32_t outcome = cause == JSM_REQUEUE_BURY ? CB_CAUSE_BURY : outcome_of(j, cause);
    if (outcome != 0) {
        jsm_activity_add_failure(j->tube);
        jsm_failure_record(j, outcome);
    } else if (cause == JSM_REQUEUE_RELEASE && j->delay > 0) {
        jsm_failure_record(j, CB_CAUSE_POSTPONED);
    }
}

/* Doubles with each attempt. The jitter of a quarter either way stays inside the range. */
static uint64_t backoff_ns(const struct cb_policy_value *range, uint64_t id, uint32_t attempt)
{
    uint64_t min_ms = range->n * 1000;
    uint64_t max_ms = range->second * 1000;
    uint64_t ms = min_ms;
    for (uint32_t i = 1; i < attempt && ms < max_ms; i++) {
        ms = cb_min(2 * ms, max_ms);
    }
    uint64_t low = cb_max(ms - ms / 4, min_ms);
    uint64_t high = cb_min(ms + ms / 4, max_ms);
    return (low + cb_hash_u64(cb_hash_u64(id) + attempt) % (high - low + 1)) * CB_NS_PER_MS;
}

void jsm_make_due_in(struct jsm_job *j, uint64_t delay_ns)
{
    if (delay_ns > 0) {
        jsm_job_to_delayed(j, delay_ns);
    } else {
        jsm_job_to_ready(j);
        jsm_offer(j);
    }
}

void jsm_dead_letter(struct jsm_job *j, enum cb_failure failure)
{
    struct jsm *m = j->tube->machine;
    const struct cb_policy_value *target = cb_policy_get(j->tube->policy, CB_POLICY_DEAD_LETTER);
    char from[CB_TUBE_NAME_MAX]; /* the move may end the tube */
    size_t from_len = j->tube->name_len;
    memcpy(from, j->tube->name, from_len);
    jsm_policy_count(m, target, CB_ACTION_DEAD_LETTERED);
    jsm_windows_forget_job(m, j->id);
    jsm_job_move(j, jsm_tube_get_or_make(m, target->text));
    struct cb_extras x = jsm_extras_get(j);
    x.failure = failure;
    x.attempts_before = x.attempts;
    x.origin = x.origin.len > 0 ? x.origin : cb_span(from, from_len);
    jsm_extras_restart(j, m->now_ns, &x);
    jsm_extras_set(j, &x);
    jsm_failure_record(j, failure);
    jsm_make_due_in(j, 0);
}

static void fail(struct jsm_job *j, enum cb_failure failure, uint64_t own_delay_ns)
{
    struct jsm *m = j->tube->machine;
    const struct cb_policy_value *limit = cb_policy_get(j->tube->policy, CB_POLICY_MAX_ATTEMPTS);
    const struct cb_policy_value *backoff = cb_policy_get(j->tube->policy, CB_POLICY_BACKOFF);
    struct cb_extras x = jsm_extras_get(j);
    x.attempts += x.attempts < UINT32_MAX;
    x.failure = failure;
    jsm_extras_set(j, &x);
    uint32_t attempts = x.attempts - x.attempts_before;
    if (limit != NULL && attempts >= limit->n) {
        jsm_policy_count(m, limit, CB_ACTION_EXHAUSTED);
        if (cb_policy_get(j->tube->policy, CB_POLICY_DEAD_LETTER) != NULL) {
            jsm_dead_letter(j, failure);
        } else {
            j->buries++;
            jsm_job_to_buried(j);
        }
    } else if (backoff != NULL && own_delay_ns == 0) {
        jsm_policy_count(m, backoff, CB_ACTION_BACKED_OFF);
        jsm_make_due_in(j, backoff_ns(backoff, j->id, attempts));
    } else {
        jsm_make_due_in(j, own_delay_ns);
    }
}

void jsm_requeue(struct jsm_job *j, enum jsm_requeue_cause cause)
{
    CB_ASSERT(j->state == JSM_JOB_RESERVED);
    uint64_t own_delay_ns = cause == JSM_REQUEUE_RELEASE ? jsm_seconds(j->delay) : 0;
    uint32_t failure = failure_of(j, cause);
    report(j, cause);
    if (cause == JSM_REQUEUE_RELEASE || cause == JSM_REQUEUE_BURY) {
        jsm_unique_count_run(j, false);
    }
    if (cause == JSM_REQUEUE_BURY) {
        jsm_job_to_buried(j);
    } else if (failure != 0) {
        fail(j, (enum cb_failure)failure, own_delay_ns);
    } else {
        jsm_make_due_in(j, own_delay_ns);
    }
}

static int compare_seq(const void *a, const void *b)
{
    uint64_t x = (*(struct jsm_job *const *)a)->seq;
    uint64_t y = (*(struct jsm_job *const *)b)->seq;
    return x < y ? -1 : x > y;
}

/* Sorts the jobs, because the layout of the heap differs between members. */
static void requeue_held(struct jsm_conn *c, enum jsm_requeue_cause cause, bool bulk_follows)
{
    if (c->held.len == 0) {
        return;
    }
    struct jsm_job **jobs = cb_malloc(c->held.len * sizeof(struct jsm_job *));
    uint32_t n = 0;
    for (uint32_t i = 0; i < c->held.len; i++) {
        struct jsm_job *j = jsm_job_of(c->held.nodes[i]);
        if (!bulk_follows || failure_of(j, cause) != 0) {
            jobs[n++] = j;
        }
    }
    cb_sort(jobs, n, sizeof(struct jsm_job *), compare_seq);
    for (uint32_t i = 0; i < n; i++) {
        jsm_requeue(jobs[i], cause);
    }
    cb_free(jobs);
}

void jsm_requeue_all(struct jsm_conn *c, enum jsm_requeue_cause cause)
{
    requeue_held(c, cause, false);
}

void jsm_requeue_before_bulk(struct jsm_conn *c, enum jsm_requeue_cause cause)
{
    struct jsm *m = c->session->machine;
    if (m->policies.set.n > 0 && !jsm_exceeds(m, JSM_LIMIT_BLAMED_JOBS, c->held.len)) {
        requeue_held(c, cause, true);
    }
}
