#include "node/upkeep/upkeep_room.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_errno.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_recovery.h"
#include "common/sys/cb_sync.h"
#include "node/datadir/datadir.h"

#define RETRY_MS 1000
#define BALLAST_RETRY_MS 10000

struct upkeep_room {
    const char *data_dir;
    bool is_waiting;
    void (*next)(void *data);
    void *data;
    uv_timer_t timer; /* until there is room; then for the ballast */
};

static bool is_full_error(int err)
{
    return err == ENOSPC || err == EDQUOT;
}

/* A file of that size; an errno. Nothing is left behind after a failure. */
static int make_file(const char *path, size_t size)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        return errno;
    }
    int err = posix_fallocate(fd, 0, (off_t)size);
    err = err == 0 && cb_sync(fd) != 0 ? errno : err;
    (void)close(fd); /* it was synced */
    if (err != 0) {
        (void)unlink(path);
    }
    return err;
}

/* Tried, since what statvfs says is not what root, quotas and file systems say. */
static bool has_room(const char *data_dir)
{
    char path[PATH_MAX];
    datadir_path(data_dir, "room.try", path);
    int err = make_file(path, CB_START_ROOM);
    if (err == 0) {
        (void)unlink(path);
    } else if (err == EROFS) {
        cb_die("cannot write to %s: %s. If the disk is not mounted read-only, %s", data_dir,
               strerror(err), cb_recovery_fill("{allow writes}"));
    } else if (!is_full_error(err)) {
        cb_die("cannot write to %s: %s: %s, then start the node again", data_dir, strerror(err),
               cb_errno_advice(err));
    }
    return err == 0;
}

static bool give_ballast_up(const char *data_dir)
{
    char path[PATH_MAX];
    datadir_path(data_dir, "ballast", path);
    return unlink(path) == 0;
}

void upkeep_room_prepare(const char *data_dir)
{
    if (access(data_dir, F_OK) == 0 && !has_room(data_dir) && give_ballast_up(data_dir)) {
        cb_log(CB_LOG_ERROR, "space.none",
               "dir=%s err=\"the disk is full; the ballast file is released so that the node can "
               "start\"",
               data_dir);
    }
}

/* ---- the ballast ---- */

static void keep_ballast(const char *data_dir)
{
    char path[PATH_MAX];
    datadir_path(data_dir, "ballast", path);
    if (access(path, F_OK) == 0) {
        return;
    }
    int err = make_file(path, CB_BALLAST_SIZE);
    if (err != 0 && !is_full_error(err)) {
        cb_log(CB_LOG_WARN, "space.no_ballast", "path=\"%s\" err=\"%s\"", path, strerror(err));
    }
}

static void on_ballast_timer(uv_timer_t *timer)
{
    const struct upkeep_room *r = timer->data;
    keep_ballast(r->data_dir);
}

/* ---- waiting ---- */

static void begin(struct upkeep_room *r)
{
    r->is_waiting = false;
    CB_ASSERT(uv_timer_stop(&r->timer) == 0);
    r->next(r->data);
    keep_ballast(r->data_dir);
    CB_ASSERT(uv_timer_start(&r->timer, on_ballast_timer, BALLAST_RETRY_MS, BALLAST_RETRY_MS) == 0);
}

static void on_retry(uv_timer_t *timer)
{
    struct upkeep_room *r = timer->data;
    if (has_room(r->data_dir)) {
        cb_log(CB_LOG_INFO, "space.enough",
               "msg=\"disk space is available again: the node continues\"");
        begin(r);
        return;
    }
    cb_log(CB_LOG_ERROR, "space.none",
           "dir=%s err=\"the disk is full; the node waits for free disk space before it opens its "
           "log\"",
           r->data_dir);
}

struct upkeep_room *upkeep_room_create(struct uv_loop_s *loop, const char *data_dir)
{
    struct upkeep_room *r = cb_calloc(1, sizeof(*r));
    r->data_dir = data_dir;
    CB_ASSERT(uv_timer_init(loop, &r->timer) == 0);
    r->timer.data = r;
    return r;
}

void upkeep_room_wait(struct upkeep_room *r, void (*next)(void *data), void *data)
{
    r->next = next;
    r->data = data;
    if (has_room(r->data_dir)) {
        begin(r);
        return;
    }
    r->is_waiting = true;
    CB_ASSERT(uv_timer_start(&r->timer, on_retry, 0, RETRY_MS) == 0);
}

bool upkeep_room_is_waiting(const struct upkeep_room *r)
{
    return r != NULL && r->is_waiting;
}
