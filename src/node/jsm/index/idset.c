#include "node/jsm/index/idset.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

/* A word is stored in place of a pointer. A bit at height 0 is an id, and a bit above that stands
 * for a word that is not empty. */
enum { SHIFT = 5, BITS = 1 << SHIFT, HEIGHTS = 11 };
static_assert((CB_ID_MAX + 1) >> (SHIFT * HEIGHTS) == 0, "the tree has one root");

static uint64_t key_of(unsigned height, uint64_t index)
{
    return index * HEIGHTS + height + 1;
}

static uint32_t word_at(const struct cb_map *set, unsigned height, uint64_t index)
{
    return (uint32_t)(uintptr_t)cb_map_get(set, key_of(height, index));
}

void jsm_idset_toggle(struct cb_map *set, uint64_t id)
{
    for (unsigned height = 0; height < HEIGHTS; height++, id /= BITS) {
        uintptr_t before = (uintptr_t)cb_map_remove(set, key_of(height, id / BITS));
        uintptr_t after = before ^ (1u << id % BITS);
        if (after != 0) {
            cb_map_put(set, key_of(height, id / BITS), (void *)after);
        }
        if (before != 0 && after != 0) {
            return;
        }
    }
}

static unsigned first_bit(uint32_t word, bool backward)
{
    return (unsigned)(backward ? BITS - 1 - __builtin_clz(word) : __builtin_ctz(word));
}

uint64_t jsm_idset_seek(const struct cb_map *set, uint64_t from, bool backward)
{
    uint64_t at = cb_min(from, CB_ID_MAX + 1);
    for (unsigned height = 0; height < HEIGHTS; height++) {
        uint32_t own = 1u << at % BITS;
        uint32_t beyond = backward ? own - 1 : ~(own | (own - 1));
        at /= BITS;
        uint32_t word = word_at(set, height, at) & (height == 0 ? beyond | own : beyond);
        if (word != 0) {
            for (at = at * BITS + first_bit(word, backward); height > 0; height--) {
                at = at * BITS + first_bit(word_at(set, height - 1, at), backward);
            }
            return at;
        }
    }
    return 0;
}
