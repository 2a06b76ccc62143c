/* The one switch that turns off a process's syncs, for the node of a temporary server.
 *
 * Owns:     the switch.
 * Threads:  any; call cb_sync_disable before a second thread starts. */
#ifndef CB_COMMON_SYS_CB_SYNC_H
#define CB_COMMON_SYS_CB_SYNC_H

/* Written data then survives a crash of the process, but not one of the host. */
void cb_sync_disable(void);
bool cb_sync_is_enabled(void);
/* Calls fsync and returns its result, or returns 0 if syncs are disabled. */
int cb_sync(int fd);

#endif
