/* The event loop, with its timers and signals.
 *
 * Owns:     the libuv loop and the handles below.
 * Threads:  the loop's.
 * Errors:   a failure to set up the loop is fatal. */
#ifndef CB_PROXY_LOOP_PROXY_LOOP_H
#define CB_PROXY_LOOP_PROXY_LOOP_H

#include <stdint.h>
#include <uv.h>

#define PROXY_LOOP_SIGNALS 5

struct proxy_loop_callbacks {
    void *ctx;
    void (*end_turn)(void *ctx);
    void (*tick)(void *ctx);               /* see proxy_loop_start_ticks */
    void (*signal)(void *ctx, int number); /* TERM, INT, USR1, USR2 or HUP */
};

struct proxy_loop {
    uv_loop_t uv;
    struct proxy_loop_callbacks callbacks;
    uv_prepare_t prepare; /* ends the turn after the timers, before the loop sleeps */
    uv_check_t check;     /* ends the turn after I/O */
    uv_timer_t timer;
    uint64_t timer_ns; /* when `timer` fires */
    uv_timer_t ticker;
    uv_signal_t signals[PROXY_LOOP_SIGNALS];
    uint64_t turn_cpu_ns;
};

void proxy_loop_init(struct proxy_loop *p);
void proxy_loop_start(struct proxy_loop *p, const struct proxy_loop_callbacks *callbacks);
/* Calls `tick` in the next turn, and then once a second. */
void proxy_loop_start_ticks(struct proxy_loop *p);
/* Schedules a turn at `wake_ns`, in place of the one scheduled before. */
void proxy_loop_wake_at(struct proxy_loop *p, uint64_t wake_ns, uint64_t now_ns);
/* Runs until proxy_loop_stop was called and all other handles are closed, then closes the loop. */
void proxy_loop_run(struct proxy_loop *p);
void proxy_loop_stop(struct proxy_loop *p);

#endif
