#include "unit/node/replica/reset_rig.h"

#include <sys/wait.h>
#include <unistd.h>

#include "node/replica/replica_frame.h"

struct cluster c;
struct member *const first = &c.m[0], *const second = &c.m[1], *const third = &c.m[2];

void boot(struct member *m)
{
    assert_int_equal(member_boot(m), REPLICA_STARTED);
}

int set_up(void **state)
{
    (void)state;
    cluster_init_empty(&c, 23);
    c.config.snapshot_threshold = 64;
    c.config.snapshot_trailing = 128;
    c.config.inflight_max = 16;
    for (size_t i = 0; i < c.count; i++) {
        member_bootstrap(&c.m[i]);
        boot(&c.m[i]);
    }
    cluster_write(&c, cluster_elect(&c), 10);
    fake_world_run(c.world, 500);
    return 0;
}

int tear_down(void **state)
{
    (void)state;
    cluster_fini(&c);
    return 0;
}

struct copy copy_of(const struct member *m)
{
    return (struct copy){fake_disk_save(m->node), m->stored, m->stored_appended};
}

void reset(struct member *m, struct copy copy)
{
    fake_disk_restore(m->node, copy.log);
    m->stored = copy.stored;
    m->stored_appended = copy.appended;
}

void crash_all(void)
{
    for (size_t i = 0; i < c.count; i++) {
        if (c.m[i].r != NULL) {
            member_crash(&c.m[i]);
        }
    }
}

void write_in_new_term(uint64_t count)
{
    crash_all();
    for (size_t i = 0; i < c.count; i++) {
        boot(&c.m[i]);
    }
    cluster_write(&c, cluster_elect(&c), count);
    fake_world_run(c.world, 500);
}

struct member *fork_logs(uint64_t old, uint64_t new)
{
    struct copy copies[] = {copy_of(first), copy_of(second)};
    write_in_new_term(old);
    write_in_new_term(old);
    crash_all();
    reset(first, copies[0]);
    reset(second, copies[1]);
    boot(first);
    boot(second);
    struct member *leader = cluster_elect(&c);
    cluster_write(&c, leader, new);
    fake_world_run(c.world, 500);
    return leader;
}

void deliver_forgotten(struct member *leader, struct member *m, uint64_t count, bool commits)
{
    uint64_t last = fake_disk_last(&m->node->disk);
    uint8_t frame[16];
    replica_entry_frame_write(frame, cb_span_str("forgot"), 0);
    struct raft_entry entry = {
        .term = leader->view.term, .type = RAFT_COMMAND, .buf = {frame, sizeof(frame)}};
    struct raft_message append = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = leader->node->id,
        .append_entries = {
            .term = entry.term, .prev_log_term = entry.term, .entries = &entry, .n_entries = 1}};
    append.append_entries.leader_commit = commits ? last + count : 0;
    for (uint64_t i = 0; i < count; i++) {
        append.append_entries.prev_log_index = last + i;
        fake_deliver(m->node, &append);
    }
}

void check_a_member_exits(void)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        fake_world_run(c.world, 5000);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 1);
}
