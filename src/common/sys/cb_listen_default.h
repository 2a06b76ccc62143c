/* The clients' listener of a proxy or of `coolbeans serve` whose options name no address. That port
 * has no authentication, so it is on loopback unless the environment names another host.
 *
 * Owns:     nothing; the descriptors are the caller's.
 * Threads:  any.
 * Errors:   one line in `error`. */
#ifndef CB_COMMON_SYS_CB_LISTEN_DEFAULT_H
#define CB_COMMON_SYS_CB_LISTEN_DEFAULT_H

#include "common/sys/cb_listen.h"

/* The container image sets it to "::", because a container's loopback serves no client. */
#define CB_LISTEN_DEFAULT_VARIABLE "COOLBEANS_DEFAULT_LISTEN"

/* Returns the host of that variable, or NULL if the default is loopback. */
const char *cb_listen_default_host();

/* Listens on 127.0.0.1, and on the same port of ::1 if this host has that address. */
CB_MUST_USE enum cb_listen_result
cb_listen_open_loopback(struct cb_listen *out, uint16_t port, int backlog, struct cb_buf *error);

/* Logs that other hosts cannot connect, and which option changes that. */
void cb_listen_log_loopback();

#endif
