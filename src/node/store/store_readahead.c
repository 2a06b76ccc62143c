#include "node/store/store_readahead.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

#define BLOCK_BYTES (4 * CB_KIB)
#define REGION_BLOCKS 32
#define REGION_BYTES (REGION_BLOCKS * BLOCK_BYTES) /* a multiple of every kernel's page size */
/* A region is read after this many visits, which limits the bytes that are read in vain. */
#define DENSE_VISITS 8
/* Limits the regions that are read ahead of a sequence. */
#define AHEAD_MAX 4
/* A slot holds the last block of its region, and below it the visits since the region was new. */
#define VISIT_BITS 8

static uint64_t load_slot(struct store_readahead *r, uint64_t region)
{
    uint64_t slot =
        atomic_load_explicit(&r->regions[region % STORE_READAHEAD_REGIONS], memory_order_relaxed);
    return (slot >> VISIT_BITS) / REGION_BLOCKS == region ? slot : 0;
}

/* The advice is harmless outside the map, where LMDB keeps the pages that it has changed. */
static void read_region(uint64_t region)
{
    (void)madvise((void *)(uintptr_t)(region * REGION_BYTES), REGION_BYTES, MADV_WILLNEED);
}

/* Continues a sequence of dense regions by half of its length. `step` wraps around to go back. */
static void continue_sequence(struct store_readahead *r, uint64_t region, uint64_t step)
{
    for (uint64_t n = 1;
         n <= 2 * AHEAD_MAX && (uint8_t)load_slot(r, region - n * step) >= DENSE_VISITS; n++) {
        if (n % 2 == 0) {
            read_region(region + n / 2 * step);
        }
    }
}

static void visit(struct store_readahead *r, uint64_t block, bool is_walk)
{
    uint64_t region = block / REGION_BLOCKS;
    uint64_t slot = load_slot(r, region);
    if (slot >> VISIT_BITS == block) {
        return;
    }
    uint8_t visits = (uint8_t)(slot + 1);
    atomic_store_explicit(&r->regions[region % STORE_READAHEAD_REGIONS],
                          block << VISIT_BITS | visits, memory_order_relaxed);
    /* This repeats, because the kernel may have evicted the region since. */
    if (visits % REGION_BLOCKS == (is_walk ? 1 : DENSE_VISITS)) {
        read_region(region);
        continue_sequence(r, region, 1);
        continue_sequence(r, region, -UINT64_C(1));
    }
}

void store_readahead_note(struct store_readahead *r, struct cb_span value, bool is_walk)
{
    uint64_t len = cb_min(value.len, CB_STORE_VALUE_MAX); /* it is not verified yet */
    for (uint64_t at = 0; at < len && !r->is_by_kernel; at += BLOCK_BYTES) {
        visit(r, ((uintptr_t)value.ptr + at) / BLOCK_BYTES, is_walk);
    }
}

/* LMDB does not tell the address of its map. */
void store_readahead_by_kernel(struct store_readahead *r, const void *inside, bool is_on)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    if (maps == NULL) {
        return;
    }
    char *line = NULL;
    for (size_t cap = 0; getline(&line, &cap, maps) > 0;) {
        char *dash;
        uintptr_t start = strtoull(line, &dash, 16);
        uintptr_t end = strtoull(dash + 1, NULL, 16);
        if (start <= (uintptr_t)inside && (uintptr_t)inside < end &&
            madvise((void *)start, end - start, is_on ? MADV_NORMAL : MADV_RANDOM) == 0) {
            r->is_by_kernel = is_on;
        }
    }
    free(line);
    (void)fclose(maps);
}
