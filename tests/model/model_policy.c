/* Tube policies (model.h, L). Nothing is cached or indexed. */
#include "common/base/cb_hash.h"
#include "common/base/cb_json_path.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/model_group.h"
#include "model/model_pattern.h"
#include "model/model_work.h"

/* Returns how specific the pattern is for the tube; 0 if it does not match. */
static size_t specificity(struct cb_span pattern, struct model_bytes tube)
{
    size_t stem = pattern.len - 1;
    if (pattern.ptr[stem] != '*') {
        return cb_span_eq(pattern, model_span(tube)) ? SIZE_MAX : 0;
    }
    return stem <= tube.len && memcmp(pattern.ptr, tube.ptr, stem) == 0 ? stem + 1 : 0;
}

const struct cb_policy_value *
model_policy_in(const struct cb_policies *set, struct model_bytes tube, enum cb_policy_key key)
{
    const struct cb_policy_value *found = NULL;
    size_t best = 0;
    for (uint32_t i = 0; i < set->n; i++) {
        const struct cb_policy *p = &set->all[i];
        if (p->values[key].is_set && specificity(p->pattern, tube) > best) {
            best = specificity(p->pattern, tube);
            found = &p->values[key];
        }
    }
    return found != NULL && found->n != 0 ? found : NULL;
}

const struct cb_policy_value *
model_policy(const struct model *m, const struct model_tube *t, enum cb_policy_key key)
{
    return model_policy_in(&m->policies, t->name, key);
}

void model_count(struct model *m, const struct cb_policy_value *cause, enum cb_policy_action action)
{
    m->policy_counts[cause->owner][action]++;
    m->n_actions[action]++;
}

struct cb_reply model_set_policies(struct model *m, const struct cb_command *q)
{
    struct cb_policies set;
    bool is_valid =
        cb_policies_decode(&set, q->body) == CB_POLICIES_OK && cb_policies_level(&set) <= m->level;
    bool is_same = cb_span_eq(q->body, cb_buf_span(&m->policies.bytes));
    if (is_same || !is_valid || q->position != m->policies_version) {
        cb_policies_fini(&set);
        return (struct cb_reply){.code = is_same ? CB_REPLY_REPEATED : CB_REPLY_REFUSED,
                                 .id = m->policies_version};
    }
    uint64_t(*counts)[CB_ACTION_END] = cb_calloc(set.n + 1, sizeof(*counts));
    for (uint32_t i = 0; i < set.n; i++) {
        for (uint32_t old = 0; old < m->policies.n; old++) {
            if (cb_span_eq(set.all[i].pattern, m->policies.all[old].pattern)) {
                memcpy(counts[i], m->policy_counts[old], sizeof(*counts));
            }
        }
    }
    struct cb_policies before = m->policies;
    m->policies = set;
    model_forget_removed_windows(m, &before);
    model_groups_policies_changed(m, &before);
    cb_policies_fini(&before);
    cb_free(m->policy_counts);
    m->policy_counts = counts;
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        m->jobs[i]->granted = 0;
    }
    for (uint32_t i = 0; m->level >= JSM_LEVEL_RENEWAL && i < m->n_tubes; i++) {
        struct model_tube *t = m->tubes[i];
        const struct cb_policy_value *rate = model_policy(m, t, CB_POLICY_RATE);
        for (uint32_t k = 0; rate != NULL && k < t->n_buckets; k++) {
            t->buckets[k].until = cb_min(t->buckets[k].until, m->now + rate->second * CB_NS_PER_S);
        }
    }
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = ++m->policies_version};
}

void model_policies_fini(struct model *m)
{
    model_windows_fini(m);
    cb_policies_fini(&m->policies);
    cb_free(m->policy_counts);
}

/* ---- concurrency, rate and expire ---- */

static bool is_waiting(const struct model_job *j)
{
    return j->state == CB_STATE_READY || j->state == CB_STATE_DELAYED;
}

