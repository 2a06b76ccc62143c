/* Why is one answer in a hundred slow? At the level debug a daemon logs each step that took long,
 * as it ends; tests/bench/trace.py lays these lines beside the answers that a client waited for.
 *
 * Threads:  any. */
#ifndef CB_COMMON_SYS_CB_TRACE_H
#define CB_COMMON_SYS_CB_TRACE_H

#include <stdint.h>

void cb_trace(const char *step, uint64_t took_ns);

/* At the end of each turn of a loop: the step "turn" is the CPU time that this thread has taken
 * since the last call. `cpu_ns` is the caller's note of that, 0 at first. */
void cb_trace_turn(uint64_t *cpu_ns);

#endif
