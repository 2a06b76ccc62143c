#include "common/wire/wire_change.h"

#include "cluster.pb-c.h"
#include "common/wire/wire_table.h"

static enum wire_error check_change_request(const void *decoded)
{
    const struct wire_change_request *m = decoded;
    if (m->op == 0 || m->op >= WIRE_CHANGE_OP_END) {
        return WIRE_BAD_OP;
    }
    bool needs_name = m->op != WIRE_CHANGE_TRANSFER;
    bool needs_grpc = m->op == WIRE_CHANGE_ADD || m->op == WIRE_CHANGE_MOVE;
    bool is_whole = (!needs_name || m->name[0] != '\0') && needs_grpc == (m->grpc[0] != '\0');
    return is_whole ? WIRE_OK : WIRE_BAD_RANGE;
}

static const struct wire_field change_request_fields[] = {
    [1] = WIRE_FIELD(wire_change_request, op),
    [2] = WIRE_FIELD(wire_change_request, name),
    [3] = WIRE_FIELD(wire_change_request, grpc),
    [4] = WIRE_FIELD(wire_change_request, id),
};
static const struct wire_table change_request =
    WIRE_TABLE(change_request, change_request_fields, check_change_request);
WIRE_DEFINE_VALUE(wire_change_request, change_request)

static enum wire_error check_change_reply(const void *decoded)
{
    const struct wire_change_reply *m = decoded;
    return m->result == 0 || m->result >= WIRE_CHANGE_RESULT_END ? WIRE_BAD_OP : WIRE_OK;
}

static const struct wire_field change_reply_fields[] = {
    [1] = WIRE_FIELD(wire_change_reply, result),
    [2] = WIRE_FIELD(wire_change_reply, leader),
    [3] = WIRE_FIELD(wire_change_reply, text),
};
static const struct wire_table change_reply =
    WIRE_TABLE(change_reply, change_reply_fields, check_change_reply);
WIRE_DEFINE_VALUE(wire_change_reply, change_reply)
