#include "proxy/protocol/bs_error_text.h"

#include "common/base/cb_group.h"
#include "common/base/cb_math.h"

#define ESCAPE_MAX 6 /* the length of \uXXXX */

/* Returns the contents of a JSON string. It stops before an escape that the limit may have cut. */
static struct cb_span decode_string(struct cb_span body, uint8_t out[BS_ERROR_BODY_MAX])
{
    size_t len = cb_min(body.len, BS_ERROR_BODY_MAX), end = 1;
    while (end < len && body.ptr[end] != '"' &&
           (body.ptr[end] != '\\' || end + ESCAPE_MAX <= BS_ERROR_BODY_MAX)) {
        end += body.ptr[end] == '\\' ? 2 : 1;
    }
    return cb_span(out, cb_json_unescape(cb_span(body.ptr + 1, cb_min(end, len) - 1), out));
}

bool bs_error_text_parse(struct cb_span body,
                         uint8_t decoded[BS_ERROR_BODY_MAX],
                         uint64_t *id,
                         struct cb_span *text)
{
    body = body.len > 0 && body.ptr[0] == '"' ? decode_string(body, decoded) : body;
    size_t at = strlen(BS_ERROR_PREFIX);
    size_t end = cb_min(body.len, at + BS_ERROR_DIGITS_MAX);
    if (body.len < at || memcmp(body.ptr, BS_ERROR_PREFIX, at) != 0) {
        return false;
    }
    for (*id = 0; at < end && body.ptr[at] >= '0' && body.ptr[at] <= '9'; at++) {
        *id = *id * 10 + (uint64_t)(body.ptr[at] - '0');
    }
    if (*id == 0 || (at < body.len && body.ptr[at++] != ' ')) {
        return false;
    }
    *text = cb_span(body.ptr + at, cb_min(body.len - at, CB_HISTORY_TEXT_MAX));
    return true;
}
