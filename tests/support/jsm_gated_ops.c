/* Replaces the table of operations in tests of refusals: KICK_JOB needs feature level 2, and TOUCH
 * needs the operator role. */
#include "common/base/cb_command.h"

const struct cb_op_spec cb_op_specs[CB_OP_END] = {
#define CB_OP(symbol, number, level, role, fields)                                                 \
    [number] = {#symbol, (number) == CB_OP_KICK_JOB ? 2 : (level),                                 \
                (number) == CB_OP_TOUCH ? CB_ROLE_OPERATOR : CB_ROLE_##role, fields},
#include "common/base/cb_op.def"
};
