/* The leader learns of the room on the voters' disks, and the log is told when too few of them have
 * any (design D9). */
#include "unit/node/core/core_rig.h"

#define RESERVE CB_MIB
#define ENOUGH (RESERVE + RESERVE / 4)
#define SILENT UINT64_C(12345) /* does not answer */

static uint64_t said[4]; /* by id: what each member answers, this one too */
static struct health_report loads[4];
static uint64_t term;

static void set_role(struct core_rig *r, enum replica_role role)
{
    const struct replica_view view = {
        .role = role, .term = term, .leader_id = role == REPLICA_LEADER ? RIG_SELF : 1};
    r->events.role(r->events.data, &view);
}

static int init(void **state)
{
    static struct core_rig rig;
    core_rig_init_disk(&rig);
    rig.reserve_space = RESERVE;
    rig.n_others = 2;
    core_rig_boot(&rig);
    for (uint64_t id = 1; id <= 3; id++) {
        said[id] = 10 * RESERVE;
        loads[id] = (struct health_report){0};
    }
    core_rig_open_session(&rig);
    core_rig_put(&rig, RESERVE); /* a smaller queue has a smaller margin */
    core_commit_rest(rig.core);
    (void)core_rig_store(&rig);
    term = RIG_TERM;
    *state = &rig;
    return 0;
}

static int fini(void **state)
{
    core_rig_fini(*state);
    return 0;
}

static void answer_all(struct core_rig *r)
{
    for (uint64_t id = 1; id <= 3; id++) {
        if (id != RIG_SELF && said[id] != SILENT) {
            loads[id].free = said[id];
            core_heard(r->core, id, &(struct core_word){.report = loads[id]}, 0);
        }
    }
}

/* What was proposed is applied, until nothing is. */
static void apply_all(struct core_rig *r)
{
    core_turn(r->core);
    while (cb_buf_len(&r->replica.proposed) > 0) {
        struct cb_buf entry = CB_BUF_NULL;
        struct cb_span bytes = cb_buf_span(&r->replica.proposed);
        cb_buf_append(&entry, bytes.ptr, bytes.len);
        cb_buf_clear(&r->replica.proposed);
        core_rig_apply(r, cb_buf_span(&entry), true);
        cb_buf_fini(&entry);
        core_turn(r->core);
        (void)core_rig_store(r);
    }
}

/* Some looks of the leader, and whether puts are refused then. */
static bool is_short_after(struct core_rig *r, unsigned looks)
{
    for (unsigned i = 0; i < looks; i++) {
        r->free_space = said[RIG_SELF];
        answer_all(r);
        core_rig_advance(r, CORE_SPACE_NS);
        apply_all(r);
    }
    return jsm_is_short_of_space(core_machine(r->core));
}

static void lead(struct core_rig *r)
{
    term++;
    set_role(r, REPLICA_LEADER);
    assert_true(is_short_after(r, 2) == jsm_is_short_of_space(core_machine(r->core)));
    assert_true(r->is_serving);
}

static void signals_decide_if_the_reports_are_outdated(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[1] = said[3] = SILENT;
    assert_false(is_short_after(r, 15));
    assert_int_equal(r->replica.signals, HEALTH_HAS_SPACE);
    r->replica.signals_of[0] = r->replica.signals_of[2] = HEALTH_LACKS_SPACE;
    assert_true(is_short_after(r, 2));
    r->replica.signals_of[0] = HEALTH_HAS_SPACE;
    assert_false(is_short_after(r, 2));
    said[RIG_SELF] = 0;
    assert_true(is_short_after(r, 2));
    assert_int_equal(r->replica.signals, HEALTH_LACKS_SPACE);
}

static void one_full_disk_changes_nothing(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[1] = 0;
    assert_false(is_short_after(r, 30));
    said[1] = ENOUGH;
    said[RIG_SELF] = 0;
    assert_false(is_short_after(r, 30));
}

