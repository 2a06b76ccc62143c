/* Opens the data directory of `coolbeans serve`. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/cb_file.h"
#include "ctl/cmd/serve/serve.h"
#include "ctl/local/ctl_cluster.h"
#include "ctl/offline/census.h"

/* A volume often belongs to the user of the container that had it before. */
bool serve_dir_fail(const struct serve *s, const char *verb, const char *path)
{
    int err = errno;
    struct stat st;
    unsigned uid = geteuid();
    cb_buf_printf(s->error, "cannot %s %s: %s", verb, path, strerror(err));
    if (err == EACCES && stat(path, &st) == 0 && st.st_uid != uid) {
        cb_buf_printf(s->error,
                      ". It belongs to uid %u, and this process has uid %u. Run as its owner (in a "
                      "compose file: user: \"%u\"), or run 'chown -R %u %s' as root",
                      st.st_uid, uid, st.st_uid, uid, s->served.dir);
    } else if (err == EROFS) {
        cb_buf_append_str(s->error, "; name a writable directory with -b DIR");
    }
    return false;
}

/* beanstalkd holds a write lock on DIR/lock while it runs, and exits if it cannot get one. */
static bool exclude_beanstalkd(struct serve *s)
{
    struct path lock = files_path("%s/lock", s->served.dir);
    s->beanstalkd_lock = open(lock.text, O_RDONLY | O_CLOEXEC);
    if (s->beanstalkd_lock < 0) {
        return errno == ENOENT || serve_dir_fail(s, "read", lock.text);
    }
    if (fcntl(s->beanstalkd_lock, F_SETLK, &(struct flock){.l_type = F_RDLCK}) == 0) {
        return true;
    }
    if (errno != EAGAIN && errno != EACCES) {
        return serve_dir_fail(s, "lock", lock.text);
    }
    return CB_FAIL(s->error,
                   "a beanstalkd is running on %s; stop it first, or its jobs would run twice",
                   s->served.dir);
}

/* `restore --data-dir DIR` writes a node's data to DIR itself. An empty queue would hide it. */
static bool check_is_no_node(const struct serve *s)
{
    if (!census_has_log(s->served.dir)) {
        return true;
    }
    return CB_FAIL(s->error,
                   "%s is a node's data directory, but serve keeps its node's data in %s; move the "
                   "contents there while no node uses them",
                   s->served.dir, s->node_dir.text);
}

static bool make_home(const struct serve *s)
{
    if ((errno = cb_file_make_dir(s->home.text, 0700)) != 0) {
        return serve_dir_fail(s, "write to", s->served.dir);
    }
    return access(s->home.text, R_OK | W_OK | X_OK) == 0 ||
           serve_dir_fail(s, "write to", s->home.text);
}

bool serve_dir_open(struct serve *s, const char *dir)
{
    char absolute[PATH_MAX];
    if (!ctl_make_dir(dir, s->error)) {
        return CB_FAIL(s->error, "; name a writable directory with -b DIR");
    }
    if (realpath(dir, absolute) == NULL) {
        return serve_dir_fail(s, "use", dir);
    }
    memcpy(s->served.dir, absolute, strlen(absolute) + 1);
    if (!ctl_path_in(s->home.text, absolute, CTL_SERVED_FOLDER, s->error) ||
        !ctl_path_in(s->node_dir.text, absolute, CTL_SERVED_NODE_DIR, s->error) ||
        !check_is_no_node(s) || !exclude_beanstalkd(s) || !make_home(s)) {
        return false;
    }
    s->supervisor.lock = ctl_served_lock(&s->served, absolute, s->error);
    return s->supervisor.lock >= 0;
}
