/* From the words of a command line to the plan of a run.
 *
 * Owns:     nothing; a plan borrows the address from the options.
 * Threads:  any.
 * Errors:   a sentence that says what to write instead. */
#ifndef CB_CTL_BENCH_BENCH_OPTIONS_H
#define CB_CTL_BENCH_BENCH_OPTIONS_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/sys/cb_options.h"
#include "ctl/bench/bench_plan.h"

struct bench_options {
    const char *address;
    uint64_t producers, consumers, pipeline, batch, backlog, connections;
    uint64_t body_len;
    uint64_t tubes;
    uint64_t length_ns, warm_up_ns;
    uint64_t jobs;
    uint64_t rate;
    const char *tube;
    const char *servers;
    bool keeps, is_alone, is_json;
};

/* Their table, for struct bench_options. */
extern const struct cb_option bench_option_table[17];

/* `command` is put, consume or cycle, or one for tests: mixed, wait. `random` names the tubes. */
CB_MUST_USE bool bench_plan_make(struct bench_plan *p,
                                 const char *command,
                                 const struct bench_options *o,
                                 uint64_t random,
                                 struct cb_buf *error);
/* What comes before and after `p`, in its tubes: making the jobs that it consumes, removing what is
 * left, looking whether there is anything. */
struct bench_plan bench_plan_fill(const struct bench_plan *p);
struct bench_plan bench_plan_clean(const struct bench_plan *p);
struct bench_plan bench_plan_look(const struct bench_plan *p);

#endif
