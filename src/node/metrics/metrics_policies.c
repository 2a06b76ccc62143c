#include "node/metrics/metrics_policies.h"

#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/metrics/metrics.h"
#include "node/jsm/jsm.h"

#define ACTIONS "coolbeans_policy_actions_total"

struct active_policy {
    uint32_t index;
    uint64_t n_actions;
};

/* The index breaks ties, so that each scrape selects the same policies. */
static int most_active_first(const void *pa, const void *pb)
{
    const struct active_policy *a = pa;
    const struct active_policy *b = pb;
    if (a->n_actions != b->n_actions) {
        return a->n_actions > b->n_actions ? -1 : 1;
    }
    return a->index < b->index ? -1 : a->index > b->index;
}

static uint64_t count_actions(const struct jsm *m, uint32_t index)
{
    const uint64_t *counts = jsm_read_policy_counts(m, index);
    uint64_t sum = 0;
    for (unsigned action = 0; action < CB_ACTION_END; action++) {
        sum += counts[action];
    }
    return sum;
}

/* Prometheus sees no increase in a new series, so an action with an alert needs a 0 first. */
static bool may_alert(const struct jsm *m, uint32_t index, unsigned action)
{
    const struct cb_policy_value *values = jsm_read_policies(m)->all[index].values;
    if (action == CB_ACTION_UNORDERED) {
        return values[CB_POLICY_ORDERED].n > 0;
    }
    return action == CB_ACTION_FORGOTTEN &&
           (values[CB_POLICY_DEDUP_WINDOW].n > 0 || values[CB_POLICY_RESEND_WINDOW].n > 0);
}

static void write_actions(struct cb_buf *out, const struct jsm *m, uint32_t index)
{
    const uint64_t *counts = jsm_read_policy_counts(m, index);
    for (unsigned action = 0; action < CB_ACTION_END; action++) {
        const struct metrics_label labels[] = {
            {"pattern", jsm_read_policies(m)->all[index].pattern},
            {"action", cb_span_str(cb_policy_action_names[action])}};
        if (counts[action] > 0 || may_alert(m, index, action)) {
            metrics_sample(out, ACTIONS, labels, 2, counts[action]);
        }
    }
}

void metrics_policies(const struct jsm *m, struct cb_buf *out)
{
    uint32_t n_policies = jsm_read_policies(m)->n;
    struct active_policy *active = cb_calloc(n_policies + 1, sizeof(*active));
    uint64_t n = 0;
    uint64_t n_with_actions = 0;
    for (uint32_t i = 0; i < n_policies; i++) {
        uint64_t n_actions = count_actions(m, i);
        n_with_actions += n_actions > 0;
        if (n_actions > 0 || may_alert(m, i, CB_ACTION_FORGOTTEN) ||
            may_alert(m, i, CB_ACTION_UNORDERED)) {
            active[n++] = (struct active_policy){i, n_actions};
        }
    }
    qsort(active, n, sizeof(*active), most_active_first);
    metrics_counter(out, ACTIONS, "Actions of a policy, for the most active policies.");
    for (uint64_t i = 0; i < n && i < METRICS_POLICIES_MAX; i++) {
        write_actions(out, m, active[i].index);
    }
    /* A sum of their actions would fall whenever one of them gets its own series. */
    metrics_gauge_of(out, "coolbeans_other_policies",
                     "Policies with actions that have no series of their own.",
                     cb_excess(n_with_actions, METRICS_POLICIES_MAX));
    metrics_gauge_of(out, "coolbeans_remembered_puts",
                     "Puts that dedup-window and resend-window remember.",
                     jsm_read_resend_count(m));
    cb_free(active);
}
