/* For tests that read a page of metrics. */
#ifndef CB_TESTS_UNIT_COMMON_METRICS_PAGE_H
#define CB_TESTS_UNIT_COMMON_METRICS_PAGE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/cb_buf.h"

static inline const char *text_of(struct cb_buf *b)
{
    cb_buf_append(b, "", 1);
    return (const char *)cb_buf_span(b).ptr;
}

static inline void assert_has(const char *text, const char *line)
{
    const char *at = strstr(text, line);
    if (at == NULL || (at != text && at[-1] != '\n') || at[strlen(line)] != '\n') {
        fail_msg("no line '%s' in:\n%s", line, text);
    }
}

#endif