bool model_is_overdue(const struct model *m, const struct model_job *j)
{
    const struct cb_policy_value *expire = model_policy(m, j->tube, CB_POLICY_EXPIRE);
    bool is_exempt = expire != NULL && m->level >= JSM_LEVEL_RECEIPTS && j->origin.len > 0 &&
                     model_policy(m, j->tube, CB_POLICY_DEAD_LETTER) == NULL &&
                     specificity(m->policies.all[expire->owner].pattern, j->origin) > 0;
    return expire != NULL && is_waiting(j) && !is_exempt && !j->is_last &&
           m->now - j->created >= j->due_age + expire->n * CB_NS_PER_S &&
           (j->tube->groups.ordered_until == 0 ||
            m->now >= j->tube->groups.ordered_until + expire->n * CB_NS_PER_S) &&
           !model_is_held_back(m, j) &&
           (model_group_resumed(m, j) == 0 || m->now >= j->group_resumed + expire->n * CB_NS_PER_S);
}

enum cb_throttle model_throttle(const struct model *m, const struct model_tube *t)
{
    const struct cb_policy_value *concurrency = model_policy(m, t, CB_POLICY_CONCURRENCY);
    const struct cb_policy_value *rate = model_policy(m, t, CB_POLICY_RATE);
    uint64_t reserved = 0;
    uint64_t granted = 0;
    for (uint32_t i = 0; concurrency != NULL && i < m->n_jobs; i++) {
        reserved += m->jobs[i]->tube == t && m->jobs[i]->state == CB_STATE_RESERVED;
    }
    for (uint32_t i = 0; i < t->n_buckets; i++) {
        granted += t->buckets[i].count;
    }
    if (concurrency != NULL && reserved >= concurrency->n) {
        return CB_THROTTLE_CONCURRENCY;
    }
    if (rate != NULL && granted >= rate->n) {
        return CB_THROTTLE_RATE;
    }
    const struct model_job *head =
        m->level < JSM_LEVEL_RECEIPTS && model_policy(m, t, CB_POLICY_EXPIRE) != NULL
            ? model_head(m, t, CB_STATE_READY)
            : NULL;
    return head != NULL && model_is_overdue(m, head) ? CB_THROTTLE_EXPIRING : CB_THROTTLE_NONE;
}

bool model_is_open(const struct model *m, const struct model_tube *t)
{
    return t->pause == 0 && model_pattern_pause_of(m, t) == NULL &&
           (m->policies.n == 0 || model_throttle(m, t) == CB_THROTTLE_NONE);
}

bool model_may_hold_back(const struct model *m, const struct model_tube *t)
{
    return t->groups.n_jobs > 0 || model_policy(m, t, CB_POLICY_CONCURRENCY) != NULL ||
           model_policy(m, t, CB_POLICY_RATE) != NULL ||
           model_policy(m, t, CB_POLICY_EXPIRE) != NULL;
}

void model_serve_opened(struct model *m)
{
    bool has_opened = false;
    bool may_hold_back = m->policies_version > 0 || m->n_loaded > 0;
    for (uint32_t i = 0; may_hold_back && m->n_waiting > 0 && i < m->n_tubes; i++) {
        bool was_unmatched = m->tubes[i]->unmatched;
        model_note(m->tubes[i], m);
        has_opened |= m->tubes[i]->unmatched != was_unmatched;
    }
    if (has_opened) {
        model_match(m);
        model_serve_opened(m); /* an expired job may have moved to another such tube */
    }
}

void model_count_grant(struct model *m, struct model_tube *t)
{
    enum { BUCKETS_MAX = 18, BUCKETS_PER_PERIOD = 16 };
    const struct cb_policy_value *rate = model_policy(m, t, CB_POLICY_RATE);
    if (rate != NULL) {
        uint64_t period = rate->second * CB_NS_PER_S;
        uint64_t until =
            cb_max(m->now + period, t->n_buckets > 0 ? t->buckets[t->n_buckets - 1].until : 0);
        if (t->n_buckets == 0 || (t->n_buckets < BUCKETS_MAX &&
                                  m->now >= t->bucket_opened + period / BUCKETS_PER_PERIOD)) {
            PUSH(t->buckets, t->n_buckets, (struct model_bucket){0});
            t->bucket_opened = m->now;
        }
        t->buckets[t->n_buckets - 1].until = until;
        t->buckets[t->n_buckets - 1].count++;
    }
    enum cb_throttle why = m->policies.n > 0 ? model_throttle(m, t) : CB_THROTTLE_NONE;
    if (why == CB_THROTTLE_CONCURRENCY || why == CB_THROTTLE_RATE) {
        model_count(m, why == CB_THROTTLE_RATE ? rate : model_policy(m, t, CB_POLICY_CONCURRENCY),
                    CB_ACTION_THROTTLED);
    }
}

