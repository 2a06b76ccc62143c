/* A map from a 64-bit number to a pointer: open addressing, linear probing, 16 bytes a slot.
 *
 * It grows and shrinks a few slots at a time, so that no put or remove takes long.
 * It cannot be iterated, on purpose: an order by hash must never reach the state machine. Who needs
 * an order keeps a list beside it.
 * Owns:     its slots; not the values.
 * Threads:  one. */
#ifndef CB_COMMON_BASE_CB_MAP_H
#define CB_COMMON_BASE_CB_MAP_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_account.h"

struct cb_map_slot {
    uint64_t key;
    void *value; /* NULL: the slot is free */
};

struct cb_map {
    struct cb_map_slot *slots;
    size_t len;
    size_t cap; /* 0 or a power of two */
    /* The table before it grew or shrank, while entries are still moved out of it. */
    struct cb_map_slot *old; /* NULL: none */
    size_t old_cap;
    size_t old_at; /* all slots below are moved */
    struct cb_account *account;
};

void cb_map_init(struct cb_map *m);
/* The same, and charges its tables to `account`. */
void cb_map_init_charged(struct cb_map *m, struct cb_account *account);
void cb_map_fini(struct cb_map *m);
/* NULL when there is none. */
void *cb_map_get(const struct cb_map *m, uint64_t key);
/* Starts to load the memory that a later call for `key` will read. */
void cb_map_prefetch(const struct cb_map *m, uint64_t key);
/* `key` must not be in the map; `value` must not be NULL. */
void cb_map_put(struct cb_map *m, uint64_t key, void *value);
/* Returns what was there, NULL when nothing was. */
void *cb_map_remove(struct cb_map *m, uint64_t key);
/* Moves what is left in the old table, so that `slots` has all; as long as the map is large. */
void cb_map_finish_resize(struct cb_map *m);

/* For keys that can collide, such as hashes. The values of one key form a chain, the newest first,
 * which cb_map_get returns. `next` is the field of `value` that links it; all have the same one. */
void cb_map_chain(struct cb_map *m, uint64_t key, void *value, void **next);
/* `value` must be in the chain of `key`. */
void cb_map_unchain(struct cb_map *m, uint64_t key, const void *value, void *const *next);

#endif
