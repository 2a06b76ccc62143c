/* Counts what a stopped node's data directory holds.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   as survivor.h; a corrupt or locked directory makes the process exit. */
#ifndef CB_CTL_OFFLINE_CENSUS_H
#define CB_CTL_OFFLINE_CENSUS_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

struct census {
    uint64_t jobs;
    size_t members; /* 0 if the node has never been a member */
};

/* Returns whether the node has a Raft log, which it creates when it becomes a member. */
bool census_has_log(const char *dir);
/* Returns the id of the node's cluster, or 0 if it has none or no log. Does not open the database,
 * so the node may be running. */
uint64_t census_cluster(const char *dir);
/* Returns whether the node has recorded that its data differs from the other members'. */
bool census_has_diverged(const char *dir);
/* Writes the name of the node. Returns false if that is missing or corrupt. */
bool census_owner(const char *dir, char name[static CB_NODE_NAME_MAX + 1]);
CB_MUST_USE bool census_take(const char *dir, struct census *out, struct cb_buf *error);

#endif
