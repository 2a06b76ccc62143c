/* The signals that stop `coolbeans work`, also as process 1.
 *
 * Owns:     the handlers, until the process exits.
 * Threads:  call each once, in this order, before any thread of `work` starts. */
#ifndef CB_CTL_CMD_WORK_WORK_SIGNALS_H
#define CB_CTL_CMD_WORK_WORK_SIGNALS_H

#include "common/base/cb_assert.h"

/* Makes a stop request write to the eventfd. A second one kills the process. */
void work_signals_init(int fd);
/* As process 1 of a container, which inherits every orphan, returns only in a child. The parent
 * reaps the orphans, and passes on stops. Returns an errno. */
CB_MUST_USE int work_signals_leave_reaper(void);

#endif
