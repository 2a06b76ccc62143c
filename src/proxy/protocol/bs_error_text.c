#include "proxy/protocol/bs_error_text.h"

#include "common/base/cb_math.h"

bool bs_error_text_parse(struct cb_span body, uint64_t *id, struct cb_span *text)
{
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
