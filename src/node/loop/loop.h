/* What the core, the members and the log want of time and threads, made of libuv.
 *
 * Owns:     nothing: a timer lies in its caller's memory, for as long as the loop lives.
 * Threads:  the loop's.
 * Errors:   none. */
#ifndef CB_NODE_LOOP_LOOP_H
#define CB_NODE_LOOP_LOOP_H

#include <uv.h>

#include "common/sys/cb_clock.h"

#define LOOP_NEVER UINT64_MAX

/* Fires when a clock has reached a moment, and never before: libuv's own timers count whole
 * milliseconds, and not those of a machine that was suspended. */
struct loop_timer {
    const struct cb_clock *clock;
    uint64_t (*read)(const struct cb_clock *clock); /* cb_clock_monotonic_ns, or its like */
    void (*fire)(struct loop_timer *timer);
    void *data;
    /* Private. */
    uint64_t at_ns;
    uv_timer_t uv;
};

/* The first four members are set. */
void loop_timer_init(struct loop_timer *t, uv_loop_t *loop);
/* Replaces the last moment. */
void loop_timer_set(struct loop_timer *t, uint64_t at_ns);

/* `run(arg)` on another thread, then `done(arg)` on the loop's. `step` names it in the trace. */
void loop_work(
    uv_loop_t *loop, const char *step, void (*run)(void *arg), void (*done)(void *arg), void *arg);

/* Calls `run(arg)` on this thread while a temporary thread runs the loop, which must be idle.
 * `run` must share nothing with the loop's callbacks. Unlike loop_work, this keeps the memory that
 * `run` allocates in the calling thread's malloc arena, where it is reused later. */
void loop_run_beside(uv_loop_t *loop, void (*run)(void *arg), void *arg);

#endif
