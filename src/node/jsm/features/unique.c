#include "node/jsm/features/unique.h"

#include "common/base/cb_json_path.h"
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/edit.h"
#include "node/jsm/features/expiry.h"
#include "node/jsm/features/group.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/retry.h"
#include "node/jsm/features/window.h"

struct cb_span
jsm_unique_key(const struct jsm_tube *t, struct cb_span body, uint8_t key[CB_SHA256_SIZE])
{
    const struct cb_policy_value *unique = cb_policy_get(t->policy, CB_POLICY_UNIQUE);
    if (unique == NULL) {
        return CB_SPAN_NULL;
    }
    if (unique->text.len > 0) {
        body = cb_json_path_find(body, unique->text);
        if (body.len == 0) {
            return CB_SPAN_NULL;
        }
    }
    /* With the path in it, a key of an earlier policy matches nothing. */
    cb_sha256_labelled(unique->text, body, key);
    return cb_span(key, CB_SHA256_SIZE);
}

void jsm_unique_count_run(struct jsm_job *j, bool begins)
{
    if (j->extras != NULL && j->extras->key_len > 0 &&
        jsm_has(j->tube->machine, JSM_RULE_OPEN_RUNS)) {
        uint32_t *n = &j->extras->open_runs;
        *n = begins ? *n + (*n < UINT32_MAX) : *n - (*n > 0);
    }
}

static void count(const struct jsm_tube *t, enum cb_policy_action action)
{
    jsm_policy_count(t->machine, cb_policy_get(t->policy, CB_POLICY_UNIQUE), action);
}

/* Compares hashes, because the job's body may be only on disk. */
static bool has_body(const struct jsm_job *j, struct cb_span body)
{
    uint8_t key[JSM_BODY_KEY_SIZE];
    jsm_body_key(j->id, key);
    return jsm_body_hash(j->id, j->body) == jsm_record_hash(cb_span(key, sizeof(key)), body);
}

/* Deletes a job whose work a newer job of its key will do. A resend of its put is still recognized,
 * or it would replace the newer body. With equal bodies it is forgotten, because it would absorb
 * the retry of the newer job if that fails. */
static void supersede(const struct jsm_put *p, struct jsm_job *j)
{
    count(j->tube, CB_ACTION_SUPERSEDED);
    if (has_body(j, p->body)) {
        jsm_windows_forget_job(j->tube->machine, j->id);
    } else {
        jsm_windows_forget_body(j->tube->machine, j->id);
    }
    jsm_job_delete(j, JSM_BY_SUPERSEDE);
}

static bool is_in_group(const struct jsm_job *j, struct cb_span name)
{
    return cb_span_eq(jsm_group_name_of(j), name);
}

/* Under `ordered`, a job from the middle of a group would do the put's work too early. */
static struct jsm_job *find_match(const struct jsm_put *p)
{
    struct jsm_job *match = jsm_unique_find(p->tube, p->key_digest, NULL);
    if (match == NULL || !cb_policy_is_ordered(p->tube->policy)) {
        return match;
    }
    const struct jsm_group *g = jsm_group_find(p->tube, p->group_name);
    struct jsm_job *last = g != NULL ? jsm_group_last(g) : NULL;
    if (last != NULL && jsm_job_is_waiting(last) && !jsm_group_awaits_worker(last) &&
        cb_span_eq(jsm_extras_key(jsm_extras_of(last)), p->key_digest)) {
        return last;
    }
    /* An update makes a delayed job as early as the put, so it then joins in the right place. */
    bool may_be_later =
        p->delay_ns > 0 || cb_policy_get(p->tube->policy, CB_POLICY_ON_DUPLICATE) != NULL;
    bool have_no_place = p->group_name.len == 0 || (may_be_later && jsm_group_place_of(match) == 0);
    return have_no_place && is_in_group(match, p->group_name) ? match : NULL;
}

/* Returns another waiting job with the put's key that may be superseded, or NULL. */
static struct jsm_job *find_second(const struct jsm_put *p, const struct jsm_job *match)
{
    bool is_ordered = cb_policy_is_ordered(p->tube->policy);
    if (is_ordered && p->group_name.len > 0) {
        return NULL;
    }
    struct jsm_job *j = jsm_unique_find(p->tube, p->key_digest, match);
    return j != NULL && is_ordered && jsm_member_of(j) != NULL ? NULL : j;
}

/* ---- revisions ---- */

#define FIRST_COUNTED_REVISION (UINT64_C(1) << 62) /* above all derived ones */

/* A put that matches the job resets its `reserves`, and an update also raises its version. */
static uint64_t derived_revision(const struct jsm_job *j)
{
    return CB_REVISION_FINAL + 1 + 2 * jsm_extras_of(j)->version + (j->reserves > 0);
}

