/* Arguments for gRPC channels and servers. */
#include <string.h>

#include "common/base/cb_math.h"
#include "common/rpc/rpc_internal.h"

grpc_arg rpc_int_arg(const char *key, int value)
{
    union {
        const char *in;
        char *out; /* gRPC's struct needs a char *, but does not write to it */
    } name = {.in = key};
    return (grpc_arg){.type = GRPC_ARG_INTEGER, .key = name.out, .value.integer = value};
}

/* RFC 9113, 3.4 and 6.5.1: a fixed string, and then a SETTINGS frame. */
bool rpc_is_current_preface(struct cb_span bytes)
{
    enum { FRAME_AT = 24, SETTINGS_AT = FRAME_AT + 9 };
    static const uint8_t setting[] = {
        0, 1, 0, 0, RPC_CURRENT_TABLE_SIZE >> 8, RPC_CURRENT_TABLE_SIZE & 0xff};
    if (bytes.len < SETTINGS_AT) {
        return false;
    }
    size_t end = cb_min(bytes.len, (size_t)SETTINGS_AT + bytes.ptr[FRAME_AT + 2]);
    for (size_t at = SETTINGS_AT; at + sizeof setting <= end; at += sizeof setting) {
        if (memcmp(bytes.ptr + at, setting, sizeof setting) == 0) {
            return true;
        }
    }
    return false;
}
