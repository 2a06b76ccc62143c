/* Who the members are is the log's to say. Where they are is too, until one moves: the newer
 * address then goes from member to member with the exchange. */
#include "node/members/members_internal.h"

static void read_log(const struct members_view *v, struct roster *out)
{
    struct replica_member found[CB_CLUSTER_NODES_MAX];
    out->n = replica_members(v->replica, found);
    for (size_t i = 0; i < out->n; i++) {
        const struct roster_member *known = roster_find(&v->me->roster, found[i].id);
        struct roster_member *m = &out->members[i];
        if (known != NULL && known->move != 0) {
            *m = *known;
            continue;
        }
        *m = (struct roster_member){.id = found[i].id};
        memcpy(m->name, found[i].name, sizeof(m->name));
        memcpy(m->raft, found[i].address, sizeof(m->raft));
        CB_ASSERT(roster_grpc_of_raft(m->raft, m->grpc)); /* checked before it was added */
    }
}

/* A list without this node may be of before it was added, even after one with it: a crash takes
 * the end of a log that was not on the disk yet. So only a leader tells a removal
 * (members_orphan.c). */
bool members_list_from_log(const struct members_view *v)
{
    struct roster roster;
    bool is_committed = replica_members_are_committed(v->replica);
    read_log(v, &roster);
    if (roster_find(&roster, v->me->id) == NULL) {
        return false;
    }
    identity_set_roster(v->me, &roster);
    if (is_committed && v->me->phase == IDENTITY_JOINED) {
        identity_set_phase(v->me, IDENTITY_BOOTSTRAPPED);
    }
    return true;
}

bool members_list_take_moves(struct identity *me, const struct wire_place *places, uint32_t n)
{
    struct roster roster = me->roster;
    bool has_moved = false;
    for (uint32_t i = 0; i < n; i++) {
        has_moved |= roster_move(&roster, places[i].id, places[i].grpc, places[i].move);
    }
    if (has_moved) {
        identity_set_roster(me, &roster);
    }
    return has_moved;
}

/* Raft is safe whoever speaks; this only keeps out what is on no list, as a node not added yet. */
void members_list_vouch(const struct members_view *v, const struct wire_exchange_reply *said)
{
    for (const struct wire_place *p = said->members; p < said->members + said->n_members; p++) {
        struct roster_member m = {.id = p->id};
        if (p->id != 0 && !replica_is_member(v->replica, p->id) &&
            roster_addresses(p->grpc, m.grpc, m.raft)) {
            memcpy(m.name, p->name, sizeof(m.name));
            const struct replica_member known = members_for_replica(&m);
            replica_know(v->replica, &known);
        }
    }
}

uint32_t members_list_tell(const struct roster *roster,
                           struct wire_place out[static CB_CLUSTER_NODES_MAX])
{
    for (size_t i = 0; i < roster->n; i++) {
        const struct roster_member *m = &roster->members[i];
        out[i].id = m->id;
        out[i].move = m->move;
        memcpy(out[i].name, m->name, sizeof(out[i].name));
        memcpy(out[i].grpc, m->grpc, sizeof(out[i].grpc));
    }
    return (uint32_t)roster->n;
}
