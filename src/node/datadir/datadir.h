/* A node's data directory as a whole: whose it is, the store in it, and the room that is left.
 *
 * Owns:     the store.
 * Threads:  the loop's.
 * Errors:   a directory that cannot be used ends the process with a sentence. */
#ifndef CB_NODE_DATADIR_DATADIR_H
#define CB_NODE_DATADIR_DATADIR_H

#include <limits.h>

#include "node/store/store_lmdb.h"

/* A disk that does not answer is broken, not full. */
#define DATADIR_UNKNOWN UINT64_MAX

/* This folder exists while the tool replaces the directory's data (ctl/offline/place.h). */
#define DATADIR_UNFINISHED "unfinished"

struct datadir {
    const char *path;
    struct store *store;
    struct store_identity owner;
    uint64_t cluster; /* of the owner, as a number; 0: it has none yet */
};

/* Returns whether DATADIR_UNFINISHED exists. datadir_open refuses such a directory. */
bool datadir_is_unfinished(const char *path);
/* Opens the store below `path`, whoever owns it; a new one is `name`'s. `notify` is called on
 * another thread when something has become durable. */
void datadir_open(
    struct datadir *d, const char *path, const char *name, void (*notify)(void *data), void *data);
/* Waits for what is being committed. */
void datadir_close(struct datadir *d);
/* Durable on return. */
void datadir_set_owner(struct datadir *d, const char *name, uint64_t cluster);

/* "PATH/NAME"; ends the process when that is too long. */
void datadir_path(const char *path, const char *name, char out[static PATH_MAX]);

/* Returns the free bytes of the file system; the lower value if log and database are on two. */
uint64_t datadir_free(const struct datadir *d);
/* Returns the bytes that still fit into the database's map. */
uint64_t datadir_map_free(const struct datadir *d);
/* The store waits for room, and it is address space that it lacks. */
bool datadir_is_map_full(const struct datadir *d);

#endif
