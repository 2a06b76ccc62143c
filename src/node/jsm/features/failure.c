#include "node/jsm/features/failure.h"

#include "common/base/cb_namespace.h"
#include "node/jsm/features/failure_origin.h"
#include "node/jsm/index/idset.h"
#include "node/jsm/seam/seam.h"

void jsm_failures_init(struct jsm *m)
{
    m->failure_index = cb_account_calloc(&m->memory.jobs, sizeof(*m->failure_index));
    for (size_t i = 0; i < CB_CONDITION_END - 1; i++) {
        cb_map_init_charged(&m->failure_index->in_condition[i], &m->memory.jobs);
    }
    cb_map_init_charged(&m->failure_index->origins, &m->memory.jobs);
    cb_list_init(&m->failure_index->all_origins);
    m->failure_index->max_origin_ids = JSM_ORIGIN_IDS_MAX;
}

void jsm_failures_fini(struct jsm *m)
{
    for (size_t i = 0; i < CB_CONDITION_END - 1; i++) {
        cb_map_fini(&m->failure_index->in_condition[i]);
    }
    cb_map_fini(&m->failure_index->origins);
    cb_account_free(&m->memory.jobs, m->failure_index, sizeof(*m->failure_index));
}

static void count_letter(const struct jsm_job *j, int by)
{
    struct jsm_origin *o = jsm_extras_of(j)->origin_tube;
    if (o == NULL || j->indexed_condition != CB_CONDITION_FAILED ||
        cb_span_eq(jsm_failure_origin(j), jsm_tube_name(j->tube))) {
        return;
    }
    struct cb_span ns = cb_namespace_of(jsm_tube_name(j->tube));
    uint32_t *n = cb_span_eq(ns, cb_namespace_of(jsm_failure_origin(j))) ? &o->letters.in_same
                  : ns.len == 0                                          ? &o->letters.in_none
                                                                         : &o->letters.in_other;
    *n += (uint32_t)by;
    j->tube->n_received_letters += (uint32_t)by;
}

/* ---- stored fields ---- */

void jsm_failure_record(struct jsm_job *j, uint32_t cause)
{
    if (jsm_has(j->tube->machine, JSM_RULE_FAILURE_CAUSE)) {
        struct jsm_extras *x = jsm_extras_edit(j);
        x->cause = cause;
        x->cause_age_ns = cb_clamp(jsm_job_age_ns(j), 1, CB_CLUSTER_CLOCK_MAX);
    }
}

/* Some libraries hide the worker's connection. The sender uses the tube for errors, whose name has
 * its namespace. */
bool jsm_failure_may_report(const struct jsm_conn *c, const struct jsm_job *j)
{
    return jsm_job_state(j) == CB_STATE_RESERVED && j->holder->session == c->session &&
           (j->holder == c ||
            cb_namespace_contains(cb_namespace_of(jsm_tube_name(c->used)), jsm_tube_name(j->tube)));
}

void jsm_failure_note_error(const struct jsm_conn *c, uint64_t id)
{
    struct jsm *m = c->session->machine;
    struct jsm_job *j = jsm_job_get(m, id);
    if (j != NULL && jsm_has(m, JSM_RULE_STORED_ERRORS) && jsm_failure_may_report(c, j)) {
        jsm_extras_edit(j)->has_error = 1;
        jsm_mark(m, &j->stored);
    }
}

void jsm_failure_set_origin(struct jsm_job *j, struct cb_span name)
{
    struct jsm_extras *x = jsm_extras_edit(j);
    if (x->origin_tube == NULL && name.len == 0) {
        return;
    }
    jsm_on_origin_changing(j);
    count_letter(j, -1);
    jsm_origin_remove(j->tube->machine, x->origin_tube, j->id);
    x->origin_tube = jsm_origin_add(j->tube->machine, name, j->id);
    count_letter(j, 1);
    jsm_on_origin_changed(j);
}

