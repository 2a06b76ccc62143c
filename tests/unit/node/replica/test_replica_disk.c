/* Proves that errors of the log's disk end the process and never reach libraft, that a late write
 * is waited for, and that a log which has lost entries is refused. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "unit/node/replica/replica_harness.h"

static struct cluster c;
static struct member *leader;
static struct member *follower;

static bool boots_leader; /* in the child that is to die */

static void converge(void)
{
    cluster_run_until(&c, 20000, cluster_converged);
}

static int set_up(void **state)
{
    (void)state;
    boots_leader = false;
    cluster_init(&c, 31);
    leader = cluster_elect(&c);
    follower = cluster_other(&c, leader);
    cluster_write(&c, leader, 20);
    converge();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    cluster_fini(&c);
    return 0;
}

static bool keeps_writing;

static void run_on(int err)
{
    dup2(err, STDERR_FILENO);
    if (boots_leader) {
        (void)!member_boot(leader);
    }
    for (unsigned ms = 0; ms < 60000; ms += 500) {
        if (leader->r != NULL && (ms == 0 || keeps_writing)) {
            (void)!member_propose(leader, "one more write");
        }
        fake_world_run(c.world, 500);
    }
    _exit(0);
}

/* Runs the cluster on in a child, which must die with status 1 and a sentence that holds `text`. */
static void assert_dies(const char *text)
{
    int pipe_fds[2];
    assert_int_equal(pipe(pipe_fds), 0);
    pid_t pid = fork();
    if (pid == 0) {
        run_on(pipe_fds[1]);
    }
    close(pipe_fds[1]);
    char out[4096] = {0};
    size_t len = 0;
    ssize_t n;
    while (len < sizeof out - 1 && (n = read(pipe_fds[0], out + len, sizeof out - 1 - len)) > 0) {
        len += (size_t)n;
    }
    close(pipe_fds[0]);
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 1 || strstr(out, text) == NULL) {
        fail_msg("expected a death with \"%s\", got status %d and: %s", text, status, out);
    }
}

static void a_failed_append_ends_the_process(void **state)
{
    (void)state;
    follower->node->files.broken = EIO;
    assert_dies("cannot write to open-");
}

static void a_failed_append_ends_the_leader(void **state)
{
    (void)state;
    leader->node->files.broken = EIO;
    assert_dies("cannot write to open-");
}

static void a_term_that_is_not_stored_ends_the_process(void **state)
{
    (void)state;
    follower->node->files.broken = EIO;
    member_crash(leader); /* so that there is an election */
    assert_dies("storing term");
}

/* libraft stores the term anew with each vote, which would erase the vote until the next write. */
static void a_vote_is_never_erased_in_its_term(void **state)
{
    (void)state;
    struct member *voter = follower;
    while (voter == leader || voter->node->disk.vote != leader->node->id) {
        voter = cluster_other(&c, voter);
    }
    struct raft_message m = {.type = RAFT_REQUEST_VOTE, .server_id = leader->node->id};
    m.request_vote = (struct raft_request_vote){
        .version = 2,
        .term = leader->view.term,
        .candidate_id = leader->node->id,
        .last_log_index = 1000,
        .last_log_term = leader->view.term,
        .disrupt_leader = true,
    };
    uint64_t steps = voter->node->files.steps;
    fake_deliver(voter->node, &m);
    assert_int_equal(voter->node->files.steps, steps);
    assert_int_equal(voter->node->disk.vote, leader->node->id);
}

static void a_pause_of_all_disks_is_waited_for(void **state)
{
    (void)state;
    for (size_t i = 0; i < HARNESS_MEMBERS; i++) {
        c.m[i].node->files.is_stalled = true;
    }
    assert_int_equal(member_propose(leader, "held"), REPLICA_PROPOSED);
    c.proposed++;
    fake_world_run(c.world, 60000);
    for (size_t i = 0; i < HARNESS_MEMBERS; i++) {
        assert_in_range(replica_write_delay_ms(c.m[i].r), 59000, 61000);
        c.m[i].node->files.is_stalled = false;
    }
    cluster_write(&c, leader, 5);
    converge();
}

static void a_full_disk_is_waited_for(void **state)
{
    (void)state;
    follower->node->files.is_full = true;
    cluster_write(&c, leader, 5);
    fake_world_run(c.world, 30000);
    assert_true(member_counters(follower).disk_full_waits >= 2);
    follower->node->files.is_full = false;
    fake_world_run(c.world, 2000);
    converge();
}

static void a_process_that_was_frozen_is_not_late(void **state)
{
    (void)state;
    follower->node->disk_ms = 50;
    cluster_write(&c, leader, 5);
    follower->node->process.paused_until_ns = (fake_now_ms(c.world) + 30000) * UINT64_C(1000000);
    fake_world_run(c.world, 30001);
    assert_true(replica_write_delay_ms(follower->r) < 1000);
    converge();
}

