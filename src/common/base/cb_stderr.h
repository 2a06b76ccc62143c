/* Writes to stderr without waiting for a reader that has stalled. Other processes share the open
 * file description, so O_NONBLOCK is never set on it.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   what stderr does not accept in time is lost. A regular file on a hung disk blocks. */
#ifndef CB_COMMON_BASE_CB_STDERR_H
#define CB_COMMON_BASE_CB_STDERR_H

#include <stddef.h>

#include "common/base/cb_assert.h"

/* Limits how long a process that is about to exit waits for stderr to accept more of a message. */
#define CB_STDERR_FATAL_WAIT_MS 2000
/* Limits the bytes of such a message. */
#define CB_STDERR_FATAL_MAX 8192

/* Returns the number of bytes written. It gives up when stderr accepts nothing for `wait_ms`. A
 * signal handler may call it. */
size_t cb_stderr_write(const char *text, size_t len, int wait_ms);
/* Prints the last message of this process, and a newline. */
void cb_stderr_fatal(const char *fmt, ...) CB_PRINTF(1, 2);

#endif