static void two_full_disks_refuse_puts_until_one_has_room(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[1] = said[3] = RESERVE - 1;
    assert_true(is_short_after(r, 40)); /* the session expires meanwhile */
    unsigned proposed = r->replica.n_proposed;
    assert_true(is_short_after(r, 60));
    assert_int_equal(r->replica.n_proposed, proposed); /* told once */
    said[3] = ENOUGH - 1;
    assert_true(is_short_after(r, 30)); /* not with every file that goes */
    said[3] = ENOUGH;
    assert_false(is_short_after(r, 3));
    said[3] = RESERVE;
    assert_false(is_short_after(r, 30)); /* nor with every file that comes */
    said[3] = RESERVE - 1;
    assert_true(is_short_after(r, 3));
}

static void the_leaders_own_disk_counts(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[RIG_SELF] = said[3] = 0;
    assert_true(is_short_after(r, 3));
    said[RIG_SELF] = ENOUGH + CB_KIB; /* uncommitted changes are subtracted */
    assert_false(is_short_after(r, 3));
}

/* One who is down takes no entries: its room is of no use. But not at once. */
static void who_is_silent_for_long_has_no_room(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    assert_false(is_short_after(r, 3));
    said[1] = SILENT;
    said[3] = 0;
    assert_false(is_short_after(r, 5));
    assert_true(is_short_after(r, 10));
    said[1] = ENOUGH;
    assert_false(is_short_after(r, 3));
    said[1] = SILENT;
    said[3] = ENOUGH; /* two of three are enough */
    assert_false(is_short_after(r, 30));
}

static void who_stores_no_entries_has_no_room(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    loads[1].disk_delay_ms = CB_DISK_STALLED_MS;
    assert_false(is_short_after(r, 10));
    said[3] = 0;
    assert_true(is_short_after(r, 2));
    loads[1].disk_delay_ms = 0;
    assert_false(is_short_after(r, 3));
    r->replica.late_ms[0] = UINT64_MAX; /* as after an election, at first */
    assert_false(is_short_after(r, 2));
    assert_true(is_short_after(r, 3));
}

static void a_leader_without_space_keeps_no_log_for_others(void **state)
{
    struct core_rig *r = *state;
    said[RIG_SELF] = 1000 * CB_MIB;
    lead(r);
    uint64_t spacious = r->replica.log_limit;
    assert_true(r->replica.pinned_limit > 0);
    said[RIG_SELF] = RESERVE;
    (void)is_short_after(r, 2);
    assert_int_equal(r->replica.pinned_limit, 0);
    assert_in_range(r->replica.log_limit, 1, spacious - 1);
}

/* No disk has said that it is low: for example a leader of two whose other one stood still. */
static void silence_alone_refuses_nothing(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[1] = said[3] = SILENT;
    assert_false(is_short_after(r, 30));
}

static void one_that_does_not_know_counts_as_room(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[1] = said[3] = CORE_SPACE_UNKNOWN;
    said[RIG_SELF] = 0;
    assert_false(is_short_after(r, 30));
}

/* What the log says stays until the new leader knows better. */
static void a_new_leader_keeps_what_the_log_says(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[1] = said[3] = 0;
    assert_true(is_short_after(r, 3));
    term++;
    set_role(r, REPLICA_FOLLOWER);
    (void)is_short_after(r, 3);
    said[1] = said[3] = SILENT;
    lead(r);
    assert_true(is_short_after(r, 5));
    said[3] = RESERVE; /* low as far as the log knows */
    assert_true(is_short_after(r, 3));
    said[3] = ENOUGH;
    assert_false(is_short_after(r, 3));
    term++;
    set_role(r, REPLICA_FOLLOWER);
    (void)is_short_after(r, 3);
    said[1] = said[3] = SILENT;
    lead(r);
    assert_false(is_short_after(r, 5));
}