uint64_t jsm_unique_revision(const struct jsm_job *j)
{
    const struct jsm *m = j->tube->machine;
    const struct jsm_extras *x = jsm_extras_of(j);
    return x->key_len == 0                      ? CB_REVISION_FINAL
           : jsm_has(m, JSM_RULE_COUNT_MATCHES) ? FIRST_COUNTED_REVISION + x->matches
           : jsm_has(m, JSM_RULE_BODY_VERSIONS) ? derived_revision(j)
                                                : CB_REVISION_UNKNOWN;
}

bool jsm_unique_has_revision(const struct jsm_job *j, uint64_t revision)
{
    return revision == jsm_unique_revision(j) ||
           (jsm_extras_of(j)->matches == 0 && revision == derived_revision(j));
}

static void count_match(struct jsm_job *j)
{
    count(j->tube, CB_ACTION_DUPLICATE);
    if (jsm_has(j->tube->machine, JSM_RULE_COUNT_MATCHES)) {
        j->extras->matches++;
        jsm_mark(j->tube->machine, &j->stored);
    }
}

/* ---- on-duplicate=keep ---- */

static void absorb(struct jsm_put *p, struct jsm_job *j)
{
    struct jsm *m = p->tube->machine;
    count_match(j);
    jsm_expiry_renew(j);
    if (jsm_has(m, JSM_RULE_DUPLICATE_RESETS_ATTEMPTS)) {
        jsm_job_materialize(j);
        jsm_retry_start_afresh(j);
    }
    p->is_absorbed = true;
    jsm_put_reply(p, j->id);
}

/* Without a limit, a worker that keeps timing out would leave one more job with each put. */
static void put_beside(struct jsm_put *p, struct jsm_job *abandoned)
{
    bool replaces = find_second(p, abandoned) != NULL;
    uint64_t freed = replaces ? abandoned->body->len : 0;
    if (jsm_admit_put(p, !replaces, cb_excess(p->body.len, freed))) {
        if (replaces) {
            supersede(p, abandoned);
        }
        jsm_put_create(p);
    }
}

/* ---- on-duplicate=update ---- */

/* A version is twice the seq of its put, plus this bit unless the put may be a worker's retry. Ids
 * cannot order the bodies, because an update keeps the id. */
#define IS_CURRENT UINT64_C(1)

static bool is_newer(const struct jsm_job *j, uint64_t version)
{
    return (j->extras->version & IS_CURRENT) != 0 && j->extras->version > version;
}

static uint64_t time_left_ns(const struct jsm_job *j)
{
    bool is_delayed = jsm_job_state(j) == CB_STATE_DELAYED;
    return is_delayed ? cb_excess(j->deadline_ns, j->tube->machine->now_ns) : 0;
}

/* Returns the longest delay that the put may give the work of the waiting job. Under `debounce` a
 * job that replaces this one gets its age, and with that its limit. */
static uint64_t debounce(struct jsm_put *p, const struct jsm_job *j)
{
    const struct cb_policy_value *max = cb_policy_get(p->tube->policy, CB_POLICY_DEBOUNCE);
    if (max == NULL || jsm_job_state(j) != CB_STATE_DELAYED || !jsm_edit_is_untried(j)) {
        return time_left_ns(j);
    }
    p->is_debounced = true;
    if (jsm_job_age_ns(j) > p->tube->machine->now_ns - p->created_ns) {
        p->created_ns = j->created_ns;
    }
    return cb_max(time_left_ns(j), cb_excess(max->n * CB_NS_PER_S, jsm_job_age_ns(j)));
}

/* Makes the put at least as early and as urgent as the waiting job must be. */
static void merge(struct jsm_put *p, const struct jsm_job *j)
{
    p->delay_ns = cb_min(p->delay_ns, debounce(p, j));
    p->pri = (uint32_t)cb_min(p->pri, j->pri);
    p->ttr = (uint32_t)cb_max(p->ttr, j->ttr);
}

/* The job keeps its id, and therefore its place among the ready jobs of its priority. */
static void update_in_place(struct jsm_put *p, struct jsm_job *j)
{
    struct jsm *m = p->tube->machine;
    count_match(j);
    jsm_job_take_out(j, JSM_BY_UPDATE);
    jsm_retry_start_afresh(j);
    if (p->is_debounced) {
        jsm_expiry_move(j, p->delay_ns);
    } else {
        jsm_expiry_set_due(j, jsm_time_add(m->now_ns, p->delay_ns));
    }
    j->pri = p->pri;
    j->ttr = p->ttr;
    j->extras->version = p->body_version;
    jsm_job_replace_body(j, p->body);
    jsm_windows_forget_body(m, j->id);
    jsm_put_reply(p, j->id);
    jsm_job_make_due_in(j, JSM_BY_UPDATE, p->delay_ns);
}

/* Returns true if the put may be a worker's retry of a job that it holds. */
static bool is_from_holder(const struct jsm_put *p)
{
    enum { HELD_MAX = 1024 }; /* limits the work of one put */
    const struct cb_heap *held = p->conn != NULL ? &p->conn->held : NULL;
    if (held == NULL || held->len > HELD_MAX) {
        return held != NULL;
    }
    for (uint32_t i = 0; i < held->len; i++) {
        const struct jsm_job *j = jsm_job_of(held->nodes[i]);
        if (j->tube == p->tube && cb_span_eq(jsm_extras_key(jsm_extras_of(j)), p->key_digest)) {
            return true;
        }
    }
    return false;
}

