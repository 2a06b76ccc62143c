#include "ctl/offline/place.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/cb_file.h"
#include "node/datadir/datadir.h"

/* Sets `*exists`. Returns false, with an error, if that is unknown. */
static bool look_up(const struct place *p, const char *dir, const char *name, bool *exists)
{
    char path[PATH_MAX];
    datadir_path(dir, name, path);
    enum cb_file_presence presence = cb_file_look_up(path, AT_SYMLINK_NOFOLLOW);
    *exists = presence == CB_FILE_PRESENT;
    return presence != CB_FILE_UNKNOWN || archive_fail_errno(p->error, "look up", path);
}

/* Moves `name` durably, if it exists. */
static bool move(const struct place *p, const char *name, const char *from, const char *to)
{
    char old[PATH_MAX];
    char new[PATH_MAX];
    bool exists;
    datadir_path(from, name, old);
    datadir_path(to, name, new);
    if (!look_up(p, from, name, &exists)) {
        return false;
    }
    if (exists && rename(old, new) != 0) {
        return archive_fail_errno(p->error, "move", old);
    }
    return !exists || (archive_sync_dir(to, p->error) && archive_sync_dir(from, p->error));
}

/* The other commands run as the directory's owner, and must be able to use what root creates. */
static bool give_to_owner(const struct place *p, const char *path)
{
    struct stat owner;
    return geteuid() != 0 || (fstat(p->lock_fd, &owner) == 0 &&
                              (owner.st_uid == 0 || lchown(path, owner.st_uid, owner.st_gid) == 0));
}

static bool make_dir(const struct place *p, const char *path)
{
    if (mkdir(path, 0700) != 0 || !give_to_owner(p, path)) {
        return archive_fail_errno(p->error, "create", path);
    }
    return archive_sync_dir(p->dir, p->error);
}

static bool remove_marker(const struct place *p)
{
    return rmdir(p->marker) == 0 ? archive_sync_dir(p->dir, p->error)
                                 : archive_fail_errno(p->error, "remove", p->marker);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *where)
{
    (void)st;
    (void)kind;
    (void)where;
    return remove(path);
}

/* `work` had both parts when the marker was created. A part that it lacks was moved into place. */
static bool take_back(const struct place *p, const char *name)
{
    bool exists;
    return look_up(p, p->work, name, &exists) && (exists || move(p, name, p->dir, p->work));
}

/* A node deletes the history of another cluster, so it belongs with the old data. It can be a mount
 * point, and must not keep the jobs from being recovered. */
static bool move_history(const char *from, const char *to)
{
    struct cb_buf why = CB_BUF_NULL;
    if (!move(&(struct place){.error = &why}, "history", from, to)) {
        fprintf(stderr,
                "warning: %.*s. The node deletes a history that stays in %s/history; to keep it, "
                "copy it before you start the node\n",
                (int)cb_buf_len(&why), (const char *)cb_buf_span(&why).ptr, from);
    }
    cb_buf_fini(&why);
    return true;
}

/* Can itself be interrupted and repeated. */
static bool roll_back(const struct place *p)
{
    bool is_unfinished;
    if (!look_up(p, p->dir, DATADIR_UNFINISHED, &is_unfinished)) {
        return false;
    }
    if (is_unfinished &&
        !(take_back(p, "raft") && take_back(p, "state") && move(p, "state", p->marker, p->dir) &&
          move(p, "raft", p->marker, p->dir) && move(p, "history", p->marker, p->dir) &&
          remove_marker(p))) {
        return false;
    }
    return nftw(p->work, remove_one, 4, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT ||
           archive_fail_errno(p->error, "remove", p->work);
}

static bool lock(const struct place *p)
{
    if (flock(p->lock_fd, LOCK_EX | LOCK_NB) == 0) {
        return true;
    }
    return errno != EWOULDBLOCK
               ? archive_fail_errno(p->error, "lock", p->dir)
               : CB_FAIL(p->error,
                         "%s is in use by another command; nothing was changed. Wait until "
                         "that command has finished",
                         p->dir);
}

bool place_open(struct place *p, const char *dir, struct cb_buf *error)
{
    *p = (struct place){.dir = dir, .error = error};
    datadir_path(dir, "partial", p->work);
    datadir_path(dir, DATADIR_UNFINISHED, p->marker);
    p->lock_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (p->lock_fd < 0) {
        return archive_fail_errno(error, "open", dir);
    }
    bool ok = lock(p) && roll_back(p);
    if (!ok) {
        (void)close(p->lock_fd);
    }
    return ok;
}

bool place_is_interrupted(const char *dir)
{
    return datadir_is_unfinished(dir);
}

bool place_has_data(const struct place *p, bool *has_data)
{
    return look_up(p, p->dir, "state", has_data) &&
           (*has_data || look_up(p, p->dir, "raft", has_data));
}

bool place_check_empty(const struct place *p)
{
    bool has_data;
    if (!place_has_data(p, &has_data)) {
        return false;
    }
    return !has_data ||
           CB_FAIL(p->error,
                   "%s holds a node's data already; nothing was changed. If this command "
                   "wrote it earlier, start the node. Otherwise stop that node and run "
                   "'coolbeans set-aside', or name another directory",
                   p->dir);
}

bool place_begin(const struct place *p)
{
    return make_dir(p, p->work);
}

static bool take_old_data(const struct place *p)
{
    return move(p, "raft", p->dir, p->marker) && move(p, "state", p->dir, p->marker);
}

static bool rename_marker(const struct place *p, const char *attic)
{
    return rename(p->marker, attic) == 0 ? archive_sync_dir(p->dir, p->error)
                                         : archive_fail_errno(p->error, "create", attic);
}

bool place_commit(const struct place *p, const char *attic)
{
    /* The marker comes first, so that no node can create a state after the check. */
    bool ok = archive_sync_dir(p->work, p->error) && make_dir(p, p->marker) &&
              (attic == NULL ? place_check_empty(p)
                             : take_old_data(p) && move_history(p->dir, p->marker)) &&
              move(p, "state", p->work, p->dir) && move(p, "raft", p->work, p->dir);
    return ok && (attic == NULL ? remove_marker(p) : rename_marker(p, attic));
}

/* `work` gets two empty parts, or a rollback would take the old ones for new, and delete them. */
bool place_set_aside(const struct place *p, const char *attic)
{
    char state[PATH_MAX];
    char raft[PATH_MAX];
    datadir_path(p->work, "state", state);
    datadir_path(p->work, "raft", raft);
    return place_begin(p) && make_dir(p, state) && make_dir(p, raft) &&
           archive_sync_dir(p->work, p->error) && make_dir(p, p->marker) && take_old_data(p) &&
           rename_marker(p, attic);
}

void place_close(struct place *p)
{
    struct cb_buf ignored = CB_BUF_NULL;
    p->error = &ignored;
    (void)roll_back(p); /* the next place_open tries again, and reports a failure */
    cb_buf_fini(&ignored);
    (void)close(p->lock_fd);
}
