/* What a run came to: times of each command, the errors, and latency over time.
 *
 * An operation counts when it was due while the figures were open, whenever its answer comes: what
 * a server that stood still owes is not left out.
 *
 * Owns:     its histograms, until bench_figures_fini.
 * Threads:  one. */
#ifndef CB_CTL_BENCH_BENCH_FIGURES_H
#define CB_CTL_BENCH_BENCH_FIGURES_H

#include <stdint.h>

#include "ctl/bench/bench_plan.h"
#include "ctl/bench/bench_series.h"

#define BENCH_ERRORS_MAX 16 /* kinds; what comes beyond them counts as "others" */
#define BENCH_ERROR_LEN 48

struct bench_error {
    char what[BENCH_ERROR_LEN]; /* "put OUT_OF_MEMORY" */
    uint64_t count;
};

struct bench_figures {
    uint64_t begin_ns; /* what was due before is no part of it; 0: nothing counts yet */
    uint64_t end_ns;   /* what was due then or later is not either */
    enum bench_op shown;
    struct bench_hist *hists;   /* BENCH_FIGURES */
    struct bench_hist *lately;  /* of `shown`, for the progress */
    struct bench_series series; /* of `shown` */
    struct bench_error errors[BENCH_ERRORS_MAX];
    uint64_t n_errors;
    uint64_t unsent; /* operations that were due, while no connection was free until the end */
};

const char *bench_op_name(enum bench_op op);

void bench_figures_init(struct bench_figures *f, enum bench_op shown);
void bench_figures_fini(struct bench_figures *f);
/* From now on operations count; `slice_ns` is the first width of the series. */
void bench_figures_open(struct bench_figures *f, uint64_t now_ns, uint64_t slice_ns);
void bench_figures_close(struct bench_figures *f, uint64_t now_ns);
void bench_figures_add(struct bench_figures *f, enum bench_op op, uint64_t due_ns, uint64_t now_ns);
/* `reply` comes from a socket: its first word counts. */
void bench_figures_error(struct bench_figures *f, enum bench_op op, const char *reply);
/* Commands that were answered as wanted. */
uint64_t bench_figures_commands(const struct bench_figures *f);
double bench_figures_seconds(const struct bench_figures *f);

#endif
