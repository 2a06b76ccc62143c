/* Proves, with the other nodes played by hand: when a node may take part, what a start makes of
 * its directory, what it believes of being removed or copied, and how it learns that a member
 * has moved. What needs a log runs in the simulator. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/version/cb_version.h"
#include "node/jsm/jsm_seed.h"
#include "node/members/members_internal.h"
#include "support/fake_peers_net.h"
#include "support/store_mem.h"

#define NAMES 11
#define CLUSTER 22
#define DRAWN_ID 33

static struct fake_peers_net net;
static struct store_mem_disk *disk;
static struct members_config config;
static struct members *members;
static struct core *core;
static bool takes_part, has_state;
static jmp_buf dead;
static const char *last_words; /* that are expected; NULL: none */

#define ASSERT_DIES(text, statement)                                                               \
    do {                                                                                           \
        last_words = (text);                                                                       \
        if (setjmp(dead) == 0) {                                                                   \
            statement;                                                                             \
            fail_msg("it lives");                                                                  \
        }                                                                                          \
        last_words = NULL;                                                                         \
    } while (0)

static void die(void *data, const char *sentence)
{
    (void)data;
    if (last_words == NULL || strstr(sentence, last_words) == NULL) {
        fail_msg("it dies: %s", sentence);
    }
    longjmp(dead, 1);
}

static void set_owner(void *data, uint64_t cluster)
{
    (void)data;
    config.identity.owner = config.identity.name;
    config.identity.owner_cluster = cluster;
}

static void take_part(void *data)
{
    (void)data;
    assert_false(takes_part);
    takes_part = true;
}

static uint64_t free_space(void *data)
{
    (void)data;
    return CORE_SPACE_UNKNOWN;
}

static void next_round(void)
{
    net.now_ns = net.timer_ns;
    members_timer_fired(members);
}

static void crash(void)
{
    if (members != NULL) {
        core_destroy(core);
        members_destroy(members);
        members = NULL;
    }
}

static void start(void)
{
    const struct core_config c = {
        .version = "1", .level_max = CB_VERSION_FEATURE_LEVEL, .session_timeout_ns = CB_NS_PER_S};
    crash();
    takes_part = false;
    fake_peers_net_init(&net);
    members = members_create(&config, &(struct members_events){.take_part = take_part}, &net.net);
    core = members_create_core(members, &c,
                               &(struct core_env){.clock = &net.clock, .free_space = free_space});
    if (has_state) {
        jsm_seed_level((struct jsm *)(uintptr_t)core_machine(core), CB_VERSION_FEATURE_LEVEL, "1");
    }
    members_start(members);
    next_round();
}

/* This node is n1 of two; the other is at b:1. */
static int setup(void **state)
{
    (void)state;
    has_state = false;
    disk = store_mem_disk_create("c");
    config = (struct members_config){.identity = {.name = "n1",
                                                  .data_dir = "/d",
                                                  .listen = "a:1",
                                                  .owner = "n1",
                                                  .first_names = NAMES,
                                                  .drawn_id = DRAWN_ID,
                                                  .set_owner = set_owner,
                                                  .die = die},
                                     .join = {"b:1"},
                                     .n_join = 1,
                                     .incarnation = 1,
                                     .drawn_cluster = CLUSTER};
    config.identity.store = store_mem_open(&(struct store_mem_options){.disk = disk});
    return !roster_parse(&config.identity.first, cb_span_str("1 n1 a:1\n2 n2 b:1\n"));
}

static int teardown(void **state)
{
    (void)state;
    crash();
    store_close(config.identity.store);
    store_mem_disk_destroy(disk);
    return 0;
}

static struct wire_exchange_reply other(uint32_t phase, uint64_t cluster)
{
    return (struct wire_exchange_reply){.who = {.state = phase,
                                                .cluster = cluster,
                                                .id = 2,
                                                .name = "n2",
                                                .incarnation = 2,
                                                .level_max = CB_VERSION_FEATURE_LEVEL},
                                        .members = {{.id = 2, .name = "n2", .grpc = "b:1"}},
                                        .n_members = 1};
}

