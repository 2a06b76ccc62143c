/* Compares the state machine's CPU time for a reserve in tubes with groups and in a plain tube.
 *
 *   bench_groups
 *
 * Each tube holds a million ready jobs. A worker reserves and deletes 1,000 at a time. The figures
 * are medians of five alternating rounds. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_assert.h"
#include "support/jsm_driver.h"

enum { JOBS = 1000000, MEASURED = 200000, BATCH = 1000, ROUNDS = 5, DAY_S = 86400 };

static const struct shape {
    const char *name;
    unsigned groups; /* 0: no policy */
    unsigned blocked_jobs;
    bool is_ordered;
    unsigned closed_groups; /* which the blocked jobs are in; 0: one, whose first job is buried */
    bool has_last_jobs;     /* the blocked jobs are last jobs, one for each group */
} shapes[] = {
    {.name = "plain"},
    {"one group", .groups = 1},
    {"ten groups", .groups = 10},
    {"100,000 groups", .groups = 100000},
    {"100,000 ordered groups", 100000, .is_ordered = true},
    {"behind one blocked group", BATCH, JOBS, .is_ordered = true},
    {"ten beside 100,000 closed", 10, JOBS, .closed_groups = 100000},
    {"100,000 batches", 100000, 100000, .has_last_jobs = true},
};

enum { SHAPES = sizeof(shapes) / sizeof(shapes[0]) };
enum figure { PUT, RESERVE, DELETE, BYTES, FIGURES };

static struct jsm_driver driver;

static void send_op(enum cb_op op, uint64_t id)
{
    jsm_driver_request(&driver, 0, (struct cb_command){.conn = 1, .op = op, .id = id});
}

/* Returns the CPU time since the last call. */
static uint64_t lap_ns(void)
{
    jsm_driver_flush(&driver);
    uint64_t ns = driver.total_ns;
    driver.total_ns = 0;
    return ns;
}

static unsigned group_of(const struct shape *s, unsigned job)
{
    if (job < s->blocked_jobs && !s->has_last_jobs) {
        return s->closed_groups > 0 ? s->groups + 1 + job % s->closed_groups : 0;
    }
    return s->groups > 0 ? 1 + job % s->groups : 0;
}

static void fill(const struct shape *s)
{
    static char bodies[2 * JSM_DRIVER_ITEMS][32];
    struct cb_policy p = {.pattern = cb_span_str("*")};
    struct cb_buf set = CB_BUF_NULL;
    p.values[CB_POLICY_GROUP] =
        (struct cb_policy_value){.is_set = s->groups > 0, .n = 1, .text = cb_span_str("g")};
    p.values[CB_POLICY_ORDERED] = (struct cb_policy_value){.is_set = s->is_ordered, .n = 1};
    p.values[CB_POLICY_GROUP_BACKOFF] =
        (struct cb_policy_value){.is_set = s->closed_groups > 0, .n = DAY_S};
    p.values[CB_POLICY_GROUP_LAST] =
        (struct cb_policy_value){.is_set = s->has_last_jobs, .n = 1, .text = cb_span_str("l")};
    cb_policy_encode(&set, &p);
    jsm_driver_set_policies(&driver, cb_buf_span(&set));
    cb_buf_fini(&set);
    for (unsigned i = 0; i < JOBS + MEASURED; i++) {
        char *body = bodies[i % (2 * JSM_DRIVER_ITEMS)];
        (void)snprintf(body, sizeof(bodies[0]), "{\"g\":%u%s}", group_of(s, i),
                       s->has_last_jobs && i < s->blocked_jobs ? ",\"l\":true" : "");
        jsm_driver_request(&driver, 0,
                           (struct cb_command){
                               .conn = 1, .op = CB_OP_PUT, .ttr = 3600, .body = cb_span_str(body)});
    }
    for (unsigned id = 1; id <= s->closed_groups; id++) {
        send_op(CB_OP_RESERVE_JOB, id);
        jsm_driver_request(
            &driver, 0,
            (struct cb_command){.conn = 1, .op = CB_OP_RELEASE, .id = id, .delay = DAY_S});
    }
    if (s->blocked_jobs > 0 && s->closed_groups == 0 && !s->has_last_jobs) {
        send_op(CB_OP_RESERVE, 0);
        send_op(CB_OP_BURY, 1);
    }
}

static void measure(const struct shape *s, double figures[FIGURES][ROUNDS], unsigned round)
{
    jsm_driver_init(&driver, 0);
    fill(s);
    figures[PUT][round] = (double)lap_ns() / (JOBS + MEASURED);
    figures[BYTES][round] = (double)driver.peak_bytes / (JOBS + MEASURED);
    for (unsigned done = 0; done < MEASURED; done += BATCH) {
        struct jsm_view stats;
        for (unsigned i = 0; i < BATCH; i++) {
            send_op(CB_OP_RESERVE, 0);
        }
        figures[RESERVE][round] += (double)lap_ns() / (double)MEASURED;
        jsm_read_stats(driver.machine, &stats);
        CB_ASSERT(stats.reserved == BATCH);
        for (unsigned i = 1; i <= BATCH; i++) {
            send_op(CB_OP_DELETE, s->blocked_jobs + done + i);
        }
        figures[DELETE][round] += (double)lap_ns() / (double)MEASURED;
    }
    jsm_driver_fini(&driver);
}

static int compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static double median(double rounds[ROUNDS])
{
    qsort(rounds, ROUNDS, sizeof(*rounds), compare);
    return rounds[ROUNDS / 2];
}

int main(void)
{
    static double all[SHAPES][FIGURES][ROUNDS];
    for (unsigned i = 0; i < ROUNDS * SHAPES; i++) {
        measure(&shapes[i % SHAPES], all[i % SHAPES], i / SHAPES);
    }
    printf("%-26s %14s %14s %14s %14s\n", "", "put, ns", "reserve, ns", "delete, ns",
           "bytes a job");
    for (unsigned s = 0; s < SHAPES; s++) {
        printf("%-26s", shapes[s].name);
        for (unsigned f = 0; f < FIGURES; f++) {
            printf(" %7.0f %5.2fx", median(all[s][f]), median(all[s][f]) / median(all[0][f]));
        }
        putchar('\n');
    }
    return 0;
}
