/* Converts between a command and the generated Request. Internal to this folder.
 *
 * Owns:     nothing; both sides borrow the tube name and the body.
 * Threads:  any. */
#ifndef CB_COMMON_WIRE_WIRE_COMMAND_H
#define CB_COMMON_WIRE_WIRE_COMMAND_H

#include "common/base/cb_command.h"
#include "common/wire/wire_pack.h"
#include "queue.pb-c.h"

/* Conversions for the types of cb_types.h. */
#define TO_U32(v) (v)
#define TO_U64(v) (v)
#define TO_NS(v) (v)
#define TO_STATE(v) (v)
#define TO_FAILURE(v) (v)
#define TO_TUBE(v) wire_lend(v)
#define TO_BODY(v) wire_lend(v)
#define FROM_U32(v) (v)
#define FROM_U64(v) (v)
#define FROM_NS(v) (v)
#define FROM_STATE(v) (v)
#define FROM_FAILURE(v) ((v) < CB_FAILURE_END ? (v) : 0) /* a later release may know more */
#define FROM_TUBE(v) wire_borrow(v)
#define FROM_BODY(v) wire_borrow(v)

Coolbeans__V1__Request *
wire_command_make(struct wire_arena *a, uint64_t number, const struct cb_command *command);
/* Fills `command` and validates it. */
enum wire_error wire_command_take(struct cb_command *command, const Coolbeans__V1__Request *p);

#endif
