/* DIR/coolbeans/serve.lock: the lock of a `coolbeans serve`, and the addresses at which other
 * commands reach it. The file is overwritten in place, and only when it changes, so that a restart
 * rarely needs free disk space:
 *
 *     node HOST:PORT
 *     network NUMBER      the inode of the network namespace, in which the addresses are valid
 *     proxy ADDRESS
 *     cluster HEX         the cluster whose data is known to have the node's address; 0: none
 *     private yes         optional: the node accepts only the identity in CTL_SERVED_IDENTITY
 *     stopped yes         optional: the node has diverged, and only the proxy runs
 *     temporary HEX       optional: the mark of a temporary server; see serve_temporary.c
 *
 * Byte 0 has a POSIX lock, which ends with serve. Byte 1 has an open file description lock, which
 * its children inherit and which therefore ends with the last of them.
 * Owns:     nothing; the lock is the caller's.
 * Threads:  one.
 * Errors:   false or -1, with one line in `error`. */
#ifndef CB_CTL_LOCAL_CTL_SERVED_H
#define CB_CTL_LOCAL_CTL_SERVED_H

#include <limits.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

/* Everything that serve writes is in this folder of DIR, apart from beanstalkd's files. */
#define CTL_SERVED_FOLDER "coolbeans"
#define CTL_SERVED_LOCK CTL_SERVED_FOLDER "/serve.lock"
#define CTL_SERVED_NODE_DIR CTL_SERVED_FOLDER "/node"
#define CTL_SERVED_IDENTITY CTL_SERVED_FOLDER "/local.pem"
#define CTL_SERVED_SEVERAL                                                                         \
    "Several 'coolbeans serve' are running; name the data directory of one with"

struct ctl_served {
    char dir[PATH_MAX];
    char node[CB_ADDRESS_MAX];
    char proxy[CB_ADDRESS_MAX];
    uint64_t cluster;
    uint64_t temporary_mark; /* 0: the server is durable */
    bool is_private, is_node_stopped;
};

/* Locks `dir`, and returns the descriptor. `out` gets the last run's addresses, if any. */
int ctl_served_lock(struct ctl_served *out, const char *dir, struct cb_buf *error);
/* Returns 0, or an errno. */
CB_MUST_USE int ctl_served_save(const struct ctl_served *s, int lock, struct cb_buf *error);

/* The rest is for other processes: closing the file would release the POSIX lock. */

/* Locks `dir` if it has this temporary mark and its serve has died. Returns the descriptor. */
int ctl_served_lock_abandoned(const char *dir, uint64_t mark);
/* Returns whether a serve has ever used `dir`. */
bool ctl_served_exists(const char *dir);
/* Fails unless a serve runs on `dir` in this network namespace. */
CB_MUST_USE bool ctl_served_load(struct ctl_served *out, const char *dir, struct cb_buf *error);
/* Returns the number of running durable or temporary serves that this user can load, and the
 * directory of one. */
unsigned ctl_served_find(bool is_temporary, char dir[static PATH_MAX]);

#endif
