#include "ctl/bench/bench_plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cb_tube_name.h"
#include "ctl/bench/bench_options.h"
#include "ctl/bench/bench_socket.h"

#define DEFAULT_NS UINT64_C(10000000000)
#define DEFAULT_JOBS 100000
#define SUFFIX_LEN 7 /* "-99999", of BENCH_TUBES_MAX */
#define FILLERS 8
#define FILL_DEPTH 100
/* The reserves of one connection run one after the other; but each watches all the tubes. */
#define CLEANERS 64
#define CLEANERS_OF_MANY_TUBES 4

void bench_plan_tube(const struct bench_plan *p,
                     unsigned number,
                     char out[static CB_TUBE_NAME_MAX + 1])
{
    CB_ASSERT(number < p->tubes);
    char suffix[16] = "";
    if (p->tubes > 1) {
        (void)snprintf(suffix, sizeof(suffix), "-%u", number); /* always fits */
    }
    int len = snprintf(out, CB_TUBE_NAME_MAX + 1, "%s%s", p->tube, suffix);
    CB_ASSERT(len > 0 && len <= CB_TUBE_NAME_MAX);
}

/* Only tubes that carry the name of this tool: whoever mistypes one must not lose jobs. */
static bool name_tube(struct bench_plan *p, const char *name, uint64_t random, struct cb_buf *error)
{
    if (name == NULL) {
        (void)snprintf(p->tube, sizeof(p->tube), BENCH_TUBE_PREFIX "%016" PRIx64,
                       random); /* fits */
        return true;
    }
    size_t len = strlen(name);
    if (strncmp(name, BENCH_TUBE_PREFIX, strlen(BENCH_TUBE_PREFIX)) != 0 ||
        len > CB_TUBE_NAME_MAX - SUFFIX_LEN || !cb_tube_name_is_valid(cb_span_str(name))) {
        return CB_FAIL(error, "--tube must be a valid tube name that begins with " BENCH_TUBE_PREFIX
                              ", which protects the jobs of other tubes");
    }
    memcpy(p->tube, name, len + 1);
    return true;
}

/* A mode: its groups without their counts. */
struct mode {
    const char *command;
    unsigned n;
    struct bench_group groups[2];
    enum bench_op shown;
    bool is_cycle;
};

static const struct mode modes[] = {
    {"put", 1, {{.role = BENCH_PRODUCER, .is_led = true}}, BENCH_PUT, false},
    {"consume", 1, {{.role = BENCH_CONSUMER, .is_led = true}}, BENCH_RESERVE, false},
    {"cycle",
     2,
     {{.role = BENCH_PRODUCER, .is_led = true}, {.role = BENCH_CONSUMER}},
     BENCH_PUT,
     true},
    /* For tests: on a queue that has jobs, and of an idle cluster. */
    {"mixed",
     2,
     {{.role = BENCH_PRODUCER, .count = 1, .is_led = true}, {.role = BENCH_RELEASER, .count = 1}},
     BENCH_PUT,
     false},
    {"wait", 1, {{.role = BENCH_CONSUMER}}, BENCH_RESERVE, false},
};

static const struct mode *find_mode(const char *command, struct cb_buf *error)
{
    for (unsigned i = 0; i < sizeof(modes) / sizeof(modes[0]); i++) {
        if (strcmp(command, modes[i].command) == 0) {
            return &modes[i];
        }
    }
    cb_buf_printf(error, "expected put, consume or cycle");
    return NULL;
}

static void set_groups(struct bench_plan *p, const struct mode *m, const struct bench_options *o)
{
    for (unsigned i = 0; i < m->n; i++) {
        struct bench_group *g = &p->groups[i];
        *g = m->groups[i];
        g->depth = (unsigned)o->pipeline;
        if (g->count == 0) {
            g->count = (unsigned)(g->role == BENCH_PRODUCER ? o->producers : o->consumers);
        }
    }
    if (o->is_alone) {
        p->groups[0] = (struct bench_group){BENCH_ALTERNATOR, 1, 1, true};
        p->groups[1] = (struct bench_group){.count = 0};
    }
}

static bool add_silent(struct bench_plan *p, uint64_t connections, struct cb_buf *error)
{
    uint64_t busy = p->groups[0].count + p->groups[1].count;
    if (connections > 0 && connections < busy) {
        return CB_FAIL(error,
                       "--connections must be at least %" PRIu64
                       ", the number of producers and consumers",
                       busy);
    }
    p->groups[2] = (struct bench_group){
        .role = BENCH_SILENT, .count = (unsigned)(connections > busy ? connections - busy : 0)};
    return true;
}

