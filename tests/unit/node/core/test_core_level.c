/* The leader raises the cluster to the highest level that all members understand, and no sooner; a
 * program that finds a higher one ends. */
#include "common/version/cb_version.h"
#include "unit/node/core/core_rig.h"

/* The cluster has the current level, and the rig plays a program that supports the next. */
enum { CURRENT = CB_VERSION_FEATURE_LEVEL, NEXT };

static uint32_t said[4]; /* by id: what each member answers */
static bool is_silent;   /* member 3 */

static int init(void **state)
{
    static struct core_rig rig;
    core_rig_init_disk(&rig);
    rig.n_others = 2;
    rig.level_max = NEXT;
    core_rig_boot(&rig);
    core_rig_open_session(&rig);
    rig.replica.members[2].role = REPLICA_STANDBY;
    for (uint64_t id = 1; id <= 3; id++) {
        said[id] = NEXT;
    }
    is_silent = false;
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
    core_heard(r->core, 1, &(struct core_word){.report.level_max = said[1]}, 0);
    if (!is_silent) {
        core_heard(r->core, 3, &(struct core_word){.report.level_max = said[3]}, 0);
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
    }
}

static uint32_t level_after(struct core_rig *r, unsigned looks)
{
    for (unsigned i = 0; i < looks; i++) {
        core_rig_advance(r, CORE_SPACE_NS);
        answer_all(r);
        apply_all(r);
    }
    return core_level(r->core);
}

static void begin(struct core_rig *r)
{
    core_rig_role(r, REPLICA_LEADER);
    apply_all(r);
    core_rig_advance(r, 2 * CB_NS_PER_S); /* nobody tells of a clock */
    apply_all(r);
}

static void it_is_raised_when_all_can(void **state)
{
    struct core_rig *r = *state;
    begin(r);
    said[3] = CURRENT;
    assert_int_equal(level_after(r, 5), CURRENT);
    assert_int_equal(core_level_wanted(r->core), CURRENT);
    said[3] = NEXT;
    assert_int_equal(level_after(r, 3), NEXT);
    assert_int_equal(core_level_wanted(r->core), NEXT);
    assert_string_equal(core_level_version(r->core), "9.8");
    unsigned proposed = r->replica.n_proposed;
    assert_int_equal(level_after(r, 10), NEXT);
    assert_int_equal(r->replica.n_proposed, proposed);
}

static void one_that_is_silent_is_waited_for(void **state)
{
    struct core_rig *r = *state;
    is_silent = true;
    begin(r);
    assert_int_equal(level_after(r, 20), CURRENT);
    is_silent = false;
    assert_int_equal(level_after(r, 3), NEXT);
}

/* What a member said that is gone now may not be so any more. */
static void an_old_answer_does_not_count(void **state)
{
    struct core_rig *r = *state;
    said[1] = CURRENT;
    begin(r);
    assert_int_equal(level_after(r, 3), CURRENT);
    is_silent = true;
    said[1] = NEXT;
    core_rig_advance(r, 10 * CORE_SPACE_NS);
    assert_int_equal(level_after(r, 10), CURRENT);
}

static void apply_later_level(struct core_rig *r)
{
    const struct jsm_item item = {
        .kind = JSM_ITEM_LEVEL, .number = NEXT + 1, .name = cb_span_str("9.9")};
    core_rig_apply(r, core_rig_entry(r, &item, 1), true);
}

static void a_later_one_ends_the_process(void **state)
{
    core_rig_assert_dies(*state, apply_later_level, "start the node with coolbeans 9.9 or a later");
}

static void boot_with_an_older_program(struct core_rig *r)
{
    core_rig_crash(r);
    r->level_max = CURRENT;
    core_rig_boot(r);
}

static void so_does_a_state_of_one(void **state)
{
    struct core_rig *r = *state;
    begin(r);
    assert_int_equal(level_after(r, 3), NEXT);
    while (core_durable(r->core)->index < core_applied(r->core)->index) {
        core_rig_advance(r, CORE_FLUSH_NS);
        core_rig_store(r);
    }
    core_rig_assert_dies(r, boot_with_an_older_program, "coolbeans 9.8 or a later one");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_is_raised_when_all_can, init, fini),
        cmocka_unit_test_setup_teardown(one_that_is_silent_is_waited_for, init, fini),
        cmocka_unit_test_setup_teardown(an_old_answer_does_not_count, init, fini),
        cmocka_unit_test_setup_teardown(a_later_one_ends_the_process, init, fini),
        cmocka_unit_test_setup_teardown(so_does_a_state_of_one, init, fini),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
