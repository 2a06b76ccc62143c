#include "ctl/jobs/history_loss.h"

#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"
#include "ctl/jobs/ctl_record.h"

#define SEARCH_NS (2 * CB_NS_PER_S)

struct search {
    const struct cb_policies *before, *after;
    enum history_loss cause;
    uint64_t now_ms;
    uint64_t shortest_ms; /* of the values that become shorter; UINT64_MAX: none does */
    bool is_found;
};

static uint64_t keep_ms(const struct cb_policies *set, struct cb_span name)
{
    const struct cb_policy_value *keep =
        cb_policy_get(cb_policies_match(set, name), CB_POLICY_KEEP);
    return keep != NULL ? keep->n * 1000 : 0;
}

static enum history_loss cause_for(const struct search *s, struct cb_span name)
{
    const struct cb_policy *now = cb_policies_match(s->after, name);
    while (now != NULL && !now->values[CB_POLICY_KEEP].is_set) {
        now = now->parent;
    }
    if (now == NULL) {
        return HISTORY_LOSS_REMOVED;
    }
    const struct cb_policy *was = cb_policies_find(s->before, now->pattern);
    bool is_unchanged = was != NULL && was->values[CB_POLICY_KEEP].is_set &&
                        was->values[CB_POLICY_KEEP].n == now->values[CB_POLICY_KEEP].n;
    return is_unchanged ? HISTORY_LOSS_REMOVED : HISTORY_LOSS_LOWERED;
}

/* Returns the new `keep` of a tube or a pattern if the cause shortens it, or else UINT64_MAX. */
static uint64_t shortened_ms(const struct search *s, struct cb_span name)
{
    uint64_t ms = keep_ms(s->after, name);
    return ms < keep_ms(s->before, name) && cause_for(s, name) == s->cause ? ms : UINT64_MAX;
}

static void check_patterns(struct search *s, const struct cb_policies *set)
{
    for (uint32_t i = 0; i < set->n; i++) {
        s->shortest_ms = cb_min(s->shortest_ms, shortened_ms(s, set->all[i].pattern));
    }
}

/* A dead letter in a tube without `keep` is kept by its origin, which the record does not name. */
static void check_record(void *data, const struct wire_record *r)
{
    struct search *s = data;
    uint64_t kept_ms = keep_ms(s->before, r->tube) > 0 ? shortened_ms(s, r->tube) : s->shortest_ms;
    s->is_found |= cb_excess(s->now_ms, ctl_record_end(r)->at_ms) >= kept_ms;
}

void history_loss_describe(struct ctl_queue *q,
                           const struct cb_policies *before,
                           const struct cb_policies *after,
                           enum history_loss cause,
                           struct cb_buf *out)
{
    const struct cb_clock *clock = cb_clock_system();
    struct search s = {before, after, cause, cb_clock_wall_ns(clock) / CB_NS_PER_MS,
                       .shortest_ms = UINT64_MAX};
    check_patterns(&s, before);
    check_patterns(&s, after);
    if (s.shortest_ms == UINT64_MAX) {
        return;
    }
    struct ctl_history_listing l = {
        .query = {.is_oldest_first = true,
                  .until_ms =
                      s.shortest_ms > 0 ? cb_max(cb_excess(s.now_ms, s.shortest_ms), 1) : 0},
        .filter = &(struct ctl_filter){0},
        .limit = WIRE_RECORDS_MAX,
        .until_ns = cb_clock_monotonic_ns(clock) + SEARCH_NS};
    struct cb_buf ignored = CB_BUF_NULL;
    bool ok;
    do {
        ok = ctl_history_list(ctl_queue_history(q), &l, check_record, &s, &ignored);
    } while (ok && !s.is_found && l.query.from != 0 && cb_clock_monotonic_ns(clock) < l.until_ns);
    if (s.is_found || !ok || l.query.from != 0) {
        cb_buf_printf(out, "This %s finished jobs from the history for good, because it %s keep.\n",
                      s.is_found ? "removes" : "may remove",
                      cause == HISTORY_LOSS_LOWERED ? "lowers" : "removes");
    }
    cb_buf_fini(&ignored);
}
