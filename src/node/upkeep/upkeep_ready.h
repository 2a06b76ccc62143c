/* Ports before the start, and the news that the node listens.
 *
 * Owns:     a socket that keeps a port of IPv6 closed, for as long as the process lives.
 * Threads:  one, at start.
 * Errors:   end the process with a sentence. */
#ifndef CB_NODE_UPKEEP_UPKEEP_READY_H
#define CB_NODE_UPKEEP_UPKEEP_READY_H

/* Ends the process when nobody can listen at the address; `what` the port is for. */
void upkeep_ready_check_port(const char *address, const char *what);
/* Logs what was bound for `listen`, writes `ready_file` unless NULL, tells the service manager. */
void upkeep_ready_tell(const char *listen, const char *ready_file);

#endif
