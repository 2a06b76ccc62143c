/* The standard error of `coolbeans work`. A thread writes it, because a slot that waited for the
 * reader would stop touching its job.
 *
 * Owns:     the thread and its buffer, until the process exits.
 * Threads:  any, after work_output_start. */
#ifndef CB_CTL_CMD_WORK_WORK_OUTPUT_H
#define CB_CTL_CMD_WORK_WORK_OUTPUT_H

#include "common/base/cb_assert.h"
#include "common/base/cb_span.h"

/* Returns an errno. */
CB_MUST_USE int work_output_start(void);
/* Never waits. The bytes are dropped if the buffer is far beyond full. */
void work_output_write(struct cb_span bytes);
/* Returns whether commands should wait with their output. */
bool work_output_is_full(void);
/* Waits a moment for the rest to be written. */
void work_output_finish(void);

#endif
