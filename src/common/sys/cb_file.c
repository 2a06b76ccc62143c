#include "common/sys/cb_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/sys/cb_sync.h"

int cb_file_read(const char *path, size_t max, struct cb_buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return errno;
    }
    ssize_t n = read(fd, cb_buf_reserve(out, max), max);
    int err = n < 0 ? errno : 0;
    cb_buf_commit(out, n > 0 ? (size_t)n : 0);
    (void)close(fd);
    return err;
}

static int write_whole(const char *path, struct cb_span content)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0) {
        return errno;
    }
    errno = 0;
    ssize_t n = write(fd, content.ptr, content.len);
    int err = n == (ssize_t)content.len && cb_sync(fd) == 0 ? 0 : errno;
    (void)close(fd);
    return n == (ssize_t)content.len || err != 0 ? err : ENOSPC; /* a part of it: no more room */
}

int cb_file_replace(const char *path, struct cb_span content)
{
    struct cb_buf name = CB_BUF_NULL;
    cb_buf_printf(&name, "%s.new", path);
    cb_buf_append(&name, "", 1);
    const char *temporary = (const char *)cb_buf_span(&name).ptr;
    int err = write_whole(temporary, content);
    if (err == 0 && rename(temporary, path) != 0) {
        err = errno;
    }
    cb_buf_fini(&name);
    return err;
}
