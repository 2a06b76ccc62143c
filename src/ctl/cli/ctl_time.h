/* Reads the times that users give to --since and --until (docs/reference/history.md).
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CLI_CTL_TIME_H
#define CB_CTL_CLI_CTL_TIME_H

#include "common/base/cb_buf.h"

/* Sets `*ms` to a Unix time, or to 0 for NULL. The end of a range takes the latest meaning. */
CB_MUST_USE bool ctl_time_read(const char *text, bool is_end, uint64_t *ms, struct cb_buf *error);

#endif