/* What it heard as a follower may be old when it leads. */
static void only_a_leader_listens(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    term++;
    set_role(r, REPLICA_FOLLOWER);
    said[1] = said[3] = 0;
    assert_false(is_short_after(r, 30));
    said[1] = said[3] = SILENT;
    lead(r);
    assert_false(is_short_after(r, 3));
    said[1] = said[3] = 0;
    assert_true(is_short_after(r, 3));
}

static void standbys_do_not_count(void **state)
{
    struct core_rig *r = *state;
    r->replica.members[0].role = REPLICA_STANDBY;
    lead(r);
    said[3] = 0; /* of two voters both are needed */
    assert_true(is_short_after(r, 3));
    r->replica.members[0].role = REPLICA_VOTER;
    assert_false(is_short_after(r, 4));
}

static void members_come_and_go(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    for (unsigned i = 0; i < 3 * CB_RAFT_CONF_MAX; i++) {
        r->replica.members[0].role = i % 2 == 0 ? REPLICA_SPARE : REPLICA_VOTER;
        assert_false(is_short_after(r, 2));
    }
    r->replica.members[0].role = REPLICA_VOTER;
    said[1] = said[3] = 0;
    assert_true(is_short_after(r, 3));
}

static void without_a_reserve_nothing_is_refused(void **state)
{
    struct core_rig *r = *state;
    lead(r);
    said[1] = said[3] = 0;
    assert_true(is_short_after(r, 3));
    (void)core_rig_store(r);
    core_rig_crash(r);
    r->reserve_space = 0;
    core_rig_boot(r);
    assert_true(jsm_is_short_of_space(core_machine(r->core))); /* it was stored */
    lead(r);
    assert_false(is_short_after(r, 3));
}

static void growth_since_a_report_is_subtracted(void **state)
{
    struct core_rig *r = *state;
    said[1] = said[3] = 2 * RESERVE;
    lead(r);
    core_rig_put(r, RESERVE / 2);
    apply_all(r);
    assert_false(jsm_is_short_of_space(core_machine(r->core)));
    assert_true(core_wants_word(r->core));
    core_rig_put(r, RESERVE / 2);
    apply_all(r);
    assert_true(jsm_is_short_of_space(core_machine(r->core)));
}

static void one_voter_without_memory_refuses_puts(void **state)
{
    struct core_rig *r = *state;
    loads[3].job_memory = RESERVE;
    lead(r);
    assert_false(is_short_after(r, 3));
    loads[3].keeps_bodies = true;
    assert_true(is_short_after(r, 1));
    assert_true(core_rig_reports(r, "n3 has"));
    loads[3].job_memory = 2 * RESERVE;
    assert_false(is_short_after(r, 1));
}

static void a_voter_that_is_down_still_limits_memory(void **state)
{
    struct core_rig *r = *state;
    loads[3] = (struct health_report){.job_memory = RESERVE, .keeps_bodies = true};
    lead(r);
    said[3] = SILENT;
    assert_true(is_short_after(r, 30));
    term++;
    set_role(r, REPLICA_FOLLOWER);
    lead(r);
    assert_true(is_short_after(r, 30));
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, init, fini)
    const struct CMUnitTest tests[] = {
        T(signals_decide_if_the_reports_are_outdated),
        T(one_full_disk_changes_nothing),
        T(two_full_disks_refuse_puts_until_one_has_room),
        T(the_leaders_own_disk_counts),
        T(growth_since_a_report_is_subtracted),
        T(one_voter_without_memory_refuses_puts),
        T(a_voter_that_is_down_still_limits_memory),
        T(who_is_silent_for_long_has_no_room),
        T(who_stores_no_entries_has_no_room),
        T(a_leader_without_space_keeps_no_log_for_others),
        T(silence_alone_refuses_nothing),
        T(one_that_does_not_know_counts_as_room),
        T(a_new_leader_keeps_what_the_log_says),
        T(only_a_leader_listens),
        T(standbys_do_not_count),
        T(members_come_and_go),
        T(without_a_reserve_nothing_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
