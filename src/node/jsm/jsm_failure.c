#include "node/jsm/jsm_failure.h"

#include "common/base/cb_math.h"
#include "node/jsm/jsm_idset.h"
#include "node/jsm/jsm_internal.h"

void jsm_failure_record(struct jsm_job *j, uint32_t cause)
{
    if (jsm_has(j->tube->machine, JSM_RULE_FAILURE_CAUSE)) {
        struct cb_extras x = jsm_extras_get(j);
        x.cause = cause;
        x.cause_age_ns = cb_clamp(jsm_job_age_ns(j), 1, CB_CLUSTER_CLOCK_MAX);
        jsm_extras_set(j, &x);
    }
}

/* A job from a backup, a binlog or an earlier feature level has no stored cause. */
static uint32_t cause_of(const struct jsm_job *j, const struct cb_extras *x, unsigned state)
{
    if (x->cause != 0 || x->failure != 0) {
        return x->cause != 0 ? x->cause : x->failure;
    }
    return state == JSM_JOB_BURIED  ? CB_CAUSE_BURY
           : j->releases > 0        ? CB_FAILURE_RELEASE
           : j->body_condition != 0 ? CB_CAUSE_EXCEPTION
                                    : 0;
}

static enum cb_condition condition_of(const struct jsm_job *j, unsigned state)
{
    if (state != JSM_JOB_READY && state != JSM_JOB_DELAYED) {
        return state == JSM_JOB_BURIED ? CB_CONDITION_FAILED : CB_CONDITION_NONE;
    }
    const struct cb_extras x = jsm_extras_get(j);
    if (state == JSM_JOB_READY) {
        bool is_dead = x.origin.len > 0 || j->body_condition == CB_CONDITION_FAILED;
        return is_dead ? CB_CONDITION_FAILED : CB_CONDITION_NONE;
    }
    uint32_t cause = cause_of(j, &x, state);
    return cause != 0 && cause != CB_CAUSE_POSTPONED ? CB_CONDITION_RETRYING : CB_CONDITION_NONE;
}

static void count(const struct jsm_job *j, unsigned state, int by)
{
    struct jsm_tube *t = j->tube;
    if (j->condition != CB_CONDITION_NONE) {
        jsm_idset_toggle(&t->machine->in_condition[j->condition - 1], j->id);
        t->n_dead_letters += state == JSM_JOB_READY ? (uint32_t)by : 0;
        t->n_retrying += state == JSM_JOB_DELAYED ? (uint32_t)by : 0;
    }
}

void jsm_failure_index(struct jsm_job *j, uint8_t state)
{
    count(j, j->state, -1);
    j->condition = (uint8_t)condition_of(j, state);
    count(j, state, 1);
}

void jsm_failure_read_body(struct jsm_job *j, struct cb_span body)
{
    uint8_t condition = (uint8_t)cb_condition_of_body(body);
    if (condition != j->body_condition) {
        j->body_condition = condition;
        jsm_failure_index(j, j->state);
    }
}

void jsm_failure_view(const struct jsm_job *j, struct jsm_job_view *out)
{
    out->condition = out->state == j->state ? j->condition : condition_of(j, out->state);
    out->cause = cause_of(j, &out->extras, out->state);
    bool has_time = out->extras.cause_age_ns != 0 || out->cause == CB_CAUSE_EXCEPTION;
    out->cause_ago_ns = has_time ? cb_excess(out->age_ns, out->extras.cause_age_ns) : JSM_NEVER;
}
