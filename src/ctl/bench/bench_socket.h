/* Connects to a server.
 *
 * Owns:     nothing; the descriptor is the caller's.
 * Threads:  one. Waits for the resolver and the server.
 * Errors:   a sentence ends the process: without a server there is nothing to measure. */
#ifndef CB_CTL_BENCH_BENCH_SOCKET_H
#define CB_CTL_BENCH_BENCH_SOCKET_H

/* Returns true for unix:/PATH, and for HOST:PORT addresses that are separated by commas. */
bool bench_socket_is_valid(const char *addresses);
/* Connects to the next of the addresses, in rotation. Returns a non-blocking descriptor. Every call
 * must pass the same valid list. */
int bench_socket_connect(const char *addresses);
/* Acknowledges the received bytes now, without the delay of TCP. */
void bench_socket_acknowledge(int fd);

#endif
