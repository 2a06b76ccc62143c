#include "node/log/log_scrub.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "node/log/log_record.h"

#define PIECE (256 * CB_KIB)
#define NAME_LEN 33

struct file {
    char path[PATH_MAX];
    uint64_t first, last; /* records, as it is named */
    uint8_t *bytes;
    size_t len;
};

enum read_result { READ_ALL, READ_FAILED, READ_ENOUGH };

/* Past the page cache, which still has the right bytes. */
static enum read_result read_file(struct file *f, int fd, const struct log_scrub_env *env)
{
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return READ_FAILED;
    }
    size_t size = ((size_t)st.st_size / PIECE + 1) * PIECE;
    f->bytes = cb_aligned_malloc(LOG_BLOCK, size);
    for (;;) {
        ssize_t n = pread(fd, f->bytes + f->len, PIECE, (off_t)f->len);
        if (n < 0 && errno != EINTR) {
            return READ_FAILED;
        }
        f->len += n > 0 ? (size_t)n : 0;
        if (n >= 0 && n < (ssize_t)PIECE) {
            return READ_ALL;
        }
        if (f->len + PIECE > size) {
            return READ_ALL; /* of its whole size */
        }
        if (!env->pace(env->data, PIECE)) {
            return READ_ENOUGH;
        }
    }
}

/* All records that its name says, in a row. */
static bool is_whole(const struct file *f, size_t *at)
{
    struct log_record r;
    size_t size;
    uint64_t seq = f->first;
    uint64_t salt = 0;
    if (log_record_is_old(cb_span(f->bytes, f->len))) {
        return true; /* named by its entries, and gone soon */
    }
    for (*at = 0; seq <= f->last; seq++, *at += size) {
        if (*at >= f->len || !log_record_read(cb_span(f->bytes + *at, f->len - *at), &r, &size) ||
            r.seq != seq || (*at > 0 && r.salt != salt)) {
            return false;
        }
        salt = r.salt;
    }
    return true;
}

static void
report(const struct file *f, const char *what, size_t at, const struct log_scrub_env *env)
{
    char sentence[PATH_MAX + 128];
    if (access(f->path, F_OK) == 0) { /* else it was used again meanwhile */
        (void)snprintf(sentence, sizeof sentence, "%s, at byte %zu: %s", f->path, at, what);
        env->damaged(env->data, sentence);
    }
}

/* False: enough. */
static bool scrub_file(struct file *f, const struct log_scrub_env *env)
{
    size_t at = 0;
    int fd = open(f->path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    fd = fd < 0 && errno == EINVAL ? open(f->path, O_RDONLY | O_CLOEXEC) : fd;
    if (fd < 0 && (errno == EMFILE || errno == ENFILE)) {
        return true; /* says nothing about the file; the next pass reads it */
    }
    enum read_result r = fd < 0 ? READ_FAILED : read_file(f, fd, env);
    if (r == READ_FAILED) {
        report(f, strerror(errno), f->len, env);
    } else if (r == READ_ALL && !is_whole(f, &at)) {
        report(f, "this record is corrupt", at, env);
    }
    if (fd >= 0) {
        (void)close(fd); /* opened for reading */
    }
    return r != READ_ENOUGH && env->pace(env->data, f->len % PIECE);
}

bool log_scrub(const char *dir, const struct log_scrub_env *env)
{
    char path[PATH_MAX - NAME_LEN - 2];
    bool go_on = snprintf(path, sizeof path, "%s/raft", dir) < (int)sizeof path;
    DIR *d = go_on ? opendir(path) : NULL;
    const struct dirent *e;
    while (d != NULL && go_on && (e = readdir(d)) != NULL) {
        struct file f = {.len = 0};
        if (strlen(e->d_name) == NAME_LEN &&
            sscanf(e->d_name, "%16" SCNu64 "-%16" SCNu64, &f.first, &f.last) == 2) {
            (void)snprintf(f.path, sizeof f.path, "%s/%.*s", path, NAME_LEN, e->d_name);
            go_on = scrub_file(&f, env);
            cb_free(f.bytes);
        }
    }
    if (d != NULL) {
        (void)closedir(d);
    }
    return go_on;
}
