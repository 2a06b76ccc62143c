#include "ctl/local/ctl_served.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_sync.h"
#include "ctl/local/ctl_cluster.h"

#define TEMPORARY_KEY "temporary "
#define STOPPED_LINE "stopped yes\n"
#define TEXT_MAX (2 * CB_ADDRESS_MAX + 160)
/* Limits the wait for the children of a serve that was killed. The kernel kills them too. */
#define CHILDREN_WAIT_MS 30000
#define POLL_MS 10
#define PROCESS_FILE_MAX (256 * CB_KIB)

static struct flock lock_of_byte(off_t byte)
{
    return (struct flock){.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
}

/* Returns 0 if /proc is not mounted. */
static uint64_t own_network(void)
{
    struct stat st;
    return stat("/proc/self/ns/net", &st) == 0 ? st.st_ino : 0;
}

/* Copies what follows `key` on the next line of `*rest`. `out` is empty if that line has no such
 * key. */
static void take_line(char **rest, const char *key, char out[static CB_ADDRESS_MAX])
{
    const char *line = strsep(rest, "\n");
    bool has_key = line != NULL && *rest != NULL && strncmp(line, key, strlen(key)) == 0;
    (void)snprintf(out, CB_ADDRESS_MAX, "%s", has_key ? line + strlen(key) : "");
}

/* Also sets the network namespace. Returns false, with errno, if the file cannot be read. */
static bool read_addresses(struct ctl_served *out, int fd, uint64_t *network_out)
{
    char text[TEXT_MAX + 1];
    char network[CB_ADDRESS_MAX];
    char cluster[CB_ADDRESS_MAX];
    char is_private[CB_ADDRESS_MAX];
    char *rest = text;
    ssize_t n = pread(fd, text, TEXT_MAX, 0);
    if (n < 0) {
        return false;
    }
    text[n] = '\0';
    out->is_node_stopped = strstr(text, "\n" STOPPED_LINE) != NULL;
    const char *mark = strstr(text, "\n" TEMPORARY_KEY);
    out->temporary_mark = mark != NULL ? strtoull(mark + strlen("\n" TEMPORARY_KEY), NULL, 16) : 0;
    take_line(&rest, "node ", out->node);
    take_line(&rest, "network ", network);
    take_line(&rest, "proxy ", out->proxy);
    take_line(&rest, "cluster ", cluster);
    take_line(&rest, "private ", is_private);
    out->is_private = strcmp(is_private, "yes") == 0;
    out->cluster = strtoull(cluster, NULL, 16);
    *network_out = strtoull(network, NULL, 10);
    return true;
}

static int open_lock(struct ctl_served *out, const char *dir, int flags, struct cb_buf *error)
{
    char path[PATH_MAX];
    if (!ctl_path_in(path, dir, CTL_SERVED_LOCK, error)) {
        return -1;
    }
    (void)snprintf(out->dir, sizeof(out->dir), "%s", dir);
    int fd = open(path, flags | O_CLOEXEC, 0600);
    if (fd < 0) {
        cb_buf_printf(error, "cannot open %s: %s", path, strerror(errno));
    }
    return fd;
}

static bool take_locks(int fd)
{
    struct flock of_serve = lock_of_byte(0);
    struct flock of_children = lock_of_byte(1);
    if (fcntl(fd, F_SETLK, &of_serve) != 0) {
        return false;
    }
    for (unsigned waited = 0; fcntl(fd, F_OFD_SETLK, &of_children) != 0; waited += POLL_MS) {
        if (errno != EAGAIN || waited >= CHILDREN_WAIT_MS) {
            return false;
        }
        uv_sleep(POLL_MS);
    }
    return true;
}

int ctl_served_lock(struct ctl_served *out, const char *dir, struct cb_buf *error)
{
    int fd = open_lock(out, dir, O_RDWR | O_CREAT, error);
    if (fd < 0) {
        return -1;
    }
    uint64_t network;
    if (take_locks(fd) && read_addresses(out, fd, &network)) {
        out->temporary_mark = 0;
        return fd;
    }
    if (errno == EAGAIN || errno == EACCES) {
        cb_buf_printf(error,
                      "another 'coolbeans serve' is using %s; stop it, or give this one its own "
                      "directory with -b DIR",
                      dir);
    } else {
        cb_buf_printf(error, "cannot lock or read %s/" CTL_SERVED_LOCK ": %s", dir,
                      strerror(errno));
    }
    (void)close(fd);
    return -1;
}

int ctl_served_save(const struct ctl_served *s, int lock, struct cb_buf *error)
{
    char text[TEXT_MAX];
    char old[TEXT_MAX];
    int len = snprintf(
        text, sizeof(text), "node %s\nnetwork %" PRIu64 "\nproxy %s\ncluster %016" PRIx64 "\n%s%s",
        s->node, own_network(), s->proxy, s->cluster, s->is_private ? "private yes\n" : "",
        s->is_node_stopped ? STOPPED_LINE : "");
    if (s->temporary_mark != 0) {
        len += snprintf(text + len, sizeof(text) - (size_t)len, TEMPORARY_KEY "%016" PRIx64 "\n",
                        s->temporary_mark);
    }
    if (pread(lock, old, sizeof(old), 0) == len && memcmp(old, text, (size_t)len) == 0) {
        return 0;
    }
    errno = ENOSPC; /* for a short write */
    if (pwrite(lock, text, (size_t)len, 0) == len && ftruncate(lock, len) == 0 &&
        cb_sync(lock) == 0) {
        return 0;
    }
    int code = errno;
    cb_buf_printf(error, "cannot write %s/" CTL_SERVED_LOCK ": %s", s->dir, strerror(code));
    return code;
}

static bool has_mark(int fd, uint64_t mark)
{
    struct ctl_served served;
    struct stat st;
    uint64_t network;
    return read_addresses(&served, fd, &network) && served.temporary_mark == mark &&
           fstat(fd, &st) == 0 && st.st_nlink > 0;
}

int ctl_served_lock_abandoned(const char *dir, uint64_t mark)
{
    struct ctl_served served;
    struct cb_buf ignored = CB_BUF_NULL;
    int fd = open_lock(&served, dir, O_RDWR | O_NOFOLLOW, &ignored);
    cb_buf_fini(&ignored);
    /* Without the first check, this could take the lock from a server that is just starting. */
    if (fd >= 0 && !(has_mark(fd, mark) && take_locks(fd) && has_mark(fd, mark))) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

bool ctl_served_exists(const char *dir)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/" CTL_SERVED_LOCK, dir);
    return cb_file_is_reachable(path) || (errno == EACCES && access(dir, X_OK) == 0);
}

bool ctl_served_load(struct ctl_served *out, const char *dir, struct cb_buf *error)
{
    struct flock holder = lock_of_byte(0);
    int fd = open_lock(out, dir, O_RDONLY, error);
    if (fd < 0) {
        return false;
    }
    uint64_t network;
    if (!read_addresses(out, fd, &network)) {
        cb_buf_printf(error, "cannot read %s/" CTL_SERVED_LOCK ": %s", dir, strerror(errno));
        (void)close(fd);
        return false;
    }
    bool is_running = fcntl(fd, F_GETLK, &holder) == 0 && holder.l_type != F_UNLCK;
    (void)close(fd);
    if (!is_running) {
        cb_buf_printf(
            error,
            "no server is running on %s; start 'coolbeans serve -b %s' with its usual options", dir,
            dir);
    } else if (out->proxy[0] == '\0') {
        cb_buf_printf(error, "the server on %s is still starting; try again", dir);
    } else if (network != own_network()) {
        cb_buf_printf(error,
                      "the server on %s runs in another network namespace; run this command in "
                      "its container",
                      dir);
    } else {
        return true;
    }
    return false;
}

/* Writes DIR if /proc/PID/FILE has a string that consists of `prefix`, DIR and `suffix`. */
static bool find_dir(const char *pid,
                     const char *file,
                     struct cb_span prefix,
                     const char *suffix,
                     char dir[static PATH_MAX])
{
    char path[PATH_MAX];
    struct cb_buf text = CB_BUF_NULL;
    (void)snprintf(path, sizeof(path), "/proc/%s/%s", pid, file);
    bool is_read = cb_file_read(path, PROCESS_FILE_MAX, &text) == 0;
    size_t text_len = cb_buf_len(&text);
    cb_buf_append(&text, "", 1);
    const char *at = is_read ? memmem(text.base, text_len, prefix.ptr, prefix.len) : NULL;
    const char *value = at != NULL ? at + prefix.len : "";
    size_t len = cb_excess(strlen(value), strlen(suffix));
    bool is_found = len > 0 && strcmp(value + len, suffix) == 0;
    (void)snprintf(dir, PATH_MAX, "%.*s", (int)len, value);
    cb_buf_fini(&text);
    return is_found;
}

/* Writes DIR if the process is the node or the proxy of a serve on DIR. A proxy can outlive its
 * node, and only its environment has the directory. */
static bool read_dir_of(const char *pid, char dir[static PATH_MAX])
{
    static const char option[] = "\0--data-dir";
    return find_dir(pid, "cmdline", cb_span(option, sizeof(option)), "/" CTL_SERVED_NODE_DIR,
                    dir) ||
           (find_dir(pid, "cmdline", cb_span_str("/"), "/coolbeans-proxy", dir) &&
            find_dir(pid, "environ", cb_span_str("CONFIGURATION_DIRECTORY="), "/" CTL_SERVED_FOLDER,
                     dir));
}

/* The list of processes needs no writable place, which a read-only container may not have. */
unsigned ctl_served_find(bool is_temporary, char dir[static PATH_MAX])
{
    struct cb_buf ignored = CB_BUF_NULL;
    struct ctl_served served;
    char candidate[PATH_MAX];
    unsigned n = 0;
    DIR *processes = opendir("/proc");
    if (processes == NULL) {
        return 0;
    }
    for (const struct dirent *e; (e = readdir(processes)) != NULL;) {
        if (e->d_name[0] >= '1' && e->d_name[0] <= '9' && read_dir_of(e->d_name, candidate) &&
            (n == 0 || strcmp(candidate, dir) != 0) &&
            ctl_served_load(&served, candidate, &ignored) &&
            (served.temporary_mark != 0) == is_temporary) {
            memcpy(dir, candidate, strlen(candidate) + 1);
            n++;
        }
    }
    (void)closedir(processes);
    cb_buf_fini(&ignored);
    return n;
}
