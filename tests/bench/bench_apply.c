/* Grows each thing that clients can grow, at a large size and at ten times that.
 *
 *   bench_apply [PART_OF_A_NAME]
 *
 * For each case it prints the CPU time of all entries and the state machine's peak memory, as the
 * factor between the two sizes. It also prints the longest entry, which should stay below 50 ms
 * (design D1), and the longest drain of changed records. */
#include <stdio.h>

#include "common/base/cb_mem.h"
#include "support/jsm_driver.h"

enum { PRODUCERS, WORKERS };
enum { TTR = 3600, DELAY = 1000 };

static struct jsm_driver driver;
static struct jsm_driver *const d = &driver;

/* ---- building blocks ---- */

#define PRODUCE(...) jsm_driver_request(d, PRODUCERS, (struct cb_command){.conn = 1, __VA_ARGS__})
#define WORK(number, ...)                                                                          \
    jsm_driver_request(d, WORKERS, (struct cb_command){.conn = (number), __VA_ARGS__})
#define SET(key, ...) [CB_POLICY_##key] = {.is_set = true, __VA_ARGS__}
#define POLICY(...)                                                                                \
    set_policy(&(struct cb_policy){.pattern = cb_span_str("*"), .values = {__VA_ARGS__}})

static void set_policy(const struct cb_policy *p)
{
    struct cb_buf set = CB_BUF_NULL;
    cb_policy_encode(&set, p);
    jsm_driver_set_policies(d, cb_buf_span(&set));
    cb_buf_fini(&set);
}

/* The priorities differ from the order of the ids, as in a queue that has been used. */
static void put(unsigned i, uint32_t delay)
{
    static const char body[100] = "x";
    PRODUCE(.op = CB_OP_PUT, .pri = (i * 2654435761U) >> 21, .delay = delay, .ttr = TTR,
            .body = cb_span(body, sizeof(body)));
}

static void put_many(unsigned n, uint32_t delay)
{
    for (unsigned i = 0; i < n; i++) {
        put(i, delay);
    }
}

static void put_in_tubes(unsigned n, uint32_t delay)
{
    for (unsigned i = 0; i < n; i++) {
        jsm_driver_tube(d, PRODUCERS, 1, CB_OP_USE, i);
        put(i, delay);
    }
}

/* Sends the command on each of the workers' connections 1 to `n`. */
static void on_each(unsigned n, enum cb_op op)
{
    for (unsigned conn = 1; conn <= n; conn++) {
        WORK(conn, .op = op, .count = DELAY);
    }
}

static void on_each_job(unsigned n, enum cb_op op)
{
    for (unsigned id = 1; id <= n; id++) {
        WORK(1, .op = op, .id = id);
    }
}

static void tell(enum jsm_item_kind kind, unsigned session)
{
    jsm_driver_flush(d);
    jsm_driver_add(d, (struct jsm_item){.kind = kind, .session = d->sessions[session]});
    jsm_driver_wait(d, 0);
}

static void fail_over(uint64_t seconds)
{
    tell(JSM_ITEM_RESUME, 0);
    jsm_driver_wait(d, seconds);
    tell(JSM_ITEM_ATTACHED, PRODUCERS);
    tell(JSM_ITEM_ATTACHED, WORKERS);
}

/* ---- jobs ---- */

static void delays_end(unsigned n)
{
    put_many(n, DELAY);
    jsm_driver_wait(d, DELAY);
}

static void kick_buried(unsigned n)
{
    put_many(n, 0);
    for (unsigned id = 1; id <= n; id++) {
        WORK(1, .op = CB_OP_RESERVE_JOB, .id = id);
        WORK(1, .op = CB_OP_BURY, .id = id);
    }
    PRODUCE(.op = CB_OP_KICK, .count = n);
}

static void pipelined_kicks(unsigned n)
{
    enum { KICKS = 200 };
    put_many(n, DELAY);
    for (unsigned i = 0; i < KICKS; i++) {
        PRODUCE(.op = CB_OP_KICK, .count = n / KICKS);
    }
}

static void holder_closes(unsigned n)
{
    put_many(n, 0);
    on_each_job(n, CB_OP_RESERVE_JOB);
    WORK(1, .op = CB_OP_CONN_ABORT, .position = n);
}

static void blamed_holders_close(unsigned n)
{
    unsigned conns = n / CB_BLAMED_JOBS_MAX;
    POLICY(SET(MAX_ATTEMPTS, .n = 5));
    put_many(n, 0);
    on_each(conns, CB_OP_CONN_OPEN);
    for (unsigned i = 0; i < n; i++) {
        WORK(1 + i % conns, .op = CB_OP_RESERVE);
    }
    jsm_driver_flush(d);
    on_each(conns, CB_OP_CONN_CLOSE);
}

static void jobs_expire(unsigned n)
{
    put_many(n, 0);
    POLICY(SET(EXPIRE, .n = DELAY));
    jsm_driver_wait(d, DELAY);
}

/* ---- connections ---- */

