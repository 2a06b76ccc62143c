#include "ctl/local/ctl_cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/cb_file.h"
#include "ctl/local/ctl_process.h"

static bool path_in(char out[PATH_MAX], const char *dir, const char *name)
{
    size_t dir_len = strlen(dir);
    size_t name_len = strlen(name);
    if (dir_len + name_len + 2 > PATH_MAX - 64) {
        return false;
    }
    memcpy(out, dir, dir_len);
    out[dir_len] = '/';
    memcpy(out + dir_len + 1, name, name_len + 1);
    return true;
}

bool ctl_path_in(char out[PATH_MAX], const char *dir, const char *name, struct cb_buf *error)
{
    bool ok = path_in(out, dir, name);
    if (!ok) {
        cb_buf_printf(error, "the path %s is too long", dir);
    }
    return ok;
}

bool ctl_make_dir(const char *dir, struct cb_buf *error)
{
    char path[PATH_MAX];
    if ((size_t)snprintf(path, sizeof(path), "%s", dir) >= sizeof(path)) {
        return CB_FAIL(error, "the path %s is too long", dir);
    }
    for (char *p = path + 1;; p++) {
        bool is_end = *p == '\0';
        if (!is_end && *p != '/') {
            continue;
        }
        *p = '\0';
        if ((errno = cb_file_make_dir(path, 0700)) != 0) {
            return CB_FAIL(error, "cannot create the directory %s: %s", path, strerror(errno));
        }
        if (is_end) {
            return true;
        }
        *p = '/';
    }
}

void ctl_state_dir(char out[PATH_MAX], const char *name)
{
    const char *state = getenv("XDG_STATE_HOME");
    const char *home = getenv("HOME");
    if (state != NULL && state[0] == '/') {
        (void)snprintf(out, PATH_MAX, "%s/%s", state, name); /* checked when it is made */
    } else {
        (void)snprintf(out, PATH_MAX, "%s/.local/state/%s", home != NULL ? home : "/tmp", name);
    }
}

void ctl_default_dir(char out[PATH_MAX])
{
    ctl_state_dir(out, "coolbeans-dev");
}

bool ctl_cluster_exists(const char *dir)
{
    char path[PATH_MAX];
    return path_in(path, dir, "cluster.json") && cb_file_is_reachable(path);
}

int ctl_cluster_lock(const char *dir, struct cb_buf *error)
{
    char path[PATH_MAX];
    int fd =
        path_in(path, dir, "cluster.lock") ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd < 0 || flock(fd, LOCK_EX) != 0) {
        cb_buf_printf(error, "cannot lock %s/cluster.lock: %s", dir, strerror(errno));
        if (fd >= 0) {
            (void)close(fd); /* nothing was written */
        }
        return -1;
    }
    return fd;
}

void ctl_cluster_unlock(int lock)
{
    (void)close(lock); /* gives the lock back; nothing was written to it */
}

/* ---- reading ---- */

static bool get_string(const json_t *object, const char *key, char *out, size_t cap)
{
    const char *s = json_string_value(json_object_get(object, key));
    return s != NULL && (size_t)snprintf(out, cap, "%s", s) < cap;
}

static bool read_daemon(struct ctl_daemon *d, const json_t *o, bool is_proxy)
{
    d->is_proxy = is_proxy;
    d->pid = (pid_t)json_integer_value(json_object_get(o, "pid"));
    if (!get_string(o, "name", d->name, sizeof(d->name))) {
        return false;
    }
    if (is_proxy) {
        return get_string(o, "listen", d->listen, sizeof(d->listen));
    }
    return get_string(o, "grpc", d->grpc, sizeof(d->grpc)) &&
           get_string(o, "raft", d->raft, sizeof(d->raft)) &&
           get_string(o, "http", d->http, sizeof(d->http)) &&
           get_string(o, "dir", d->dir, sizeof(d->dir));
}

static bool
read_list(const json_t *list, struct ctl_daemon *out, unsigned max, unsigned *n, bool is_proxy)
{
    if (!json_is_array(list) || json_array_size(list) > max) {
        return false;
    }
    *n = (unsigned)json_array_size(list);
    for (unsigned i = 0; i < *n; i++) {
        if (!read_daemon(&out[i], json_array_get(list, i), is_proxy)) {
            return false;
        }
    }
    return true;
}

/* Its processes have its path on their command lines. */
bool ctl_cluster_is_running(const struct ctl_cluster *c)
{
    bool any = false;
    for (unsigned i = 0; i < c->n_nodes; i++) {
        any = any || ctl_daemon_is_alive(c, &c->nodes[i]);
    }
    for (unsigned i = 0; i < c->n_proxies; i++) {
        any = any || ctl_daemon_is_alive(c, &c->proxies[i]);
    }
    return any;
}

