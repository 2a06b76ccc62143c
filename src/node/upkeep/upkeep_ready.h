/* Ports before the start, and the news that the node listens.
 *
 * Owns:     nothing.
 * Threads:  one, at start.
 * Errors:   end the process with a sentence. */
#ifndef CB_NODE_UPKEEP_UPKEEP_READY_H
#define CB_NODE_UPKEEP_UPKEEP_READY_H

/* Ends the process when nobody can listen at the address; `what` the port is for. */
void upkeep_ready_check_port(const char *address, const char *what);
/* Writes `ready_file` unless it is NULL, and notifies the service manager. */
void upkeep_ready_tell(const char *ready_file);

#endif
