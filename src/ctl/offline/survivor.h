/* All that a stopped node knows: its stored state, and every entry of its log behind that.
 *
 * Entries that it never saw committed count too: with the leader's copy they may have had a
 * majority, and a client may have been told so.
 * Owns:     the directory's lock, so the node can't start; a job machine.
 * Threads:  one.
 * Errors:   as archive.h; a directory that a node would refuse ends the process in its words. */
#ifndef CB_CTL_OFFLINE_SURVIVOR_H
#define CB_CTL_OFFLINE_SURVIVOR_H

#include "ctl/archive/archive.h"
#include "node/datadir/datadir.h"
#include "node/jsm/jsm.h"
#include "node/replica/replica_offline.h"
#include "node/roster/roster.h"

/* The error for a directory, given as %s, without a node's data. */
#define SURVIVOR_NO_DATA "%s holds no node's data; name the --data-dir of a surviving member"

struct survivor {
    struct datadir dir; /* only its path is set after salvage_open */
    uint64_t cluster, id;
    struct roster roster;
    uint64_t last_index, last_term;
    uint64_t wall_ns;    /* when the last entry was made; 0: not known */
    bool has_losses;     /* salvage could not keep everything that the node had */
    bool has_diverged;   /* from the other members, so its node refuses to start */
    struct jsm *machine; /* can be NULL after survivor_open_to_read */
};

/* Refuses a corrupt directory (see salvage.h). Needs survivor_close also after a failure. */
CB_MUST_USE bool survivor_open(struct survivor *s, const char *dir, struct cb_buf *error);
/* Opens it only for survivor_read, which may then be the first to find corrupt records. The two
 * read the database once, or twice if entries of the log must be replayed on a loaded state. */
CB_MUST_USE bool survivor_open_to_read(struct survivor *s, const char *dir, struct cb_buf *error);
/* Without an open store, a body that is not in memory has its length but a NULL pointer. */
CB_MUST_USE bool survivor_read(const struct survivor *s,
                               uint64_t now_ns,
                               struct archive_sink *sink,
                               struct cb_buf *error);
/* Accepts a zeroed survivor. */
void survivor_close(struct survivor *s);

/* Applies a log entry to the survivor. Returns false if this release cannot read the entry. */
bool survivor_replay(void *survivor, uint64_t index, struct cb_span bytes);
/* Converts the log's members. Returns false if they are invalid. */
bool survivor_roster_of_log(const struct replica_remains *log, struct roster *out);

#endif
