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
#include "node/roster/roster.h"

/* Lost entries may have given out ids that clients still hold, so this many are left unused. */
#define SURVIVOR_ID_GAP 10000000

struct survivor {
    struct datadir dir;
    uint64_t id;
    struct roster roster;
    uint64_t last_index, last_term;
    uint64_t wall_ns; /* when the last entry was made; 0: not known */
    /* Entries after last_index may be lost; survivor_open has printed a warning. If the members
     * were lost too, `roster` has only this node, with an empty address. */
    bool is_log_corrupt;
    struct jsm *machine;
};

/* To be closed also after a failure. */
CB_MUST_USE bool survivor_open(struct survivor *s, const char *dir, struct cb_buf *error);
CB_MUST_USE bool survivor_read(const struct survivor *s,
                               uint64_t now_ns,
                               struct archive_sink *sink,
                               struct cb_buf *error);
void survivor_close(struct survivor *s);

#endif
