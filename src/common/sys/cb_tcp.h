/* Detects that the host at the other end of a TCP connection is gone.
 *
 * Keepalive does not run while data waits for that host, and the kernel retransmits for 15 minutes.
 * TCP_USER_TIMEOUT would also close the connection of a live peer that does not read.
 * Owns:     nothing.
 * Threads:  any.
 * Source:   tcp(7); RFC 9293, section 3.8.6.1 (zero-window probing). */
#ifndef CB_COMMON_SYS_CB_TCP_H
#define CB_COMMON_SYS_CB_TCP_H

/* Limits the time without a packet from the peer's host. */
#define CB_TCP_SILENCE_S 65
/* The interval at which to call cb_tcp_give_up_if_silent. */
#define CB_TCP_CHECK_S 5

/* Makes the kernel probe an idle connection and a zero window several times a minute. Before Linux
 * 6.15, the interval for a zero window still grows to two minutes. Ignores errors. */
void cb_tcp_enable_probes(int fd);
/* Returns true, and logs it, if the peer's host no longer acknowledges. The caller then closes the
 * socket, which discards the queued data.
 * Returns false for other kinds of socket, and on kernels without the counters, such as gVisor. */
bool cb_tcp_give_up_if_silent(int fd);

#endif
