#include "common/wire/wire_command.h"

Coolbeans__V1__Request *
wire_command_make(struct wire_arena *a, uint64_t number, const struct cb_command *command)
{
    Coolbeans__V1__Request *p = wire_arena_take(a, sizeof(*p));
    *p = (Coolbeans__V1__Request){
        .base = PROTOBUF_C_MESSAGE_INIT(&coolbeans__v1__request__descriptor),
        .number = number,
        .conn = command->conn,
        .op = command->op,
#define CB_FIELD(name, type) .name = TO_##type(command->name),
#include "common/base/cb_field.def"
    };
    return p;
}

enum wire_error wire_command_take(struct cb_command *command, const Coolbeans__V1__Request *p)
{
    static const enum wire_error errors[] = {
        [CB_COMMAND_BAD_OP] = WIRE_BAD_OP,
        [CB_COMMAND_BAD_RANGE] = WIRE_BAD_RANGE,
        [CB_COMMAND_BAD_TUBE] = WIRE_BAD_TUBE_NAME,
        [CB_COMMAND_BAD_LENGTH] = WIRE_BAD_LENGTH,
    };
    command->op = (enum cb_op)p->op;
    command->conn = p->conn;
#define CB_FIELD(name, type) command->name = FROM_##type(p->name);
#include "common/base/cb_field.def"
    enum cb_command_error error = cb_command_check(command);
    if (error != CB_COMMAND_OK) {
        return errors[error];
    }
    return cb_command_has_stray_field(command) ? WIRE_BAD_FIELD : WIRE_OK;
}
