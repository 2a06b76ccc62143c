/* The connections of a run without their sockets: bytes that came go in, bytes to be sent come out.
 *
 * A connection does turns: a put, or a reserve and a delete, and so on. In a closed loop it begins
 * the next one when it is free. In an open loop the turns of the led groups are due at the times of
 * bench_pace.h, and latency counts from then, though a turn may have to wait for a free connection.
 *
 * Owns:     what a client has; the caller the clients, the figures and the speech.
 * Threads:  one.
 * Errors:   counted in the figures. */
#ifndef CB_CTL_BENCH_BENCH_LOAD_H
#define CB_CTL_BENCH_BENCH_LOAD_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_list.h"
#include "ctl/bench/bench_figures.h"
#include "ctl/bench/bench_pace.h"
#include "ctl/bench/bench_speech.h"

struct bench_load {
    const struct bench_speech *speech;
    struct bench_figures *figures;
    struct bench_pace pace;  /* rate 0: a closed loop */
    struct cb_list idle;     /* led clients that could begin a turn and wait until one is due */
    uint64_t turns_left;     /* of the led groups */
    uint64_t turns;          /* of theirs, on their way */
    uint64_t owed;           /* commands without an answer, but for a reserve: it may wait */
    uint64_t unprepared;     /* clients that cannot begin yet */
    uint64_t puts, deletes;  /* answered as wanted; of a lost connection deletes may count too */
    uint64_t found;          /* tubes that exist, of those that were looked for */
    bool has_begun, is_over; /* turns begin in between */
};

struct bench_client {
    struct cb_list idle; /* of the load */
    struct bench_load *load;
    const struct bench_group *group;
    unsigned number;    /* in its group */
    struct cb_buf sent; /* struct bench_sent of each command without an answer, oldest first */
    struct cb_buf out;  /* to be sent */
    struct cb_buf held; /* struct bench_answer of each answered reserve of a batch */
    struct bench_reader reader;
    struct bench_answer answer; /* as far as it has come */
    unsigned preparing;         /* answers that are missing before it may begin */
    unsigned turns;             /* on their way */
};

void bench_load_init(struct bench_load *l,
                     const struct bench_speech *speech,
                     struct bench_figures *figures);
/* Number `number` of its group; has said what comes before the first command. */
void bench_client_init(struct bench_client *c,
                       struct bench_load *l,
                       const struct bench_group *group,
                       unsigned number,
                       uint64_t now_ns);
void bench_client_fini(struct bench_client *c);

/* Once, when none is unprepared: then bench_client_go for each client. */
void bench_load_begin(struct bench_load *l, uint64_t now_ns);
/* Begins as many turns as it may. */
void bench_client_go(struct bench_client *c, uint64_t now_ns);
/* False when what came makes no sense: the connection is to be closed. */
CB_MUST_USE bool bench_client_take(struct bench_client *c, struct cb_span in, uint64_t now_ns);
/* Its connection is gone, or will be closed; it is not used any more. */
void bench_client_lose(struct bench_client *c);

/* A client that has begun a turn that was due; NULL: none is due, or no client free. */
struct bench_client *bench_load_wake(struct bench_load *l, uint64_t now_ns);
/* When bench_load_wake is to be called next; UINT64_MAX: no need. */
uint64_t bench_load_next_ns(const struct bench_load *l);
/* All turns are done and answered. */
bool bench_load_is_done(const struct bench_load *l);

#endif