/* The file names the directories of the cluster that it was written for: one that was copied or
 * moved has its own, and the same ports. */
static bool resolve_dirs(struct ctl_cluster *c, struct cb_buf *error)
{
    struct ctl_cluster was = *c;
    for (unsigned i = 0; i < c->n_nodes; i++) {
        if (!ctl_path_in(c->nodes[i].dir, c->dir, c->nodes[i].name, error)) {
            return false;
        }
    }
    char *end = c->n_nodes == 0 ? NULL : strrchr(was.nodes[0].dir, '/');
    if (end == NULL || strcmp(was.nodes[0].dir, c->nodes[0].dir) == 0) {
        return true;
    }
    (void)snprintf(was.dir, sizeof(was.dir), "%.*s", (int)(end - was.nodes[0].dir),
                   was.nodes[0].dir); /* it was read into as much */
    if (ctl_cluster_is_running(&was)) {
        return CB_FAIL(
            error,
            "%s is a copy of %s, whose cluster is running on the same ports; stop it first "
            "('coolbeans dev stop --dir %s'), or start a new one in another directory",
            c->dir, was.dir, was.dir);
    }
    return true;
}

bool ctl_cluster_load(struct ctl_cluster *c, const char *dir, struct cb_buf *error)
{
    char path[PATH_MAX];
    memset(c, 0, sizeof(*c));
    if (!path_in(path, dir, "cluster.json") || !cb_file_is_reachable(path)) {
        return CB_FAIL(error, "there is no cluster in %s: start one with 'coolbeans dev --dir %s'",
                       dir, dir);
    }
    json_error_t why;
    struct cb_buf text = CB_BUF_NULL;
    if (!cb_file_read_default(path, CB_MIB, &text)) {
        cb_buf_fini(&text);
        return CB_FAIL(error, "cannot read %s; check the owner and the permissions", path);
    }
    json_t *root = json_loadb((const char *)text.base, cb_buf_len(&text), 0, &why);
    cb_buf_fini(&text);
    bool ok = root != NULL && realpath(dir, c->dir) != NULL &&
              read_list(json_object_get(root, "nodes"), c->nodes, CB_CLUSTER_NODES_MAX, &c->n_nodes,
                        false) &&
              read_list(json_object_get(root, "proxies"), c->proxies, CTL_PROXIES_MAX,
                        &c->n_proxies, true);
    if (!ok) {
        cb_buf_printf(error, "%s is invalid%s%s; remove %s and run 'coolbeans dev' again", path,
                      root == NULL ? ": " : "", root == NULL ? why.text : "", dir);
    }
    json_decref(root);
    return ok && resolve_dirs(c, error);
}

/* ---- writing ---- */

static json_t *write_daemon(const struct ctl_daemon *d)
{
    if (d->is_proxy) {
        return json_pack("{s:s, s:i, s:s}", "name", d->name, "pid", (int)d->pid, "listen",
                         d->listen);
    }
    return json_pack("{s:s, s:i, s:s, s:s, s:s, s:s}", "name", d->name, "pid", (int)d->pid, "grpc",
                     d->grpc, "raft", d->raft, "http", d->http, "dir", d->dir);
}

static json_t *write_list(const struct ctl_daemon *daemons, unsigned n)
{
    json_t *list = json_array();
    for (unsigned i = 0; i < n; i++) {
        CB_ASSERT(json_array_append_new(list, write_daemon(&daemons[i])) == 0);
    }
    return list;
}

bool ctl_cluster_save(const struct ctl_cluster *c, struct cb_buf *error)
{
    char path[PATH_MAX];
    if (!ctl_path_in(path, c->dir, "cluster.json", error)) {
        return false;
    }
    json_t *root = json_pack(
        "{s:s, s:o, s:o}", "listen", c->n_proxies > 0 ? c->proxies[0].listen : "", "nodes",
        write_list(c->nodes, c->n_nodes), "proxies", write_list(c->proxies, c->n_proxies));
    CB_ASSERT(root != NULL);
    char *text = json_dumps(root, JSON_INDENT(2));
    CB_ASSERT(text != NULL);
    int err = cb_file_replace(path, cb_span_str(text));
    if (err != 0) {
        cb_buf_printf(error, "cannot write %s: %s", path, strerror(err));
    }
    free(text);
    json_decref(root);
    return err == 0;
}

struct ctl_daemon *ctl_cluster_find(struct ctl_cluster *c, const char *name)
{
    for (unsigned i = 0; i < c->n_nodes; i++) {
        if (strcmp(c->nodes[i].name, name) == 0) {
            return &c->nodes[i];
        }
    }
    for (unsigned i = 0; i < c->n_proxies; i++) {
        if (strcmp(c->proxies[i].name, name) == 0) {
            return &c->proxies[i];
        }
    }
    return NULL;
}
