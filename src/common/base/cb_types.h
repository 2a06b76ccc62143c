/* The C types behind the `type` column of the lists in this folder (*.def). */
#ifndef CB_COMMON_BASE_CB_TYPES_H
#define CB_COMMON_BASE_CB_TYPES_H

#include "common/base/cb_span.h"

#define CB_TYPE_U32 uint32_t
#define CB_TYPE_U64 uint64_t
#define CB_TYPE_TUBE struct cb_span
#define CB_TYPE_BODY struct cb_span

#endif
