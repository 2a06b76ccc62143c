/* Tube policies: their encoding, and which value applies to a tube (docs/reference/policies.md).
 *
 * Owns:     a set owns a copy of its encoding, from which its patterns and texts borrow.
 * Does not: parse or print what users type; the tool does.
 * Threads:  one per set.
 * Errors:   decoding refuses every set that the state machine must not hold. */
#ifndef CB_COMMON_BASE_CB_POLICY_H
#define CB_COMMON_BASE_CB_POLICY_H

#include "common/base/cb_buf.h"

enum cb_policy_key {
#define CB_POLICY_KEY(symbol, ...) CB_POLICY_##symbol,
#include "common/base/cb_policy.def"
    CB_POLICY_KEY_END
};

enum cb_policy_action {
#define CB_POLICY_ACTION(symbol, ...) CB_ACTION_##symbol,
#include "common/base/cb_policy_action.def"
    CB_ACTION_END
};

/* What a value's members mean. Times are seconds. */
enum cb_policy_syntax {
    CB_SYNTAX_COUNT,
    CB_SYNTAX_YES_NO,     /* n is 1 for "no"; see also enum cb_count_releases */
    CB_SYNTAX_TUBE,       /* n is 1, and `text` the name */
    CB_SYNTAX_TIME_RANGE, /* from n to `second` */
    CB_SYNTAX_UNIQUE,     /* n is 1, and `text` the JSON path, or empty for the whole body */
    CB_SYNTAX_TIME,
    CB_SYNTAX_SIZE,
    CB_SYNTAX_RATE,        /* n in a period of `second` */
    CB_SYNTAX_KEEP_UPDATE, /* n is 1 for "update" */
    CB_SYNTAX_PATH,        /* n is 1, and `text` the JSON path */
    CB_SYNTAX_NO_YES,      /* n is 1 for "yes" */
};

/* The `n` of count-releases: which releases are failed attempts. */
enum cb_count_releases {
    CB_COUNT_RELEASES_YES,
    CB_COUNT_RELEASES_NO,
    CB_COUNT_RELEASES_ERRORS, /* all but those that have a delay and follow no error text */
};

/* Why a tube hands out no job although it is not paused. */
enum cb_throttle {
    CB_THROTTLE_NONE,
    CB_THROTTLE_CONCURRENCY,
    CB_THROTTLE_RATE,
    CB_THROTTLE_EXPIRING, /* its next job has expired and is about to be removed */
    CB_THROTTLE_END
};

#define CB_POLICY_SECONDS_MAX (UINT64_C(10) * 366 * 24 * 3600)

struct cb_policy_spec {
    const char *name;
    enum cb_policy_syntax syntax;
    uint32_t level;
};

extern const struct cb_policy_spec cb_policy_specs[CB_POLICY_KEY_END];
extern const char *const cb_policy_action_names[CB_ACTION_END];
extern const char *const cb_throttle_names[CB_THROTTLE_END];

/* A value with n == 0 turns its key off, and overrides a less specific pattern. */
struct cb_policy_value {
    uint64_t n, second;
    struct cb_span text;
    uint32_t owner; /* in a decoded set: the index of the policy that has it */
    bool is_set;
};

struct cb_policy {
    struct cb_span pattern; /* a tube name, or a prefix and '*' */
    struct cb_policy_value values[CB_POLICY_KEY_END];
    /* In a decoded set only. */
    const struct cb_policy *parent; /* the next less specific pattern that covers this one */
    const struct cb_policy_value *effective[CB_POLICY_KEY_END]; /* NULL: the key is off */
};

/* A zeroed set is empty. */
struct cb_policies {
    struct cb_buf bytes;
    struct cb_policy *all; /* in the order of cb_policy_compare */
    uint32_t n;
    uint32_t longest_chain; /* of dead-letter tubes */
    struct cb_span culprit; /* after an error: a tube on the path, or the pattern in conflict */
};

