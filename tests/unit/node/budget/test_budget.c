/* Proves that the parts of a budget fit into the whole, and that an emptied queue accepts puts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "common/base/cb_math.h"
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
        uint64_t buffers = m.sessions + m.body_cache + m.fetched + 3 * m.dirty + m.log;
        assert_true(m.jobs + m.jobs / 8 + buffers + MIB(48) < total);
        assert_true(m.jobs + m.jobs / 5 * 2 + buffers + MIB(16) < total); /* every job has failed */
        assert_true(m.jobs > total / 4);
        assert_true(m.fetched > CB_JOB_SIZE_MAX + CB_BODY_FETCH_BYTES);
    }
    assert_int_equal(budget_plan_memory(MIB(4096), BUDGET_CACHE_AUTO).body_cache, MIB(256));
    assert_int_equal(budget_plan_memory(MIB(512), MIB(4096)).body_cache, MIB(256));
}

static const struct budget_member member = {.limit = MIB(160)};

static void bodies_count_only_where_they_stay_in_memory(void **state)
{
    (void)state;
    const struct jsm_memory s = {
        .jobs = MIB(30), .cached_bodies = MIB(16), .large_bodies = MIB(40)};
    assert_int_equal(budget_memory_used(&s, member), MIB(14));
    assert_int_equal(budget_memory_used(&s, (struct budget_member){MIB(160), true}), MIB(54));
}

static void holes_among_the_jobs_count_as_free_up_to_a_limit(void **state)
{
    (void)state;
    struct jsm_memory s = {.jobs = MIB(170), .reusable = MIB(30)};
    assert_int_equal(budget_memory_used(&s, member), MIB(140));
    s.reusable = MIB(120);
    assert_int_equal(budget_memory_used(&s, member), MIB(130));
}

enum flood { JOBS, WATCHES, CONNECTIONS, REMEMBERED, IDLE_TUBES, FLOODS };
enum { OBJECT = 1024, BATCH = 100 };

static bool grow(struct jsm_kept_use *use, uint64_t quota)
{
    if (quota != 0 && use->count >= quota) {
        *use = (struct jsm_kept_use){quota * OBJECT, quota};
        return false;
    }
    *use = (struct jsm_kept_use){use->bytes + BATCH * OBJECT, use->count + BATCH};
    return true;
}

/* Returns false once the flood can take no more memory. */
static bool flood_once(struct jsm_memory *s, enum flood flood)
{
    const struct budget_member members[] = {{.limit = 4 * member.limit}, member, {0}};
    s->watched_rates = s->watches.bytes / 2;
    const struct budget_kept kept = budget_limit_kept(s, 0, members, 3);
    bool takes_puts = !budget_is_memory_low(budget_memory_used(s, member), member.limit, false);
    uint64_t watches = kept.quotas.watches != 0 ? cb_max(kept.quotas.watches, s->watches.count) : 0;
    s->jobs += flood == JOBS && takes_puts ? BATCH * OBJECT : 0;
    return flood == JOBS          ? takes_puts
           : flood == WATCHES     ? !kept.refuses_clients && grow(&s->watches, watches)
           : flood == CONNECTIONS ? !kept.refuses_clients && grow(&s->watches, 0)
           : flood == REMEMBERED  ? takes_puts && grow(&s->remembered, kept.quotas.remembered)
                                  : takes_puts && grow(&s->idle_tubes, kept.quotas.idle_tubes);
}

static void no_order_of_floods_exceeds_the_limit_or_locks_out_workers(void **state)
{
    (void)state;
    for (unsigned order = 0; order < FLOODS * FLOODS * FLOODS * FLOODS * FLOODS; order++) {
        struct jsm_memory s = {0};
        bool has_connection_flood = false;
        for (unsigned i = 0, rest = order; i < FLOODS; i++, rest /= FLOODS) {
            has_connection_flood |= rest % FLOODS == CONNECTIONS;
            while (flood_once(&s, (enum flood)(rest % FLOODS))) {
            }
        }
        assert_in_range(jsm_memory_total(&s), 0, member.limit + member.limit / 8 + MIB(1));
        assert_true(has_connection_flood || !budget_limit_kept(&s, 0, &member, 1).refuses_clients);
        s.jobs = s.watched_rates;
        assert_false(budget_is_memory_low(budget_memory_used(&s, member), member.limit, true));
    }
}

