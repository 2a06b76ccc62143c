#include "node/jsm/features/keep.h"

#include "node/jsm/features/extras.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/policy.h"

struct cb_span jsm_keep_name_of(const struct jsm_job *j)
{
    const struct jsm_keep_name *name = jsm_extras_of(j)->keep_name;
    return name != NULL ? cb_span(name->text, name->len) : CB_SPAN_NULL;
}

void jsm_keep_set_name(struct jsm_job *j, struct cb_span name)
{
    CB_ASSERT(name.len <= CB_TUBE_NAME_MAX);
    if (cb_span_eq(name, jsm_keep_name_of(j))) {
        return;
    }
    struct cb_account *memory = &j->tube->machine->memory.jobs;
    struct jsm_extras *x = jsm_extras_edit(j);
    if (x->keep_name != NULL) {
        cb_account_free(memory, x->keep_name, sizeof(*x->keep_name) + x->keep_name->len);
        x->keep_name = NULL;
    }
    if (name.len > 0) {
        x->keep_name = cb_account_malloc(memory, sizeof(*x->keep_name) + name.len);
        x->keep_name->len = (uint8_t)name.len;
        memcpy(x->keep_name->text, name.ptr, name.len);
    }
}

static bool has_keep(const struct cb_policy *p)
{
    return cb_policy_get(p, CB_POLICY_KEEP) != NULL;
}

/* Returns the tube whose history records the job while it is in `t`. */
static struct cb_span find_tube(const struct jsm_job *j, const struct jsm_tube *t)
{
    if (has_keep(t->policy)) {
        return jsm_tube_name(t);
    }
    const struct cb_span earlier[] = {jsm_keep_name_of(j), jsm_failure_origin(j)};
    for (size_t i = 0; i < sizeof(earlier) / sizeof(earlier[0]); i++) {
        if (earlier[i].len > 0 && has_keep(jsm_policy_for(t->machine, earlier[i]))) {
            return earlier[i];
        }
    }
    return CB_SPAN_NULL;
}

struct cb_span jsm_keep_tube_of(const struct jsm_job *j)
{
    return find_tube(j, j->tube);
}

void jsm_keep_follow_move(struct jsm_job *j, enum jsm_transition why, const struct jsm_tube *from)
{
    if (!jsm_has(j->tube->machine, JSM_RULE_KEEP_AFTER_MOVE)) {
        return;
    }
    struct cb_span name = find_tube(j, from);
    /* A dead letter already stores its origin, and a full cluster has little memory for more. */
    bool is_origin = why == JSM_BY_DEAD_LETTER && cb_span_eq(name, jsm_failure_origin(j));
    jsm_keep_set_name(j, is_origin || has_keep(j->tube->policy) ? CB_SPAN_NULL : name);
}
