/* Durable direct writes through the kernel's queue (io_submit), several at a time.
 *
 * A thread submits them, because io_submit can block: on a frozen file system, or on the journal
 * when it updates the file's mtime. RWF_NOWAIT does not prevent the first, and makes xfs reject
 * most writes to avoid the second. Completions go from the kernel straight to the loop.
 * Owns:     the queue, its thread and a handle on the loop, until the process exits.
 * Threads:  calls and callbacks are on the loop.
 * Errors:   a write that fails for any reason is reported as not written. */
#ifndef CB_NODE_LOG_LOG_AIO_H
#define CB_NODE_LOG_LOG_AIO_H

#include "node/log/log_disk.h"

struct log_aio;
struct uv_loop_s;

typedef void (*log_aio_done_fn)(void *data, struct log_write *w, bool is_written);

/* Returns NULL and sets errno if the kernel provides no queue. */
struct log_aio *log_aio_open(struct uv_loop_s *loop, log_aio_done_fn done, void *data);
void log_aio_write(struct log_aio *a, int fd, struct log_write *w);

#endif
