/* The error text of a failed command.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CMD_WORK_WORK_ERROR_H
#define CB_CTL_CMD_WORK_WORK_ERROR_H

#include "ctl/cmd/work/work_child.h"

/* Writes the text to an empty buffer. Its first line is the one that lists show. */
void work_error_describe(struct cb_buf *out, const struct work_child *child);

#endif
