/* An operator who adds and removes members all the time, in seeds that have machines to spare. Each
 * machine is added once: the id of one that was removed is used up. It is taken away some time
 * later, as its process would end once it is told. */
#include <stdio.h>
#include <string.h>

#include "common/base/cb_mem.h"
#include "sim/sim_faults_internal.h"

#define GAP_MAX_NS SECONDS(8)
#define GONE_MAX_NS SECONDS(10)

/* Below it one is added. Where there was one at first there is one again and again. */
static size_t members_min(const struct sim *s)
{
    return s->options.first == 1 ? 2 : 3;
}

struct list {
    struct replica_member at[CB_CLUSTER_NODES_MAX];
    size_t n;
};

static void members_of(const struct sim_node *n, struct list *out)
{
    out->n = replica_members(n->replica, out->at);
}

static bool has(const struct list *m, uint64_t id)
{
    for (size_t i = 0; i < m->n; i++) {
        if (m->at[i].id == id) {
            return true;
        }
    }
    return false;
}

/* ---- what the leader is asked for ---- */

/* As the tool does. Most changes go straight to the log instead, at the very moments that
 * sim_members_moments.c has chosen. */
static void ask_for(struct sim_node *leader, enum wire_change_op op, const struct sim_node *whom)
{
    struct wire_change_request q = {.op = op};
    snprintf(q.name, sizeof q.name, "%s", whom->name);
    snprintf(q.grpc, sizeof q.grpc, "%s", op == WIRE_CHANGE_ADD ? sim_node_address(whom) : "");
    sim_trace(leader->sim, "%s is asked for change %d of %s", leader->name, (int)op, whom->name);
    members_change(leader->members, &q, NULL);
}

void sim_members_answered(void *data, void *call, const struct wire_change_reply *reply)
{
    struct sim_node *n = data;
    (void)call;
    n->sim->counters.changes_done += reply->result == WIRE_CHANGE_DONE;
    sim_trace(n->sim, "%s answers a change with %u %s", n->name, reply->result, reply->text);
}

static void add_one(struct sim_node *leader, const struct list *m)
{
    struct sim *s = leader->sim;
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        struct sim_node *n = &s->nodes[id];
        if (has(m, id) || n->is_retired || n->was_member) {
            continue;
        }
        struct replica_member member = {.id = id};
        sim_member_fill(id, &member);
        if (sim_one_in(s, 3)) {
            ask_for(leader, WIRE_CHANGE_ADD, n);
        } else if (replica_add(leader->replica, &member) == REPLICA_CHANGE_BEGUN) {
            s->counters.members_added++;
            sim_trace(s, "n%u is to be a member", id);
            sim_members_begun(leader);
        }
        return;
    }
}

static void remove_one(struct sim_node *leader, uint64_t id)
{
    struct sim *s = leader->sim;
    if (s->options.first == 1 && id == 1) {
        return; /* proxies know of it alone when they start, and may be away until it is gone */
    }
    if (!sim_has(s, SIM_FAULT_TIMELY) && sim_one_in(s, 2)) {
        ask_for(leader, WIRE_CHANGE_REMOVE, &s->nodes[id]);
        return;
    }
    enum replica_change_result result = replica_remove(leader->replica, id);
    s->counters.removals_refused += result == REPLICA_CHANGE_UNSAFE;
    if (result == REPLICA_CHANGE_BEGUN) {
        s->counters.members_removed++;
        sim_trace(s, "n%u is to be no member any more", (unsigned)id);
        sim_members_begun(leader);
    } else if (result == REPLICA_CHANGE_SELF &&
               core_hand_over(leader->core, HANDOVER_OPERATOR, 0)) {
        s->counters.transfers++;
    }
}

static void on_change(void *arg)
{
    struct sim_node *leader = arg;
    struct list m;
    if (!leader->is_started || !sim_is_safety(leader->sim)) {
        return;
    }
    members_of(leader, &m);
    uint64_t id = sim_members_other_change(leader);
    if (id != 0 && has(&m, id)) {
        remove_one(leader, id);
    } else if (m.n < members_min(leader->sim) || sim_one_in(leader->sim, 2)) {
        add_one(leader, &m);
    } else {
        id = m.at[sim_between(leader->sim, 0, m.n - 1)].id;
        sim_members_remove_soon(leader, id);
        remove_one(leader, id);
    }
}

