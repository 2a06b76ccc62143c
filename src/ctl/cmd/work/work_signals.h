/* The signals that stop `coolbeans work`, also as process 1.
 *
 * Owns:     the handlers, until the process exits.
 * Threads:  call it once, before any thread of `work` starts. */
#ifndef CB_CTL_CMD_WORK_WORK_SIGNALS_H
#define CB_CTL_CMD_WORK_WORK_SIGNALS_H

#include "common/base/cb_assert.h"

/* Makes a stop request write to the eventfd. A second one kills the process. Returns an errno. */
CB_MUST_USE int work_signals_init(int fd);

#endif