static void answer(struct wire_exchange_reply reply)
{
    fake_peers_net_answer(&net, "b:1", &reply);
    next_round();
}

static void note(const char *name, const char *text)
{
    struct store_error err;
    assert_int_equal(store_set_local(config.identity.store, name, cb_span_str(text), &err),
                     STORE_OK);
}

static void have_taken_part(void)
{
    has_state = true;
    note("id", "1");
    note("bootstrap", "bootstrapped");
    config.identity.has_log = true;
    config.identity.owner_cluster = CLUSTER;
}

/* ---- a first start ---- */

static void a_new_cluster_waits_until_all_are_prepared(void **state)
{
    (void)state;
    struct wire_exchange_reply prepared = other(WIRE_IDENTIFY_PREPARED, NAMES);
    prepared.who.founding = CLUSTER;
    start();
    answer(other(WIRE_IDENTIFY_EMPTY, NAMES + 1)); /* of another list */
    assert_int_equal(members_identity(members)->phase, IDENTITY_EMPTY);
    answer(other(WIRE_IDENTIFY_EMPTY, NAMES));
    assert_false(takes_part);
    config.drawn_cluster++; /* what was noted counts */
    start();
    answer(prepared);
    assert_true(takes_part);
    assert_int_equal(config.identity.owner_cluster, CLUSTER);
}

static void a_lost_directory_joins_under_a_new_id(void **state)
{
    (void)state;
    struct wire_exchange_reply reply = other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER);
    reply.members[reply.n_members++] = (struct wire_place){1, "n1", "a:1", 0};
    start();
    answer(reply);
    answer(reply);
    assert_false(takes_part); /* although its id of --cluster is listed */
    assert_int_equal(members_identity(members)->phase, IDENTITY_JOINING);
    assert_int_equal(members_identity(members)->id, DRAWN_ID);
    config.identity.drawn_id++;
    start(); /* and ends before any member answers */
    start();
    reply.members[1].id = DRAWN_ID;
    answer(reply);
    assert_true(takes_part);
    assert_int_equal(members_identity(members)->id, DRAWN_ID);
}

static void a_founder_needs_its_first_list_only_once(void **state)
{
    (void)state;
    struct identity me;
    have_taken_part();
    identity_load(&me, &config.identity);
    identity_set_roster(&me, &config.identity.first); /* as the log has it */
    config.identity.first.n = 0;
    identity_load(&me, &config.identity);
    assert_int_equal(me.roster.n, 2);
}

static void only_its_own_cluster_makes_a_node_a_joiner(void **state)
{
    (void)state;
    struct wire_exchange_reply reply = other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER);
    reply.who.id = reply.members[0].id = 77;
    reply.who.name[0] = reply.members[0].name[0] = 'x';
    start();
    answer(reply);
    assert_int_equal(members_identity(members)->phase, IDENTITY_EMPTY);
    reply.who.name[0] = reply.members[0].name[0] = 'n'; /* n2 was replaced */
    answer(reply);
    assert_int_equal(members_identity(members)->cluster, CLUSTER);
    reply.who.cluster++; /* and recovered */
    answer(reply);
    assert_int_equal(members_identity(members)->cluster, CLUSTER + 1);
    assert_false(takes_part);
}

static void an_empty_founder_joins_the_later_members_that_list_it(void **state)
{
    (void)state;
    struct wire_exchange_reply said;
    struct wire_exchange_request q = {.who = {.cluster = CLUSTER, .id = 77},
                                      .members = {{1, "n1", "x:1", 0}, {77, "n3", "c:1", 0}},
                                      .n_members = 2};
    start();
    assert_true(members_exchange(members, &q, &said)); /* it means another n1 */
    assert_int_equal(members_identity(members)->phase, IDENTITY_EMPTY);
    strcpy(q.members[0].grpc, "a:1");
    assert_false(members_exchange(members, &q, &said));
    answer(other(WIRE_IDENTIFY_EMPTY, NAMES));
    assert_int_equal(members_identity(members)->phase, IDENTITY_JOINING);
    assert_non_null(fake_peers_net_call(&net, "c:1"));
}

