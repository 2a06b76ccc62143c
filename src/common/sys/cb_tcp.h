/* Detects that the host at the other end of a TCP connection is gone while data waits for it.
 *
 * Keepalive does not run then, and the kernel retransmits for 15 minutes. TCP_USER_TIMEOUT would
 * also close the connection of a live peer that does not read.
 * Owns:     nothing.
 * Threads:  any.
 * Source:   tcp(7); RFC 9293, section 3.8.6.1 (zero-window probing). */
#ifndef CB_COMMON_SYS_CB_TCP_H
#define CB_COMMON_SYS_CB_TCP_H

#include <stdbool.h>

/* Limits the time without an acknowledgement. It is also the idle time before keepalive probes. */
#define CB_TCP_SILENCE_S 60
/* The interval at which to call cb_tcp_give_up_if_silent. */
#define CB_TCP_CHECK_S 5

/* Makes the kernel probe a zero window several times a minute. Before Linux 6.15 it has no effect,
 * and the interval grows to two minutes. */
void cb_tcp_probe_often(int fd);
/* Returns true, and logs it, if the peer's host no longer acknowledges. The caller then closes the
 * socket, which discards the queued data.
 * Returns false for other kinds of socket, and on kernels without the counters, such as gVisor. */
bool cb_tcp_give_up_if_silent(int fd);

#endif
