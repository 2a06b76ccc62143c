/* Writes the data directory of a new cluster: one member, a new identity, and jobs from the start.
 * It grows like any other, and whoever joins fetches the state.
 *
 * The work is done in a folder beside the node's own, and moved into place when it is whole.
 * Owns:     that folder, a store in it, and a state machine with the tubes and one batch of jobs.
 * Threads:  one.
 * Errors:   as archive.h; a disk that fails ends the process, as it ends a node. */
#ifndef CB_CTL_OFFLINE_SEED_H
#define CB_CTL_OFFLINE_SEED_H

#include "ctl/archive/archive.h"
#include "ctl/offline/place.h"
#include "node/roster/roster.h"

/* The record of a load, as in ctl_load.h. */
struct seed_source {
    uint64_t id; /* 0: none */
    struct cb_span note;
    uint64_t position;
    bool has_rest; /* as in jsm_seed_source */
};

/* Its strings outlive the sink. */
struct seed_config {
    const char *dir;
    const char *member; /* NAME=HOST:PORT */
    /* To replace the data in `dir`: the caller's lock on it, and a new folder for the old data.
     * NULL: `dir` must hold no data. */
    const struct place *place;
    const char *attic;
    uint64_t id_gap;                   /* ids to skip after the source's next id */
    struct cb_span policies;           /* a valid set; the source's come too late for unique keys */
    struct cb_span schedules;          /* a valid list */
    const struct seed_source *sources; /* up to one with the id 0; may be NULL */
};

/* NULL: see `error`. */
struct archive_sink *seed_sink(const struct seed_config *config, struct cb_buf *error);

#endif
