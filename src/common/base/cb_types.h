/* The C types behind the `type` column of the lists in this folder (*.def). */
#ifndef CB_COMMON_BASE_CB_TYPES_H
#define CB_COMMON_BASE_CB_TYPES_H

#include "common/base/cb_span.h"

enum cb_state { CB_STATE_READY = 1, CB_STATE_DELAYED, CB_STATE_RESERVED, CB_STATE_BURIED };

enum cb_failure {
    CB_FAILURE_TTR = 1,
    CB_FAILURE_DISCONNECT,
    CB_FAILURE_RELEASE,
    CB_FAILURE_EXPIRED,
    CB_FAILURE_END
};

#define CB_TYPE_U32 uint32_t
#define CB_TYPE_U64 uint64_t
#define CB_TYPE_NS uint64_t      /* a duration; clients see whole seconds */
#define CB_TYPE_STATE uint32_t   /* enum cb_state */
#define CB_TYPE_FAILURE uint32_t /* enum cb_failure */
#define CB_TYPE_TUBE struct cb_span
#define CB_TYPE_BODY struct cb_span

#define CB_IS_SET_U32(v) ((v) != 0)
#define CB_IS_SET_U64(v) ((v) != 0)
#define CB_IS_SET_NS(v) ((v) != 0)
#define CB_IS_SET_STATE(v) ((v) != 0)
#define CB_IS_SET_FAILURE(v) ((v) != 0)
#define CB_IS_SET_TUBE(v) ((v).len != 0)
#define CB_IS_SET_BODY(v) ((v).len != 0)

#endif
