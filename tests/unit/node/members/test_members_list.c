/* Proves what a node makes of the members in its log, which a double of the replica names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/members/members_internal.h"
#include "support/store_mem.h"

static const struct replica_member in_log[] = {{1, "n1", "a:2", REPLICA_VOTER},
                                               {2, "n2", "b:2", REPLICA_VOTER},
                                               {3, "n3", "c:2", REPLICA_SPARE}};

struct replica {
    size_t n; /* so many of those */
};

size_t replica_members(const struct replica *r, struct replica_member *out)
{
    memcpy(out, in_log, r->n * sizeof(in_log[0]));
    return r->n;
}

bool replica_members_are_committed(const struct replica *r)
{
    return r->n > 0;
}

bool replica_is_member(const struct replica *r, uint64_t id)
{
    return id <= r->n;
}

void replica_know(struct replica *r, const struct replica_member *member)
{
    (void)r;
    check_expected(member->id);
}

static void a_log_that_ends_before_the_addition_removes_nobody(void **state)
{
    (void)state;
    struct store_mem_disk *disk = store_mem_disk_create("c");
    struct identity me = {.id = 2, .phase = IDENTITY_JOINED};
    struct replica log = {3};
    const struct members_view v = {.me = &me, .replica = &log};
    me.config.store = store_mem_open(&(struct store_mem_options){.disk = disk});
    assert_true(roster_parse(&me.roster, cb_span_str("1+1 n1 moved:1\n2 n2 b:1\n")));
    assert_true(members_list_from_log(&v));
    assert_int_equal(me.phase, IDENTITY_BOOTSTRAPPED);
    assert_string_equal(roster_grpc_of(&me.roster, 1), "moved:1");
    log.n = 1;
    assert_false(members_list_from_log(&v));
    assert_int_equal(me.roster.n, 3);
    store_close(me.config.store);
    store_mem_disk_destroy(disk);
}

static void whom_another_names_is_listened_to(void **state)
{
    (void)state;
    const struct wire_exchange_reply said = {
        .members = {{1, "n1", "a:1", 0}, {7, "n7", "g:1", 0}, {8, "n8", "no port", 0}},
        .n_members = 3};
    expect_value(replica_know, member->id, 7);
    members_list_vouch(&(struct members_view){.replica = &(struct replica){2}}, &said);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_that_ends_before_the_addition_removes_nobody),
        cmocka_unit_test(whom_another_names_is_listened_to),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
