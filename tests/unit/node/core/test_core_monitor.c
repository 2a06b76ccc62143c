/* Proves that a leader with stalled storage transfers leadership to a faster member only, and that
 * members compact one at a time. */
#include "unit/node/core/core_rig.h"

#define STEP_MS 100

static struct health_report loads[4]; /* by id */
static bool is_silent[4];
static bool log_hangs, all_hang;
static struct store_usage db;

static void fake_usage(struct store *s, struct store_usage *out)
{
    (void)s;
    *out = db;
}

static void fake_compact(struct store *s)
{
    (void)s;
    db.is_compacting = true;
}

static void fake_cancel(struct store *s)
{
    (void)s;
    db.is_compacting = false;
}

static int init(void **state)
{
    static struct core_rig r;
    core_rig_init_disk(&r);
    r.n_others = 2;
    r.free_space = 1000 * CB_MIB;
    core_rig_boot(&r);
    r.store_ops.usage = fake_usage;
    r.store_ops.compact = fake_compact;
    r.store_ops.compact_cancel = fake_cancel;
    for (uint64_t id = 1; id <= 3; id++) {
        loads[id] = (struct health_report){0};
        is_silent[id] = false;
    }
    r.replica.match[0] = 70;
    r.replica.match[2] = r.replica.last_index = 90;
    log_hangs = all_hang = false;
    db = (struct store_usage){0};
    *state = &r;
    return 0;
}

static int fini(void **state)
{
    core_rig_fini(*state);
    return 0;
}

static void run(struct core_rig *r, unsigned ms)
{
    for (unsigned i = 0; i < ms / STEP_MS; i++) {
        core_rig_advance(r, STEP_MS * CB_NS_PER_MS);
        r->replica.write_delay_ms += log_hangs || all_hang ? STEP_MS : 0;
        for (uint64_t id = 1; id <= 3; id += 2) {
            loads[id].disk_delay_ms += all_hang ? STEP_MS : 0;
            if (!is_silent[id]) {
                core_heard(r->core, id, &(struct core_word){.report = loads[id]}, 0);
            }
        }
        core_turn(r->core);
    }
}

static void a_hung_log_transfers_leadership(void **state)
{
    struct core_rig *r = *state;
    core_rig_role(r, REPLICA_LEADER);
    run(r, 10000);
    log_hangs = true;
    run(r, 900);
    assert_int_equal(r->replica.transfers, 0);
    run(r, 200);
    assert_int_equal(r->replica.transfers, 1);
    assert_int_equal(r->replica.heir, 3);
}

static void the_successor_gets_the_whole_log_first(void **state)
{
    struct core_rig *r = *state;
    core_rig_role(r, REPLICA_LEADER);
    loads[3].disk_delay_ms = 900;
    log_hangs = true;
    run(r, 1100);
    assert_int_equal(r->replica.transfers, 0);
    r->replica.match[0] = 90;
    core_turn(r->core);
    assert_int_equal(r->replica.heir, 1);
}

static void a_hung_commit_transfers_sooner_if_it_blocks_clients(void **state)
{
    struct core_rig *r = *state;
    core_rig_open_session(r);
    core_rig_put(r, 10);
    core_rig_role(r, REPLICA_LEADER);
    run(r, 2000);
    assert_true(core_rig_is_committing(r));
    assert_int_equal(r->replica.transfers, 0);
    r->replica.is_over_limit = true;
    run(r, 100);
    assert_int_equal(r->replica.transfers, 1);
    r->replica.is_over_limit = false;
    run(r, 1400);
    assert_int_equal(r->replica.transfers, 2);
}

static void a_pause_of_all_disks_is_waited_out_and_reported(void **state)
{
    struct core_rig *r = *state;
    core_rig_role(r, REPLICA_LEADER);
    run(r, 1000);
    is_silent[3] = true; /* its last report is from before the pause */
    all_hang = true;
    run(r, 60000);
    assert_int_equal(r->replica.transfers, 0);
    assert_true(core_rig_reports(r, "60 s"));
    assert_int_equal(core_rig_word(r).report.disk_delay_ms, 60000);
    all_hang = false;
    r->replica.write_delay_ms = 0;
    run(r, 2100);
    assert_int_equal(core_rig_word(r).report.disk_delay_ms, 0);
}

static void unused_space_is_returned_after_a_while(void **state)
{
    struct core_rig *r = *state;
    run(r, 1000);
    db = (struct store_usage){.file_bytes = 500 * CB_MIB, .live_bytes = 100 * CB_MIB};
    run(r, 9000);
    assert_false(core_compaction_is_pending(r->core));
    run(r, 2000);
    assert_true(db.is_compacting);
    r->free_space = 20 * CB_MIB;
    run(r, 100);
    r->free_space = 1000 * CB_MIB;
    run(r, 50000);
    assert_false(db.is_compacting);
    run(r, 11000);
    assert_true(db.is_compacting);
}

static void members_compact_in_turn(void **state)
{
    struct core_rig *r = *state;
    struct cb_buf error = CB_BUF_NULL;
    loads[1].is_compacting = loads[3].is_compacting = true;
    assert_true(core_compact(r->core, &error));
    run(r, 30000);
    assert_false(core_rig_word(r).report.is_compacting); /* it yields to the lower id */
    loads[1].is_compacting = false;
    run(r, 30000);
    assert_true(core_rig_word(r).report.is_compacting);
    assert_false(db.is_compacting);
    is_silent[3] = true;
    run(r, 11000);
    assert_true(db.is_compacting);
    db = (struct store_usage){.compactions = 1};
    run(r, 100);
    assert_false(core_compaction_is_pending(r->core));
}

static void a_request_just_after_a_compaction_starts_another(void **state)
{
    struct core_rig *r = *state;
    struct cb_buf error = CB_BUF_NULL;
    assert_true(core_compact(r->core, &error));
    run(r, 1000);
    assert_true(db.is_compacting);
    db = (struct store_usage){.compactions = 1}; /* finished between two checks of the monitor */
    assert_true(core_compact(r->core, &error));
    run(r, 1000);
    assert_true(db.is_compacting);
}

static void a_report_from_before_the_claim_grants_no_turn(void **state)
{
    struct core_rig *r = *state;
    struct cb_buf error = CB_BUF_NULL;
    run(r, 1000);
    is_silent[3] = true;
    assert_true(core_compact(r->core, &error));
    run(r, 2000);
    assert_false(db.is_compacting);
    is_silent[3] = false;
    run(r, 100);
    assert_true(db.is_compacting);
}

static void compaction_without_space_is_refused(void **state)
{
    struct core_rig *r = *state;
    struct cb_buf error = CB_BUF_NULL;
    db = (struct store_usage){.file_bytes = 9000 * CB_MIB, .live_bytes = 1000 * CB_MIB};
    assert_false(core_compact(r->core, &error));
    run(r, 30000);
    assert_false(db.is_compacting);
    cb_buf_fini(&error);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, init, fini)
    const struct CMUnitTest tests[] = {
        T(a_hung_log_transfers_leadership),
        T(the_successor_gets_the_whole_log_first),
        T(a_hung_commit_transfers_sooner_if_it_blocks_clients),
        T(a_pause_of_all_disks_is_waited_out_and_reported),
        T(unused_space_is_returned_after_a_while),
        T(members_compact_in_turn),
        T(a_request_just_after_a_compaction_starts_another),
        T(a_report_from_before_the_claim_grants_no_turn),
        T(compaction_without_space_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
