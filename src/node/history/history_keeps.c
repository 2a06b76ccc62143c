#include "node/history/history_keeps.h"

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"

static struct cb_span pattern_of(const struct history_rule *r)
{
    return cb_span(r->pattern, r->pattern_len);
}

void history_keeps_fini(struct history_keeps *k)
{
    cb_free(k->rules);
    *k = (struct history_keeps){0};
}

/* Returns the number of the most specific rule that covers `name`, or 0. That is the last rule up
 * to `name` in their order, or one of its parents. */
static size_t find(const struct history_keeps *k, struct cb_span name)
{
    size_t number = 0;
    for (size_t end = k->n; number < end;) {
        size_t middle = (number + end) / 2;
        if (cb_policy_compare_patterns(pattern_of(&k->rules[middle]), name) <= 0) {
            number = middle + 1;
        } else {
            end = middle;
        }
    }
    while (number > 0 && !cb_policy_covers(pattern_of(&k->rules[number - 1]), name)) {
        number = k->rules[number - 1].parent;
    }
    return number;
}

static struct history_keep stored_keep(const struct history_keeps *k, struct cb_span name)
{
    size_t number = name.len > 0 && k->n > 0 ? find(k, name) : 0;
    return number > 0 ? k->rules[number - 1].keep : (struct history_keep){0};
}

struct history_keep
history_keeps_get(const struct history_keeps *k, struct cb_span name, uint64_t now_us)
{
    struct history_keep keep = stored_keep(k, name);
    keep.on_since_us = cb_max(keep.on_since_us, keep.keep_us == 0 ? now_us : 0);
    keep.removed_us = cb_max(keep.removed_us, cb_excess(now_us, keep.keep_us));
    keep.complete_us = cb_max(keep.complete_us, keep.removed_us);
    return keep;
}

bool history_keeps_note_expiry(struct history_keeps *k, struct cb_span tube, uint64_t now_us)
{
    const struct history_keep keep = history_keeps_get(k, tube, now_us);
    if (keep.keep_us > 0) {
        k->rules[find(k, tube) - 1].keep.complete_us = keep.complete_us;
    }
    return keep.keep_us > 0;
}

uint64_t
history_keeps_complete_us(const struct history_keeps *k, struct cb_span ns, uint64_t now_us)
{
    uint8_t text[CB_TUBE_NAME_MAX];
    struct cb_span all = ns.len > 0 ? cb_namespace_join(ns, cb_span_str("*"), text) : CB_SPAN_NULL;
    size_t inherited = all.len > 0 ? find(k, all) : 0;
    uint64_t complete_us = 0;
    for (size_t i = 0; i < k->n; i++) {
        const struct history_keep *keep = &k->rules[i].keep;
        if (keep->keep_us > 0 && keep->complete_us > cb_excess(now_us, keep->keep_us) &&
            (i + 1 == inherited || cb_namespace_contains(ns, pattern_of(&k->rules[i])))) {
            complete_us = cb_max(complete_us, keep->complete_us);
        }
    }
    return complete_us;
}

bool history_keeps_any(const struct history_keeps *k)
{
    for (size_t i = 0; i < k->n; i++) {
        if (k->rules[i].keep.keep_us > 0) {
            return true;
        }
    }
    return false;
}

bool history_keeps_add(struct history_keeps *k, struct cb_span pattern, struct history_keep keep)
{
    if (!cb_policy_pattern_is_valid(pattern) ||
        (k->n > 0 && cb_policy_compare_patterns(pattern_of(&k->rules[k->n - 1]), pattern) >= 0)) {
        return false;
    }
    struct history_rule rule = {keep, find(k, pattern), pattern.len, ""};
    memcpy(rule.pattern, pattern.ptr, pattern.len);
    if ((k->n & (k->n - 1)) == 0) {
        k->rules = cb_realloc(k->rules, cb_max(2 * k->n, 1) * sizeof(rule));
    }
    k->rules[k->n++] = rule;
    return true;
}

void history_keeps_add_policies(struct history_keeps *k, const struct cb_policies *set)
{
    for (uint32_t i = 0; i < set->n; i++) {
        const struct cb_policy_value *keep = &set->all[i].values[CB_POLICY_KEEP];
        CB_ASSERT(!keep->is_set ||
                  history_keeps_add(k, set->all[i].pattern,
                                    (struct history_keep){keep->n * 1000000, 0, 0, 0}));
    }
}

void history_keeps_copy(struct history_keeps *k, const struct history_keeps *from)
{
    history_keeps_fini(k);
    for (size_t i = 0; i < from->n; i++) {
        CB_ASSERT(history_keeps_add(k, pattern_of(&from->rules[i]), from->rules[i].keep));
    }
    k->changed_us = from->changed_us;
}

/* Takes the next pattern of two sets in their common order. Returns an empty span at the end.
 * Every tube has the values of one of these patterns in both sets. */
static struct cb_span
next_pattern(const struct history_keeps *a, const struct history_keeps *b, size_t at[static 2])
{
    struct cb_span x = at[0] < a->n ? pattern_of(&a->rules[at[0]]) : CB_SPAN_NULL;
    struct cb_span y = at[1] < b->n ? pattern_of(&b->rules[at[1]]) : CB_SPAN_NULL;
    int order = x.len == 0 ? 1 : y.len == 0 ? -1 : cb_policy_compare_patterns(x, y);
    at[0] += order <= 0;
    at[1] += order >= 0;
    return order <= 0 ? x : y;
}

void history_keeps_join(struct history_keeps *k,
                        const struct history_keeps *next,
                        uint64_t until_us)
{
    struct history_keeps joined = {.changed_us = cb_max(k->changed_us, next->changed_us)};
    size_t at[2] = {0};
    for (struct cb_span pattern; (pattern = next_pattern(k, next, at)).len > 0;) {
        const struct history_keep was = history_keeps_get(k, pattern, until_us);
        struct history_keep keep = stored_keep(next, pattern);
        keep.on_since_us = cb_max(keep.on_since_us, was.on_since_us);
        keep.removed_us = cb_max(keep.removed_us, was.removed_us);
        keep.complete_us = cb_max(keep.complete_us, was.complete_us);
        /* A rule that adds nothing to its parent goes, or every pattern would stay for ever. Times
         * add nothing while the key is off, because turning it on sets them all. */
        const struct history_keep parent = stored_keep(&joined, pattern);
        if (keep.keep_us > 0 ? memcmp(&keep, &parent, sizeof(keep)) != 0 : parent.keep_us > 0) {
            CB_ASSERT(history_keeps_add(&joined, pattern, keep));
        }
    }
    history_keeps_fini(k);
    *k = joined;
}

bool history_keeps_change(struct history_keeps *k, const struct cb_policies *set, uint64_t at_us)
{
    struct history_keeps next = {.changed_us = at_us};
    size_t at[2] = {0};
    bool differs = false;
    history_keeps_add_policies(&next, set);
    for (struct cb_span pattern; !differs && (pattern = next_pattern(k, &next, at)).len > 0;) {
        differs = stored_keep(k, pattern).keep_us != stored_keep(&next, pattern).keep_us;
    }
    if (differs) {
        history_keeps_join(k, &next, at_us);
    }
    history_keeps_fini(&next);
    return differs;
}