static void who_joins_waits_until_it_is_listed(void **state)
{
    (void)state;
    struct wire_exchange_reply said, reply = other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER);
    const struct wire_exchange_request q = {0};
    start(); /* with --cluster by mistake */
    config.identity.first.n = 0;
    start();
    assert_false(members_exchange(members, &q, &said));
    answer(reply);
    assert_true(members_exchange(members, &q, &said));
    assert_true(said.who.cluster == CLUSTER && said.who.id == DRAWN_ID && !takes_part);
    config.identity.drawn_id++;
    start();
    reply.members[reply.n_members++] = (struct wire_place){DRAWN_ID, "n1", "a:1", 0};
    answer(reply);
    assert_true(takes_part);
    assert_int_equal(members_identity(members)->roster.n, 2);
}

/* Calls as the member n3 of `cluster`, which also lists `name` at this node's address. Returns the
 * cluster in the reply, or 0 if there is none. */
static uint64_t call_from(uint64_t cluster, const char *name)
{
    struct wire_exchange_reply said;
    struct wire_exchange_request q = {.who = {.cluster = cluster, .id = 77},
                                      .members = {{55, "", "a:1", 0}, {77, "n3", "c:1", 0}},
                                      .n_members = 2};
    (void)snprintf(q.members[0].name, sizeof(q.members[0].name), "%s", name);
    return members_exchange(members, &q, &said) ? said.who.cluster : 0;
}

static void start_with_silent_join_host(void)
{
    config.identity.first.n = 0;
    start();
    assert_int_equal(call_from(CLUSTER, "n1"), 0); /* --join has not been tried yet */
    fake_peers_net_answer(&net, "b:1", NULL);
}

static void a_joiner_whose_join_hosts_are_gone_joins_the_cluster_that_lists_it(void **state)
{
    (void)state;
    struct wire_exchange_reply reply = {.who = {.state = WIRE_IDENTIFY_BOOTSTRAPPED,
                                                .cluster = CLUSTER,
                                                .id = 77,
                                                .name = "n3",
                                                .level_max = CB_VERSION_FEATURE_LEVEL},
                                        .members = {{55, "n1", "a:1", 0}, {77, "n3", "c:1", 0}},
                                        .n_members = 2};
    start_with_silent_join_host();
    assert_int_equal(call_from(CLUSTER + 1, "other"), 0);
    assert_int_equal(call_from(CLUSTER, "n1"), CLUSTER);
    assert_int_equal(call_from(CLUSTER + 1, "n1"), CLUSTER);
    next_round();
    assert_null(fake_peers_net_call(&net, "a:1"));
    fake_peers_net_answer(&net, "c:1", &reply);
    assert_false(takes_part); /* the list has the lost directory's id (D12) */
    next_round();
    reply.members[0].id = DRAWN_ID;
    fake_peers_net_answer(&net, "c:1", &reply);
    assert_true(takes_part);
    assert_int_equal(members_identity(members)->id, DRAWN_ID);
    assert_int_equal(config.identity.owner_cluster, CLUSTER);
}

static void a_cluster_that_the_host_has_left_does_not_capture_a_joiner(void **state)
{
    (void)state;
    start_with_silent_join_host();
    assert_int_equal(call_from(CLUSTER + 1, "n1"), CLUSTER + 1);
    assert_int_equal(config.identity.owner_cluster, 0);
    next_round();
    fake_peers_net_answer(&net, "c:1", NULL);
    answer(other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER));
    assert_int_equal(config.identity.owner_cluster, CLUSTER);
    fake_peers_net_answer(&net, "b:1", NULL);
    assert_int_equal(call_from(CLUSTER + 1, "n1"), CLUSTER);
    next_round();
    assert_null(fake_peers_net_call(&net, "c:1"));
}