void model_refill(struct model *m, struct model_tube *t)
{
    TAKE_OUT(t->buckets, t->n_buckets, 0);
    model_tube_maybe_die(m, t);
}

/* ---- failed attempts ---- */

static void restart_expiry(const struct model *m, struct model_job *j)
{
    j->due_age = cb_max(m->now - j->created, 1);
}

void model_change_tube(struct model *m, struct model_job *j, struct cb_span to)
{
    struct model_tube *from = j->tube;
    model_settle(m, j);
    model_group_leave_state(m, j);
    if (model_tube(m, to) != from) {
        model_group_leave_tube(m, j);
        j->tube = model_tube_make(m, to);
        j->tube->total_jobs++;
        model_group_enter_tube(m, j);
    }
    restart_expiry(m, j);
    model_tube_maybe_die(m, from);
}

/* Returns false if the tube has no dead-letter tube. */
static bool dead_letter(struct model *m, struct model_job *j, uint32_t failure)
{
    const struct cb_policy_value *target = model_policy(m, j->tube, CB_POLICY_DEAD_LETTER);
    if (target == NULL) {
        return false;
    }
    model_count(m, target, CB_ACTION_DEAD_LETTERED);
    j->origin = j->origin.len > 0 ? j->origin : model_copy(model_span(j->tube->name));
    model_forget_job(m, j->id, false);
    j->failure = failure;
    j->attempts_before = j->attempts;
    model_change_tube(m, j, target->text);
    model_make_ready(m, j);
    return true;
}

uint32_t model_failure(const struct model *m, const struct model_job *j, enum cb_failure how)
{
    bool is_counted = model_policy(m, j->tube, CB_POLICY_MAX_ATTEMPTS) != NULL ||
                      model_policy(m, j->tube, CB_POLICY_BACKOFF) != NULL;
    const struct cb_policy_value *releases = model_policy(m, j->tube, CB_POLICY_COUNT_RELEASES);
    bool only_waits = j->delay > 0 && !j->has_error;
    bool is_excused = how == CB_FAILURE_RELEASE
                          ? releases != NULL && (releases->n == CB_COUNT_RELEASES_NO || only_waits)
                          : j->is_blameless || j->holder->session->detached;
    return is_counted && !is_excused ? how : 0;
}

static uint64_t backoff_ns(const struct cb_policy_value *range, uint64_t id, uint32_t attempt)
{
    uint64_t ms = cb_min(range->n * 1000 << cb_min(attempt - 1, 24), range->second * 1000);
    uint64_t low = cb_max(ms - ms / 4, range->n * 1000);
    uint64_t high = cb_min(ms + ms / 4, range->second * 1000);
    return (low + cb_hash_u64(cb_hash_u64(id) + attempt) % (high - low + 1)) * CB_NS_PER_MS;
}

static void delay_job(const struct model *m, struct model_job *j, uint64_t delay_ns)
{
    j->state = CB_STATE_DELAYED;
    j->holder = NULL;
    j->deadline = m->now + delay_ns;
}

void model_give_back(struct model *m, struct model_job *j, uint32_t how, uint32_t delay)
{
    const struct cb_policy_value *limit = model_policy(m, j->tube, CB_POLICY_MAX_ATTEMPTS);
    const struct cb_policy_value *backoff = model_policy(m, j->tube, CB_POLICY_BACKOFF);
    model_group_leave_state(m, j);
    if (how == 0 && model_must_await_worker(m, j)) {
        j->awaits_worker = true;
        m->n_awaited++;
        delay_job(m, j, j->deadline - m->now);
        if (model_policy(m, j->tube, CB_POLICY_EXPIRE) != NULL) {
            j->due_age =
                cb_max(j->due_age, cb_clamp(j->deadline - j->created, 1, CB_CLUSTER_CLOCK_MAX));
        }
        return;
    }
    bool has_failed = how != 0 && model_failure(m, j, (enum cb_failure)how) != 0;
    j->failure = has_failed ? how : j->failure;
    j->attempts += has_failed;
    uint32_t attempts = j->attempts - j->attempts_before;
    if (has_failed && limit != NULL && attempts >= limit->n) {
        model_count(m, limit, CB_ACTION_EXHAUSTED);
        if (!dead_letter(m, j, how)) {
            model_bury_job(m, j);
        }
        return;
    }
    bool backs_off = has_failed && backoff != NULL && delay == 0;
    uint64_t delay_ns = backs_off ? backoff_ns(backoff, j->id, attempts) : delay * CB_NS_PER_S;
    if (model_supersede_retry(m, j, delay_ns)) {
        return;
    }
    if (backs_off) {
        model_count(m, backoff, CB_ACTION_BACKED_OFF);
        delay_job(m, j, delay_ns);
    } else {
        model_make_ready_or_delayed(m, j, delay);
    }
}

