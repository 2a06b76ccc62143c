/* Placeholders as people type them. The cluster replaces only {{time}} and {{uuid}}.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CMD_SCHEDULE_PLACEHOLDERS_H
#define CB_CTL_CMD_SCHEDULE_PLACEHOLDERS_H

#include "common/base/cb_span.h"

/* Removes the spaces of {{ time }} and {{ uuid }} in place, and returns the shortened body. */
struct cb_span placeholders_normalize(char *body, size_t len);

#endif
