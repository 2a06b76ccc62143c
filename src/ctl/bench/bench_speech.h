/* How commands are written and answers read: what differs between kinds of servers.
 *
 * Owns:     its templates, until bench_speech_fini.
 * Threads:  one.
 * Errors:   an answer that is not the wanted one is told by its first word. */
#ifndef CB_CTL_BENCH_BENCH_SPEECH_H
#define CB_CTL_BENCH_BENCH_SPEECH_H

#include <stdint.h>

#include "common/base/cb_buf.h"
#include "ctl/bench/bench_plan.h"
#include "ctl/bench/bench_reader.h"

struct bench_job {
    uint64_t id;
    uint64_t mark_ns; /* when its put was due, from its body; 0: that has no room for it */
    uint32_t asker;   /* bench_asker of who asks, for a server that must be told where to answer */
};

#define BENCH_WHY_LEN 32

struct bench_answer {
    bool is_good;
    bool is_none; /* good, but there was no job, or no such tube */
    struct bench_job job;
    char why[BENCH_WHY_LEN]; /* unless it is good: the front of the reply that was not */
};

/* A command that is the same each time but for the mark in it. */
struct bench_template {
    struct cb_buf text;
    size_t mark_at; /* 0: nowhere */
};

struct bench_speech {
    /* Appends what connection `number` of its role says first; returns how many answers come. */
    unsigned (*prepare)(const struct bench_speech *s,
                        enum bench_role role,
                        unsigned number,
                        struct cb_buf *out);
    /* Appends a command. Of `job` a put needs the mark, a look the id: the tube's number. */
    void (*ask)(const struct bench_speech *s,
                enum bench_op op,
                const struct bench_job *job,
                struct cb_buf *out);
    /* Takes bytes until the answer to an `op` is whole. `out` is zeroed before the first of them
     * and handed in again with the rest. */
    enum bench_read (*read)(struct bench_reader *r,
                            enum bench_op op,
                            struct cb_span *in,
                            struct bench_answer *out);
    bool says_more; /* the server sends what nobody asked for, and that between answers too */
    const struct bench_plan *plan;
    struct bench_template put;
    struct bench_template remove; /* where a job is removed by its body */
};

/* Of each connection of a run another one. */
static inline uint32_t bench_asker(enum bench_role role, unsigned number)
{
    return (uint32_t)role << 24 | number;
}

/* The protocol of beanstalkd. */
void bench_beanstalk_init(struct bench_speech *s, const struct bench_plan *plan);
void bench_speech_fini(struct bench_speech *s);

/* For `read`: `line` is not what was wanted. Of several the first is kept. */
void bench_answer_refuse(struct bench_answer *a, const char *line);

/* Appends a body of `len` bytes, with place for a mark if it has room. */
void bench_template_body(struct bench_template *t, uint64_t len);
void bench_template_append(const struct bench_template *t, uint64_t mark_ns, struct cb_buf *out);
/* The mark that a reader has seen at the front of a body; 0: that is none. */
uint64_t bench_mark(const struct bench_reader *r);

#endif
