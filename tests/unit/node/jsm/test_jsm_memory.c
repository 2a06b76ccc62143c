/* The state machine's count of its memory agrees with the allocator's, under random commands and
 * policies. SEED=N in the environment repeats one seed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "model/lockstep_policy.h"
#include "node/jsm/jsm_group.h"
#include "support/jsm_driver.h"

enum { SEEDS = 40, ROUNDS = 4, COMMANDS = 10000, TOLERANCE_PERCENT = 5 };

static struct jsm_driver driver;
static struct jsm_driver *const d = &driver;

/* glibc counts the blocks in its thread cache as used, so the cache is filled first. */
static uint64_t allocated(void)
{
    enum { CACHED_MAX = 1032, CACHED_BLOCKS = 7 };
    for (size_t size = 24; size <= CACHED_MAX; size += 16) {
        void *volatile blocks[CACHED_BLOCKS];
        for (unsigned i = 0; i < CACHED_BLOCKS; i++) {
            blocks[i] = cb_malloc(size);
        }
        for (unsigned i = 0; i < CACHED_BLOCKS; i++) {
            cb_free(blocks[i]);
        }
    }
    const struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

/* Each seed leaves most commands out, so that a different structure dominates its memory. */
static const enum cb_op ops[] = {
    CB_OP_CONN_OPEN, CB_OP_CONN_CLOSE, CB_OP_CONN_DOUBT, CB_OP_PUT,     CB_OP_PUT_TRACKED,
    CB_OP_USE,       CB_OP_WATCH,      CB_OP_IGNORE,     CB_OP_RESERVE, CB_OP_RESERVE_JOB,
    CB_OP_DELETE,    CB_OP_RELEASE,    CB_OP_BURY,       CB_OP_KICK,
};
#define N_OPS (sizeof(ops) / sizeof(ops[0]))

struct habits {
    struct cb_rng rng;
    uint64_t weights[N_OPS], sum;
    uint64_t conns, tubes, body_max;
    uint64_t groups; /* 0: the bodies are not JSON */
};

static uint64_t below(struct habits *h, uint64_t bound)
{
    return cb_rng_below(&h->rng, bound);
}

static struct habits draw_habits(uint64_t seed)
{
    struct habits h = {0};
    cb_rng_init(&h.rng, seed);
    for (size_t i = 0; i < N_OPS; i++) {
        h.weights[i] = below(&h, 2) == 0 ? 1 : 1 + below(&h, 100);
        h.sum += h.weights[i];
    }
    h.conns = (uint64_t[]){2, 50, 10000}[below(&h, 3)];
    h.tubes = (uint64_t[]){2, 500, 100000}[below(&h, 3)];
    h.body_max = (uint64_t[]){16, 100, 1000}[below(&h, 3)];
    h.groups = (uint64_t[]){0, 3, 100000}[seed % 3];
    return h;
}

static enum cb_op draw_op(struct habits *h)
{
    size_t i = 0;
    for (uint64_t at = below(h, h->sum); at >= h->weights[i]; i++) {
        at -= h->weights[i];
    }
    return ops[i];
}

/* The driver borrows a body until it applies the entry. */
static struct cb_span grouped_body(struct habits *h)
{
    static char bodies[CB_ENTRY_COMMANDS_MAX][256];
    static unsigned next;
    char *body = bodies[next++ % CB_ENTRY_COMMANDS_MAX];
    unsigned group = (unsigned)below(h, h->groups);
    snprintf(body, sizeof(bodies[0]), "{\"a\":{\"b\":%u},\"c\":\"%*u\"}",
             (unsigned)below(h, 100000), (int)(group % 150), group);
    return cb_span_str(body);
}

static void send_command(struct habits *h)
{
    static uint8_t noise[1 << 16];
    unsigned session = (unsigned)below(h, JSM_DRIVER_SESSIONS);
    struct cb_command q = {.op = draw_op(h), .conn = 1 + below(h, h->conns)};
    noise[below(h, sizeof(noise))] = (uint8_t)below(h, 256);
    jsm_driver_request(d, session, (struct cb_command){.op = CB_OP_CONN_OPEN, .conn = q.conn});
    if (q.op == CB_OP_USE || q.op == CB_OP_WATCH || q.op == CB_OP_IGNORE) {
        jsm_driver_tube(d, session, q.conn, q.op, (unsigned)below(h, h->tubes));
        return;
    }
    q.id = 1 + below(h, jsm_read_next_id(d->machine));
    q.delay = (uint32_t)(below(h, 3) == 0 ? below(h, 5) : 0);
    q.ttr = 1 + (uint32_t)below(h, 5);
    q.count = (uint32_t)below(h, 5000);
    if (cb_op_is_put(q.op) && h->groups > 0) {
        q.body = grouped_body(h);
    } else if (cb_op_is_put(q.op)) {
        q.body = cb_span(noise + below(h, sizeof(noise) - h->body_max), below(h, h->body_max));
    } else if (q.op == CB_OP_RELEASE || q.op == CB_OP_BURY || q.op == CB_OP_DELETE) {
        jsm_driver_request(
            d, session, (struct cb_command){.op = CB_OP_RESERVE_JOB, .conn = q.conn, .id = q.id});
    }
    jsm_driver_request(d, session, q);
}

static void set_random_policies(struct habits *h)
{
    const struct cb_span tubes[] = {cb_span_str("default"), cb_span_str("tube-1")};
    struct cb_buf set = CB_BUF_NULL;
    lockstep_policies(&h->rng, tubes, 2, JSM_LEVEL_MAX, &set);
    jsm_driver_set_policies(d, cb_buf_span(&set));
    cb_buf_fini(&set);
}

/* Few random policies let many groups arise. */
static void set_groups_everywhere(void)
{
    struct cb_policy p = {.pattern = cb_span_str("*")};
    p.values[CB_POLICY_GROUP] =
        (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span_str("c")};
    struct cb_buf set = CB_BUF_NULL;
    cb_policy_encode(&set, &p);
    jsm_driver_set_policies(d, cb_buf_span(&set));
    cb_buf_fini(&set);
}

/* Returns the largest difference in thousandths. */
static uint64_t run_seed(uint64_t seed, uint64_t *most_groups)
{
    struct habits h = draw_habits(seed);
    uint64_t before = allocated();
    uint64_t worst = 0;
    jsm_driver_init(d, below(&h, 2) * CB_MIB);
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (seed % 2 == 0 && h.groups > 1000 && round < 2) {
            set_groups_everywhere();
        } else {
            set_random_policies(&h);
        }
        for (unsigned i = 0; i < COMMANDS; i++) {
            send_command(&h);
        }
        jsm_driver_wait(d, below(&h, 3));
        const struct jsm_memory memory = jsm_read_memory(d->machine);
        *most_groups = cb_max(*most_groups, jsm_read_groups(d->machine, 0).groups);
        uint64_t charged = jsm_memory_total(&memory);
        uint64_t held = allocated() - before;
        uint64_t difference = cb_max(held, charged) - cb_min(held, charged);
        if (difference * 100 > held * TOLERANCE_PERCENT) {
            fail_msg("SEED=%" PRIu64 ": charged %" PRIu64 " bytes of %" PRIu64, seed, charged,
                     held);
        }
        worst = cb_max(worst, difference * 1000 / held);
    }
    jsm_driver_fini(d);
    return worst;
}

