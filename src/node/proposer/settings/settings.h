/* The values that a leader decides for all members, and the puts and clients that they refuse.
 *
 * The node sets the *wanted* value of a setting. While that differs from the *logged* value, which
 * holds at the end of the log, the next entry gets an item for it.
 *
 * Owns:     both values of each setting, and the list of refused namespaces.
 * Threads:  the proposer's. */
#ifndef CB_NODE_PROPOSER_SETTINGS_SETTINGS_H
#define CB_NODE_PROPOSER_SETTINGS_SETTINGS_H

#include "node/proposer/pipeline/pipeline.h"

struct settings;

/* In the order of their items in an entry. */
enum setting { SETTING_LIMITS, SETTING_SPACE, SETTING_LEVEL, SETTING_QUOTAS, SETTING_COUNT };

union setting_value {
    struct jsm_capacity limits;
    bool is_short; /* of space */
    uint32_t level;
    struct jsm_lowered_limits quotas;
};

/* The new clients that the proxies must refuse (ADR 27). */
struct refused_clients {
    bool all;
    uint32_t n_namespaces, len;
    uint8_t namespaces[WIRE_REFUSED_NAMESPACES_MAX]; /* as in ToProxy */
};

struct settings *settings_create(struct prop_context *ctx, const struct pipeline *pipeline);
void settings_destroy(struct settings *s);
/* Reads the logged values from the state machine. Requires that the whole log is applied. */
void settings_load(struct settings *s);
void settings_want(struct settings *s, enum setting which, union setting_value value);
bool settings_need_entry(const struct settings *s);
void settings_add_changes(struct settings *s, struct draft *d);
/* Returns the higher of the wanted and the logged feature level. */
uint32_t settings_level(const struct settings *s);

/* ---- puts ---- */

/* Returns true if the state machine will refuse all puts at the end of the log. */
bool settings_refuse_puts(const struct settings *s);
/* Adds the request without its body and returns true if it is a put that will be refused. */
bool settings_add_if_refused(struct settings *s, struct draft *d, const struct jsm_item *request);
/* Records that this entry may bring the state within the job limits. */
void settings_may_free(struct settings *s, const struct draft *d);

/* ---- clients, whose state workers cannot free ---- */

/* Sets the wanted quotas, and decides which clients are refused. Returns true if any is. */
bool settings_limit_clients(struct settings *s, const struct budget_kept *kept);
const struct refused_clients *settings_refused_clients(const struct settings *s);
/* Returns the memory that clients can surely still get, or UINT64_MAX if it is unknown. */
uint64_t settings_client_bytes(const struct settings *s);

#endif
