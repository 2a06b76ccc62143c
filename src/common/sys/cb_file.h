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
