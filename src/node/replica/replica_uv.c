#include "node/replica/replica_uv.h"

#include <raft.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_sync.h"
#include "node/log/log_uv.h"
#include "node/replica/replica_internal.h"
#include "node/replica/replica_net.h"

struct replica_uv {
    struct uv_loop_s *loop;
    struct replica *r;
    struct replica_net net;
    uv_check_t check;
    int lock_fd;
    char listen[CB_ADDRESS_MAX];
};

/* --- directories --- */

static void join(char out[static PATH_MAX], const char *dir, const char *name)
{
    int n = snprintf(out, PATH_MAX, "%s/%s", dir, name);
    if (n < 0 || n >= PATH_MAX) {
        cb_die("the path %s/%s is too long", dir, name);
    }
}

/* Calls `fn` for each file of `path`; false when there is no such directory. */
static bool for_each_file(const char *path,
                          void (*fn)(const char *path, const char *name, void *ctx),
                          void *ctx)
{
    DIR *d = opendir(path);
    if (d == NULL) {
        if (errno == ENOENT) {
            return false;
        }
        cb_die("cannot read the directory %s: %s", path, strerror(errno));
    }
    const struct dirent *e;
    for (errno = 0; (e = readdir(d)) != NULL; errno = 0) {
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
            fn(path, e->d_name, ctx);
        }
    }
    if (errno != 0) { /* an incomplete list would look like an empty log */
        cb_die("cannot read the directory %s: %s", path, strerror(errno));
    }
    closedir(d);
    return true;
}

static void count_file(const char *path, const char *name, void *ctx)
{
    (void)path;
    /* File systems create these by themselves. */
    *(size_t *)ctx += name[0] != '.' && strcmp(name, "lost+found") != 0;
}

static void remove_file(const char *path, const char *name, void *ctx)
{
    (void)ctx;
    char file[PATH_MAX];
    join(file, path, name);
    if (unlink(file) != 0) {
        cb_die("cannot remove %s: %s", file, strerror(errno));
    }
}

bool replica_uv_is_empty(const char *dir)
{
    char path[PATH_MAX];
    join(path, dir, "raft");
    size_t files = 0;
    return !for_each_file(path, count_file, &files) || files == 0;
}

static void make_dir(const char *path)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        cb_die("cannot create the directory %s: %s", path, strerror(errno));
    }
}

static void sync_dir(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || cb_sync(fd) != 0) {
        cb_die("cannot sync the directory %s: %s", path, strerror(errno));
    }
    close(fd);
}

static int lock_dir(const char *dir)
{
    char path[PATH_MAX];
    join(path, dir, "raft.lock");
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        cb_die("cannot open %s: %s", path, strerror(errno));
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        cb_die("the directory %s is in use by another process (%s: %s); stop that process first",
               dir, path, strerror(errno));
    }
    return fd;
}

/* --- open and start --- */

static struct log_disk *open_disk(struct uv_loop_s *loop, const char *dir)
{
    char path[PATH_MAX];
    join(path, dir, "raft");
    make_dir(path);
    return log_uv_open(loop, path);
}

static void init_net(struct replica_uv *u,
                     const struct replica_uv_config *uv,
                     const struct replica_config *config)
{
    const struct replica_member *self = &config->members[config->self];
    const struct link_config link = {
        .cluster = uv->cluster, .self = self->id, .address = self->address, .tls = uv->tls};
    const char *listen = uv->listen == NULL ? self->address : uv->listen;
    snprintf(u->listen, sizeof u->listen, "%s", listen);
    replica_net_init(&u->net, u->loop, &link);
}

static void on_check(uv_check_t *check)
{
    struct replica_uv *u = check->data;
    link_flush(u->net.link); /* what answers to what was read does not wait for a batch */
    replica_turn(u->r);
    link_flush(u->net.link);
}

struct replica_uv *replica_uv_open(struct uv_loop_s *loop,
                                   const struct replica_uv_config *uv,
                                   const struct replica_config *config,
                                   const struct replica_events *events)
{
    /* The simulation alone may go lower, to find out what that breaks (design D7). */
    CB_ASSERT(config->snapshot_threshold >= CB_RAFT_SNAPSHOT_THRESHOLD);
    CB_ASSERT(config->snapshot_trailing >= CB_RAFT_SNAPSHOT_TRAILING);
    CB_ASSERT(config->snapshot_trailing > 4 * config->inflight_max);
    /* libuv writes to sockets whose other end may be gone: an error there, not the end here. */
    signal(SIGPIPE, SIG_IGN);
    struct replica_uv *u = cb_calloc(1, sizeof *u);
    u->loop = loop;
    u->lock_fd = lock_dir(uv->dir);
    init_net(u, uv, config);
    const struct replica_env env = {.disk = open_disk(loop, uv->dir)};
    u->r = replica_create(config, events, &env, &u->net.io);
    u->net.replica = u->r;
    return u;
}

struct replica *replica_uv_replica(struct replica_uv *u)
{
    return u->r;
}

const struct link_counters *replica_uv_link_counters(const struct replica_uv *u)
{
    return link_counters_get(u->net.link);
}

const char *replica_uv_heard_from(const struct replica_uv *u, uint64_t id)
{
    return link_heard_from(u->net.link, id);
}

static void listen_for_others(struct replica_uv *u)
{
    struct cb_buf error = CB_BUF_NULL;
    if (!link_listen(u->net.link, u->listen, &error)) {
        cb_die("%.*s (raft)", (int)cb_buf_len(&error), (const char *)cb_buf_span(&error).ptr);
    }
}

enum replica_start_result replica_uv_start(struct replica_uv *u)
{
    listen_for_others(u);
    int rv = uv_check_init(u->loop, &u->check);
    CB_ASSERT(rv == 0);
    u->check.data = u;
    rv = uv_check_start(&u->check, on_check);
    CB_ASSERT(rv == 0);
    return replica_start(u->r);
}

/* --- the first start of a cluster --- */

void replica_uv_bootstrap(const char *dir, const struct replica_config *config)
{
    CB_ASSERT(replica_uv_is_empty(dir));
    int lock = lock_dir(dir);
    char made[PATH_MAX];
    char path[PATH_MAX];
    join(made, dir, "raft.new");
    join(path, dir, "raft");
    make_dir(made);
    for_each_file(made, remove_file, NULL); /* of an attempt that was cut off */
    struct log_disk *disk = log_uv_open(NULL, made);
    replica_bootstrap(disk, config);
    log_uv_close(disk);
    sync_dir(made);
    if (rename(made, path) != 0) {
        cb_die("cannot rename %s to %s: %s. If that directory exists, remove it; mount a volume on "
               "the data directory instead",
               made, path, strerror(errno));
    }
    sync_dir(dir);
    close(lock);
}
