/* The messages of the Admin service (proto/queue.proto) as plain structs.
 *
 * Owns:     a decoded message owns its array and what its spans borrow, until its _fini.
 * Threads:  one per message.
 * Errors:   enum wire_error. Decoded commands are valid and of the operator role. */
#ifndef CB_COMMON_WIRE_WIRE_ADMIN_H
#define CB_COMMON_WIRE_WIRE_ADMIN_H

#include "common/base/cb_assert.h"
#include "common/base/cb_command.h"
#include "common/wire/wire_error.h"

#define WIRE_ADMIN_APPLY "/coolbeans.v1.Admin/Apply"
#define WIRE_ADMIN_APPLY_TO_REVISIONS "/coolbeans.v1.Admin/ApplyToRevisions"

struct wire_operations {
    uint64_t cluster;
    const struct cb_command *commands;
    const uint64_t *revisions; /* NULL, or one for each command */
    uint32_t n;
    struct wire_arena *arena; /* decode only */
};

void wire_operations_encode(const struct wire_operations *m, struct cb_buf *out);
/* Decodes into a zeroed message, which needs its _fini after an error too. */
CB_MUST_USE enum wire_error wire_operations_decode(struct wire_operations *m, struct cb_span bytes);
void wire_operations_fini(struct wire_operations *m);

void wire_replies_encode(const struct cb_reply *replies, uint32_t n, struct cb_buf *out);
/* Fails unless the message has exactly `n` replies. Those with a note need cb_reply_fini. */
CB_MUST_USE enum wire_error
wire_replies_decode(struct cb_reply *replies, uint32_t n, struct cb_span bytes);

#endif
