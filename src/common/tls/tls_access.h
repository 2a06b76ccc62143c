/* Who may call which gRPC method of a node: the whole policy, in one table.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_TLS_TLS_ACCESS_H
#define CB_COMMON_TLS_TLS_ACCESS_H

#include "common/tls/tls_identity.h"

/* Returns the role that a caller's role must include; TLS_ROLE_NONE admits any role of the cluster.
 * A method that nobody has thought of is for nodes only. */
enum tls_role tls_access_least(const char *path);
/* Returns whether the method confines a call to its namespace. Others must refuse such a call. */
bool tls_access_is_scoped(const char *path);

#endif
