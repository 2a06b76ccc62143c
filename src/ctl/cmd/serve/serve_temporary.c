/* Creates and removes the directories of temporary servers.
 *
 * A directory is removed only if its serve.lock has a mark that matches its path and inode. A copy
 * or a renamed directory is therefore kept. So is one that a durable serve of any release has used,
 * because that rewrites serve.lock without the mark. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/sys/cb_log.h"
#include "ctl/cmd/serve/serve.h"
#include "ctl/local/ctl_cluster.h"

#define PREFIX "coolbeans-temporary-"

static bool is_own_directory(const char *path, struct stat *st)
{
    return lstat(path, st) == 0 && S_ISDIR(st->st_mode) && st->st_uid == geteuid();
}

/* Returns 0 for a symbolic link, and for another user's directory. */
static uint64_t mark_of(const char *dir)
{
    struct stat st;
    bool is_own = is_own_directory(dir, &st) &&
                  is_own_directory(files_path("%s/" CTL_SERVED_FOLDER, dir).text, &st);
    return is_own ? cb_hash_seeded(dir, strlen(dir), st.st_ino) | 1 : 0;
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *walk)
{
    (void)st;
    (void)kind;
    (void)walk;
    return remove(path);
}

static bool remove_tree(const char *dir, const char *name)
{
    return nftw(files_path("%s/%s", dir, name).text, remove_entry, 4, FTW_DEPTH | FTW_PHYS) == 0 ||
           errno == ENOENT;
}

/* The mark goes last, so that the next start completes an interrupted removal. Files that a person
 * has saved there are kept. */
static void remove_directory(const char *dir)
{
    if (!remove_tree(dir, CTL_SERVED_NODE_DIR) || !remove_tree(dir, CTL_SERVED_IDENTITY) ||
        !remove_tree(dir, CTL_SERVED_LOCK) ||
        rmdir(files_path("%s/" CTL_SERVED_FOLDER, dir).text) != 0 || rmdir(dir) != 0) {
        cb_log(CB_LOG_WARN, "serve.not_removed", "dir=\"%s\" err=\"%s\"", dir, strerror(errno));
    }
}

static void remove_abandoned(const char *parent)
{
    DIR *entries = opendir(parent);
    if (entries == NULL) {
        return;
    }
    for (const struct dirent *e; (e = readdir(entries)) != NULL;) {
        if (strncmp(e->d_name, PREFIX, strlen(PREFIX)) != 0) {
            continue;
        }
        struct path dir = files_path("%s/%s", parent, e->d_name);
        uint64_t mark = mark_of(dir.text);
        int lock = mark != 0 ? ctl_served_lock_abandoned(dir.text, mark) : -1;
        if (lock >= 0) {
            remove_directory(dir.text);
            (void)close(lock);
        }
    }
    (void)closedir(entries);
}

static bool fail(const struct serve *s, const char *parent)
{
    return CB_FAIL(s->error, "cannot create a directory in %s: %s; set TMPDIR to a writable one",
                   parent, strerror(errno));
}

bool serve_temporary_open(struct serve *s)
{
    char parent[PATH_MAX];
    char dir[PATH_MAX];
    const char *chosen = getenv("TMPDIR");
    chosen = chosen != NULL && chosen[0] != '\0' ? chosen : "/tmp";
    if (realpath(chosen, parent) == NULL) {
        return fail(s, chosen);
    }
    remove_abandoned(parent);
    if (!ctl_path_in(dir, parent, PREFIX "XXXXXX", s->error)) {
        return false;
    }
    if (mkdtemp(dir) == NULL) {
        return fail(s, parent);
    }
    /* systemd-tmpfiles deletes old files from /tmp, except in a directory with this lock. */
    s->temporary_lock = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)flock(s->temporary_lock, LOCK_SH | LOCK_NB);
    bool ok = serve_dir_open(s, dir);
    s->served.temporary_mark = mark_of(s->served.dir);
    return ok;
}

void serve_temporary_close(struct serve *s)
{
    if (s->temporary_lock < 0) {
        return;
    }
    if (s->served.temporary_mark != 0 && s->served.temporary_mark == mark_of(s->served.dir)) {
        remove_directory(s->served.dir);
    }
    (void)close(s->temporary_lock);
}
