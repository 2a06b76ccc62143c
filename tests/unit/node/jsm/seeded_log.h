/* Seeded logs that exercise every rule of a feature level, for test_jsm_released.c.
 *
 * Digests of these logs are recorded, so the log of a released feature level must never change.
 * The generator therefore shares no code with the reference model, reads only replicated state, and
 * draws no random number for a row of a table that is above the log's last feature level.
 * Owns:     the entry that it has generated last.
 * Threads:  one. */
#ifndef CB_TESTS_UNIT_NODE_JSM_SEEDED_LOG_H
#define CB_TESTS_UNIT_NODE_JSM_SEEDED_LOG_H

#include "common/base/cb_rng.h"
#include "node/jsm/jsm.h"

enum { SEEDED_PROXIES = 3, SEEDED_CONNS = 6, SEEDED_ITEMS = 64, SEEDED_JOBS = 64 };

struct seeded_conn {
    uint64_t number; /* 0: closed */
    bool is_waiting;
    uint64_t held[8]; /* the last jobs that it has reserved */
    uint32_t n_held;
};

struct seeded_proxy {
    uint64_t session, last_request, last_result, last_conn;
    struct seeded_conn conns[SEEDED_CONNS];
};

struct seeded_log {
    /* Chosen by the seed. */
    uint32_t last_level, steps, n_tubes, n_conns, items_max, jobs_max, seconds_max;
    uint32_t raise_at; /* the entry that raises the feature level to `last_level` */
    uint64_t tick_ns;
    uint64_t keys; /* a bit for each policy key that it prefers */
    uint32_t weights[CB_OP_END];
    struct jsm_limits bounds;

    struct cb_rng rng;
    const struct jsm *machine;
    uint32_t n_entries;
    struct seeded_proxy proxies[SEEDED_PROXIES];
    uint64_t jobs[SEEDED_JOBS]; /* some that exist, or have existed */
    struct jsm_item items[SEEDED_ITEMS];
    struct cb_buf texts[2 * SEEDED_ITEMS];
    uint32_t n_items, n_texts;
};

/* The log is at `level` from the start, or is raised to it before entry `raise_before`. */
void seeded_log_init(struct seeded_log *l, uint64_t seed, uint32_t level, uint32_t raise_before);
void seeded_log_fini(struct seeded_log *l);
/* Returns the next entry for `m`, which has applied the earlier ones, and sets its index. */
struct jsm_entry seeded_log_next(struct seeded_log *l, const struct jsm *m, uint64_t *index);

#endif
