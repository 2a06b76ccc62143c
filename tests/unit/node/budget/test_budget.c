/* Proves that the parts of a budget fit into the whole, and that an emptied queue accepts puts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "node/budget/budget.h"

#include <cmocka.h>

#define MIB(n) ((uint64_t)(n)*CB_MIB)

static const struct budget_disk spacious = {.reserve = MIB(256),
                                            .fs_free = MIB(100000),
                                            .map_free = BUDGET_UNLIMITED,
                                            .log_files = MIB(24)};

static struct budget_log log_of(const struct budget_disk *disk)
{
    const struct budget_memory memory = budget_plan_memory(MIB(16384), BUDGET_CACHE_AUTO);
    return budget_log(disk, &memory);
}

static void the_parts_of_memory_fit_the_limit(void **state)
{
    (void)state;
    for (uint64_t total = MIB(192); total < MIB(1 << 20); total += total / 7) {
        const struct budget_memory m = budget_plan_memory(total, BUDGET_CACHE_AUTO);
        assert_true(2 * m.jobs + m.body_cache + m.fetched + 3 * m.dirty + m.log + MIB(64) < total);
        assert_true(m.jobs > total / 8);
        assert_true(m.fetched > CB_JOB_SIZE_MAX + CB_BODY_FETCH_BYTES);
    }
    assert_int_equal(budget_plan_memory(MIB(4096), BUDGET_CACHE_AUTO).body_cache, MIB(256));
    assert_int_equal(budget_plan_memory(MIB(512), MIB(4096)).body_cache, MIB(256));
}

static void only_jobs_count_towards_memory(void **state)
{
    (void)state;
    const struct budget_queue queue = {.jobs = 10, .tubes = 1, .body_bytes = MIB(40)};
    assert_int_equal(budget_queue_memory((struct budget_queue){.tubes = 1000000}, true, MIB(56)),
                     0);
    assert_int_equal(budget_queue_memory(queue, true, MIB(56)) -
                         budget_queue_memory(queue, false, MIB(56)),
                     MIB(40));
}

static void remembered_puts_neither_refuse_puts_nor_exceed_the_limit(void **state)
{
    (void)state;
    /* Allocations of 96 bytes, the heap's array, and the map's two tables while it grows. */
    const uint64_t table = CB_RESENDS_MAX * UINT64_C(96) + MIB(2) + MIB(8 + 4);
    const struct budget_queue emptied = {.tubes = 1, .resends = CB_RESENDS_MAX};
    for (uint64_t total = MIB(192); total <= MIB(1024); total += MIB(32)) {
        const struct budget_memory m = budget_plan_memory(total, BUDGET_CACHE_AUTO);
        uint64_t charged = budget_queue_memory(emptied, true, m.jobs);
        assert_false(budget_is_memory_low(charged, m.jobs, true));
        /* The plan has room for two states of m.jobs each. docs/POLICIES.md gives these limits. */
        uint64_t fullest = m.jobs - charged + table;
        assert_true(fullest + m.pinned_log <= 2 * m.jobs);
        assert_true(total < MIB(256) || fullest <= m.jobs);
    }
}

static void free_pages_count_while_the_log_can_work(void **state)
{
    (void)state;
    struct budget_disk d = spacious;
    d.db_reusable = MIB(500);
    d.fs_free = MIB(100);
    d.uncommitted = MIB(1);
    assert_int_equal(budget_free(&d), MIB(599));
    d.map_free = MIB(50);
    assert_int_equal(budget_free(&d), MIB(49));
    d.fs_free = MIB(2);
    assert_int_equal(budget_free(&d), MIB(1));
}

/* The log starts at its largest size and shrinks to the upper bound in log.h. */
static void an_emptied_queue_accepts_puts(void **state)
{
    (void)state;
    for (uint64_t size = MIB(290); size < MIB(2000); size += MIB(10)) {
        struct budget_disk d = spacious;
        d.log_files = MIB(150);
        d.fs_free = size - d.log_files;
        d.log_files = 2 * log_of(&d).bytes + MIB(64);
        d.fs_free = size - d.log_files;
        assert_true(budget_free(&d) >= budget_free_wanted(d.reserve, 0, true));
    }
}

static void the_log_stays_within_the_disk(void **state)
{
    (void)state;
    struct budget_disk d = spacious;
    d.queue = MIB(10000);
    assert_true(log_of(&d).pinned_bytes > MIB(1000));
    d.fs_free = d.reserve;
    assert_in_range(log_of(&d).bytes, MIB(64), CB_RAFT_LOG_BYTES);
    assert_int_equal(log_of(&d).pinned_bytes, 0);
    d.fs_free = MIB(40);
    assert_true(log_of(&d).bytes <= MIB(20));
}

static void scattered_deletes_fit_into_the_reserve(void **state)
{
    (void)state;
    const struct budget_memory large = budget_plan_memory(MIB(16384), BUDGET_CACHE_AUTO);
    const struct budget_memory small = budget_plan_memory(MIB(256), BUDGET_CACHE_AUTO);
    struct budget_disk d = spacious;
    assert_true(budget_changes(&d, &large) > 500000);
    assert_true(budget_changes(&d, &small) * 4096 < small.jobs);
    d.fs_free = d.reserve;
    assert_true(budget_changes(&d, &large) * 4096 * 3 <= d.reserve);
}

static void a_copy_may_not_use_up_the_reserve(void **state)
{
    (void)state;
    struct budget_disk d = spacious;
    assert_int_equal(budget_copy_floor(&d), d.reserve);
    d.fs_free = MIB(240);
    assert_int_equal(budget_copy_floor(&d), MIB(180));
}

static void compaction_must_be_worth_its_writes(void **state)
{
    (void)state;
    struct budget_disk d = spacious;
    d.db_file = MIB(1000);
    d.db_live = MIB(500);
    assert_false(budget_wants_compaction(&d));
    assert_true(budget_compaction_helps(&d));
    d.db_live = MIB(900);
    assert_false(budget_compaction_helps(&d));
    d.db_live = MIB(200);
    assert_true(budget_wants_compaction(&d));
    d.db_file = MIB(30);
    d.db_live = MIB(1);
    assert_false(budget_wants_compaction(&d));
    d.fs_free = MIB(3);
    assert_true(budget_wants_compaction(&d));
    assert_true(budget_compaction_space(&d) <= d.fs_free);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_parts_of_memory_fit_the_limit),
        cmocka_unit_test(only_jobs_count_towards_memory),
        cmocka_unit_test(remembered_puts_neither_refuse_puts_nor_exceed_the_limit),
        cmocka_unit_test(free_pages_count_while_the_log_can_work),
        cmocka_unit_test(an_emptied_queue_accepts_puts),
        cmocka_unit_test(the_log_stays_within_the_disk),
        cmocka_unit_test(scattered_deletes_fit_into_the_reserve),
        cmocka_unit_test(a_copy_may_not_use_up_the_reserve),
        cmocka_unit_test(compaction_must_be_worth_its_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