/* ---- a later one ---- */

static void a_directory_that_will_not_do_is_refused(void **state)
{
    (void)state;
    static struct identity me;
    have_taken_part();
    config.identity.name = "n2";
    ASSERT_DIES("is the data directory of the member n1", identity_load(&me, &config.identity));
    config.identity.name = "n1";
    note("members", "2 n2 b:1\n");
    ASSERT_DIES("was removed", identity_load(&me, &config.identity));
    note("members", "2 n2");
    ASSERT_DIES("is corrupt", identity_load(&me, &config.identity));
    identity_condemn(&me, "it differs");
    ASSERT_DIES("it differs; this node must be rebuilt", identity_load(&me, &config.identity));
    note("members", "1 n1 a:1\n");
    config.identity.is_offline = true; /* its jobs can still be saved */
    identity_load(&me, &config.identity);
    assert_true(me.is_condemned);
    config.identity.has_log = false;
    ASSERT_DIES("no raft log", identity_load(&me, &config.identity));
    note("bootstrap", "later");
    ASSERT_DIES("a later version", identity_load(&me, &config.identity));
}

/* What another member replies, if the node's own data is below the lowest feature level. */
enum member_is { SILENT, OLD, LOWEST, CURRENT, FOREIGN, OLD_LEADER, LOWEST_LEADER, CURRENT_LEADER };

static void reply_as(uint64_t id, const char *address, enum member_is kind)
{
    struct wire_exchange_reply reply =
        other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER + (kind == FOREIGN));
    reply.who.id = id;
    reply.is_serving = kind >= OLD_LEADER;
    if (kind == OLD || kind == OLD_LEADER) {
        reply.who.level_max = CB_VERSION_LOWEST_LEVEL - 1;
    } else if (kind == LOWEST || kind == LOWEST_LEADER) {
        reply.who.level_max = CB_VERSION_LOWEST_LEVEL;
    }
    fake_peers_net_answer(&net, address, kind == SILENT ? NULL : &reply);
}

static bool is_admitted_beside(enum member_is second, enum member_is third)
{
    for (int round = 0; round < 5; round++) {
        reply_as(2, "b:1", second);
        reply_as(3, "c:1", third);
        next_round();
    }
    return takes_part;
}

static void start_with_old_data(const char *list)
{
    have_taken_part();
    has_state = false;
    assert_true(roster_parse(&config.identity.first, cb_span_str(list)));
    start();
}

static void old_data_waits_for_a_majority_and_for_older_members(void **state)
{
    (void)state;
    static const struct {
        enum member_is second, third;
        bool is_admitted;
    } cases[] = {
        {SILENT, SILENT, false},     {FOREIGN, SILENT, false},     {OLD, OLD_LEADER, false},
        {OLD, SILENT, false},        {CURRENT, OLD_LEADER, false}, {OLD, LOWEST_LEADER, false},
        {CURRENT, CURRENT, true},    {CURRENT, SILENT, true},      {SILENT, LOWEST, true},
        {OLD, CURRENT_LEADER, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[CB_WAITS_TEXT_MAX + 1];
        start_with_old_data("1 n1 a:1\n2 n2 b:1\n3 n3 c:1\n");
        assert_int_equal(is_admitted_beside(cases[i].second, cases[i].third), cases[i].is_admitted);
        if (!takes_part) {
            assert_non_null(strstr(members_trouble(members, text), CB_VERSION_OLDEST_PEER));
            assert_true(is_admitted_beside(CURRENT, SILENT)); /* without a restart */
        }
    }
}

/* An empty directory is below the lowest feature level too, and non-voters may be dead. */
static void a_raised_cluster_admits_a_node_without_a_majority(void **state)
{
    (void)state;
    start_with_old_data("1 n1 a:1\n2 n2 b:1\n3 n3 c:1\n4 n4 d:1\n");
    assert_false(is_admitted_beside(CURRENT, SILENT));
    assert_true(is_admitted_beside(CURRENT_LEADER, SILENT));
}

static void a_silent_host_is_hardly_waited_for(void **state)
{
    (void)state;
    have_taken_part();
    start();
    next_round();
    assert_false(takes_part);
    next_round();
    assert_true(takes_part);
}

static void a_connection_left_behind_is_waited_out_and_a_copy_ends(void **state)
{
    (void)state;
    static struct wire_exchange_reply speaks;
    speaks = other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER);
    strcpy(speaks.who.other, "a:2");
    have_taken_part();
    start();
    while (net.now_ns < CB_NS_PER_S + CB_LINK_SILENCE_MS * CB_NS_PER_MS) {
        answer(speaks);
    }
    assert_false(takes_part);
    answer(other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER));
    assert_true(takes_part);
    start();
    speaks.who.other_was_reached = true;
    ASSERT_DIES("is a copy", answer(speaks));
}

