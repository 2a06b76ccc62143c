/* Drafts of a set of policies. They need no cluster, so the parser of policy files can use them. */
#include <stdlib.h>

#include "common/base/cb_mem.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_policies.h"

static struct cb_policy *append(struct ctl_policy_draft *d, struct cb_span pattern)
{
    if (d->n == d->cap) {
        d->cap = d->cap == 0 ? 8 : 2 * d->cap;
        d->all = cb_realloc(d->all, d->cap * sizeof(*d->all));
    }
    d->all[d->n] = (struct cb_policy){.pattern = pattern};
    return &d->all[d->n++];
}

struct cb_policy *ctl_policy_draft_get(struct ctl_policy_draft *d, struct cb_span pattern)
{
    for (uint32_t i = 0; i < d->n; i++) {
        if (cb_span_eq(d->all[i].pattern, pattern)) {
            return &d->all[i];
        }
    }
    return append(d, pattern);
}

void ctl_policy_draft_assign(struct ctl_policy_draft *d, const struct cb_policies *set)
{
    d->n = 0;
    for (uint32_t i = 0; i < set->n; i++) {
        struct cb_policy *p = append(d, set->all[i].pattern);
        memcpy(p->values, set->all[i].values, sizeof(p->values));
    }
}

static void explain_group_last(struct cb_span pattern, const char *conflict, struct cb_buf *error)
{
    cb_buf_printf(error, "%.*s would have group-last %s or group-last=none for it",
                  CTL_TEXT(pattern), conflict);
}

static void explain(enum cb_policies_error e, struct cb_span tube, struct cb_buf *error)
{
    switch (e) {
    case CB_POLICIES_OK:
        break;
    case CB_POLICIES_MALFORMED:
        cb_buf_append_str(error, "a policy has an invalid pattern or value");
        break;
    case CB_POLICIES_TOO_MANY:
        cb_buf_printf(error, "a cluster holds at most %d policies; use patterns such as 'mail*'",
                      CB_POLICIES_MAX);
        break;
    case CB_POLICIES_CYCLE:
        cb_buf_printf(error, "dead letters would go in a cycle, from %.*s back to it",
                      CTL_TEXT(tube));
        break;
    case CB_POLICIES_CHAIN:
        cb_buf_printf(error, "dead letters would pass through more than %d tubes",
                      CB_DEAD_LETTER_CHAIN_MAX);
        break;
    case CB_POLICIES_LAST_WITH_ORDERED:
        explain_group_last(tube, "and ordered, which runs the last put last; set ordered=no",
                           error);
        break;
    case CB_POLICIES_LAST_WITH_UNIQUE:
        explain_group_last(tube, "and unique, which matches across groups; set unique=none", error);
        break;
    }
}

bool ctl_policy_draft_finish(struct ctl_policy_draft *d,
                             struct cb_policies *out,
                             struct cb_buf *error)
{
    struct cb_buf bytes = CB_BUF_NULL;
    if (d->n > 0) {
        qsort(d->all, d->n, sizeof(*d->all), cb_policy_compare);
    }
    for (uint32_t i = 0; i < d->n; i++) {
        cb_policy_encode(&bytes, &d->all[i]);
    }
    cb_policies_fini(out);
    enum cb_policies_error e = cb_policies_decode(out, cb_buf_span(&bytes));
    explain(e, out->culprit, error);
    cb_buf_fini(&bytes);
    return e == CB_POLICIES_OK;
}

const char *ctl_policies_chain_end(const struct cb_policies *refused)
{
    /* Without dead-letter, expire deletes jobs instead of moving them. */
    const struct cb_policy *p = cb_policies_match(refused, refused->culprit);
    return cb_policy_get(p, CB_POLICY_EXPIRE) != NULL ? "dead-letter=none expire=none"
                                                      : "dead-letter=none";
}

void ctl_policy_draft_fini(struct ctl_policy_draft *d)
{
    cb_free(d->all);
    *d = (struct ctl_policy_draft){0};
}
