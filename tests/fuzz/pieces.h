/* Splits a fuzzer's input at each "|~". Unlike a length prefix, a separator survives insertions. */
#ifndef CB_TESTS_FUZZ_PIECES_H
#define CB_TESTS_FUZZ_PIECES_H

#include <string.h>

#include "common/base/cb_span.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Takes the first piece off `rest`. Returns false if `rest` is empty. */
static inline bool pieces_next(struct cb_span *rest, struct cb_span *piece)
{
    if (rest->len == 0) {
        return false;
    }
    const uint8_t *end = memmem(rest->ptr, rest->len, "|~", 2);
    *piece = end != NULL ? cb_span(rest->ptr, (size_t)(end - rest->ptr)) : *rest;
    *rest = end != NULL ? cb_span(end + 2, rest->len - piece->len - 2) : CB_SPAN_NULL;
    return true;
}

#endif
