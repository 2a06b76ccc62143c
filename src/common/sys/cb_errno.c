#include "common/sys/cb_errno.h"

#include <errno.h>

bool cb_errno_is_shortage(int code)
{
    return code == EMFILE || code == ENFILE || code == ENOMEM;
}

bool cb_errno_is_absence(int code)
{
    return code == ENOENT || code == ENOTDIR;
}

bool cb_errno_is_unreachable(int code)
{
    /* A home directory on NFS returns EKEYEXPIRED to a cron job without a Kerberos ticket. */
    return cb_errno_is_absence(code) || code == EACCES || code == EPERM || code == EKEYEXPIRED ||
           code == ELOOP || code == ENAMETOOLONG;
}

const char *cb_errno_advice(int code)
{
    switch (code) {
    case EIO:
    case EROFS:
    case EUCLEAN: /* ext4 and xfs report corrupt metadata with this and the next */
    case EBADMSG:
        return "check the disk and its file system";
    case ENOSPC:
    case EDQUOT:
        return "free disk space";
    case EMFILE:
    case ENFILE:
        return "raise the limit on open files";
    case ENOMEM:
        return "raise the limit on memory or address space";
    case EACCES:
    case EPERM:
        return "check the owner and the permissions";
    default:
        return "fix that cause";
    }
}
