/* A daemon and the service manager above it: readiness, sockets handed over, the descriptor limit.
 *
 * The protocol of systemd needs an environment variable and a datagram, so no library is linked for
 * it; without a service manager all of it does nothing.
 * Owns:     nothing.
 * Threads:  one, at start; cb_service_notify, _progress and _descriptors any.
 * Errors:   a service manager that does not listen is not told: the daemon runs the same.
 * Source:   sd_notify(3), sd_listen_fds(3). */
#ifndef CB_COMMON_SYS_CB_SERVICE_H
#define CB_COMMON_SYS_CB_SERVICE_H

#include <stddef.h>
#include <stdint.h>

#define CB_SERVICE_FIRST_FD 3
#define CB_SERVICE_ORDINARY_FD "all-namespaces" /* names a socket that may see all of them */
#define CB_SERVICE_NAME_MAX 256                 /* of a descriptor, with the NUL */
#define CB_SERVICE_HELD_VARIABLE "COOLBEANS_START_HELD"
#define CB_SERVICE_RELEASE_SIGNAL SIGUSR2

/* `serve` can start a proxy before its node, with the variable set and the signal blocked. This
 * then waits for the signal. */
void cb_service_wait_for_release(void);

/* "READY=1", "STOPPING=1", "STATUS=...". */
void cb_service_notify(const char *state);

/* To be called at each step of a start that may take long, as often as one likes: the service
 * manager, which ends a start that has taken too long, waits on for as long as there are steps.
 * No effect once READY=1 was told. */
void cb_service_progress(void);

/* The start or stop that is under way may take so much longer. */
void cb_service_ask_for_time(uint64_t ns);

/* How many sockets were handed to this process, from CB_SERVICE_FIRST_FD on; they are made
 * close-on-exec. */
int cb_service_listen_fds(void);

/* Under which name one of them was handed over; empty: none. */
void cb_service_fd_name(int fd, char out[static CB_SERVICE_NAME_MAX]);

/* Whether the service manager keeps descriptors for the next process, as $FDSTORE says. */
bool cb_service_has_store(void);
/* It keeps a duplicate of `fd` over restarts, until the service stops. 0, or errno's value. */
int cb_service_store(const char *name, int fd);
void cb_service_unstore(const char *name);
/* Until the service manager has done what it was told, or for a few seconds. */
void cb_service_wait(void);

/* Raises the soft limit of open descriptors to the hard one; returns what holds afterwards. */
uint64_t cb_service_raise_descriptor_limit(void);

#endif
