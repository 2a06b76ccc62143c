/* Who uses LMDB's environment, and its replacement.
 *
 * A commit writes the root page last. Where that is not written in its place (a file system that
 * copies on write, a file with shared blocks) a full disk may refuse it after it has taken all
 * others. LMDB then gives the environment up: each further transaction is refused with MDB_PANIC,
 * and the state is that of the commit before. So whoever gets that opens the database anew, when
 * all others have left. Walks are over then: their transactions were of the old environment. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/sys/cb_errno.h"
#include "common/sys/cb_file.h"
#include "node/store/store_env_internal.h"

/* LMDB needs three. The rest is for other threads, which open files and accept connections. */
#define SPARE_DESCRIPTORS 32
/* A closed database cannot wait long for descriptors or memory: the node's loop may wait for it. */
#define REOPEN_TRIES 500
#define REOPEN_PAUSE_US 10000

static void must(int rc)
{
    CB_ASSERT(rc == 0); /* fails on a bug only */
}

void store_env_gate_init(struct store_env *e)
{
    must(pthread_mutex_init(&e->mu, NULL));
    must(pthread_cond_init(&e->changed, NULL));
    cb_list_init(&e->walks);
}

void store_env_gate_fini(struct store_env *e)
{
    CB_ASSERT(cb_list_is_empty(&e->walks) && e->n_inside == 0);
    must(pthread_cond_destroy(&e->changed));
    must(pthread_mutex_destroy(&e->mu));
}

unsigned store_env_enter(struct store_env *e)
{
    must(pthread_mutex_lock(&e->mu));
    while (e->is_reopening) {
        must(pthread_cond_wait(&e->changed, &e->mu));
    }
    e->n_inside++;
    unsigned generation = e->generation;
    must(pthread_mutex_unlock(&e->mu));
    return generation;
}

void store_env_leave(struct store_env *e)
{
    must(pthread_mutex_lock(&e->mu));
    CB_ASSERT(e->n_inside > 0);
    if (--e->n_inside == 0 && e->is_reopening) {
        must(pthread_cond_broadcast(&e->changed));
    }
    must(pthread_mutex_unlock(&e->mu));
}

static bool is_deleted(const struct store_env *e)
{
    char file[PATH_MAX];
    int fd = -1;
    (void)snprintf(file, sizeof(file), "%s/data.mdb", e->path); /* it fitted at the open */
    (void)mdb_env_get_fd(e->env, &fd);
    return cb_file_is_deleted(file, fd);
}

static int reopen(struct store_env *e, const char *path)
{
    int rc = store_env_reconnect(e, path);
    for (int tries = 1; rc > 0 && tries < REOPEN_TRIES; tries++) { /* above 0: an errno */
        (void)usleep(REOPEN_PAUSE_US);
        rc = store_env_reconnect(e, path);
    }
    return rc;
}

/* A deleted database may be the last copy of the jobs, and lasts only while it is open. LMDB needs
 * a directory, so it gets a temporary one that links to a descriptor. Returns an LMDB code. */
static int reopen_deleted(struct store_env *e)
{
    char dir[] = "/dev/shm/coolbeans.XXXXXX";
    char target[32];
    int fd = -1;
    (void)mdb_env_get_fd(e->env, &fd);
    fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    (void)snprintf(target, sizeof(target), "/proc/self/fd/%d", fd);
    int dir_fd = fd >= 0 && mkdtemp(dir) != NULL ? open(dir, O_RDONLY | O_CLOEXEC) : -1;
    if (dir_fd < 0 || symlinkat(target, dir_fd, "data.mdb") != 0) {
        return errno; /* the process exits */
    }
    int rc = reopen(e, dir);
    (void)unlinkat(dir_fd, "data.mdb", 0);
    (void)unlinkat(dir_fd, "lock.mdb", 0);
    (void)rmdir(dir);
    (void)close(dir_fd);
    (void)close(fd);
    return rc;
}

/* With `mu` held. */
static void replace(struct store_env *e)
{
    e->is_reopening = true;
    while (e->n_inside > 0) {
        must(pthread_cond_wait(&e->changed, &e->mu));
    }
    CB_LIST_FOREACH(it, &e->walks)
    {
        store_env_walk_end(it);
    }
    int rc = is_deleted(e) ? reopen_deleted(e) : reopen(e, e->path);
    if (rc != 0) {
        cb_die("%s: cannot open the database again: %s: %s, then start the node again", e->path,
               mdb_strerror(rc), cb_errno_advice(rc));
    }
    e->generation++;
    e->is_reopening = false;
    must(pthread_cond_broadcast(&e->changed));
}

static bool has_spare_descriptors(const char *path)
{
    int fds[SPARE_DESCRIPTORS];
    size_t n = 0;
    while (n < SPARE_DESCRIPTORS && (fds[n] = open(path, O_RDONLY | O_CLOEXEC)) >= 0) {
        n++;
    }
    for (size_t i = 0; i < n; i++) {
        (void)close(fds[i]);
    }
    return n == SPARE_DESCRIPTORS;
}

bool store_env_is_deleted(struct store_env *e)
{
    (void)store_env_enter(e);
    bool result = is_deleted(e);
    store_env_leave(e);
    return result;
}

/* A failure after the close is fatal, so everything that can be missing is checked before it. */
static bool can_reopen(const struct store_env *e)
{
    return !is_deleted(e) && store_locks_restore(&e->locks) == 0 && store_locks_exist(&e->locks) &&
           faccessat(e->locks.dir_fd, "data.mdb", R_OK | W_OK, 0) == 0 &&
           has_spare_descriptors(e->path);
}

bool store_env_trim(struct store_env *e)
{
    must(pthread_mutex_lock(&e->mu));
    bool can_trim =
        e->n_inside == 0 && !e->is_reopening && cb_list_is_empty(&e->walks) && can_reopen(e);
    if (can_trim) {
        replace(e);
    }
    must(pthread_mutex_unlock(&e->mu));
    return can_trim;
}

int store_env_begin(struct store_env *e, unsigned flags, MDB_txn **txn)
{
    for (;;) {
        unsigned generation = store_env_enter(e);
        int rc = mdb_txn_begin(e->env, NULL, flags, txn);
        if (rc == 0) {
            return 0;
        }
        store_env_leave(e);
        if (rc != MDB_PANIC) {
            return rc;
        }
        must(pthread_mutex_lock(&e->mu));
        if (e->generation == generation && !e->is_reopening) {
            replace(e);
        }
        must(pthread_mutex_unlock(&e->mu));
    }
}
