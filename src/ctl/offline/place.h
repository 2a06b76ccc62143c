/* Puts a new cluster's data into a node's data directory, all or nothing.
 *
 * The data is written to DIR/partial. Replacing `state` and `raft` takes several renames, so
 * DIR/unfinished exists from before the first to after the last, and no node starts meanwhile. It
 * receives the old data, and one rename to its final name commits the change. place_open undoes an
 * uncommitted change, so an interrupted command can simply be run again.
 * Owns:     a lock on the directory that excludes other commands.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_OFFLINE_PLACE_H
#define CB_CTL_OFFLINE_PLACE_H

#include "ctl/archive/archive.h"

struct place {
    const char *dir;
    int lock_fd;
    char work[PATH_MAX];
    char marker[PATH_MAX];
    struct cb_buf *error;
};

/* Locks the existing directory `dir`. Needs place_close only after success. */
CB_MUST_USE bool place_open(struct place *p, const char *dir, struct cb_buf *error);
/* Returns whether `dir` has an uncommitted change. */
bool place_is_interrupted(const char *dir);
/* Sets whether the directory has a state or a log. Returns false if that is unknown. */
CB_MUST_USE bool place_has_data(const struct place *p, bool *has_data);
/* Returns false, with an error, if the directory has a state or a log. */
CB_MUST_USE bool place_check_empty(const struct place *p);
/* Creates the empty folder `work`. */
CB_MUST_USE bool place_begin(const struct place *p);
/* Moves `state` and `raft` from `work` into the directory, and the old ones to the new folder
 * `attic`. If `attic` is NULL, there must be no old ones. */
CB_MUST_USE bool place_commit(const struct place *p, const char *attic);
/* Moves `state` and `raft` to the new folder `attic`, and leaves the directory without them. */
CB_MUST_USE bool place_set_aside(const struct place *p, const char *attic);
/* Undoes what was not committed, and unlocks. */
void place_close(struct place *p);

#endif
