/* A large file that gets its name only when it is whole and durable, so that a failed backup leaves
 * the last good one in place. Only its owner can read it. A device or a pipe is written as it is.
 *
 * The file has no name until then, so a killed process leaves nothing behind. On a file system
 * without O_TMPFILE it is PATH.partial-*, which SIGINT, SIGTERM and SIGHUP remove.
 *
 * Owns:     the stream. One draft at a time is open.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_ARCHIVE_DRAFT_H
#define CB_CTL_ARCHIVE_DRAFT_H

#include <stdio.h>

#include "ctl/archive/archive.h"

struct draft {
    FILE *stream; /* NULL: not open */
    char path[PATH_MAX];
    char partial[PATH_MAX]; /* empty for a device */
    bool is_named;          /* `partial` exists */
};

CB_MUST_USE bool draft_open(struct draft *d, const char *path, struct cb_buf *error);
/* True when the file is there. Also for a zeroed one, and after an open that failed. */
CB_MUST_USE bool draft_close(struct draft *d, bool is_whole, struct cb_buf *error);

#endif
