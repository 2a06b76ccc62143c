#include "common/base/cb_assert.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_stderr.h"

void cb_assert_failed(const char *expr, const char *file, int line, const char *func)
{
    cb_stderr_fatal("BUG: %s:%d: %s: assertion failed: %s", file, line, func, expr);
    abort();
}

/* Crash-only: no destructors, no flushing of state that may be wrong. */
[[noreturn]] static void end(int status, const char *fmt, va_list ap) CB_PRINTF(2, 0);

[[noreturn]] static void end(int status, const char *fmt, va_list ap)
{
    char text[CB_STDERR_FATAL_MAX];
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    cb_stderr_fatal("fatal: %s", text);
    _exit(status);
}

void cb_die(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    end(1, fmt, ap);
}

void cb_die_for_good(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    end(CB_EXIT_FOR_GOOD, fmt, ap);
}
