/* An ordered set of job ids: a tree of bitmaps whose words are kept in a hash map. Nearby ids share
 * their words, and a job needs no field for the set.
 *
 * Owns:     nothing; the caller initializes and frees the map.
 * Threads:  one. */
#ifndef CB_NODE_JSM_INDEX_IDSET_H
#define CB_NODE_JSM_INDEX_IDSET_H

#include "common/base/cb_map.h"

/* Adds the id if it is absent, and removes it otherwise. */
void jsm_idset_toggle(struct cb_map *set, uint64_t id);
/* Returns the first id from `from` on, in that direction, or 0 if there is none. */
uint64_t jsm_idset_seek(const struct cb_map *set, uint64_t from, bool backward);

#endif
