/* Allocations that are charged to an account, so that their owner knows its memory at any time.
 *
 * The caller passes each block's size, because the allocator's own figure differs between runs and
 * a simulation must repeat exactly. A NULL account charges nothing.
 *
 * Owns:     nothing; the caller owns the blocks.
 * Threads:  one for each account.
 * Errors:   none (cb_mem.h). */
#ifndef CB_COMMON_BASE_CB_ACCOUNT_H
#define CB_COMMON_BASE_CB_ACCOUNT_H

#include <stddef.h>
#include <stdint.h>

struct cb_account {
    uint64_t bytes;
};

/* Returns the memory that glibc uses for a block of that size, or 0 for a size of 0. */
uint64_t cb_account_cost(size_t size);

/* Records that a block, which the caller allocates itself, changes its size. 0 means no block. */
void cb_account_charge(struct cb_account *a, size_t old_size, size_t size);

void *cb_account_malloc(struct cb_account *a, size_t size) __attribute__((malloc, returns_nonnull));
void *cb_account_calloc(struct cb_account *a, size_t size) __attribute__((malloc, returns_nonnull));
/* Frees the block and returns NULL if `size` is 0. */
void *cb_account_realloc(struct cb_account *a, void *p, size_t old_size, size_t size);
/* Does nothing if `p` is NULL. */
void cb_account_free(struct cb_account *a, void *p, size_t size);

#endif