static void gates_cannot_outgrow_a_full_queue(void **state)
{
    (void)state;
    struct jsm_memory s = {0};
    while (flood_once(&s, JOBS)) {
    }
    while (grow(&s.idle_tubes, budget_limit_kept(&s, 0, &member, 1).quotas.idle_tubes)) {
    }
    assert_int_equal(s.idle_tubes.bytes, member.limit / 16);
}

static void jobs_that_fail_in_a_full_queue_do_not_lock_out_workers(void **state)
{
    (void)state;
    for (uint64_t watches = 0; watches <= member.limit / 2; watches += MIB(1)) {
        struct jsm_memory s = {.watches = {watches, watches / OBJECT}};
        while (flood_once(&s, JOBS)) {
        }
        s.watched_rates = 0;
        s.jobs += s.jobs / 3;
        assert_in_range(budget_limit_kept(&s, watches, &member, 1).client_bytes, MIB(10), MIB(20));
        /* Each new leader makes the promise again. */
        for (unsigned leader = 0; leader < 100; leader++) {
            s.watches.bytes += budget_limit_kept(&s, s.watches.bytes, &member, 1).client_bytes;
        }
        assert_in_range(jsm_memory_total(&s), 0, member.limit / 2 * 3);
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
    assert_true(log_of(&d).pinned_bytes > MIB(1000) && log_of(&d).pinned_disk_bytes > MIB(1000));
    d.fs_free = d.reserve;
    assert_in_range(log_of(&d).bytes, MIB(64), CB_RAFT_LOG_BYTES);
    assert_int_equal(log_of(&d).pinned_disk_bytes, 0);
    d.fs_free = MIB(40);
    assert_true(log_of(&d).bytes <= MIB(20));
}

static void an_extended_log_yields_to_jobs(void **state)
{
    (void)state;
    const struct budget_memory memory = budget_plan_memory(MIB(4096), BUDGET_CACHE_AUTO);
    struct budget_disk d = spacious;
    d.queue = MIB(300);
    assert_true(budget_extended_log(&d, &memory, memory.jobs).disk_bytes >= MIB(1000));
    assert_true(budget_extended_log(&d, &memory, memory.jobs).memory_bytes > d.queue);
    assert_int_equal(budget_extended_log(&d, &memory, 0).memory_bytes, memory.log);
    for (uint64_t above_reserve = 0; above_reserve < MIB(4096); above_reserve += MIB(64)) {
        d.fs_free = d.reserve + above_reserve;
        assert_true(2 * budget_extended_log(&d, &memory, 0).disk_bytes <= above_reserve);
    }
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

static bool history_yields(uint64_t free_mib, uint64_t file_mib, uint64_t waste_mib)
{
    const struct budget_disk d = {.reserve = MIB(256),
                                  .fs_free = MIB(free_mib),
                                  .map_free = BUDGET_UNLIMITED,
                                  .db_live = MIB(500),
                                  .db_file = MIB(500 + waste_mib)};
    return budget_history(&d, MIB(file_mib), false).must_yield;
}

static void the_history_yields_only_where_that_helps(void **state)
{
    (void)state;
    assert_false(history_yields(300, 8, 0));
    assert_true(history_yields(280, 8, 0));
    assert_false(history_yields(280, 1, 0));
    assert_true(history_yields(250, 8, 0));
    assert_false(history_yields(200, 8, 0)); /* puts are refused either way */
    assert_false(history_yields(620, 8, 0));
    assert_true(history_yields(620, 8, 2000)); /* the compaction needs 626 MiB */
    assert_false(history_yields(600, 8, 2000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_parts_of_memory_fit_the_limit),
        cmocka_unit_test(bodies_count_only_where_they_stay_in_memory),
        cmocka_unit_test(holes_among_the_jobs_count_as_free_up_to_a_limit),
        cmocka_unit_test(no_order_of_floods_exceeds_the_limit_or_locks_out_workers),
        cmocka_unit_test(gates_cannot_outgrow_a_full_queue),
        cmocka_unit_test(jobs_that_fail_in_a_full_queue_do_not_lock_out_workers),
        cmocka_unit_test(free_pages_count_while_the_log_can_work),
        cmocka_unit_test(an_emptied_queue_accepts_puts),
        cmocka_unit_test(the_log_stays_within_the_disk),
        cmocka_unit_test(an_extended_log_yields_to_jobs),
        cmocka_unit_test(scattered_deletes_fit_into_the_reserve),
        cmocka_unit_test(a_copy_may_not_use_up_the_reserve),
        cmocka_unit_test(compaction_must_be_worth_its_writes),
        cmocka_unit_test(the_history_yields_only_where_that_helps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
