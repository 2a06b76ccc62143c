/* The state machine gives the results and records of the last release, at every feature level.
 *
 * The logs of seeded_log.h have small limits, bulk operations and reloads, and half of them raise
 * the feature level on the way. If a digest differs, members of this build and of that release
 * would diverge. Give the change a new feature level and add a row. Never edit a released row.
 *
 *   test_jsm_released [SEEDS]
 *
 * With SEEDS it prints the digests of that many logs for each level, including one of all reads,
 * so that two builds can be compared with diff. It then checks the invariants after every entry. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "node/jsm/jsm_activity.h"
#include "node/jsm/jsm_group.h"
#include "support/jsm_check.h"
#include "support/jsm_store.h"
#include "unit/node/jsm/seeded_log.h"

enum { ENTRIES = 300, SEEDS_MAX = 420 };

struct digests {
    uint64_t results, records, reads;
};

/* Feature levels 1 to 6 were recorded with release 0.4.0, and 7 with 0.6.0. */
static const struct {
    uint32_t seeds;
    uint64_t results, records;
} recorded[JSM_LEVEL_END] = {
    [1] = {40, 0xb6b8c639eb1aac90, 0xd24ef8a45114919d},
    [2] = {20, 0x3350235c6ad20e63, 0x1df56cc48fab20d9},
    [3] = {80, 0xf28760f167ab3fbb, 0xac9ecab03190136f},
    [4] = {60, 0x70cea172be0407b6, 0xfc09ff3f676fa9b9},
    [5] = {160, 0x11293ead29cd5990, 0x3a8e204b20e7a399},
    [6] = {400, 0xa34490aa66931bda, 0x481efa7705f91237},
    [7] = {420, 0x6459fa6c057d50d8, 0x5a7d11874ed8b3bc},
    [8] = {100, 0x7ff1c37a9afb33f3, 0xc78adb561dd3a883},
    [9] = {40, 0x250bb3d1a551946a, 0x8153b5700781879c},
    [10] = {80, 0x5873641252fc83f2, 0x86e6fcae397795df},
    [11] = {60, 0xd091805cffd94fc1, 0x3e05143e8fca6558},
};

#define FOLD(digest, ...)                                                                          \
    ((digest) =                                                                                    \
         cb_hash_seeded((uint64_t[]){__VA_ARGS__}, sizeof((uint64_t[]){__VA_ARGS__}), digest))

/* ---- reads ---- */

static bool fold_job(void *data, const struct jsm_job_view *v)
{
    const struct cb_extras *x = &v->extras;
    FOLD(*(uint64_t *)data, v->id, v->state, v->left_ns, v->kicks, v->attempts, v->failure,
         v->origin.len, v->condition, v->cause, v->cause_ago_ns, v->holder.len, x->due_age_ns,
         x->place, x->group.len, x->unique_key.len, x->open_runs, x->attempts_before);
    return true;
}

static void fold_tube(uint64_t *digest, const struct jsm *m, uint32_t place)
{
    struct jsm_tube_view t;
    struct jsm_activity_view a;
    const struct jsm_groups_view g = jsm_read_groups(m, place);
    jsm_read_tube_at(m, place, &t);
    jsm_read_activity(m, place, 0, &a);
    FOLD(*digest, t.ready, t.urgent, t.reserved, t.delayed, t.buried, t.waiting, t.throttle,
         t.dead_letters, t.retrying, jsm_read_oldest_age_ns(m, place), g.groups, g.throttled,
         g.blocked, g.blocked_ns, a.runs, a.failures, a.percentiles_ns[JSM_RAN][JSM_P95],
         a.percentiles_ns[JSM_WAITED][JSM_P95]);
    struct jsm_listing l = {
        .tube = t.name, .states = JSM_STATES_ALL, .steps = 1000, .visit = fold_job, .data = digest};
    for (l.condition = CB_CONDITION_NONE; l.condition < CB_CONDITION_END; l.condition++) {
        (void)jsm_list(m, &l);
    }
}

static void fold_reads(uint64_t *digest, const struct jsm *m)
{
    uint64_t ids[1000];
    uint64_t sum = 0;
    for (uint32_t n = jsm_read_overdue(m, jsm_stamp_ns(m), ids, 1000); n > 0; n--) {
        sum += cb_hash_u64(ids[n - 1]);
    }
    const struct jsm_work work = jsm_read_work(m);
    FOLD(*digest, sum, jsm_next_due_ns(m), jsm_next_chore_ns(m), jsm_dirty_bytes(m), work.jobs,
         work.watches, jsm_news_count(m), jsm_puts_refused(m), jsm_read_failure_count(m));
    for (unsigned i = 0; i < JSM_LIMIT_END; i++) {
        FOLD(*digest, jsm_limit_hits(m, (enum jsm_limit)i));
    }
    for (uint32_t i = 0; i < jsm_read_tube_count(m); i++) {
        fold_tube(digest, m, i);
    }
}

/* ---- one log ---- */

static enum jsm_rule inverted = JSM_RULE_END;

static struct jsm *create_machine(const struct seeded_log *log, const struct jsm_store *store)
{
    enum { BODY_CACHE = 200 };
    struct jsm *m = jsm_create();
    jsm_keep_bodies(m, BODY_CACHE);
    if (inverted != JSM_RULE_END) {
        jsm_invert_rule(m, inverted);
    }
    for (const struct jsm_store_record *r = store->records;
         r != NULL && r < store->records + store->n; r++) {
        CB_ASSERT(jsm_load_record(m, cb_span(r->key, r->key_len),
                                  cb_span(r->value, r->value_len)) == JSM_LOAD_OK);
    }
    CB_ASSERT(store->n == 0 || jsm_load_done(m) == JSM_LOAD_OK);
    jsm_set_steps(m, log->steps);
    jsm_set_limits(m, &log->bounds);
    return m;
}

