/* The only file that uses the members of struct raft; tests/lint/layers.py enforces that. They are
 * declared in raft.h, but other releases of libraft lay them out differently under the same soname.
 * Each member that this file writes must therefore appear in has_layout. */
#include "node/replica/replica_internal.h"

/* No other change of the members is possible during a promotion. One starts only when the member
 * has nearly the whole log, and is repeated if it times out. */
#define CATCH_UP_ROUND_MS 5000

/* Writes a copy, and reads the values back through libraft's functions. */
static bool reads_back(struct raft probe)
{
    char address[] = "probe";
    struct raft_server self = {.id = probe.id, .address = address, .role = RAFT_STANDBY};
    raft_id leader = 0;
    const char *leader_address = NULL;
    probe.current_term = 101;
    probe.voted_for = 102;
    probe.state = RAFT_FOLLOWER;
    probe.follower_state.current_leader.id = 103;
    probe.follower_state.current_leader.address = address;
    probe.follower_state.randomized_election_timeout = 104;
    probe.election_timer_start = 1000;
    probe.configuration = (struct raft_configuration){.servers = &self, .n = 1};
    raft_leader(&probe, &leader, &leader_address);
    return raft_current_term(&probe) == 101 && raft_voted_for(&probe) == 102 && leader == 103 &&
           leader_address == address && raft_timeout(&probe) == 1104 &&
           raft_role(&probe) == RAFT_STANDBY;
}

/* No function reads `tracer` or `legacy.change`, so their neighbors are checked: raft_init sets
 * `io`, and makes `legacy.pending` an empty queue, which points to itself. `candidate_state` shares
 * a union with `follower_state`. */
static bool has_layout(const struct replica *r)
{
    const struct raft *raft = &r->raft;
    const struct replica_config *c = &r->config;
    return raft->tracer != NULL && raft->io == r->raft_io && raft->id == r->id &&
           raft->election_timeout == c->election_ms && raft->heartbeat_timeout == c->heartbeat_ms &&
           raft->pre_vote && raft->max_inflight_entries == c->inflight_max &&
           raft->legacy.pending[1] == raft->legacy.pending && raft->legacy.change == NULL &&
           raft->legacy.snapshot_threshold == c->snapshot_threshold &&
           raft->legacy.snapshot_trailing == c->snapshot_trailing &&
           raft->capacity_threshold == 0 && reads_back(*raft);
}

void replica_configure_raft(struct replica *r)
{
    const struct replica_config *c = &r->config;
    raft_set_election_timeout(&r->raft, c->election_ms);
    raft_set_heartbeat_timeout(&r->raft, c->heartbeat_ms);
    raft_set_max_catch_up_round_duration(&r->raft, CATCH_UP_ROUND_MS);
    raft_set_pre_vote(&r->raft, true);
    raft_set_max_inflight_entries(&r->raft, c->inflight_max);
    raft_set_snapshot_threshold(&r->raft, c->snapshot_threshold);
    raft_set_snapshot_trailing(&r->raft, c->snapshot_trailing);
    raft_set_capacity_threshold(&r->raft, 0); /* replica_has_room does that */
    if (!has_layout(r)) {
        cb_die("the loaded libraft.so.0 is not the release that this program was built for, "
               "%d.%d.%d: install the matching libraft0 package",
               RAFT_VERSION_MAJOR, RAFT_VERSION_MINOR, RAFT_VERSION_RELEASE);
    }
    r->raft.tracer = NULL; /* it would format every message even when nobody listens */
    if (c->seed != 0) {
        raft_seed(&r->raft, c->seed);
    }
}

struct replica_private replica_peek(const struct replica *r)
{
    const struct raft *raft = &r->raft;
    bool is_leader = raft->state == RAFT_LEADER;
    return (struct replica_private){
        .configuration = &raft->configuration,
        .configuration_index = {.committed = raft->configuration_committed_index,
                                .uncommitted = raft->configuration_uncommitted_index},
        .snapshot = {.index = raft->trail.snapshot.index, .term = raft->trail.snapshot.term},
        .log_offset = raft->trail.offset,
        .last_stored = raft->last_stored,
        .followed = raft->state == RAFT_FOLLOWER ? raft->follower_state.current_leader.id : 0,
        .election_timer_start_ms = raft->election_timer_start,
        .is_leader = is_leader,
        .is_installing = raft->snapshot.installing,
        .is_snapshotting = raft->legacy.snapshot_taking || raft->legacy.snapshot_install ||
                           raft->snapshot.installing,
        .is_transferring = raft->transfer != NULL,
        .is_changing = raft->configuration_uncommitted_index != 0 || raft->legacy.change != NULL ||
                       (is_leader && raft->leader_state.promotee_id != 0),
    };
}

/* libraft has this function, but does not export it. */
uint64_t replica_trail_term(const struct raft *raft, uint64_t index)
{
    const struct raft_trail *t = &raft->trail;
    unsigned n = t->front <= t->back ? t->back - t->front : t->size - t->front + t->back;
    uint64_t first = t->offset + 1;
    for (unsigned i = 0; i < n; i++) {
        uint64_t last = t->records[(t->front + i) % t->size].index;
        if (index >= first && index <= last) {
            return t->records[(t->front + i) % t->size].term;
        }
        first = last + 1;
    }
    return index != 0 && index == t->snapshot.index ? t->snapshot.term : 0;
}

void replica_forget_leader(struct replica *r)
{
    raft_free(r->raft.follower_state.current_leader.address);
    r->raft.follower_state.current_leader.address = NULL;
    r->raft.follower_state.current_leader.id = 0;
}

void replica_expire_election_timer(struct replica *r)
{
    r->raft.election_timer_start = replica_now_ms(r);
    r->raft.follower_state.randomized_election_timeout = 0; /* libraft draws the next one */
}

void replica_restart_election_timer(struct replica *r)
{
    r->raft.election_timer_start = replica_now_ms(r);
}

void replica_return_to_pre_vote(struct replica *r)
{
    CB_ASSERT(raft_state(&r->raft) == RAFT_CANDIDATE && !r->raft.candidate_state.in_pre_vote);
    r->raft.candidate_state.in_pre_vote = true;
    r->raft.candidate_state.disrupt_leader = false;
}

void replica_enter_term(struct replica *r, uint64_t term, uint64_t vote)
{
    r->raft.current_term = term;
    r->raft.voted_for = vote;
}

void replica_withdraw_change(struct replica *r)
{
    if (r->raft.legacy.change == &r->change) {
        r->raft.legacy.change = NULL;
    }
}

void replica_recv_with(struct replica *r, struct raft_configuration c, struct raft_message *m)
{
    const struct raft_configuration own = r->raft.configuration;
    r->raft.configuration = c;
    r->raft_recv(r->raft_io, m);
    CB_ASSERT(r->raft.configuration.servers == c.servers);
    r->raft.configuration = own;
}
