/* The standard output and standard error of `coolbeans work`. A thread writes each, because a slot
 * that waited for the reader would stop touching its job. A slow reader slows the commands down.
 * Output for a reader that is closed or blocked is dropped, so that no job fails for it.
 *
 * Owns:     the threads and their buffers, until the process exits.
 * Threads:  any, after work_output_start. */
#ifndef CB_CTL_CMD_WORK_WORK_OUTPUT_H
#define CB_CTL_CMD_WORK_WORK_OUTPUT_H

#include "common/base/cb_assert.h"
#include "common/base/cb_span.h"

/* Starts the threads. Returns an errno. */
CB_MUST_USE int work_output_start(void);
/* Queues bytes for STDOUT_FILENO or STDERR_FILENO. It never waits. */
void work_output_write(int fd, struct cb_span bytes);
/* Queues a message of `work` itself. */
void work_output_log(const char *format, ...) CB_PRINTF(1, 2);
/* Writes without the threads, and waits for the reader. It ignores errors. */
void work_output_write_now(int fd, struct cb_span bytes);
/* Returns true if commands should wait with their output. */
bool work_output_is_full(void);
/* Waits until the rest is written, unless the reader is blocked. */
void work_output_finish(void);

#endif
