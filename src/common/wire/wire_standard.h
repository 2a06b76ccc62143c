/* The messages of gRPC's standard services, health checking and server reflection.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   false for a malformed request. */
#ifndef CB_COMMON_WIRE_WIRE_STANDARD_H
#define CB_COMMON_WIRE_WIRE_STANDARD_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

bool wire_health_request_decode(struct cb_span bytes,
                                char service[static CB_RPC_SERVICE_NAME_MAX + 1]);
struct cb_buf wire_health_response_encode(uint32_t status);

/* Appends the reply to a reflection request. `files` is an encoded FileDescriptorSet whose files
 * import nothing, so that a reply needs only one of them. */
bool wire_reflection_reply(struct cb_span files, struct cb_span request, struct cb_buf *out);

#endif
