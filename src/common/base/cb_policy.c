#include "common/base/cb_policy.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_json_path.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_tube_name.h"

const struct cb_policy_spec cb_policy_specs[CB_POLICY_KEY_END] = {
#define CB_POLICY_KEY(symbol, name, syntax, level, placeholder, help)                              \
    {name, CB_SYNTAX_##syntax, level},
#include "common/base/cb_policy.def"
};

const char *const cb_policy_action_names[CB_ACTION_END] = {
#define CB_POLICY_ACTION(symbol, name, level) name,
#include "common/base/cb_policy_action.def"
};

const char *const cb_throttle_names[CB_THROTTLE_END] = {"", "concurrency", "rate", "expire"};

/* ---- patterns ---- */

static bool is_prefix(struct cb_span pattern)
{
    return pattern.len > 0 && pattern.ptr[pattern.len - 1] == '*';
}

static struct cb_span stem_of(struct cb_span pattern)
{
    return cb_span(pattern.ptr, pattern.len - is_prefix(pattern));
}

bool cb_policy_pattern_is_valid(struct cb_span pattern)
{
    return cb_tube_name_is_valid(stem_of(pattern)) || cb_span_eq(pattern, cb_span_str("*"));
}

int cb_policy_compare_patterns(struct cb_span a, struct cb_span b)
{
    struct cb_span x = stem_of(a);
    struct cb_span y = stem_of(b);
    size_t common = cb_min(x.len, y.len);
    int order = common > 0 ? memcmp(x.ptr, y.ptr, common) : 0;
    if (order != 0) {
        return order;
    }
    return x.len != y.len ? (x.len < y.len ? -1 : 1) : (int)is_prefix(b) - (int)is_prefix(a);
}

int cb_policy_compare(const void *a, const void *b)
{
    return cb_policy_compare_patterns(((const struct cb_policy *)a)->pattern,
                                      ((const struct cb_policy *)b)->pattern);
}

bool cb_policy_covers(struct cb_span pattern, struct cb_span name)
{
    struct cb_span stem = stem_of(pattern);
    if (!is_prefix(pattern)) {
        return cb_span_eq(pattern, name);
    }
    return stem.len <= stem_of(name).len && cb_span_eq(stem, cb_span(name.ptr, stem.len));
}

/* Every pattern that covers `name` is the policy just before it in the order, or an ancestor. */
static const struct cb_policy *climb(const struct cb_policy *before, struct cb_span name)
{
    while (before != NULL && !cb_policy_covers(before->pattern, name)) {
        before = before->parent;
    }
    return before;
}

const struct cb_policy *cb_policies_match(const struct cb_policies *set, struct cb_span tube)
{
    uint32_t low = 0;
    uint32_t high = set->n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (cb_policy_compare_patterns(set->all[middle].pattern, tube) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 ? climb(&set->all[low - 1], tube) : NULL;
}

const struct cb_policy *cb_policies_find(const struct cb_policies *set, struct cb_span pattern)
{
    const struct cb_policy *p = cb_policies_match(set, pattern);
    return p != NULL && cb_span_eq(p->pattern, pattern) ? p : NULL;
}

/* ---- encoding ---- */

bool cb_policy_value_is_errors(enum cb_policy_key key, const struct cb_policy_value *v)
{
    return key == CB_POLICY_COUNT_RELEASES && v->n == CB_COUNT_RELEASES_ERRORS;
}

bool cb_policy_value_is_valid(enum cb_policy_key key, const struct cb_policy_value *v)
{
    bool has_no_text = v->text.len == 0;
    if (v->n == 0 || cb_policy_value_is_errors(key, v)) {
        return v->second == 0 && has_no_text;
    }
    switch (cb_policy_specs[key].syntax) {
    case CB_SYNTAX_COUNT:
        return v->n <= UINT32_MAX && v->second == 0 && has_no_text;
    case CB_SYNTAX_YES_NO:
    case CB_SYNTAX_NO_YES:
    case CB_SYNTAX_KEEP_UPDATE:
        return v->n == 1 && v->second == 0 && has_no_text;
    case CB_SYNTAX_TUBE:
        return v->n == 1 && v->second == 0 && cb_tube_name_is_valid(v->text);
    case CB_SYNTAX_TIME_RANGE:
        return v->n <= v->second && v->second <= CB_POLICY_SECONDS_MAX && has_no_text;
    case CB_SYNTAX_UNIQUE:
        return v->n == 1 && v->second == 0 && (has_no_text || cb_json_path_is_valid(v->text));
    case CB_SYNTAX_PATH:
        return v->n == 1 && v->second == 0 && cb_json_path_is_valid(v->text);
    case CB_SYNTAX_TIME:
        return v->n <= CB_POLICY_SECONDS_MAX && v->second == 0 && has_no_text;
    case CB_SYNTAX_SIZE:
        return v->n <= INT64_MAX && v->second == 0 && has_no_text;
    case CB_SYNTAX_RATE:
        return v->n <= UINT32_MAX && has_no_text && v->second > 0 &&
               v->second <= CB_POLICY_SECONDS_MAX;
    }
    return false;
}

uint32_t cb_policy_value_level(enum cb_policy_key key, const struct cb_policy_value *v)
{
    enum { LEVEL_OF_ANY_PERIOD = 6, LEVEL_OF_COUNTED_ERRORS = 11 };
    if (cb_policy_value_is_errors(key, v)) {
        return LEVEL_OF_COUNTED_ERRORS;
    }
    bool has_new_period = key == CB_POLICY_RATE && v->n != 0 && v->second != 1 && v->second != 60 &&
                          v->second != 3600;
    return has_new_period ? LEVEL_OF_ANY_PERIOD : cb_policy_specs[key].level;
}

void cb_policy_encode(struct cb_buf *out, const struct cb_policy *p)
{
    uint32_t keys = 0;
    for (unsigned key = 0; key < CB_POLICY_KEY_END; key++) {
        keys |= (uint32_t)p->values[key].is_set << key;
    }
    if (keys == 0) {
        return;
    }
    cb_put_bytes(out, p->pattern);
    cb_put_varint(out, keys);
    for (unsigned key = 0; key < CB_POLICY_KEY_END; key++) {
        const struct cb_policy_value *v = &p->values[key];
        if (v->is_set) {
            cb_put_varint(out, v->n);
            cb_put_varint(out, v->second);
            cb_put_bytes(out, v->text);
        }
    }
}

static void decode_policy(struct cb_reader *r, uint32_t index, struct cb_policy *p)
{
    *p = (struct cb_policy){.pattern = cb_get_bytes(r, CB_TUBE_NAME_MAX + 1)};
    uint64_t keys = cb_get_varint_max(r, (UINT64_C(1) << CB_POLICY_KEY_END) - 1);
    r->failed |= keys == 0 || !cb_policy_pattern_is_valid(p->pattern);
    for (unsigned key = 0; key < CB_POLICY_KEY_END; key++) {
        struct cb_policy_value *v = &p->values[key];
        if ((keys >> key & 1) != 0) {
            v->is_set = true;
            v->owner = index;
            v->n = cb_get_varint(r);
            v->second = cb_get_varint(r);
            v->text = cb_get_bytes(r, CB_TUBE_NAME_MAX);
            r->failed |= !cb_policy_value_is_valid((enum cb_policy_key)key, v);
        }
    }
}

static enum cb_policies_error decode_all(struct cb_policies *set)
{
    struct cb_reader r;
    cb_reader_init(&r, cb_buf_span(&set->bytes));
    for (uint32_t cap = 0; r.p != r.end; set->n++) {
        if (set->n == CB_POLICIES_MAX) {
            return CB_POLICIES_TOO_MANY;
        }
        if (set->n == cap) {
            cap = cap == 0 ? 4 : 2 * cap;
            set->all = cb_realloc(set->all, cap * sizeof(*set->all));
        }
        struct cb_policy *p = &set->all[set->n];
        decode_policy(&r, set->n, p);
        if (r.failed || (set->n > 0 && cb_policy_compare(p - 1, p) >= 0)) {
            return CB_POLICIES_MALFORMED;
        }
    }
    return CB_POLICIES_OK;
}

static void inherit(struct cb_policy *p, const struct cb_policy *before)
{
    p->parent = climb(before, p->pattern);
    for (unsigned key = 0; key < CB_POLICY_KEY_END; key++) {
        const struct cb_policy_value *own = &p->values[key];
        if (own->is_set) {
            p->effective[key] = own->n != 0 ? own : NULL;
        } else {
            p->effective[key] = cb_policy_get(p->parent, (enum cb_policy_key)key);
        }
    }
}

static enum cb_policies_error follow_dead_letters(struct cb_policies *set, struct cb_span tube)
{
    struct cb_span path[CB_DEAD_LETTER_CHAIN_MAX];
    for (unsigned n = 0; n < CB_DEAD_LETTER_CHAIN_MAX; n++) {
        const struct cb_policy_value *next =
            cb_policy_get(cb_policies_match(set, tube), CB_POLICY_DEAD_LETTER);
        if (next == NULL) {
            set->longest_chain = (uint32_t)cb_max(set->longest_chain, n + 1);
            return CB_POLICIES_OK;
        }
        path[n] = tube;
        set->culprit = tube = next->text;
        for (unsigned i = 0; i <= n; i++) {
            if (cb_span_eq(path[i], tube)) {
                return CB_POLICIES_CYCLE;
            }
        }
    }
    return CB_POLICIES_CHAIN;
}

/* A missing `group` is no error. A namespace sees only its own part of the set, which must stay
 * valid although it inherits that key. */
static enum cb_policies_error check_group_last(const struct cb_policy *p)
{
    if (cb_policy_get(p, CB_POLICY_GROUP_LAST) == NULL) {
        return CB_POLICIES_OK;
    }
    if (cb_policy_get(p, CB_POLICY_ORDERED) != NULL) {
        return CB_POLICIES_LAST_WITH_ORDERED;
    }
    return cb_policy_get(p, CB_POLICY_UNIQUE) != NULL ? CB_POLICIES_LAST_WITH_UNIQUE
                                                      : CB_POLICIES_OK;
}

enum cb_policies_error cb_policies_decode(struct cb_policies *set, struct cb_span bytes)
{
    *set = (struct cb_policies){0};
    cb_buf_append(&set->bytes, bytes.ptr, bytes.len);
    enum cb_policies_error error = decode_all(set);
    for (uint32_t i = 0; error == CB_POLICIES_OK && i < set->n; i++) {
        inherit(&set->all[i], i > 0 ? &set->all[i - 1] : NULL);
        error = check_group_last(&set->all[i]);
        set->culprit = error != CB_POLICIES_OK ? set->all[i].pattern : CB_SPAN_NULL;
    }
    /* Every cycle passes through a dead-letter tube. */
    for (uint32_t i = 0; error == CB_POLICIES_OK && i < set->n; i++) {
        const struct cb_policy_value *v = &set->all[i].values[CB_POLICY_DEAD_LETTER];
        error = v->n != 0 ? follow_dead_letters(set, v->text) : CB_POLICIES_OK;
    }
    return error;
}

void cb_policies_fini(struct cb_policies *set)
{
    cb_buf_fini(&set->bytes);
    cb_free(set->all);
    *set = (struct cb_policies){0};
}

bool cb_policies_have(const struct cb_policies *set, enum cb_policy_key key)
{
    for (uint32_t i = 0; i < set->n; i++) {
        if (cb_policy_get(&set->all[i], key) != NULL) {
            return true;
        }
    }
    return false;
}

uint32_t cb_policies_level(const struct cb_policies *set)
{
    uint64_t level = 0;
    for (uint32_t i = 0; i < set->n; i++) {
        for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
            const struct cb_policy_value *v = &set->all[i].values[key];
            level = cb_max(level, v->is_set ? cb_policy_value_level(key, v) : 0);
        }
    }
    return (uint32_t)level;
}

bool cb_policies_spare(const struct cb_policies *set,
                       const struct cb_policy *p,
                       struct cb_span origin,
                       bool is_marked_failed)
{
    const struct cb_policy_value *expire = cb_policy_get(p, CB_POLICY_EXPIRE);
    if (expire == NULL || cb_policy_get(p, CB_POLICY_DEAD_LETTER) != NULL) {
        return false;
    }
    struct cb_span pattern = set->all[expire->owner].pattern;
    return origin.len > 0 ? cb_policy_covers(pattern, origin)
                          : is_marked_failed && is_prefix(pattern);
}
