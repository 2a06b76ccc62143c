/* The room on the members' disks (design D9). While too few voters have --reserve-space free,
 * the log is told so and puts are refused, so that what makes room, deletes above all, still has
 * some to work with.
 *
 * The leader hears from all of them, itself included, once a second. Entries need a majority, so
 * that is what must have room: one who does not answer for a while has none to offer, whatever
 * lies on its disk; but silence alone refuses nothing, a disk must have said that it is low. As
 * long as those of whom nothing is known could decide it either way, as at the start of a term,
 * what the log says stays. A disk that was low has to gain a quarter of the reserve more, so
 * that answers do not change with every file that comes and goes.
 *
 * A leader whose own disk is full hands over to a member that has room: the others go on without
 * its disk, but what it cannot store stays in its memory, and once that is enough it proposes
 * nothing more; nor does it while one of two others is out of its reach. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

/* Between two attempts to hand over: while one lasts, nothing is proposed. */
#define HAND_OVER_NS (5 * CB_NS_PER_S)

static uint64_t now_of(const struct core *c)
{
    return cb_clock_monotonic_ns(c->env.clock);
}

static struct core_disk *disk_of(struct core *c, uint64_t id)
{
    for (size_t i = 0; i < CB_RAFT_CONF_MAX; i++) {
        if (c->space.disks[i].id == id) {
            return &c->space.disks[i];
        }
    }
    return NULL;
}

static void keep_disk(struct core *c, uint64_t id)
{
    struct core_disk *d = disk_of(c, id);
    if (d == NULL) {
        d = disk_of(c, 0);
        CB_ASSERT(d != NULL); /* those of who has left were freed */
        *d = (struct core_disk){.id = id, .heard_ns = now_of(c)};
    }
}

/* Members come and go. */
static void drop_others(struct core *c, const struct replica_member *members, size_t n)
{
    for (size_t i = 0; i < CB_RAFT_CONF_MAX; i++) {
        struct core_disk *d = &c->space.disks[i];
        bool is_voter = false;
        for (size_t k = 0; k < n && !is_voter; k++) {
            is_voter = members[k].id == d->id && members[k].role == REPLICA_VOTER;
        }
        d->id = is_voter ? d->id : 0;
    }
}

static void log_disk(uint64_t id, bool is_low, uint64_t free_bytes)
{
    cb_log(is_low ? CB_LOG_WARN : CB_LOG_INFO, is_low ? "space.low" : "space.room",
           "member=%" PRIu64 " free_mib=%" PRIu64, id, free_bytes / CB_MIB);
}

static uint64_t wanted(const struct core *c, bool was_low)
{
    uint64_t reserve = c->config.reserve_space;
    return was_low ? reserve + reserve / 4 : reserve;
}

uint64_t core_space_wanted(const struct core *c)
{
    return wanted(c, jsm_is_short_of_space(c->machine));
}

uint64_t core_free_space(const struct core *c)
{
    return c->env.free_space(c->env.data);
}

static void learn(struct core *c, struct core_disk *d, uint64_t free_bytes)
{
    bool was_low = d->is_known ? d->is_low : jsm_is_short_of_space(c->machine);
    bool is_low = free_bytes < wanted(c, was_low);
    if (is_low != (d->is_known && d->is_low)) {
        log_disk(d->id, is_low, free_bytes);
    }
    d->is_known = true;
    d->is_low = is_low;
    d->heard_ns = now_of(c);
}

/* Voters by what is known of their disks; of those that are in none nothing was heard for long. */
struct rooms {
    size_t room, low, unknown;
};

static void count(struct core *c, uint64_t id, struct rooms *n)
{
    const struct core_disk *d = disk_of(c, id);
    if (d == NULL) {
        n->unknown++;
    } else if (now_of(c) - d->heard_ns < CORE_SPACE_SILENT_NS) {
        n->unknown += !d->is_known;
        n->room += d->is_known && !d->is_low;
        n->low += d->is_known && d->is_low;
    }
}

static void decide(struct core *c, const struct replica_member *members, size_t n)
{
    size_t voters = 0;
    struct rooms found = {0};
    for (size_t i = 0; i < n; i++) {
        if (members[i].role == REPLICA_VOTER) {
            voters++;
            count(c, members[i].id, &found);
        }
    }
    size_t majority = voters / 2 + 1;
    if (c->config.reserve_space == 0 || found.room >= majority) {
        proposer_short_of_space(c->proposer, false);
    } else if (found.low > 0 && found.room + found.unknown < majority) {
        proposer_short_of_space(c->proposer, true);
    }
}

/* Of those with room the one that has most of the log; 0: there is none. */
static uint64_t heir_of(struct core *c)
{
    struct replica_status s;
    uint64_t heir = 0, most = 0;
    replica_status(c->replica, &s);
    for (size_t i = 0; i < s.peer_count; i++) {
        const struct replica_peer_status *p = &s.peers[i];
        const struct core_disk *d = disk_of(c, p->id);
        bool has_room = d != NULL && d->is_known && !d->is_low;
        if (has_room && p->role == REPLICA_VOTER && p->match_known && p->match_index > most) {
            most = p->match_index;
            heir = p->id;
        }
    }
    return heir;
}

static void hand_over(struct core *c)
{
    uint64_t now = now_of(c);
    if (!replica_waits_for_room(c->replica) || now < c->space.hand_over_ns) {
        return;
    }
    uint64_t heir = heir_of(c);
    if (heir != 0 && replica_transfer(c->replica, heir)) {
        c->space.hand_over_ns = now + HAND_OVER_NS;
        cb_log(CB_LOG_WARN, "space.hands-over", "member=%" PRIu64 " why=\"this disk is full\"",
               heir);
    }
}

static void look(struct core *c)
{
    struct replica_member members[CB_CLUSTER_NODES_MAX];
    size_t n = replica_members(c->replica, members);
    if (c->space.term != c->view.term) {
        c->space.term = c->view.term;
        memset(c->space.disks, 0, sizeof(c->space.disks));
    }
    drop_others(c, members, n);
    for (size_t i = 0; i < n && c->config.reserve_space != 0; i++) {
        if (members[i].role == REPLICA_VOTER) {
            keep_disk(c, members[i].id);
        }
    }
    core_space_heard(c, c->config.self, core_free_space(c));
    decide(c, members, n);
    core_level_turn(c);
    hand_over(c);
}

void core_space_turn(struct core *c)
{
    if (c->view.role == REPLICA_LEADER && !c->is_stopped) {
        look(c);
    }
    c->env.set_timer(c->env.data, CORE_TIMER_SPACE, now_of(c) + CORE_SPACE_NS);
}

void core_space_heard(struct core *c, uint64_t id, uint64_t free_bytes)
{
    struct core_disk *d = disk_of(c, id);
    if (d != NULL && c->view.role == REPLICA_LEADER && c->space.term == c->view.term) {
        learn(c, d, free_bytes);
    }
}