static void a_damaged_log_is_not_started_from(void **state)
{
    (void)state;
    member_crash(follower);
    assert_true(fake_log_disk_rot(&follower->node->files, follower->stored_appended.index - 1));
    assert_int_not_equal(member_boot(follower), REPLICA_STARTED);
    assert_non_null(strstr(replica_message(follower->r), "Keep the data directory"));
    member_crash(follower);
    fake_log_disk_mend(&follower->node->files);
    assert_int_equal(member_boot(follower), REPLICA_STARTED);
}

/* Other members would notice it first, by their claims (test_replica_state_ahead.c). */
static void a_state_of_another_history_is_named(void **state)
{
    (void)state;
    cluster_fini(&c);
    cluster_init_with(&c, 31, 1);
    leader = cluster_elect(&c);
    cluster_write(&c, leader, 20);
    converge();
    member_crash(leader);
    leader->stored.applied.term += 3;
    boots_leader = true;
    assert_dies("their histories differ");
}

static void a_log_that_lost_entries_must_not_vote(void **state)
{
    (void)state;
    member_crash(follower);
    follower->stored_appended.index += 3;
    assert_int_equal(member_boot(follower), REPLICA_LOG_SHORTER);
    char text[64];
    snprintf(text, sizeof text, "acknowledged %llu",
             (unsigned long long)follower->stored_appended.index);
    assert_non_null(strstr(replica_message(follower->r), text));
    /* It takes no part. */
    raft_term term = follower->node->disk.term;
    member_crash(leader);
    fake_world_run(c.world, 5000);
    assert_int_equal(follower->node->disk.term, term);
}

/* What the owner has noted counts records, which a cut is one of. */
static void a_cut_is_no_loss(void **state)
{
    (void)state;
    struct member *old = leader;
    fake_cut_off(old->node, true);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(member_propose(old, "never committed"), REPLICA_PROPOSED);
    }
    fake_world_run(c.world, 50);
    member_store(old);
    uint64_t last = fake_disk_last(&old->node->disk);
    leader = cluster_elect(&c);
    cluster_write(&c, leader, 3);
    old->hold_store = true;
    fake_cut_off(old->node, false);
    fake_world_run(c.world, 2000);
    assert_true(fake_disk_last(&old->node->disk) < last);
    member_crash(old);
    assert_int_equal(member_boot(old), REPLICA_STARTED);
    old->hold_store = false;
    converge();
}

/* What a follower confirms is what the leader knows to be on its disk. */
static void a_held_follower_confirms_nothing(void **state)
{
    (void)state;
    follower->holds_acks = true;
    uint64_t before = fake_disk_last(&follower->node->disk);
    cluster_write(&c, leader, 20);
    fake_world_run(c.world, 500);
    assert_int_equal(fake_disk_last(&follower->node->disk), before + 20);
    struct replica_status s;
    replica_status(leader->r, &s);
    assert_int_equal(s.peers[follower->at].match_index, before);
    follower->holds_acks = false;
    fake_node_enter(follower->node);
    replica_acknowledge(follower->r);
    fake_node_leave(follower->node);
    fake_world_run(c.world, 500);
    replica_status(leader->r, &s);
    assert_int_equal(s.peers[follower->at].match_index, before + 20);
    converge();
}

static void an_acknowledgement_is_awaited_until_the_others_commit(void **state)
{
    (void)state;
    struct member *third = &c.m[0 + 1 + 2 - leader->at - follower->at];
    follower->holds_acks = third->holds_acks = true;
    assert_int_equal(member_propose(leader, "x"), REPLICA_PROPOSED);
    c.proposed++;
    fake_world_run(c.world, 500);
    assert_true(follower->ack.is_awaited);
    assert_int_equal(follower->ack.weight, 1);
    assert_true(follower->ack.bytes > 0);
    assert_in_range(follower->ack.age_ms, 300, 500);
    third->holds_acks = false;
    fake_world_run(c.world, 500);
    assert_false(follower->ack.is_awaited);
    follower->holds_acks = false;
    converge();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_failed_append_ends_the_process),
        TEST(a_failed_append_ends_the_leader),
        TEST(a_term_that_is_not_stored_ends_the_process),
        TEST(a_vote_is_never_erased_in_its_term),
        TEST(a_pause_of_all_disks_is_waited_for),
        TEST(a_full_disk_is_waited_for),
        TEST(a_process_that_was_frozen_is_not_late),
        TEST(a_damaged_log_is_not_started_from),
        TEST(a_state_of_another_history_is_named),
        TEST(a_log_that_lost_entries_must_not_vote),
        TEST(a_cut_is_no_loss),
        TEST(a_held_follower_confirms_nothing),
        TEST(an_acknowledgement_is_awaited_until_the_others_commit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