static void charged_bytes_match_the_allocator(void **state)
{
    (void)state;
    const char *one = getenv("SEED");
    uint64_t first = one != NULL ? strtoull(one, NULL, 10) : 1;
    uint64_t worst = 0;
    uint64_t most_groups = 0;
    if (allocated() == 0) {
        skip(); /* a sanitizer has replaced the allocator */
    }
    for (uint64_t seed = first; seed < first + (one != NULL ? 1 : SEEDS); seed++) {
        worst = cb_max(worst, run_seed(seed, &most_groups));
    }
    assert_true(one != NULL || most_groups > 1000);
    print_message("largest difference: %.1f %%\n", (double)worst / 10);
}

/* What stayed would count as jobs, and no worker could free it. */
static void an_emptied_state_returns_its_memory(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS / 4; seed++) {
        struct habits h = draw_habits(seed);
        jsm_driver_init(d, CB_MIB);
        set_random_policies(&h);
        for (unsigned i = 0; i < ROUNDS * COMMANDS; i++) {
            send_command(&h);
        }
        jsm_driver_set_policies(d, CB_SPAN_NULL);
        for (uint64_t conn = 1; conn <= h.conns; conn++) {
            jsm_driver_request(d, 0, (struct cb_command){.op = CB_OP_CONN_CLOSE, .conn = conn});
            jsm_driver_request(d, 1, (struct cb_command){.op = CB_OP_CONN_CLOSE, .conn = conn});
        }
        jsm_driver_wait(d, 3600);
        jsm_driver_request(d, 0, (struct cb_command){.op = CB_OP_CONN_OPEN, .conn = 1});
        for (uint64_t id = 1; id < jsm_read_next_id(d->machine); id++) {
            jsm_driver_request(d, 0, (struct cb_command){.op = CB_OP_DELETE, .conn = 1, .id = id});
        }
        jsm_driver_wait(d, 0);
        const struct jsm_memory memory = jsm_read_memory(d->machine);
        assert_int_equal(jsm_job_count(d->machine), 0);
        assert_in_range(memory.jobs, 0, 768 * CB_KIB);
        assert_in_range(jsm_memory_total(&memory) - memory.jobs, 0, 16 * CB_KIB);
        jsm_driver_fini(d);
    }
}

