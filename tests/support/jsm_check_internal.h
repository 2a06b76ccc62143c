/* What the checks of the core and of the features share.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_SUPPORT_JSM_CHECK_INTERNAL_H
#define CB_TESTS_SUPPORT_JSM_CHECK_INTERNAL_H

#include "node/jsm/queue/queue.h"
#include "support/jsm_check.h"

struct check {
    const struct jsm *m;
    enum jsm_check_scope scope;
    const char *failure;
    struct jsm_accounts memory; /* of the objects that were visited */
    uint64_t n_timers, n_dirty, n_unindexed_origins;
    struct cb_buf value;
};

#define CHECK_TEXT(x) #x
#define CHECK_LINE(x) CHECK_TEXT(x)
#define CHECK(c, truth) check_that(c, truth, __FILE__ ":" CHECK_LINE(__LINE__) ": " #truth)

static inline void check_that(struct check *c, bool truth, const char *text)
{
    c->failure = c->failure == NULL && !truth ? text : c->failure;
}

static inline void check_block(struct cb_account *account, size_t size)
{
    account->bytes += cb_account_cost(size);
}

static inline bool check_heap_has(const struct cb_heap *h, const struct cb_heap_node *n)
{
    return n->pos < h->len && h->nodes[n->pos] == n;
}

/* These charge their memory to the account that they name themselves. */
void check_heap(struct check *c, const struct cb_heap *h);
void check_map(struct check *c, const struct cb_map *map);
/* Calls `visit` for each value of the map. */
void check_map_values(struct check *c,
                      const struct cb_map *map,
                      void (*visit)(struct check *c, const void *value));
void check_timer(struct check *c, const struct jsm_timer *t);
/* `is_required`: the object always has a record. */
void check_stored(struct check *c, const struct jsm_stored *s, bool is_required);
/* Returns the job after `j` in its tube's catalog, the first for NULL, and NULL after the last. */
const struct jsm_job *check_next_job(const struct jsm_tube *t, const struct jsm_job *j);

void check_features(struct check *c);

#endif
