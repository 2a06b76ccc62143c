/* The steps of the start that concern the process.
 *
 * Owns:     nothing.
 * Threads:  the loop's.
 * Errors:   all are fatal. */
#ifndef CB_PROXY_PROCESS_PROXY_START_H
#define CB_PROXY_PROCESS_PROXY_START_H

#include "common/base/cb_span.h"

/* Drops privileges, unless `user` is NULL. */
void proxy_start_become_user(const char *user);
/* Logs the lines of `addresses`, writes them to the file `ready` if given, and notifies systemd. */
void proxy_start_announce(struct cb_span addresses, const char *ready);
/* Replaces the file after a reload, if `ready` is given. A failure is logged. */
void proxy_start_update_ready_file(struct cb_span addresses, const char *ready);

#endif
