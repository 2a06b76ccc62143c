#include "common/sys/cb_parcel.h"

#include <errno.h>
#include <limits.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_mem.h"

#define FDS_PER_MESSAGE 253 /* the kernel's SCM_MAX_FD */
#define READ_SIZE 65536
/* The first message carries a file in memory with the bytes, the others carry the descriptors. */
#define FIRST "B"
#define OTHER "D"

union control {
    size_t alignment;
    char bytes[CMSG_SPACE(FDS_PER_MESSAGE * sizeof(int))];
};

void cb_parcel_add(struct cb_parcel *p, int fd)
{
    if (p->n_fds % FDS_PER_MESSAGE == 0) {
        p->fds = cb_realloc(p->fds, (p->n_fds + FDS_PER_MESSAGE) * sizeof *p->fds);
    }
    p->fds[p->n_fds++] = fd;
}

void cb_parcel_fini(struct cb_parcel *p)
{
    cb_buf_fini(&p->bytes);
    cb_free(p->fds);
    *p = (struct cb_parcel){.fds = NULL};
}

/* ---- packing ---- */

int cb_parcel_send(int socket, const char *text, const int *fds, size_t count)
{
    union control control = {.bytes = {0}};
    struct iovec data = {.iov_base = cb_strdup(text), .iov_len = strlen(text)};
    struct msghdr m = {.msg_iov = &data, .msg_iovlen = 1};
    CB_ASSERT(count <= FDS_PER_MESSAGE);
    if (count > 0) {
        const struct cmsghdr head = {.cmsg_len = CMSG_LEN(count * sizeof *fds),
                                     .cmsg_level = SOL_SOCKET,
                                     .cmsg_type = SCM_RIGHTS};
        memcpy(control.bytes, &head, sizeof head);
        memcpy(control.bytes + CMSG_LEN(0), fds, count * sizeof *fds);
        m.msg_control = control.bytes;
        m.msg_controllen = CMSG_SPACE(count * sizeof *fds);
    }
    int err = sendmsg(socket, &m, MSG_NOSIGNAL) < 0 ? errno : 0;
    cb_free(data.iov_base);
    return err;
}

static int send_bytes(int socket, struct cb_span bytes)
{
    int file = memfd_create("parcel", MFD_CLOEXEC);
    if (file < 0) {
        return errno;
    }
    int err = 0;
    for (size_t at = 0; err == 0 && at < bytes.len;) {
        ssize_t n = write(file, bytes.ptr + at, bytes.len - at);
        err = n < 0 ? errno : 0;
        at += (size_t)n;
    }
    err = err != 0 ? err : cb_parcel_send(socket, FIRST, &file, 1);
    (void)close(file);
    return err;
}

int cb_parcel_pack(const struct cb_parcel *p, int *out)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0) {
        return errno;
    }
    const int room = INT_MAX; /* the kernel gives as much as it allows */
    (void)setsockopt(pair[0], SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
    int err = send_bytes(pair[0], cb_buf_span(&p->bytes));
    for (size_t at = 0; err == 0 && at < p->n_fds; at += FDS_PER_MESSAGE) {
        size_t left = p->n_fds - at;
        err = cb_parcel_send(pair[0], OTHER, p->fds + at,
                             left < FDS_PER_MESSAGE ? left : FDS_PER_MESSAGE);
    }
    (void)close(pair[0]);
    if (err != 0) {
        (void)close(pair[1]);
    }
    *out = err == 0 ? pair[1] : -1;
    return err;
}

/* ---- unpacking ---- */

/* Adds the descriptors of the next message to `p`. ENODATA: there is no more. */
static int receive(struct cb_parcel *p, int socket, const char *kind)
{
    union control control;
    char got;
    struct iovec data = {.iov_base = &got, .iov_len = 1};
    struct msghdr m = {.msg_iov = &data,
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = sizeof control.bytes};
    ssize_t n = recvmsg(socket, &m, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
    if (n <= 0) {
        return n == 0 ? ENODATA : errno;
    }
    const struct cmsghdr *head = CMSG_FIRSTHDR(&m);
    size_t end = head != NULL && head->cmsg_type == SCM_RIGHTS ? head->cmsg_len : 0;
    for (size_t at = CMSG_LEN(0); at < end; at += sizeof(int)) {
        int fd;
        memcpy(&fd, control.bytes + at, sizeof fd);
        cb_parcel_add(p, fd);
    }
    if ((m.msg_flags & MSG_CTRUNC) != 0) {
        return EMFILE;
    }
    return got == kind[0] && p->n_fds > 0 ? 0 : EBADMSG;
}

static int read_bytes(struct cb_buf *out, int file)
{
    ssize_t n;
    do {
        uint8_t *room = cb_buf_reserve(out, READ_SIZE);
        n = pread(file, room, READ_SIZE, (off_t)cb_buf_len(out));
        cb_buf_commit(out, n > 0 ? (size_t)n : 0);
    } while (n > 0);
    return n < 0 ? errno : 0;
}

static void close_all(struct cb_parcel *p)
{
    while (p->n_fds > 0) {
        (void)close(p->fds[--p->n_fds]);
    }
}

int cb_parcel_unpack(struct cb_parcel *p, int fd)
{
    int err = receive(p, fd, FIRST);
    err = err != 0 ? err : read_bytes(&p->bytes, p->fds[0]);
    close_all(p);
    while (err == 0) {
        err = receive(p, fd, OTHER);
        if (err == ENODATA) {
            return 0;
        }
    }
    close_all(p);
    cb_parcel_fini(p);
    return err;
}