/* ---- what others say ---- */

static void only_the_newest_leader_is_believed_that_it_was_removed(void **state)
{
    (void)state;
    static struct identity me;
    static struct peer p;
    static struct members_orphan o;
    have_taken_part();
    start();
    me = *members_identity(members);
    const struct members_view v = {.me = &me, .clock = &net.clock, .core = core};
    members_orphan_round(&o, &v);
    p = (struct peer){.asked_ns = net.now_ns,
                      .said = {.who.is_gone = true, .is_serving = true, .term = 5}};
    members_orphan_heard(&o, &v, &p); /* an election may be under way */
    p.asked_ns += 10 * CB_NS_PER_S;
    p.said.term = 4;
    members_orphan_heard(&o, &v, &p);
    p.said.term = 5;
    ASSERT_DIES("was removed", members_orphan_heard(&o, &v, &p));
}

enum replica_agreement __wrap_replica_agreement_with(struct replica *r, uint64_t id);

static enum replica_agreement agreement;

enum replica_agreement __wrap_replica_agreement_with(struct replica *r, uint64_t id)
{
    (void)r;
    (void)id;
    return agreement;
}

uint64_t __wrap_replica_members_index(const struct replica *r);

uint64_t __wrap_replica_members_index(const struct replica *r)
{
    (void)r;
    return 7;
}

static void a_removal_waits_for_the_leaders_history(void **state)
{
    (void)state;
    static struct identity me;
    static struct members_orphan o = {.since_ns = 1};
    static struct peer p = {.asked_ns = 10 * CB_NS_PER_S,
                            .said = {.who.is_gone = true, .is_serving = true}};
    have_taken_part();
    start();
    me = *members_identity(members);
    const struct members_view v = {.me = &me, .core = core, .replica = (void *)&agreement};
    agreement = REPLICA_PENDING;
    p.said.members_index = 1; /* a founder that was reset, and whose Raft port is closed */
    for (unsigned i = 0; i < 100; i++) {
        members_orphan_heard(&o, &v, &p);
    }
    p.said.members_index = 8;
    for (unsigned i = 0; i < 100; i++) {
        agreement = i < 5 ? REPLICA_PENDING : REPLICA_DIFFERS;
        members_orphan_heard(&o, &v, &p);
    }
    agreement = REPLICA_AGREES;
    ASSERT_DIES("was removed", members_orphan_heard(&o, &v, &p));
}