static void waiters_time_out(unsigned n)
{
    on_each(n, CB_OP_CONN_OPEN);
    on_each(n, CB_OP_RESERVE_WITH_TIMEOUT);
    fail_over(0);
    jsm_driver_wait(d, DELAY);
}

static void waiters_get_jobs(unsigned n)
{
    on_each(n, CB_OP_CONN_OPEN);
    on_each(n, CB_OP_RESERVE);
    put_many(n, DELAY);
    fail_over(DELAY);
    fail_over(0);
    jsm_driver_wait(d, TTR);
}

static void session_ends(unsigned n)
{
    on_each(n, CB_OP_CONN_OPEN);
    put_many(n / 2, 0);
    on_each(n, CB_OP_RESERVE);
    tell(JSM_ITEM_END_SESSION, WORKERS);
}

static void results_pile_up(unsigned n)
{
    on_each(n, CB_OP_CONN_OPEN);
    put_many(n, 0);
    d->holds_acks = true;
    on_each(n, CB_OP_RESERVE);
    on_each(n, CB_OP_RESERVE);
    jsm_driver_wait(d, 0);
    d->holds_acks = false;
}

/* ---- watches and tubes ---- */

static void one_watcher(unsigned n)
{
    enum { JOBS = 100 };
    for (unsigned i = 0; i < n; i++) {
        jsm_driver_tube(d, WORKERS, 1, CB_OP_WATCH, i);
    }
    put_many(JOBS, 0);
    for (unsigned i = 0; i <= JOBS; i++) {
        WORK(1, .op = CB_OP_RESERVE);
    }
    fail_over(0);
    WORK(1, .op = CB_OP_CONN_CLOSE);
}

static void many_watchers(unsigned n)
{
    enum { TUBES = 1000 };
    unsigned conns = n / TUBES;
    on_each(conns, CB_OP_CONN_OPEN);
    for (unsigned i = 0; i < n; i++) {
        jsm_driver_tube(d, WORKERS, 1 + i / TUBES, CB_OP_WATCH, i % TUBES);
    }
    jsm_driver_flush(d);
    on_each(conns, CB_OP_RESERVE);
    put_in_tubes(conns / 2, DELAY);
    fail_over(DELAY);
    tell(JSM_ITEM_DETACHED, WORKERS);
    put_in_tubes(TUBES, 0);
    on_each(conns, CB_OP_TOUCH);
    tell(JSM_ITEM_ATTACHED, WORKERS);
    on_each_job(conns / 2 + TUBES, CB_OP_DELETE);
    on_each(conns, CB_OP_RESERVE);
    tell(JSM_ITEM_END_SESSION, WORKERS);
}

static void tubes_get_policies(unsigned n)
{
    put_in_tubes(n, 0);
    POLICY(SET(EXPIRE, .n = TTR));
    jsm_driver_wait(d, 0);
    on_each_job(n, CB_OP_DELETE);
}

static void holder_of_many_tubes(unsigned n)
{
    put_in_tubes(n, 0);
    on_each_job(n, CB_OP_RESERVE_JOB);
    WORK(1, .op = CB_OP_CONN_CLOSE);
}

static void idle_tubes(unsigned n)
{
    POLICY(SET(RATE, .n = 10, .second = DELAY));
    for (unsigned i = 0; i < n; i++) {
        jsm_driver_tube(d, PRODUCERS, 1, CB_OP_USE, i);
        put(i, 0);
        WORK(1, .op = CB_OP_RESERVE_JOB, .id = i + 1);
        WORK(1, .op = CB_OP_DELETE, .id = i + 1);
    }
    jsm_driver_wait(d, DELAY);
}

/* ---- policies ---- */

static void put_numbered(unsigned n, enum cb_op op)
{
    static char bodies[JSM_DRIVER_ITEMS][32];
    for (unsigned i = 0; i < n; i++) {
        char *body = bodies[i % JSM_DRIVER_ITEMS];
        (void)snprintf(body, sizeof(bodies[0]), "{\"a\":1,\"b\":%u}", i);
        PRODUCE(.op = op, .ttr = 1, .body = cb_span_str(body));
    }
}

static void remembered_puts(unsigned n)
{
    POLICY(SET(DEDUP_WINDOW, .n = DELAY));
    put_numbered(n, CB_OP_PUT);
    POLICY(SET(MAX_ATTEMPTS, .n = 1));
}

static void open_puts_of_one_job(unsigned n)
{
    POLICY(SET(RESEND_WINDOW, .n = DELAY), SET(UNIQUE, .n = 1, .text = cb_span_str("a")));
    put_numbered(n, CB_OP_PUT_TRACKED);
    fail_over(0);
    PRODUCE(.op = CB_OP_CONN_DOUBT);
    WORK(1, .op = CB_OP_RESERVE);
    jsm_driver_wait(d, 1);
    WORK(1, .op = CB_OP_RESERVE);
    WORK(1, .op = CB_OP_BURY, .id = 1);
}

