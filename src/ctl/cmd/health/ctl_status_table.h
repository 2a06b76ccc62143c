/* The output of `coolbeans status`.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   none. */
#ifndef CB_CTL_CMD_HEALTH_CTL_STATUS_TABLE_H
#define CB_CTL_CMD_HEALTH_CTL_STATUS_TABLE_H

#include "ctl/client/ctl_status.h"

void ctl_status_print_table(const struct ctl_status *s, FILE *out);
/* A row for each counter that any member has, and a column for each member. */
void ctl_status_print_counters(const struct ctl_status *s, FILE *out);
void ctl_status_print_json(const struct ctl_status *s, FILE *out);

#endif