enum cb_policies_error {
    CB_POLICIES_OK,
    CB_POLICIES_MALFORMED,
    CB_POLICIES_TOO_MANY,
    CB_POLICIES_CYCLE,
    CB_POLICIES_CHAIN,             /* longer than CB_DEAD_LETTER_CHAIN_MAX */
    CB_POLICIES_LAST_WITH_ORDERED, /* both `group-last` and that key apply under one pattern */
    CB_POLICIES_LAST_WITH_UNIQUE,
};

bool cb_policy_pattern_is_valid(struct cb_span pattern);
bool cb_policy_value_is_valid(enum cb_policy_key key, const struct cb_policy_value *v);
/* Returns true for count-releases=errors, the one value that its key's syntax lacks. */
bool cb_policy_value_is_errors(enum cb_policy_key key, const struct cb_policy_value *v);
/* Returns the feature level that a valid value needs. */
uint32_t cb_policy_value_level(enum cb_policy_key key, const struct cb_policy_value *v);
/* Returns true if the pattern matches `name`, which is a tube or another pattern. */
bool cb_policy_covers(struct cb_span pattern, struct cb_span name);
/* Orders two struct cb_policy, as qsort wants it. A pattern precedes those that it covers. */
int cb_policy_compare(const void *a, const void *b);
int cb_policy_compare_patterns(struct cb_span a, struct cb_span b);

/* Appends a policy, or nothing if it has no key. A set is its policies in order. */
void cb_policy_encode(struct cb_buf *out, const struct cb_policy *p);
/* `set` needs cb_policies_fini after any result. */
enum cb_policies_error cb_policies_decode(struct cb_policies *set, struct cb_span bytes);
void cb_policies_fini(struct cb_policies *set);
/* Returns the feature level that a decoded set needs; 0 if it is empty. */
uint32_t cb_policies_level(const struct cb_policies *set);
/* Returns true if any policy of a decoded set turns the key on. */
bool cb_policies_have(const struct cb_policies *set, enum cb_policy_key key);

/* Returns true if `p`, which may be NULL, would delete expired jobs, but the pattern that sets its
 * `expire` also matches `origin`: the tube that dead-lettered a job, or an empty span. A job that
 * its framework has marked as failed has no known origin, so any prefix may match that. */
bool cb_policies_spare(const struct cb_policies *set,
                       const struct cb_policy *p,
                       struct cb_span origin,
                       bool is_marked_failed);

/* Returns the most specific policy that matches the tube, or NULL. */
const struct cb_policy *cb_policies_match(const struct cb_policies *set, struct cb_span tube);
/* Returns the policy with exactly that pattern, or NULL. */
const struct cb_policy *cb_policies_find(const struct cb_policies *set, struct cb_span pattern);

/* Returns the value that applies under `p`, which may be NULL. Returns NULL if the key is off. */
static inline const struct cb_policy_value *cb_policy_get(const struct cb_policy *p,
                                                          enum cb_policy_key key)
{
    return p != NULL ? p->effective[key] : NULL;
}

static inline enum cb_count_releases cb_policy_count_releases(const struct cb_policy *p)
{
    const struct cb_policy_value *v = cb_policy_get(p, CB_POLICY_COUNT_RELEASES);
    return v != nullptr ? (enum cb_count_releases)v->n : CB_COUNT_RELEASES_YES;
}

/* `ordered` has no effect without `group`. */
static inline bool cb_policy_is_ordered(const struct cb_policy *p)
{
    return cb_policy_get(p, CB_POLICY_ORDERED) != NULL && cb_policy_get(p, CB_POLICY_GROUP) != NULL;
}

/* Returns true if a duplicate put replaces the body of the waiting job. */
static inline bool cb_policy_updates(const struct cb_policy *p)
{
    return cb_policy_get(p, CB_POLICY_ON_DUPLICATE) != NULL &&
           cb_policy_get(p, CB_POLICY_UNIQUE) != NULL;
}

#endif