static void jobs_of_one_key(unsigned n)
{
    POLICY(SET(UNIQUE, .n = 1));
    for (unsigned id = 1; id <= n; id++) {
        put(0, 0);
        WORK(1, .op = CB_OP_RESERVE);
        WORK(1, .op = CB_OP_BURY, .id = id);
    }
    for (unsigned i = 0; i < 10; i++) {
        PRODUCE(.op = CB_OP_KICK, .count = n / 10);
        put_many(100, 0);
    }
}

static void groups_get_rules(unsigned n)
{
    static char bodies[2 * JSM_DRIVER_ITEMS][16];
    POLICY(SET(GROUP, .n = 1, .text = cb_span_str("0")));
    for (unsigned i = 0; i < 2 * n; i++) {
        char *body = bodies[i % (2 * JSM_DRIVER_ITEMS)];
        (void)snprintf(body, sizeof(bodies[0]), "[%u]", i % n);
        PRODUCE(.op = CB_OP_PUT, .pri = i < n, .delay = DELAY, .ttr = TTR,
                .body = cb_span_str(body));
    }
    PRODUCE(.op = CB_OP_KICK, .count = 2 * n);
    jsm_driver_wait(d, 0);
    POLICY(SET(GROUP, .n = 1, .text = cb_span_str("0")), SET(ORDERED, .n = 1),
           SET(EXPIRE, .n = DELAY));
    jsm_driver_wait(d, DELAY);
}

/* The deepest path, to a value that fills the body. */
static void large_bodies(unsigned n)
{
    struct cb_buf body = CB_BUF_NULL;
    POLICY(SET(RESEND_WINDOW, .n = DELAY), SET(DEDUP_WINDOW, .n = DELAY),
           SET(UNIQUE, .n = 1, .text = cb_span_str("a.a.a.a.a.a.a.a")));
    cb_buf_append_str(&body, "{\"a\":{\"a\":{\"a\":{\"a\":{\"a\":{\"a\":{\"a\":{\"a\":[");
    while (cb_buf_len(&body) < n - 64) {
        cb_buf_append_str(&body, "{\"id\":12345,\"name\":\"some text\"},");
    }
    cb_buf_append_str(&body, "0]}}}}}}}}");
    PRODUCE(.op = CB_OP_PUT_TRACKED, .ttr = 1, .body = cb_buf_span(&body));
    jsm_driver_flush(d);
    cb_buf_fini(&body);
}

/* ---- the table ---- */

static const struct bench {
    const char *name;
    void (*run)(unsigned n);
    unsigned size;
} benches[] = {
    {"jobs: delays end at once", delays_end, 200000},
    {"jobs: one kick", kick_buried, 200000},
    {"jobs: pipelined kicks", pipelined_kicks, 200000},
    {"jobs: their holder closes", holder_closes, 100000},
    {"jobs: blamed holders close", blamed_holders_close, 100000},
    {"jobs: all expire", jobs_expire, 200000},
    {"connections: failover, timeouts", waiters_time_out, 10000},
    {"connections: failover, grants", waiters_get_jobs, 10000},
    {"connections: the session ends", session_ends, 10000},
    {"connections: results pile up", results_pile_up, 10000},
    {"watches: of one connection", one_watcher, 10000},
    {"watches: 1,000 for each worker", many_watchers, 100000},
    {"tubes: policies change", tubes_get_policies, 100000},
    {"tubes: one holder closes", holder_of_many_tubes, 10000},
    {"tubes: idle under a rate", idle_tubes, 100000},
    {"puts: remembered", remembered_puts, 25000},
    {"puts: in doubt, of one job", open_puts_of_one_job, 3000},
    {"jobs: of one unique key", jobs_of_one_key, 10000},
    {"groups: kick, new rules, expiry", groups_get_rules, 100000},
    {"bytes: of a body, three keys", large_bodies, CB_JOB_SIZE_MAX / 10},
};

static void run(const struct bench *b, unsigned n)
{
    jsm_driver_init(d, 0);
    b->run(n);
    jsm_driver_wait(d, 0);
    jsm_driver_fini(d);
    cb_mem_give_back();
}

int main(int argc, char **argv)
{
    cb_mem_tune();
    printf("%-34s %9s %6s %8s  %17s  %8s\n", "", "size", "time", "memory", "longest entry, ms",
           "drain, ms");
    for (const struct bench *b = benches; b < benches + sizeof(benches) / sizeof(*b); b++) {
        if (argc > 1 && strstr(b->name, argv[1]) == NULL) {
            continue;
        }
        run(b, b->size);
        const double total_ns = (double)d->total_ns;
        const double peak_bytes = (double)d->peak_bytes;
        const double apply_ns = (double)d->apply_ns;
        run(b, 10 * b->size);
        printf("%-34s %9u %5.1fx %7.1fx  %8.1f %8.1f  %8.1f\n", b->name, b->size,
               (double)d->total_ns / total_ns, (double)d->peak_bytes / peak_bytes, apply_ns / 1e6,
               (double)d->apply_ns / 1e6, (double)d->drain_ns / 1e6);
        (void)fflush(stdout);
    }
    return 0;
}
