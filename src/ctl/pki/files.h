/* Small text files, some of which hold keys. Each change is synced before its function returns.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_PKI_FILES_H
#define CB_CTL_PKI_FILES_H

#include <limits.h>
#include <sys/types.h>

#include "common/base/cb_buf.h"

#define FILES_OWN_GROUP ((gid_t)-1)

struct path {
    char text[PATH_MAX];
};

/* One that is too long ends the process. */
struct path files_path(const char *fmt, ...) CB_PRINTF(1, 2);

/* Appends to `out`. */
CB_MUST_USE bool files_read(const char *path, struct cb_buf *out, struct cb_buf *error);
/* Does the same, but succeeds if the file does not exist. */
CB_MUST_USE bool files_read_if_present(const char *path, struct cb_buf *out, struct cb_buf *error);
/* All or nothing, and at no moment readable by more than `mode` says. Missing directories are made,
 * open to all. A kill can leave PATH.partial, which the next call removes, so the caller must hold
 * a lock that excludes other writers of `path`. */
CB_MUST_USE bool
files_write(const char *path, struct cb_span text, mode_t mode, gid_t group, struct cb_buf *error);
/* Creates the missing directories above `path`. */
CB_MUST_USE bool files_make_parents(const char *path, struct cb_buf *error);
/* Returns true if the file is known to have exactly this content, so that a write is needless. */
bool files_has_text(const char *path, struct cb_span text);
/* Returns PATH.DATE-TIME, with a further number if that exists. */
struct path files_unused_name(const char *path);
/* Renames it to PATH.DATE-TIME and says so. Nothing there is no failure. */
CB_MUST_USE bool files_set_aside(const char *path, struct cb_buf *error);

#endif
