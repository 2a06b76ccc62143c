/* Daemons as processes: starting one beside this program, telling whether one still runs.
 *
 * Owns:     nothing; a started daemon lives on its own (its own session, output to a log file).
 * Threads:  one.
 * Errors:   values. */
#ifndef CB_CTL_LOCAL_CTL_PROCESS_H
#define CB_CTL_LOCAL_CTL_PROCESS_H

#include "ctl/local/ctl_cluster.h"

/* Starts these daemons of `c`, and saves the cluster with their process ids. If this fails or the
 * tool is killed, either all of them run and are recorded, or none runs. */
CB_MUST_USE bool ctl_daemons_start(const struct ctl_cluster *c,
                                   struct ctl_daemon *const *daemons,
                                   unsigned n,
                                   struct cb_buf *error);
/* True when d->pid is a running process and is this daemon, not one that got its number later. */
bool ctl_daemon_is_alive(const struct ctl_cluster *c, const struct ctl_daemon *d);
bool ctl_daemon_is_paused(const struct ctl_cluster *c, const struct ctl_daemon *d);
/* Sends the signal if the daemon is alive. */
void ctl_daemon_signal(const struct ctl_cluster *c, const struct ctl_daemon *d, int signal_number);
/* Waits until the process has let go of its ports and files; false after `wait_ms`. */
bool ctl_daemon_wait_dead(const struct ctl_cluster *c,
                          const struct ctl_daemon *d,
                          unsigned wait_ms);
/* The last lines of its log, for an error message. */
void ctl_daemon_log_tail(const struct ctl_cluster *c,
                         const struct ctl_daemon *d,
                         struct cb_buf *out);

#endif
