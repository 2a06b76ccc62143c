/* Any body gives a field inside that body or none, and a group name within the limit exactly if it
 * has the field. The input is a path, and then the body. */
#include "common/base/cb_assert.h"
#include "common/base/cb_group.h"
#include "common/base/cb_json_path.h"
#include "fuzz/pieces.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cb_span body = cb_span(data, size), path;
    if (!pieces_next(&body, &path) || !cb_json_path_is_valid(path)) {
        return 0;
    }
    uint8_t bytes[CB_GROUP_NAME_MAX], again[CB_GROUP_NAME_MAX];
    struct cb_span value = cb_json_path_find(body, path);
    struct cb_span name = cb_group_of_body(body, path, bytes);
    CB_ASSERT((name.len > 0) == (value.len > 0) && name.len <= CB_GROUP_NAME_MAX);
    if (value.len > 0) {
        CB_ASSERT(value.ptr >= body.ptr && value.ptr + value.len <= body.ptr + body.len);
        CB_ASSERT(cb_span_eq(cb_group_name(name, again), name)); /* a move relies on this */
    }
    return 0;
}
