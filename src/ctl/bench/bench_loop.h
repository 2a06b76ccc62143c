/* The sockets of a run, and its course: connect, warm up, measure, wait for what is owed.
 *
 * One thread and epoll: the generator shares the machine with what it measures, and libuv takes a
 * quarter more CPU time outside the kernel for the same commands.
 *
 * Owns:     nothing after a run: all its connections are closed.
 * Threads:  one, which has SIGINT and SIGTERM blocked but for the waits of a run.
 * Errors:   a server that cannot be reached ends the process; a lost connection is counted. */
#ifndef CB_CTL_BENCH_BENCH_LOOP_H
#define CB_CTL_BENCH_BENCH_LOOP_H

#include <stdint.h>

#include "ctl/bench/bench_figures.h"
#include "ctl/bench/bench_speech.h"

struct bench_run {
    const struct bench_speech *speech;
    struct bench_figures *figures;
    /* Called when the figures are opened and closed; may be NULL. */
    void (*at_edge)(void *ctx, bool is_end);
    void *ctx;
    uint64_t found; /* result: tubes that exist */
};

/* From now on SIGINT and SIGTERM end a run, not the process: the first what counts, the next the
 * wait for answers. bench_was_stopped forgets them. */
void bench_catch_signals(void);
bool bench_was_stopped(void);

void bench_loop_run(struct bench_run *run);

#endif