static void on_next(void *arg)
{
    struct sim *s = arg;
    struct sim_node *leader = sim_leader(s);
    if (!sim_is_safety(s)) {
        return;
    }
    sim_at(s, sim_now(s) + sim_between(s, 0, GAP_MAX_NS), on_next, s);
    if (leader != NULL) {
        fake_at(&leader->fake->process, sim_now(s), on_change, sim_drop_nothing, leader);
    }
}

void sim_members_led(struct sim_node *leader)
{
    struct sim *s = leader->sim;
    bool may = s->options.nodes > s->options.first && sim_has(s, SIM_FAULT_TIMELY);
    if (!may || !sim_is_safety(s)) {
        return;
    }
    /* A leader refuses a removal until enough of the remaining voters have replied to it. */
    bool is_second = sim_members_other_leads(leader);
    uint64_t from_ns = sim_now(s) + (is_second ? 6 * (s->options.net_ns + s->options.disk_ns) : 0);
    if (is_second || sim_one_in(s, 2)) {
        fake_at(&leader->fake->process, from_ns + sim_between(s, 0, 2 * s->options.net_ns),
                on_change, sim_drop_nothing, leader);
    }
}

void sim_members_start(struct sim *s)
{
    for (uint32_t id = 1; id <= s->options.first; id++) {
        s->nodes[id].was_member = true;
    }
    if (s->options.nodes > s->options.first && !s->options.has_resets) {
        sim_at(s, sim_now(s) + sim_between(s, 0, GAP_MAX_NS), on_next, s);
    }
}

/* ---- what comes of it ---- */

static void on_gone(void *arg)
{
    struct sim_node *n = arg;
    sim_trace(n->sim, "n%u is taken away", (unsigned)n->id);
    n->is_retired = true;
    if (sim_node_is_up(n)) {
        sim_node_crash(n);
    }
}

/* By the newest list that a leader has committed, or it was never on one. */
bool sim_members_was_removed(const struct sim_node *n)
{
    const struct sim_members *m = &n->sim->members;
    bool is_listed = m->index == 0 && n->id <= n->sim->options.first;
    for (uint32_t i = 0; i < m->n; i++) {
        is_listed |= m->ids[i] == n->id;
    }
    return !is_listed;
}

static void take_newer(struct sim_members *to, const struct sim_node *n)
{
    struct list m;
    uint64_t index = replica_members_index(n->replica);
    if (index > to->index) {
        members_of(n, &m);
        *to = (struct sim_members){.index = index, .n = (uint32_t)m.n};
        for (size_t i = 0; i < m.n; i++) {
            to->ids[i] = m.at[i].id;
        }
    }
}

void sim_members_changed(struct sim_node *n)
{
    struct sim *s = n->sim;
    struct list m;
    members_of(n, &m);
    sim_say(s, "n%u has the members of entry %llu%s", (unsigned)n->id,
            (unsigned long long)replica_members_index(n->replica),
            replica_members_are_committed(n->replica) ? "" : ", uncommitted");
    for (size_t i = 0; i < m.n; i++) {
        struct sim_node *member = &s->nodes[m.at[i].id];
        if (m.at[i].role == REPLICA_STANDBY && core_view(n->core)->role == REPLICA_LEADER) {
            sim_members_joins(n);
        }
        if (m.at[i].role == REPLICA_VOTER && !member->was_voter &&
            replica_members_are_committed(n->replica)) {
            member->was_voter = true;
            s->counters.members_voting += member->id > s->options.first;
        }
        member->was_member = true;
    }
    if (replica_members_are_committed(n->replica)) {
        take_newer(&s->members, n);
    }
    /* Only who leads knows of the newest list that it is that. */
    if (core_view(n->core)->role != REPLICA_LEADER || !replica_members_are_committed(n->replica) ||
        s->options.has_resets) {
        return;
    }
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        struct sim_node *gone = &s->nodes[id];
        if (gone->was_member && !gone->is_leaving && !has(&m, id)) {
            gone->is_leaving = true;
            sim_at(s, sim_now(s) + sim_between(s, 0, GONE_MAX_NS), on_gone, gone);
        }
    }
}