static void a_move_is_taken_from_this_cluster_and_kept(void **state)
{
    (void)state;
    struct wire_exchange_reply said;
    struct wire_exchange_request q = {
        .who = {.cluster = CLUSTER + 1, .id = 2}, .members = {{2, "n2", "c:1", 1}}, .n_members = 1};
    have_taken_part();
    start();
    assert_true(members_exchange(members, &q, &said));
    assert_string_equal(roster_grpc_of(&members_identity(members)->roster, 2), "b:1");
    q.who.cluster = CLUSTER;
    assert_true(members_exchange(members, &q, &said));
    start();
    assert_non_null(fake_peers_net_call(&net, "c:1"));
    assert_null(fake_peers_net_call(&net, "b:1"));
}

/* ---- an addition ---- */

enum replica_change_result __wrap_replica_add(struct replica *r, const struct replica_member *m);
const struct peer *__wrap_peers_get(const struct peers *p, const char *address);
const struct peer *__real_peers_get(const struct peers *p, const char *address);

static const struct peer *joiner;

const struct peer *__wrap_peers_get(const struct peers *p, const char *address)
{
    return joiner != NULL ? joiner : __real_peers_get(p, address);
}

enum replica_change_result __wrap_replica_add(struct replica *r, const struct replica_member *m)
{
    (void)r;
    assert_int_equal(m->id, DRAWN_ID);
    return REPLICA_CHANGE_NEEDLESS;
}

static enum wire_change_result add_node_that_replies(struct wire_exchange_reply reply)
{
    struct members_change change = {.step = MEMBERS_LOOKING,
                                    .q = {.op = WIRE_CHANGE_ADD, .name = "n1", .grpc = "b:1"},
                                    .member.grpc = "b:1"};
    struct identity leader = {.cluster = CLUSTER};
    const struct peer peer = {.said = reply};
    joiner = &peer;
    members_change_turn(&change, &(struct members_view){.me = &leader, .core = core});
    joiner = NULL;
    assert_int_equal(change.step, MEMBERS_ANSWERED);
    return change.reply.result;
}

static void a_node_is_added_again_if_its_addition_was_never_committed(void **state)
{
    (void)state;
    struct wire_exchange_reply said, listing = other(WIRE_IDENTIFY_BOOTSTRAPPED, CLUSTER);
    config.identity.first.n = 0;
    start();
    answer(listing);
    listing.members[listing.n_members++] = (struct wire_place){DRAWN_ID, "n1", "a:1", 0};
    answer(listing);
    assert_true(takes_part);
    assert_true(members_exchange(members, &(struct wire_exchange_request){0}, &said));
    said.who.state = WIRE_IDENTIFY_BOOTSTRAPPED; /* once its empty log is open */

    /* The next leader's list lacks the addition. */
    assert_int_equal(add_node_that_replies(said), WIRE_CHANGE_DONE);
    said.term = 2;
    assert_int_equal(add_node_that_replies(said), WIRE_CHANGE_REFUSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_new_cluster_waits_until_all_are_prepared, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_founder_needs_its_first_list_only_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_lost_directory_joins_under_a_new_id, setup, teardown),
        cmocka_unit_test_setup_teardown(only_its_own_cluster_makes_a_node_a_joiner, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(who_joins_waits_until_it_is_listed, setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_joiner_whose_join_hosts_are_gone_joins_the_cluster_that_lists_it, setup, teardown),
        cmocka_unit_test_setup_teardown(a_cluster_that_the_host_has_left_does_not_capture_a_joiner,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_directory_that_will_not_do_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(old_data_waits_for_a_majority_and_for_older_members, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_raised_cluster_admits_a_node_without_a_majority, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_silent_host_is_hardly_waited_for, setup, teardown),
        cmocka_unit_test_setup_teardown(a_connection_left_behind_is_waited_out_and_a_copy_ends,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(only_the_newest_leader_is_believed_that_it_was_removed,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_move_is_taken_from_this_cluster_and_kept, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_node_is_added_again_if_its_addition_was_never_committed,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_removal_waits_for_the_leaders_history, setup, teardown),
        cmocka_unit_test_setup_teardown(an_empty_founder_joins_the_later_members_that_list_it,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
