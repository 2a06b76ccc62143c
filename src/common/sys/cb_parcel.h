/* Bytes and any number of descriptors, packed into one descriptor that outlives this process.
 *
 * A parcel is a unix socket with unread messages. A service manager that keeps it has one
 * descriptor to store instead of one for each client. Unpacking empties it, so a process that
 * crashes later does not leave outdated contents to the next.
 *
 * Owns:     nothing; the descriptors stay the caller's, the parcel has duplicates.
 * Threads:  any.
 * Errors:   errno's values. With Linux's default buffers a parcel holds over 100,000 descriptors.
 * Source:   unix(7), SCM_RIGHTS. */
#ifndef CB_COMMON_SYS_CB_PARCEL_H
#define CB_COMMON_SYS_CB_PARCEL_H

#include "common/base/cb_buf.h"

struct cb_parcel {
    struct cb_buf bytes;
    int *fds;
    size_t n_fds;
};

void cb_parcel_add(struct cb_parcel *p, int fd);
/* Closes no descriptor. */
void cb_parcel_fini(struct cb_parcel *p);

/* 0 and the parcel in `*out`, or the error. */
CB_MUST_USE int cb_parcel_pack(const struct cb_parcel *p, int *out);
/* Into an empty `p`. 0, or the error: then `p` is still empty. */
CB_MUST_USE int cb_parcel_unpack(struct cb_parcel *p, int fd);

/* One message with up to 253 descriptors, on a connected unix socket. 0, or the error. */
CB_MUST_USE int cb_parcel_send(int socket, const char *text, const int *fds, size_t count);

#endif
