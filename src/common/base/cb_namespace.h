/* Names of namespaces and their tubes: the tube `mail` of `shop` is `shop/mail` (ADR 32).
 *
 * Owns:     nothing; results borrow from the arguments.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_NAMESPACE_H
#define CB_COMMON_BASE_CB_NAMESPACE_H

#include "common/base/cb_limits.h"
#include "common/base/cb_span.h"

/* Returns true for a tube name of at most CB_NAMESPACE_NAME_MAX bytes without a slash. */
bool cb_namespace_is_valid(struct cb_span name);
/* Returns the namespace of a valid tube name. It is empty if no client of a namespace could name
 * the tube, as with `mail`, `shop/` and `shop/-x`. */
struct cb_span cb_namespace_of(struct cb_span tube);
/* Returns true if the tube is in the namespace. An empty namespace contains every tube. */
bool cb_namespace_contains(struct cb_span ns, struct cb_span tube);
/* Writes the full name of a namespace's tube to `out` and returns it; empty if it is too long. */
struct cb_span
cb_namespace_join(struct cb_span ns, struct cb_span tube, uint8_t out[static CB_TUBE_NAME_MAX]);
/* Replaces a name inside the namespace by its full name. Returns false if that is too long. An
 * empty name, or an empty namespace, changes nothing. */
bool cb_namespace_enter(struct cb_span ns, char tube[static CB_TUBE_NAME_MAX + 1]);
/* Returns the tube's name inside the namespace; empty if the namespace does not contain it. */
struct cb_span cb_namespace_strip(struct cb_span ns, struct cb_span tube);

#endif
