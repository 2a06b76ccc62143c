/* The log's disk as it is: a folder of a file system, its writes on a libuv loop.
 *
 * Writes bypass the page cache and go to the kernel's queue (log_aio.h). Where that is not
 * possible, a thread of libuv's pool writes. The loop never waits for a write.
 * Owns:     its handles on the loop; the folder's files belong to the log.
 * Threads:  as log_disk.h says.
 * Stops:    with the process; log_uv_close for one without a loop. */
#ifndef CB_NODE_LOG_LOG_UV_H
#define CB_NODE_LOG_LOG_UV_H

#include "node/log/log_disk.h"

struct uv_loop_s;

/* `dir` exists. Without a loop only what waits for the disk may be called. */
struct log_disk *log_uv_open(struct uv_loop_s *loop, const char *dir);
void log_uv_close(struct log_disk *d);
/* Removes the unfinished files that a crash has left. No process may be writing that log. */
void log_uv_remove_drafts(const char *dir);

#endif