static uint64_t version_of(const struct jsm_put *p)
{
    uint64_t seq = p->source == JSM_PUT_ACKNOWLEDGED ? p->seq : p->tube->machine->next_seq++;
    return 2 * seq + (is_from_holder(p) ? 0 : IS_CURRENT);
}

static void update(struct jsm_put *p, struct jsm_job *match)
{
    if (p->source == JSM_PUT_ACKNOWLEDGED && is_newer(match, p->body_version)) {
        count_match(match);
        p->is_absorbed = true;
        jsm_put_reply(p, match->id);
        return;
    }
    /* A release can leave a second job, whose older body must not run after this one. */
    struct jsm_job *second = find_second(p, match);
    /* A retry carries an older body than the waiting job, so both must run. */
    if (second == NULL && is_from_holder(p)) {
        if (jsm_admit_put(p, 1, p->body.len)) {
            jsm_put_create(p);
        }
        return;
    }
    if (!jsm_admit_put(p, 0, cb_excess(p->body.len, match->body->len))) {
        return;
    }
    merge(p, match);
    if (second != NULL) {
        merge(p, second);
        supersede(p, second);
    }
    /* An id has one body record, which an unacknowledged result may still need. */
    if (jsm_is_abandoned(match) || match->body->refs > 1 || !is_in_group(match, p->group_name)) {
        supersede(p, match);
        jsm_put_create(p);
    } else {
        update_in_place(p, match);
    }
}

/* ---- the retry of a job whose key has a newer body ---- */

static bool is_in_order(const struct jsm_job *j)
{
    return jsm_member_of(j) != NULL && cb_policy_is_ordered(j->tube->policy);
}

bool jsm_unique_may_be_superseded(const struct jsm_job *j)
{
    return jsm_has(j->tube->machine, JSM_RULE_BODY_VERSIONS) &&
           jsm_extras_key(jsm_extras_of(j)).len > 0 && cb_policy_updates(j->tube->policy) &&
           !is_in_order(j);
}

static struct jsm_job *find_newer(const struct jsm_job *j)
{
    if (!jsm_unique_may_be_superseded(j)) {
        return NULL;
    }
    struct cb_span key = jsm_extras_key(jsm_extras_of(j));
    struct jsm_job *newer = jsm_unique_find(j->tube, key, NULL);
    if (newer != NULL && !is_newer(newer, j->extras->version)) {
        newer = jsm_unique_find(j->tube, key, newer);
    }
    return newer != NULL && is_newer(newer, j->extras->version) && !is_in_order(newer) &&
                   !jsm_expiry_is_overdue(newer)
               ? newer
               : NULL;
}

bool jsm_unique_supersede_retry(struct jsm_job *j, uint64_t delay_ns)
{
    struct jsm_job *newer = find_newer(j);
    if (newer == NULL) {
        return false;
    }
    uint32_t pri = j->pri;
    uint32_t ttr = j->ttr;
    count(j->tube, CB_ACTION_SUPERSEDED);
    jsm_windows_forget_job(j->tube->machine, j->id);
    jsm_job_delete(j, JSM_BY_SUPERSEDE);
    delay_ns = cb_min(delay_ns, time_left_ns(newer));
    jsm_job_take_out(newer, JSM_BY_UPDATE);
    newer->pri = (uint32_t)cb_min(newer->pri, pri);
    newer->ttr = (uint32_t)cb_max(newer->ttr, ttr);
    jsm_job_make_due_in(newer, JSM_BY_UPDATE, delay_ns);
    return true;
}

/* ---- a put ---- */

bool jsm_unique_put(struct jsm_put *p)
{
    struct jsm_tube *t = p->tube;
    const struct jsm *m = t->machine;
    if (p->key_digest.len == 0) {
        if (jsm_has(m, JSM_RULE_COUNT_MISSING_KEYS) &&
            cb_policy_get(t->policy, CB_POLICY_UNIQUE) != NULL) {
            count(t, CB_ACTION_KEY_MISSING);
        }
        return false;
    }
    if (cb_policy_updates(t->policy) && jsm_has(m, JSM_RULE_BODY_VERSIONS)) {
        p->body_version = version_of(p);
    }
    struct jsm_job *match = find_match(p);
    /* An overdue job will never run, so it cannot stand in for this one. */
    if (match == NULL || jsm_expiry_is_overdue(match)) {
        return false;
    }
    if (cb_policy_updates(t->policy)) {
        update(p, match);
    } else if (jsm_has(m, JSM_RULE_PUT_BESIDE_ABANDONED) && jsm_is_abandoned(match)) {
        put_beside(p, match);
    } else {
        absorb(p, match);
    }
    return true;
}
