/* A replicated operation with its arguments, generated from cb_op.def and cb_field.def. The proxy,
 * the messages, the log and the state machine all use this struct.
 *
 * Owns:     nothing; a command borrows its tube name and body.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_COMMAND_H
#define CB_COMMON_BASE_CB_COMMAND_H

#include "common/base/cb_bytes.h"
#include "common/base/cb_types.h"

enum cb_op {
#define CB_OP(symbol, number, ...) CB_OP_##symbol = (number),
#include "common/base/cb_op.def"
    CB_OP_END
};

enum cb_field {
#define CB_FIELD(name, type) CB_FIELD_##name,
#include "common/base/cb_field.def"
    CB_FIELD_END
};

#define CB_FIELD_BIT(name) (UINT64_C(1) << CB_FIELD_##name)

/* A role may send everything that the roles before it may. */
enum cb_role { CB_ROLE_CLIENT, CB_ROLE_OPERATOR };

struct cb_op_spec {
    const char *name;
    uint32_t level;
    enum cb_role role;
    uint64_t fields; /* CB_FIELD_BIT of each */
};

extern const struct cb_op_spec cb_op_specs[CB_OP_END];

static inline bool cb_op_is_known(uint32_t op)
{
    return op > 0 && op < CB_OP_END;
}

/* Fields that the operation does not have are 0. */
struct cb_command {
    enum cb_op op;
    uint64_t conn; /* the proxy's number of the connection, never reused in its session */
#define CB_FIELD(name, type) CB_TYPE_##type name;
#include "common/base/cb_field.def"
};

enum cb_command_error {
    CB_COMMAND_OK,
    CB_COMMAND_BAD_OP,
    CB_COMMAND_BAD_RANGE,
    CB_COMMAND_BAD_TUBE,
    CB_COMMAND_BAD_LENGTH,
};

/* Validates the operation, the connection and the fields that the operation has. */
enum cb_command_error cb_command_check(const struct cb_command *c);
/* Returns true if a field is set that the operation, a known one, does not have. */
bool cb_command_has_stray_field(const struct cb_command *c);

/* Appends a valid command in the format of log entries. */
void cb_command_encode(struct cb_buf *out, const struct cb_command *c);
/* Reads into a zeroed command, which borrows from the reader. An invalid one fails the reader. */
void cb_command_decode(struct cb_reader *r, struct cb_command *c);

#define CB_COMMAND_DIGEST_MAX CB_FIELD_END
/* Writes the command's input to the log digest and returns the word count. `c` may be zeroed. */
uint32_t cb_command_digest(const struct cb_command *c, uint64_t words[CB_COMMAND_DIGEST_MAX]);

#endif