static bool check(const struct bench_plan *p,
                  const struct mode *m,
                  const struct bench_options *o,
                  struct cb_buf *error)
{
    if (o->is_alone && !m->is_cycle) {
        return CB_FAIL(error, "--alone works only with cycle");
    }
    /* The last jobs of a fixed number may never fill a batch. */
    if (o->batch > 1 && (!m->is_cycle || o->is_alone || o->jobs > 0)) {
        return CB_FAIL(error, "--batch works only with cycle, and not with --alone or --jobs");
    }
    if (o->backlog > 0 && !m->is_cycle) {
        return CB_FAIL(error, "--backlog works only with cycle");
    }
    /* Otherwise all consumers could wait for the rest of a batch. */
    if (o->backlog > 0 && o->backlog <= o->consumers * (o->batch - 1)) {
        return CB_FAIL(error, "--backlog must exceed %" PRIu64 " for these --consumers and --batch",
                       o->consumers * (o->batch - 1));
    }
    if (o->address != NULL && !bench_socket_is_valid(o->address)) {
        return CB_FAIL(error,
                       "--address takes HOST:PORT, a list of those separated by commas, "
                       "or unix:/PATH, but not '%s'",
                       o->address);
    }
    if (p->groups[0].role != BENCH_CONSUMER && p->tubes > p->groups[0].count) {
        return CB_FAIL(
            error,
            "--tubes must be at most the number of producers, %u: each producer uses one tube",
            p->groups[0].count);
    }
    return true;
}

/* How much: of a time, or of a number of jobs, which counts from the first to the last. */
static void set_length(struct bench_plan *p, const struct mode *m, const struct bench_options *o)
{
    bool consumes = strcmp(m->command, "consume") == 0;
    uint64_t jobs = o->jobs == 0 && consumes && o->tube == NULL ? DEFAULT_JOBS : o->jobs;
    p->turns = consumes ? 0 : jobs; /* of its reserves some may wait for ever, by an empty tube */
    p->deletes = consumes ? jobs : 0;
    p->length_ns = o->length_ns == 0 && jobs == 0 ? DEFAULT_NS : o->length_ns;
    p->warm_up_ns = jobs == 0 ? o->warm_up_ns : 0;
}

bool bench_plan_make(struct bench_plan *p,
                     const char *command,
                     const struct bench_options *o,
                     uint64_t random,
                     struct cb_buf *error)
{
    const struct mode *m = find_mode(command, error);
    if (m == NULL) {
        return false;
    }
    *p = (struct bench_plan){.address = o->address,
                             .tubes = (unsigned)o->tubes,
                             .batch = (unsigned)o->batch,
                             .backlog = o->backlog,
                             .body_len = o->body_len,
                             .rate = o->rate,
                             .shown = m->shown,
                             .is_cycle = m->is_cycle};
    set_groups(p, m, o);
    set_length(p, m, o);
    return check(p, m, o, error) && add_silent(p, o->connections, error) &&
           name_tube(p, o->tube, random, error);
}

/* ---- before and after ---- */

static struct bench_plan beside(const struct bench_plan *p, struct bench_group group)
{
    struct bench_plan b = *p;
    memset(b.groups, 0, sizeof(b.groups));
    b.groups[0] = group;
    b.backlog = b.rate = b.turns = b.deletes = b.warm_up_ns = b.length_ns = 0;
    b.is_cycle = false;
    b.is_quiet = b.gives_up = true;
    return b;
}

struct bench_plan bench_plan_fill(const struct bench_plan *p)
{
    unsigned count = p->tubes > FILLERS ? p->tubes : FILLERS;
    struct bench_plan b = beside(p, (struct bench_group){BENCH_PRODUCER, count, FILL_DEPTH, true});
    b.turns = p->deletes;
    b.shown = BENCH_PUT;
    return b;
}

struct bench_plan bench_plan_clean(const struct bench_plan *p)
{
    unsigned count = p->tubes > CLEANERS ? CLEANERS_OF_MANY_TUBES : CLEANERS;
    return beside(p, (struct bench_group){BENCH_CLEANER, count, FILL_DEPTH, true});
}

struct bench_plan bench_plan_look(const struct bench_plan *p)
{
    struct bench_plan b = beside(p, (struct bench_group){BENCH_LOOKER, 1, FILL_DEPTH, true});
    b.turns = p->tubes;
    return b;
}
