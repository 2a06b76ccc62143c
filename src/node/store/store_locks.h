/* Where LMDB keeps who reads and who writes a database: lock.mdb beside it, which every process
 * that opens the database maps and stores into.
 *
 * On a file system that copies on write, such as btrfs, or xfs once the file has shared blocks,
 * each of these stores may need a new block. When the disk is full the process dies by SIGBUS.
 * There the table lies in memory, at /dev/shm, and lock.mdb is a link to it as long as the
 * database is open; others, such as mdb_copy, follow it. Elsewhere its blocks are taken before it
 * is mapped.
 *
 * Owns:     the link, the table in memory, a descriptor of the directory.
 * Threads:  one at a time.
 * Errors:   store_result. */
#ifndef CB_NODE_STORE_STORE_LOCKS_H
#define CB_NODE_STORE_STORE_LOCKS_H

#include "node/store/store_result.h"

struct store_locks {
    int dir_fd;   /* of the database, whatever its name is by now; -1: there are no locks */
    char *memory; /* the directory at /dev/shm; NULL: the table lies beside the database */
};

/* Before LMDB opens the database in the directory `path`, which it has not open in this process: a
 * second descriptor of the table, when closed, takes all locks with it. */
CB_MUST_USE enum store_result
store_locks_open(struct store_locks *l, const char *path, struct store_error *err);
/* Creates the table in memory again if it was removed, as systemd's RemoveIPC does. LMDB may have
 * the database open. Returns an errno. */
int store_locks_restore(const struct store_locks *l);
/* Returns whether LMDB can open the table without creating it. */
bool store_locks_exist(const struct store_locks *l);
/* After LMDB has closed it. */
void store_locks_close(struct store_locks *l);

#endif
