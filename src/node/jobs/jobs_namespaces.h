/* The page of Jobs.ListNamespaces.
 *
 * Owns:     nothing.
 * Threads:  the state machine's. */
#ifndef CB_NODE_JOBS_JOBS_NAMESPACES_H
#define CB_NODE_JOBS_JOBS_NAMESPACES_H

#include "common/wire/wire_namespaces.h"
#include "node/jsm/jsm.h"

/* Appends the encoded page: of all namespaces and the rest if `only` is empty, else of that one. */
void jobs_page_of_namespaces(const struct jsm *machine, struct cb_span only, struct cb_buf *out);

#endif