struct cb_span jsm_failure_origin(const struct jsm_job *j)
{
    const struct jsm_origin *o = jsm_extras_of(j)->origin_tube;
    return o != NULL ? cb_span(o->name, o->len) : CB_SPAN_NULL;
}

bool jsm_failure_is_dead_letter(const struct jsm_job *j)
{
    return jsm_failure_origin(j).len > 0 || j->body_condition == CB_CONDITION_FAILED;
}

void jsm_failure_clear(struct jsm_job *j)
{
    jsm_failure_set_origin(j, CB_SPAN_NULL);
    j->extras->cause = 0;
    j->extras->cause_age_ns = 0;
}

/* ---- the index ---- */

/* A job from a backup, a binlog or an earlier feature level has no stored cause. */
static uint32_t cause_of(const struct jsm_job *j, unsigned state)
{
    const struct jsm_extras *x = jsm_extras_of(j);
    if (x->cause != 0 || x->failure != 0) {
        return x->cause != 0 ? x->cause : x->failure;
    }
    if (state == CB_STATE_BURIED) {
        return CB_CAUSE_BURY;
    }
    if (j->releases > x->edits) {
        return CB_FAILURE_RELEASE;
    }
    return j->body_condition != 0 ? CB_CAUSE_EXCEPTION : 0;
}

static enum cb_condition condition_of(const struct jsm_job *j, unsigned state)
{
    if (state == CB_STATE_READY) {
        return jsm_failure_is_dead_letter(j) ? CB_CONDITION_FAILED : CB_CONDITION_NONE;
    }
    if (state == CB_STATE_DELAYED) {
        uint32_t cause = cause_of(j, state);
        /* A put that matches the job keeps the stored cause, but its work has not been tried. */
        bool is_fresh = jsm_runs_of(j) == 0 && j->body_condition == CB_CONDITION_NONE;
        return cause != 0 && cause != CB_CAUSE_POSTPONED && !is_fresh ? CB_CONDITION_RETRYING
                                                                      : CB_CONDITION_NONE;
    }
    return state == CB_STATE_BURIED ? CB_CONDITION_FAILED : CB_CONDITION_NONE;
}

static void count(const struct jsm_job *j, int by)
{
    struct jsm_tube *t = j->tube;
    jsm_idset_toggle(&t->machine->failure_index->in_condition[j->indexed_condition - 1], j->id);
    t->n_dead_letters += j->stored_state == CB_STATE_READY ? (uint32_t)by : 0;
    t->n_retrying += j->stored_state == CB_STATE_DELAYED ? (uint32_t)by : 0;
    count_letter(j, by);
}

void jsm_failure_index(struct jsm_job *j)
{
    j->indexed_condition = (uint8_t)condition_of(j, j->stored_state);
    if (j->indexed_condition != CB_CONDITION_NONE) {
        count(j, 1);
    }
}

void jsm_failure_unindex(struct jsm_job *j)
{
    if (j->indexed_condition != CB_CONDITION_NONE) {
        count(j, -1);
        j->indexed_condition = CB_CONDITION_NONE;
    }
}

void jsm_failure_reindex(struct jsm_job *j)
{
    jsm_failure_unindex(j);
    jsm_failure_index(j);
}

void jsm_failure_read_body(struct jsm_job *j, struct cb_span body)
{
    uint8_t condition = (uint8_t)cb_condition_of_body(body);
    if (condition != j->body_condition) {
        j->body_condition = condition;
        jsm_failure_reindex(j);
    }
}

void jsm_failure_view(const struct jsm_job *j, struct jsm_job_view *out)
{
    out->condition = condition_of(j, out->state);
    out->cause = cause_of(j, out->state);
    bool has_time = out->extras.cause_age_ns != 0 || out->cause == CB_CAUSE_EXCEPTION;
    out->cause_ago_ns = has_time ? cb_excess(out->age_ns, out->extras.cause_age_ns) : JSM_NEVER;
}
