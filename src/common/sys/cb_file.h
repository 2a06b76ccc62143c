/* Small files, read and written as a whole, and directories that survive a power cut.
 *
 * Owns:     nothing.
 * Threads:  any. Writing waits for the disk.
 * Errors:   errno's values. */
#ifndef CB_COMMON_SYS_CB_FILE_H
#define CB_COMMON_SYS_CB_FILE_H

#include <stddef.h>
#include <sys/types.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"

enum cb_file_presence {
    CB_FILE_ABSENT,
    CB_FILE_PRESENT,
    CB_FILE_UNKNOWN, /* errno has the cause. Do not delete, replace or skip anything then. */
};

/* Returns whether the file exists. A dangling link is absent, unless `flags` is
 * AT_SYMLINK_NOFOLLOW instead of 0. */
CB_MUST_USE enum cb_file_presence cb_file_look_up(const char *path, int flags);
/* Returns whether the file exists. Exits with a fatal error if that is unknown, so a daemon may
 * call it only while it starts. */
bool cb_file_exists(const char *path);
/* Does the same for an optional default, which counts as absent if this user cannot reach it.
 * errno has the cause of a result of false. */
bool cb_file_is_reachable(const char *path);
/* Appends an optional default to `out`, and returns true. Returns false if it is absent or this
 * user may not read it. Any other failure is fatal. */
bool cb_file_read_default(const char *path, size_t max, struct cb_buf *out);

/* Appends what is there, `max` bytes at most. 0, or the error. */
CB_MUST_USE int cb_file_read(const char *path, size_t max, struct cb_buf *out);
/* Whoever sees the file, also after a loss of power, sees all of it or what was there before. 0, or
 * the error. */
CB_MUST_USE int cb_file_replace(const char *path, struct cb_span content);
/* Syncs a file or directory. Returns 0 or the error. It is no error if that is impossible, because
 * the path is unreadable or its file system has no sync. */
CB_MUST_USE int cb_file_sync(const char *path);
/* Syncs the directory that contains `path`, which makes its creation, rename or removal durable. */
CB_MUST_USE int cb_file_sync_name(const char *path);
/* Creates a directory durably, unless the path exists. Returns 0 or the error. */
CB_MUST_USE int cb_file_make_dir(const char *path, mode_t mode);
/* Returns true if `path` does not exist, or is not the file that is open as `fd`. With an `fd` of
 * -1, any file will do. Other errors prove nothing, and return false. */
bool cb_file_is_deleted(const char *path, int fd);

#endif