void model_count_kick(const struct model *m, struct model_job *j)
{
    j->kicks++;
    j->attempts = j->attempts_before = 0;
    if ((j->state == CB_STATE_BURIED || m->level >= JSM_LEVEL_RECEIPTS) &&
        model_policy(m, j->tube, CB_POLICY_EXPIRE) != NULL) {
        uint64_t at_least = j->place != 0 ? j->due_age : 0;
        restart_expiry(m, j);
        j->due_age = cb_max(j->due_age, at_least);
    }
}

void model_expire(struct model *m, uint64_t id)
{
    struct model_job *j = model_job(m, id);
    if (j == NULL || !model_is_overdue(m, j)) {
        return;
    }
    model_count(m, model_policy(m, j->tube, CB_POLICY_EXPIRE), CB_ACTION_EXPIRED);
    model_report(m, MODEL_EXPIRED, id);
    if (!dead_letter(m, j, CB_FAILURE_EXPIRED)) {
        m->n_removed++;
        model_forget_job(m, id, false);
        model_delete_job(m, j);
    }
}

struct cb_reply model_redrive(struct model *m, const struct cb_command *q)
{
    struct model_job *j = model_job(m, q->id);
    model_settle(m, j);
    if (j == NULL || j->tube != model_tube(m, q->tube) || j->kicks != q->kicks ||
        !(j->state == CB_STATE_BURIED || (is_waiting(j) && j->origin.len > 0))) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    struct cb_span to = q->note.len > 0     ? q->note
                        : j->origin.len > 0 ? model_span(j->origin)
                                            : q->tube;
    if (model_refuses_tube(m, to)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    }
    model_change_tube(m, j, to);
    model_reset_counts(m, j);
    cb_free(j->origin.ptr);
    j->origin = (struct model_bytes){0};
    j->attempts = j->attempts_before = j->failure = 0;
    j->kicks++;
    model_make_ready(m, j);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = q->id};
}

/* ---- puts ---- */

bool model_key_of(const struct cb_policy_value *unique, struct cb_span body, struct cb_span *key)
{
    *key = unique != NULL && unique->text.len > 0 ? cb_json_path_find(body, unique->text) : body;
    return unique != NULL && (unique->text.len == 0 || key->len > 0);
}

void model_set_key(const struct model *m, struct model_job *j)
{
    const struct cb_policy_value *unique = model_policy(m, j->tube, CB_POLICY_UNIQUE);
    struct cb_span key;
    if (model_key_of(unique, model_span(j->body), &key)) {
        j->key_path = model_copy(unique->text);
        j->key = model_copy(key);
    }
}

const struct cb_policy_value *
model_cap(const struct model *m, const struct model_tube *t, uint64_t jobs, uint64_t bytes)
{
    const struct cb_policy_value *max_jobs = model_policy(m, t, CB_POLICY_MAX_JOBS);
    const struct cb_policy_value *max_bytes = model_policy(m, t, CB_POLICY_MAX_BYTES);
    uint64_t n = jobs;
    for (uint32_t i = 0; (max_jobs != NULL || max_bytes != NULL) && i < m->n_jobs; i++) {
        n += m->jobs[i]->tube == t;
        bytes += m->jobs[i]->tube == t ? m->jobs[i]->body.len : 0;
    }
    if (max_jobs != NULL && jobs > 0 && n > max_jobs->n) {
        return max_jobs;
    }
    return max_bytes != NULL && bytes > max_bytes->n ? max_bytes : NULL;
}
