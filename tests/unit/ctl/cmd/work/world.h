/* The state of one sequence of test_work_slot.c, and its server (server.c). */
#ifndef CB_TESTS_UNIT_CTL_CMD_WORK_WORLD_H
#define CB_TESTS_UNIT_CTL_CMD_WORK_WORLD_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_rng.h"
#include "ctl/cmd/work/work_link.h"
#include "ctl/cmd/work/work_streak.h"

#define NEVER UINT64_MAX
#define MS CB_NS_PER_MS
#define S CB_NS_PER_S
/* How much earlier than the TTR a SIGKILL may come. */
#define EARLY_NS (100 * MS)

/* CALM has no fault, CRASHES only those of the worker, OUTPUT only stops and those of standard
 * output, and CHAOS all. STREAKS is calm, but has several jobs and other slots. */
enum profile { CALM, CRASHES, OUTPUT, STREAKS, CHAOS };
/* ORPHANED: reserved by a closed connection of the slot. */
enum state { READY, OURS, ORPHANED, OTHERS, BURIED, GONE };
/* PREFIXED is a proxy's main listener, for a worker with --namespace. */
enum server { PROXY, PREFIXED, LISTENER, BEANSTALKD, SERVERS };

struct job {
    enum state state;
    uint64_t id, n_updates;
    struct work_stats counters;
    uint64_t expires_ns;
    bool is_replaced; /* its body, since the slot reserved it */
    /* Since its put or redrive: */
    uint64_t n_tries, n_rounds, n_unfinished;
    /* Since its put, kick or redrive: */
    uint64_t n_runs;
    bool is_kicked, is_redriven, is_first_reservation;
};

struct request {
    enum work_action action; /* WORK_WAIT: none */
    uint64_t sent_ns, apply_ns;
    uint64_t progress_ns; /* when a part of a body last arrived, or a reserve's reply began */
    size_t len;           /* of its commands */
    uint64_t end;         /* the connection's offset after its replies; NEVER before they exist */
    uint64_t n_updates;   /* of the job at that time */
    enum work_reply reply;
    struct work_stats stats;
    bool shows_loss, is_touch;
};

struct connection {
    struct cb_buf to_server, to_client;
    struct cb_buf in_body; /* for each byte of to_client: 1 if a body is incomplete after it */
    uint64_t n_received, receive_ns;
    bool uses_errors, watches_tube, watches_default, has_probe, has_error_text;
};

struct command {
    bool is_running, is_terminated;
    enum work_exit how;
    uint64_t timeout_ns, exit_ns;
    struct work_deadline deadline;
};

/* Since the last success: */
struct failures {
    unsigned jobs; /* one bit for each id */
    uint64_t n_waits, until_ns;
    uint64_t lone_failures, lone_waits; /* since another worker last watched the tube */
};

struct world {
    uint64_t seed, now_ns, fault_ns, tries, timeout_ns;
    struct cb_rng rng;
    enum profile profile;
    struct work_slot slot;
    struct work_link link;
    enum server server;
    struct connection connection;
    struct job job;
    struct request request, ahead; /* the last, and a touch before it */
    struct command command;
    struct work_output output;
    uint64_t output_ns; /* its next change */
    bool has_given_up;
    struct work_streak streak;
    uint64_t wait_max_ns;
    struct failures failures;
    bool has_job;
    uint64_t ended_ns; /* when its job was ready for an outcome */
    /* What the slot was told about its current job: */
    uint64_t confirmed_ns, unanswered_ns, n_reserves, n_updates;
    bool is_detached, knows_loss, has_run, has_failure, has_success, is_rejected;
};

static inline void check(const struct world *w, bool holds, const char *rule)
{
    if (!holds) {
        printf("SEED=%" PRIu64 " violates %s at %" PRIu64 " ms\n", w->seed, rule, w->now_ns / MS);
        exit(1);
    }
}

static inline uint64_t below(struct world *w, uint64_t bound)
{
    return cb_rng_below(&w->rng, bound);
}

static inline uint64_t ttr_ns(const struct world *w)
{
    return w->job.counters.ttr_ns;
}

bool is_reserved(const struct job *j);
void reserve(struct world *w, enum state holder);
void end_without_outcome(struct job *j);
void release(struct job *j);
void bury(struct job *j);
void kick(struct job *j, bool is_redrive);

/* Returns the job's body after that many updates. */
struct cb_span body_of(const struct job *j, uint64_t n_updates);
/* Runs the commands, and adds their replies to the connection. Sets the result of `r`. */
void serve(struct world *w, struct cb_span commands, struct request *r);

#endif