enum extent { WHOLE, WITH_READS, BEFORE_RAISE };

static struct digests run_log(uint32_t level, uint32_t seed, enum extent extent)
{
    bool has_reads = extent == WITH_READS;
    struct digests d = {0};
    struct seeded_log log;
    struct jsm_store store = {0};
    seeded_log_init(&log, seed, level, seed % 2 * ENTRIES * 3 / 4);
    struct jsm *m = create_machine(&log, &store);
    for (uint32_t i = 1; i <= (extent == BEFORE_RAISE ? log.raise_at : ENTRIES); i++) {
        uint64_t index;
        const struct jsm_entry entry = seeded_log_next(&log, m, &index);
        jsm_apply(m, index, &entry);
        if (has_reads) {
            fold_reads(&d.reads, m);
        }
        if (has_reads || (i % 10 == 0 && inverted == JSM_RULE_END)) {
            jsm_check_or_die(m, JSM_CHECK_ALL);
        }
        if (i % 5 == 0) {
            jsm_store_drain(&store, m);
            jsm_shed_bodies(m);
            FOLD(d.records, jsm_state_digest(m));
        }
        if (i % 35 == 0) {
            jsm_destroy(m);
            m = create_machine(&log, &store);
        }
    }
    d.results = jsm_log_digest(m);
    jsm_destroy(m);
    jsm_store_fini(&store);
    seeded_log_fini(&log);
    return d;
}

/* ---- tests ---- */

static struct digests of_log[JSM_LEVEL_END][SEEDS_MAX];

static void each_level_gives_its_recorded_results_and_records(void **state)
{
    (void)state;
    unsigned n_changed = 0;
    for (uint32_t level = JSM_LEVEL_FIRST; level <= JSM_LEVEL_MAX; level++) {
        struct digests all = {0};
        uint32_t n_seeds = recorded[level].seeds > 0 ? recorded[level].seeds : SEEDS_MAX;
        assert_true(n_seeds <= SEEDS_MAX);
        for (uint32_t seed = 0; seed < n_seeds; seed++) {
            const struct digests d = of_log[level][seed] = run_log(level, seed, WHOLE);
            FOLD(all.results, d.results);
            FOLD(all.records, d.records);
        }
        if (all.results != recorded[level].results || all.records != recorded[level].records) {
            print_error("not as recorded: [%u] = {%u, 0x%016jx, 0x%016jx},\n", level, n_seeds,
                        (uintmax_t)all.results, (uintmax_t)all.records);
            n_changed++;
        }
    }
    assert_int_equal(n_changed, 0);
}

/* Returns true if a log of `level` differs. That can fail an assertion, so a child runs
 * the logs. */
static bool is_noticed(enum jsm_rule rule, uint32_t level)
{
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        (void)close(STDERR_FILENO);
        (void)signal(SIGSEGV, SIG_DFL); /* or cmocka would continue in the child */
        inverted = rule;
        for (uint32_t seed = 0; seed < recorded[level].seeds; seed++) {
            if (seed % 2 != 0 && level == jsm_rule_level(rule)) {
                continue; /* it begins below that level */
            }
            const struct digests d = run_log(level, seed, WHOLE);
            if (memcmp(&d, &of_log[level][seed], sizeof(d)) != 0) {
                _exit(1);
            }
        }
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    return status != 0;
}

/* No earlier log has an input that is new with its rule. The logs of the rule's own feature level
 * must then have that input before they reach the level. */
static bool is_noticed_before_raise(enum jsm_rule rule)
{
    uint32_t level = jsm_rule_level(rule);
    bool differs = false;
    for (uint32_t seed = 1; seed < recorded[level].seeds && !differs; seed += 2) {
        const struct digests right = run_log(level, seed, BEFORE_RAISE);
        inverted = rule;
        differs = run_log(level, seed, BEFORE_RAISE).results != right.results;
        inverted = JSM_RULE_END;
    }
    return differs;
}

static void a_rule_that_begins_one_level_early_or_late_is_noticed(void **state)
{
    (void)state;
    static const char *const names[] = {
#define JSM_RULE(name, level, below) #name,
#include "node/jsm/jsm_rule.def"
    };
    unsigned n_missed = 0;
    for (enum jsm_rule rule = 0; rule < JSM_RULE_END; rule++) {
        for (uint32_t level = jsm_rule_level(rule) - 1; level <= jsm_rule_level(rule); level++) {
            bool has_new_input = (rule == JSM_RULE_SEEN_RESERVES || rule == JSM_RULE_EXTEND_TTRS) &&
                                 level < jsm_rule_level(rule);
            if (!(has_new_input ? is_noticed_before_raise(rule) : is_noticed(rule, level))) {
                print_error("no log of feature level %u notices %s\n", level, names[rule]);
                n_missed++;
            }
        }
    }
    assert_int_equal(n_missed, 0);
}

static void print_digests(uint32_t seeds)
{
    for (uint32_t seed = 0; seed < seeds; seed++) {
        for (uint32_t level = JSM_LEVEL_FIRST; level <= JSM_LEVEL_MAX; level++) {
            const struct digests d = run_log(level, seed, WITH_READS);
            printf("level %u seed %u: results %016jx records %016jx reads %016jx\n", level, seed,
                   (uintmax_t)d.results, (uintmax_t)d.records, (uintmax_t)d.reads);
        }
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_level_gives_its_recorded_results_and_records),
        cmocka_unit_test(a_rule_that_begins_one_level_early_or_late_is_noticed),
    };
    if (argc > 1) {
        print_digests((uint32_t)strtoul(argv[1], NULL, 10));
        return 0;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
