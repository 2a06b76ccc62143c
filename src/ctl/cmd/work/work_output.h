/* The standard output and standard error of `coolbeans work`. A thread writes each, because a slot
 * that waited for the reader would stop touching its job. A slow reader slows the commands down.
 * Standard output can be a job's result, so a write that lacks space is retried, and other errors
 * close the stream. Standard error is a log: it is dropped if it fails or its reader is blocked, so
 * that no job fails for it.
 *
 * Owns:     the threads and their buffers, until the process exits.
 * Threads:  any, after work_output_start. */
#ifndef CB_CTL_CMD_WORK_WORK_OUTPUT_H
#define CB_CTL_CMD_WORK_WORK_OUTPUT_H

#include "common/base/cb_assert.h"
#include "common/base/cb_span.h"
#include "ctl/cmd/work/work_slot.h"

struct work_output_watch {
    int fd;
    uint64_t end;
    struct work_output_watch *next;
};

/* Puts /dev/null in place of a closed standard descriptor, whose number a socket would get, and of
 * a standard output that is not open for writing. Ignores SIGPIPE. Call it first. */
void work_output_prepare(void);
/* Starts the threads that do not run yet. Returns an errno. */
CB_MUST_USE int work_output_start(void);
/* Queues bytes for STDOUT_FILENO or STDERR_FILENO. It never waits. Returns the stream's offset
 * after them. */
uint64_t work_output_write(int fd, struct cb_span bytes);
/* Queues a message of `work` itself. */
void work_output_log(const char *format, ...) CB_PRINTF(1, 2);
/* Writes without the threads, and waits for the reader. It ignores errors. */
void work_output_write_now(int fd, struct cb_span bytes);
/* Returns the state of standard output for a command whose bytes end at the offset `end`. */
struct work_output work_output_state(uint64_t end);
/* Returns false if standard output is written up to `end`, or closed. Otherwise w->fd becomes
 * readable then; it stays -1 if descriptors are lacking. */
bool work_output_watch(struct work_output_watch *w, uint64_t end);
/* Does nothing if w->fd is -1. */
void work_output_unwatch(struct work_output_watch *w);
/* Drops all unwritten and future standard output. */
void work_output_close(void);
/* Returns the errno of the last failed write to standard output. */
int work_output_error(void);
/* Returns true if commands should wait for the reader of standard error. */
bool work_output_is_log_full(void);
/* Waits until standard error is written, unless its reader is blocked. */
void work_output_finish(void);

#endif
