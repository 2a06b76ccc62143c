/* A leader that is gone: it is not waited for, and stands in no vote's way.
 *
 * libraft learns of a dead leader by its silence alone, and waits for that between one and two
 * election timeouts. A process that dies takes its connections with it, though, and its host
 * refuses new ones at once. Being wrong here costs an election and no more: who may lead is
 * decided by the votes, as ever. */
#include "node/replica/replica_internal.h"

/* Between the members that stand for election, so that they do not split the votes: an election
 * that succeeds takes two round trips and a write to the disk. Ticks come no more often. */
#define SUCCESSION_STEP_MS 100

static bool follows(const struct replica *r, uint64_t id)
{
    return r->started && id != 0 && replica_peek(r).followed == id &&
           !replica_peek(r).is_installing;
}

/* libraft's own timer does not tell: it starts anew while a snapshot is installed. */
bool replica_has_heard_leader(struct replica *r)
{
    return r->heard_term != 0 && r->heard_term == raft_current_term(&r->raft);
}

uint64_t replica_leader_silent_ms(struct replica *r)
{
    if (raft_state(&r->raft) == RAFT_LEADER) {
        return 0;
    }
    return r->heard_term == 0 ? UINT64_MAX : replica_now_ms(r) - r->heard_ms;
}

bool replica_hears_leader(struct replica *r)
{
    bool is_of_now = raft_state(&r->raft) == RAFT_LEADER || replica_has_heard_leader(r);
    return is_of_now && replica_leader_silent_ms(r) < r->config.election_ms;
}

/* g15: libraft refuses a vote while it knows a leader, however long that has said nothing, so that
 * an election waits until a second member's timeout has passed too. The rule is the minimum
 * election timeout (Raft thesis, section 4.2.3); a leader whose connection has ended is as silent.
 */
void replica_gone_vote_asked(struct replica *r)
{
    struct replica_private now = replica_peek(r);
    /* The timer of a member that does not know itself as a voter yet restarts at every expiry. */
    bool is_silent = replica_now_ms(r) >= now.election_timer_start_ms + r->config.election_ms ||
                     !replica_hears_leader(r);
    if (follows(r, now.followed) && (is_silent || r->link_ended == now.followed)) {
        replica_forget_leader(r);
        r->counters.g15_silent_leader++;
    }
}

void replica_link_ended(struct replica *r, uint64_t id)
{
    replica_history_link_ended(r, id);
    if (follows(r, id)) {
        r->link_ended = id;
    }
    if (replica_is_member(r, id)) {
        struct replica_peer *p = replica_peer_of(r, id);
        p->owes_vote = false;
        p->heard_ms = 0;    /* it may be dead, so no change of the members may rely on it */
        p->follow_term = 0; /* it may have restarted, so it counts again once it has caught up */
    }
}

void replica_gone_heard_leader(struct replica *r, uint64_t term)
{
    if (term < raft_current_term(&r->raft)) {
        return; /* it leads no more */
    }
    r->link_ended = 0; /* it has connected again */
    r->heard_term = term;
    r->heard_ms = replica_now_ms(r);
}

/* Voters that are left and come before this member. */
static unsigned rank_without(const struct replica *r, uint64_t gone)
{
    const struct raft_configuration *conf = replica_peek(r).configuration;
    unsigned rank = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *s = &conf->servers[i];
        rank += s->role == RAFT_VOTER && s->id != gone && s->id < r->id;
    }
    return rank;
}

void replica_member_gone(struct replica *r, uint64_t id)
{
    if (!follows(r, id)) {
        return;
    }
    replica_enter(r);
    replica_forget_leader(r);
    r->counters.leaders_gone++;
    r->stands_in_term = raft_current_term(&r->raft);
    r->stands_at_ms = replica_now_ms(r) + rank_without(r, id) * SUCCESSION_STEP_MS;
    replica_leave(r);
}

/* What is being written counts for the votes: libraft would begin to wait anew instead. */
static bool has_all_on_disk(struct replica *r)
{
    return replica_peek(r).last_stored >= raft_last_index(&r->raft) && !r->voting.is_writing;
}

void replica_gone_check(struct replica *r)
{
    struct raft *raft = &r->raft;
    if (r->stands_in_term == 0) {
        return;
    }
    if (raft_state(raft) != RAFT_FOLLOWER || replica_peek(r).followed != 0 ||
        raft_current_term(raft) != r->stands_in_term) {
        r->stands_in_term = 0; /* there is a leader again, or an election */
        return;
    }
    uint64_t now = replica_now_ms(r);
    if (now < r->stands_at_ms || replica_peek(r).is_installing || !has_all_on_disk(r)) {
        return;
    }
    r->stands_in_term = 0;
    r->counters.successions++;
    replica_expire_election_timer(r);
    r->raft_tick(r->raft_io);
}
