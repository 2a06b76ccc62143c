/* Proves that a state transfer outlasts a full disk and deleted files. */
#include "unit/node/core/core_pair.h"

static struct core_pair *pair; /* for callbacks */

static void a_full_disk_is_tried_again_after_a_second(void **state)
{
    struct core_pair *t = *state;
    struct core_rig *f = &t->follower;
    core_pair_fill(t);
    f->no_room_for_state = true;
    core_pair_start(t);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(f->asked.copy, 0);
        core_pair_carry_one(t);
        core_rig_work(f);
        core_rig_came(f, NULL); /* the next part was asked for meanwhile */
        assert_int_equal(f->timers[CORE_TIMER_INSTALL], f->mono_ns + CB_NS_PER_S);
        core_rig_advance(f, CB_NS_PER_S - 1);
        assert_false(f->asks_state);
        core_rig_advance(f, 1);
        assert_true(f->asks_state);
    }
    f->no_room_for_state = false;
    core_pair_carry(t);
    f->events.installed(f->events.data, core_pair_mark(&t->leader));
    assert_int_equal(jsm_index(core_machine(f->core)), t->leader.index);
}

static void wasteful_usage(struct store *s, struct store_usage *out)
{
    pair->follower.real->usage(s, out);
    out->file_bytes = out->live_bytes + 32 * CB_MIB;
}

static void turn_for(struct core_rig *f, unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        core_rig_advance(f, CB_NS_PER_S);
        core_turn(f->core);
    }
}

static void find_no_room(struct core_pair *t)
{
    core_pair_carry_one(t);
    core_rig_work(&t->follower);
    core_rig_came(&t->follower, NULL);
    turn_for(&t->follower, 8); /* its claim waits 5 s for the silent members */
}

static bool is_compacting(const struct core_rig *f)
{
    struct store_usage db;
    store_usage(f->store, &db);
    return db.is_compacting;
}

static void a_full_disk_is_compacted_before_the_next_try(void **state)
{
    struct core_pair *t = pair = *state;
    struct core_rig *f = &t->follower;
    core_pair_fill(t);
    f->store_ops.usage = wasteful_usage;
    f->free_space = 100 * CB_MIB;
    f->no_room_for_state = true;
    core_pair_start(t);
    find_no_room(t);
    assert_true(is_compacting(f));
    assert_false(f->asks_state); /* a new fetch would cancel it */

    store_compact_cancel(f->store);
    turn_for(f, 2);
    find_no_room(t);
    assert_false(is_compacting(f)); /* a failed one is repeated, but not at once */
    turn_for(f, 60);
    find_no_room(t);
    assert_true(is_compacting(f));

    store_mem_finish_compaction(f->store);
    f->no_room_for_state = false;
    turn_for(f, 2);
    core_pair_carry(t);
    assert_int_equal(f->replica.installs, 1);
}

static enum store_result
feed_deleted(struct store *s, struct cb_span bytes, bool *is_whole, struct store_error *err)
{
    (void)bytes;
    *is_whole = false;
    store_discard_incoming(s);
    return store_fail(err, STORE_IO, "no such directory");
}

static void a_member_with_deleted_files_keeps_its_old_state(void **state)
{
    struct core_pair *t = *state;
    struct core_rig *f = &t->follower;
    const struct store_ops sound = f->store_ops;
    core_pair_fill(t);
    f->store_ops.incoming_feed = feed_deleted;
    core_check_files(f->core, true);
    core_pair_start(t);
    find_no_room(t);
    assert_int_equal(f->replica.installs, 0);
    f->store_ops = sound;
    core_pair_carry(t);
    assert_int_equal(f->replica.installs, 1);
}

#define T(f) cmocka_unit_test_setup_teardown(f, core_pair_init, core_pair_fini)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_full_disk_is_tried_again_after_a_second),
        T(a_full_disk_is_compacted_before_the_next_try),
        T(a_member_with_deleted_files_keeps_its_old_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
