/* g17: a member that is the only one with a vote leads without an election, and libraft lets it do
 * so in the term that it finds (convertToCandidate). But a term has one leader and each of its
 * entries one place: this member may have led that term before, and have told members without a
 * vote of entries that its own disk lost in a crash; others would stand in their places, under the
 * same term, and those members would never know (Raft paper, figure 3: election safety and log
 * matching). So it leads a term of its own. */
#include "node/replica/replica_internal.h"

static bool is_alone(const struct raft_configuration *c)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < c->n; i++) {
        voters += c->servers[i].role == RAFT_VOTER;
    }
    return voters == 1;
}

bool replica_alone_must_wait(const struct replica *r)
{
    return !r->leads && replica_peek(r).is_leader && is_alone(replica_peek(r).configuration);
}

void replica_alone_check(struct replica *r)
{
    if (replica_alone_must_wait(r)) {
        raft_term term = raft_current_term(&r->raft) + 1;
        replica_vote_store_now(r, term);
        replica_enter_term(r, term, r->id);
        r->counters.g17_term_of_its_own++;
    }
    r->leads = raft_state(&r->raft) == RAFT_LEADER;
}
