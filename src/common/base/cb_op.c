/* The table has its own object file so that a test can link one with other levels and roles. */
#include "common/base/cb_command.h"

const struct cb_op_spec cb_op_specs[CB_OP_END] = {
#define CB_OP(symbol, number, level, role, fields)                                                 \
    [number] = {#symbol, level, CB_ROLE_##role, fields},
#include "common/base/cb_op.def"
};