static void put_jobs(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        jsm_driver_request(d, 0, (struct cb_command){.op = CB_OP_PUT, .conn = 1, .ttr = 1});
    }
}

static uint64_t live_bytes(void)
{
    jsm_driver_wait(d, 0);
    const struct jsm_memory memory = jsm_read_memory(d->machine);
    return memory.jobs - memory.reusable;
}

static void scattered_deletes_make_room_for_new_jobs(void **state)
{
    (void)state;
    enum { JOBS = 50000 };
    jsm_driver_init(d, 0);
    put_jobs(JOBS);
    uint64_t full = live_bytes();
    for (uint64_t id = 1; id <= JOBS; id += 2) {
        jsm_driver_request(d, 0, (struct cb_command){.op = CB_OP_DELETE, .conn = 1, .id = id});
    }
    assert_in_range(live_bytes(), full / 2, full / 3 * 2);
    put_jobs(JOBS / 2);
    assert_in_range(live_bytes(), full - full / 8, full);
    jsm_driver_fini(d);
}

static uint32_t redrive(uint64_t id, unsigned tube)
{
    char name[32];
    uint32_t n;
    (void)snprintf(name, sizeof(name), "user-%u", tube);
    jsm_driver_request(d, 0, (struct cb_command){.op = CB_OP_BURY_IF, .conn = 1, .id = id});
    const struct cb_command command = {
        .op = CB_OP_REDRIVE, .id = id, .tube = cb_span_str("default"), .note = cb_span_str(name)};
    jsm_driver_add(d, (struct jsm_item){.kind = JSM_ITEM_OPERATION, .command = command});
    jsm_driver_flush(d);
    return jsm_replies(d->machine, &n)[0].code;
}

static void a_redrive_adds_few_tubes_to_a_full_cluster(void **state)
{
    (void)state;
    enum { JOBS = 5000 };
    unsigned id = 1;
    jsm_driver_init(d, 0);
    put_jobs(JOBS);
    jsm_driver_add(d, (struct jsm_item){.kind = JSM_ITEM_SPACE, .number = 1});
    while (redrive(id, id) == CB_REPLY_DONE) {
        id++;
    }
    assert_in_range(id, 1000, JOBS / 2);
    assert_int_equal(redrive(id, id), CB_REPLY_FULL);
    assert_int_equal(redrive(id, 1), CB_REPLY_DONE);
    jsm_driver_add(d, (struct jsm_item){.kind = JSM_ITEM_SPACE, .number = 0});
    assert_int_equal(redrive(id + 1, id), CB_REPLY_DONE);
    assert_int_equal(jsm_job_count(d->machine), JOBS);
    jsm_driver_fini(d);
}

int main(void)
{
    cb_mem_tune(); /* as a node does */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(charged_bytes_match_the_allocator),
        cmocka_unit_test(an_emptied_state_returns_its_memory),
        cmocka_unit_test(scattered_deletes_make_room_for_new_jobs),
        cmocka_unit_test(a_redrive_adds_few_tubes_to_a_full_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