/* The newest list that was committed, or a newer one of a node that runs. */
uint32_t sim_members_now(struct sim *s, uint64_t out[static ENGINE_NODES_MAX])
{
    struct sim_members now = s->members;
    if (now.index == 0) {
        for (now.n = 0; now.n < s->options.first; now.n++) {
            now.ids[now.n] = now.n + 1;
        }
    }
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        if (s->nodes[id].is_started) {
            take_newer(&now, &s->nodes[id]);
        }
    }
    memcpy(out, now.ids, sizeof now.ids);
    return now.n;
}

bool sim_members_are_whole(struct sim *s)
{
    struct sim_node *leader = sim_leader(s);
    struct list m;
    if (leader == NULL) {
        return false;
    }
    members_of(leader, &m);
    for (size_t i = 0; i < m.n; i++) {
        if (m.at[i].role != REPLICA_VOTER) {
            return false;
        }
    }
    return replica_members_are_committed(leader->replica);
}

bool sim_is_member(struct sim *s, uint64_t id)
{
    struct sim_node *leader = sim_leader(s);
    struct list m;
    if (leader == NULL) {
        return false;
    }
    members_of(leader, &m);
    return has(&m, id);
}

/* ---- what a node is started with ---- */

void sim_member_fill(uint64_t id, struct replica_member *out)
{
    out->id = id;
    snprintf(out->name, sizeof out->name, "n%u", (unsigned)id);
    snprintf(out->address, sizeof out->address, "n%u:2", (unsigned)id);
}

/* The first ones have --cluster, the others --join with all machines. */
void sim_members_config(struct sim_node *n, struct members_config *out)
{
    struct sim *s = n->sim;
    *out = (struct members_config){
        .identity = {.name = n->name,
                     .data_dir = n->dir,
                     .listen = sim_node_address(n),
                     .store = n->store,
                     .owner = n->name,
                     .owner_cluster = n->cluster,
                     .has_log = n->has_log,
                     .first_names = 1,
                     .drawn_id = n->id},
        .incarnation = ++s->last_incarnation, /* the random numbers of two faults may overlap */
    };
    out->drawn_cluster = sim_between(s, 2, UINT64_MAX);
    struct replica_config defaults;
    replica_config_default(&defaults);
    out->election_ms = defaults.election_ms;
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        const char *address = sim_node_address(&s->nodes[id]);
        if (n->id > s->options.first && id != n->id) {
            snprintf(out->join[out->n_join++], CB_ADDRESS_MAX, "%s", address);
        } else if (id <= s->options.first) {
            CB_ASSERT(roster_add(&out->identity.first, id, cb_span_str(s->nodes[id].name),
                                 cb_span_str(address)));
        }
    }
}

/* ---- majorities ---- */

static unsigned
voters_with(const struct sim *s,
            const struct list *m,
            bool (*is_there)(const struct sim_node *n, uint64_t index, uint64_t term),
            uint64_t index,
            uint64_t term,
            unsigned *voters)
{
    unsigned n = 0;
    *voters = 0;
    for (size_t i = 0; i < m->n; i++) {
        if (m->at[i].role == REPLICA_VOTER) {
            ++*voters;
            n += is_there(&s->nodes[m->at[i].id], index, term);
        }
    }
    return n;
}

/* Which list counts is the leader's to know, and it may have died since. */
bool sim_members_majority(struct sim *s,
                          bool (*is_there)(const struct sim_node *n, uint64_t index, uint64_t term),
                          uint64_t index,
                          uint64_t term,
                          unsigned *most,
                          unsigned *of)
{
    *most = *of = 0;
    for (uint32_t id = 1; id <= s->options.nodes; id++) {
        const struct sim_node *n = &s->nodes[id];
        struct list m;
        unsigned voters;
        if (n->replica == NULL) {
            continue;
        }
        members_of(n, &m);
        unsigned on = voters_with(s, &m, is_there, index, term, &voters);
        if (on > voters / 2) {
            return true;
        }
        if (on > *most || *of == 0) {
            *most = on;
            *of = voters;
        }
    }
    return false;
}
