#include "common/sys/cb_trace.h"

#include <inttypes.h>
#include <time.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_log.h"

/* Several times what a whole put takes: shorter steps are too many to be logged. */
#define SLOW_NS (3 * CB_NS_PER_MS)

void cb_trace(const char *step, uint64_t took_ns)
{
    if (took_ns >= SLOW_NS) {
        cb_log(CB_LOG_DEBUG, "trace.slow", "step=%s us=%" PRIu64, step, took_ns / 1000);
    }
}

void cb_trace_turn(uint64_t *cpu_ns)
{
    struct timespec t;
    uint64_t before_ns = *cpu_ns;
    *cpu_ns = 0;
    /* This clock costs a system call. */
    if (cb_log_enabled(CB_LOG_DEBUG) && clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t) == 0) {
        *cpu_ns = (uint64_t)t.tv_sec * CB_NS_PER_S + (uint64_t)t.tv_nsec;
        cb_trace("turn", before_ns == 0 ? 0 : *cpu_ns - before_ns);
    }
}
