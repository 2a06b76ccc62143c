/* Resets some members to copies of their disks, which were taken at different moments.
 *
 * That breaks Raft's assumptions, so the log can fork, and the oracle with its single history does
 * not apply. Such a seed has no clients. One writer changes the state, and this file records every
 * state in a tree, by its digest.
 *
 *   P24  A member never applies an entry to another state than its leader did, and never replaces
 *        its state with one from another branch.
 *   P25  If a majority is never reset, what that majority acknowledged is never lost, and the
 *        cluster serves again.
 *   P26  Two members on different branches that can reach each other are not both healthy.
 *   P27  In the end, no member that a serving majority contradicts is still running. */
#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_map.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "sim/sim_faults_internal.h"

#define CHECK_NS MILLIS(100)
/* A claim is sent every second, and a connection to a stranger first needs a status exchange. */
#define NOTICE_NS SECONDS(5)

struct state {
    uint64_t index, term;
    const struct state *parent;
};

struct member {
    const struct state *state; /* as last applied, loaded or installed */
    bool is_chosen;            /* it will be reset */
    struct fake_disk_image *log;
    struct store_mem_disk *store;
    uint64_t
        unnoticed_ns[SIM_NODES_MAX + 1]; /* since when P26 is not true of that pair; 0: it is */
};

struct sim_resets {
    struct cb_map states;  /* by digest */
    struct cb_map entries; /* by the hash of its bytes: the state that an entry led to */
    struct state root;
    struct member members[SIM_NODES_MAX + 1];
    bool keeps_majority;
    bool growth_waits;                /* for the copy of the only member's disk */
    const struct state *acknowledged; /* by the members that are never reset */
    uint64_t reset_ns;                /* the earliest moment */
    uint64_t writes;
};

/* ---- the tree of states ---- */

static const struct state *ancestor(const struct state *s, uint64_t index)
{
    while (s->index > index) {
        s = s->parent;
    }
    return s;
}

static bool descends(const struct state *s, const struct state *from)
{
    return ancestor(s, from->index) == from;
}

static bool are_forked(const struct state *a, const struct state *b)
{
    return !descends(a, b) && !descends(b, a);
}

static const struct state *state_of(struct sim_resets *r, const struct jsm *machine)
{
    return jsm_index(machine) == 0 ? &r->root : cb_map_get(&r->states, jsm_log_digest(machine));
}

void sim_resets_loaded(struct sim_node *n, const struct jsm *machine)
{
    n->sim->resets->members[n->id].state = state_of(n->sim->resets, machine);
}

void sim_resets_applied(struct sim_node *n,
                        const struct replica_entry *e,
                        const struct jsm *machine)
{
    struct sim_resets *r = n->sim->resets;
    struct member *m = &r->members[n->id];
    const struct state *now = state_of(r, machine);
    if (now == NULL) {
        uint64_t entry = cb_hash_seeded(e->bytes.ptr, e->bytes.len, e->index);
        if (cb_map_get(&r->entries, entry) != NULL) {
            sim_fail(n->sim, "P24", "%s applies entry %" PRIu64 " to another state than its leader",
                     n->name, e->index);
        }
        struct state *s = cb_memdup(&(struct state){e->index, e->term, m->state}, sizeof *s);
        cb_map_put(&r->states, jsm_log_digest(machine), s);
        cb_map_put(&r->entries, entry, s);
        now = s;
    }
    if (!descends(now, m->state)) {
        sim_fail(n->sim, "P24", "%s replaces its state with one from another branch", n->name);
    }
    if (!m->is_chosen && are_forked(now, r->acknowledged)) {
        sim_fail(n->sim, "P25", "%s has lost the acknowledged entry %" PRIu64, n->name,
                 r->acknowledged->index);
    }
    m->state = now;
}

/* ---- the checks ---- */

static bool is_whole(const struct sim_node *n)
{
    struct replica_member list[CB_CLUSTER_NODES_MAX];
    size_t count = replica_members(n->replica, list);
    size_t voters = 0;
    for (size_t i = 0; i < count; i++) {
        voters += list[i].role == REPLICA_VOTER;
    }
    return voters == n->sim->options.nodes;
}

/* A leader counts only entries of its own term (Raft paper, section 5.4.2). */
static void note_acknowledged(struct sim_node *leader)
{
    struct sim_resets *r = leader->sim->resets;
    struct replica_status status;
    replica_status(leader->replica, &status);
    for (const struct state *s = r->members[leader->id].state;
         s->term == status.view.term && s->index > r->acknowledged->index; s = s->parent) {
        unsigned votes = 0;
        for (const struct replica_peer_status *p = status.peers;
             p < status.peers + status.peer_count; p++) {
            votes += !r->members[p->id].is_chosen &&
                     (p->id == leader->id ? fake_disk_has(&leader->fake->disk, s->index, s->term)
                                          : p->match_index >= s->index);
        }
        if (votes > leader->sim->options.nodes / 2) {
            r->acknowledged = s;
            return;
        }
    }
}

static bool is_healthy(const struct sim_node *n)
{
    char text[CB_WAITS_TEXT_MAX + 1];
    return n->is_started && members_trouble(n->members, text) == NULL;
}

static void check_pair(struct sim_node *a, struct sim_node *b)
{
    struct sim *s = a->sim;
    struct sim_resets *r = s->resets;
    uint64_t *since = &r->members[a->id].unnoticed_ns[b->id];
    bool is_connected = !sim_link_is_cut(s, (unsigned)a->id, (unsigned)b->id) &&
                        !sim_link_is_cut(s, (unsigned)b->id, (unsigned)a->id) &&
                        fake_world_net(s->world)->lost == 0;
    if (!is_connected || !a->is_started || !b->is_started ||
        !are_forked(r->members[a->id].state, r->members[b->id].state)) {
        *since = 0;
    } else if (!is_healthy(a) || !is_healthy(b)) {
        s->counters.forks_reported++;
        *since = 0;
    } else if (*since == 0) {
        *since = sim_now(s);
    } else if (sim_now(s) - *since > NOTICE_NS) {
        sim_fail(s, "P26", "%s and %s have different states, and both are healthy", a->name,
                 b->name);
    }
}

static void on_check(void *arg)
{
    struct sim *s = arg;
    for (struct sim_node *a = s->nodes + 1; a <= s->nodes + s->options.nodes; a++) {
        fake_node_enter(a->fake);
        if (a->is_started && core_view(a->core)->role == REPLICA_LEADER && is_whole(a)) {
            note_acknowledged(a);
        }
        fake_node_leave(a->fake);
        for (struct sim_node *b = s->nodes + 1; b < a; b++) {
            check_pair(a, b);
        }
    }
    sim_at(s, sim_now(s) + CHECK_NS, on_check, s);
}

/* A proxy that was cut off while the cluster grew may know only a member that is now outvoted. */
static enum sim_excuse excuse_proxy(const struct sim *s)
{
    for (uint32_t i = 0; i < ENGINE_NODES_MAX; i++) {
        uint64_t id = s->proxies[0].node_of[i];
        if (id != 0 && !s->nodes[id].is_retired) {
            return SIM_NO_EXCUSE;
        }
    }
    return SIM_EXCUSE_known_members_outvoted;
}

/* A session's id is the index of its entry. One without a proxy has expired by now. */
static void check_proxy(struct sim_node *leader)
{
    const struct jsm *machine = core_machine(leader->core);
    uint64_t id = jsm_index(machine);
    while (id > 0 && jsm_session_get(machine, id) == NULL) {
        id--;
    }
    if (id == 0 && !sim_excuse(leader->sim, excuse_proxy(leader->sim))) {
        sim_fail(leader->sim, "P17", "the proxy does not follow the leader %s", leader->name);
    }
}

void sim_resets_end(struct sim *s)
{
    const struct sim_resets *r = s->resets;
    const struct state *served = NULL;
    for (struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        if (is_healthy(n) && core_view(n->core)->role == REPLICA_LEADER && is_whole(n)) {
            served = r->members[n->id].state;
            check_proxy(n);
        }
    }
    if (r->acknowledged != &r->root && (served == NULL || !descends(served, r->acknowledged))) {
        sim_fail(s, "P25", "no leader serves the acknowledged entry %" PRIu64,
                 r->acknowledged->index);
    }
    for (struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        if (served != NULL && n->is_started && are_forked(served, r->members[n->id].state)) {
            sim_fail(s, "P27", "%s still runs with another state than the leader's", n->name);
        }
    }
    s->counters.resets_survived += r->keeps_majority;
    s->counters.resets_undecided += served == NULL;
}

bool sim_resets_were_made(const struct sim *s)
{
    return s->resets != NULL && s->counters.resets > 0;
}

/* `n` and the cluster's first member were both reset to before `n` was added. That member is its
 * own majority again, and nothing on the disk of `n` contradicts it. */
static bool has_lost_its_admission(const struct sim_node *n)
{
    const struct member *members = n->sim->resets->members;
    if (!members[n->id].is_chosen || !n->is_started) {
        return false;
    }
    struct replica_member list[CB_CLUSTER_NODES_MAX];
    for (size_t i = replica_members(n->replica, list); i > 0; i--) {
        if (list[i - 1].id == n->id) {
            return false;
        }
    }
    const struct member *first = &members[1];
    return n->sim->options.first == 1 && first->is_chosen &&
           descends(first->state, members[n->id].state);
}

enum sim_excuse sim_resets_excuse_removal(const struct sim_node *n)
{
    const struct sim *s = n->sim;
    if (!sim_resets_were_made(s) || s->options.first == s->options.nodes) {
        return SIM_NO_EXCUSE;
    }
    if (!s->resets->keeps_majority) {
        return SIM_EXCUSE_majority_reset;
    }
    return has_lost_its_admission(n) ? SIM_EXCUSE_admission_erased : SIM_NO_EXCUSE;
}

bool sim_resets_term_was_used(const struct sim_node *n)
{
    if (!sim_resets_were_made(n->sim) || !n->is_started ||
        core_view(n->core)->role != REPLICA_LEADER) {
        return false;
    }
    const struct member *members = n->sim->resets->members;
    for (unsigned id = 1; id <= n->sim->options.nodes; id++) {
        const struct state *s = members[id].state;
        if (s != NULL && s->term == core_view(n->core)->term &&
            !descends(members[n->id].state, s)) {
            return true;
        }
    }
    return false;
}

/* ---- the writer ---- */

static void on_replies(void *owner, const struct cb_reply *replies, uint32_t n)
{
    (void)replies;
    (void)n;
    cb_free(owner);
}

/* A cluster that began with one member is grown first. */
static void on_write(void *arg)
{
    struct sim_node *n = arg;
    struct sim *s = n->sim;
    struct cb_buf why = CB_BUF_NULL;
    struct cb_command *q = cb_malloc(sizeof *q);
    *q = (struct cb_command){.op = CB_OP_RAISE_NEXT_ID, .id = ++s->resets->writes};
    if (proposer_call(core_proposer(n->core), q, NULL, 1, on_replies, q, &why) !=
        PROPOSER_CALL_TAKEN) {
        cb_free(q);
    }
    cb_buf_fini(&why);
    for (uint64_t id = s->options.first + 1; id <= s->options.nodes; id++) {
        struct replica_member member = {0};
        sim_member_fill(id, &member);
        if (s->counters.resets == 0 && !s->resets->growth_waits && sim_one_in(s, 20)) {
            (void)(replica_add(n->replica, &member) == REPLICA_CHANGE_BEGUN);
        }
    }
}

/* Each leader is written to, also one that the others do not follow. */
static void on_write_due(void *arg)
{
    struct sim *s = arg;
    for (struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        if (n->is_started && proposer_is_serving(core_proposer(n->core))) {
            fake_at(&n->fake->process, sim_now(s), on_write, sim_drop_nothing, n);
        }
    }
    sim_at(s, sim_now(s) + sim_between(s, 0, s->options.pace * MILLIS(40)), on_write_due, s);
}

/* ---- copies and resets ---- */

static void reset(struct sim *s, unsigned who, uint64_t what);

static void mend_pair(struct sim *s, unsigned who, uint64_t other)
{
    s->cut[who][other]--;
    s->cut[other][who]--;
    sim_fault_links_changed(s);
}

/* The member is then contradicted for longer than NOTICE_NS, but not by a majority. */
static void leave_one_peer(struct sim *s, unsigned who)
{
    uint32_t nodes = s->options.nodes;
    uint64_t peer = (who + sim_between(s, 0, nodes - 2)) % nodes + 1;
    uint64_t ns = sim_between(s, SECONDS(10), SECONDS(30));
    sim_trace(s, "node %u reaches only node %u", who, (unsigned)peer);
    for (unsigned other = 1; other <= nodes; other++) {
        if (other != who && other != peer) {
            s->cut[who][other]++;
            s->cut[other][who]++;
            sim_fault_mend_in(s, ns, mend_pair, who, other);
        }
    }
    sim_fault_links_changed(s);
}

static void take_copy(struct sim *s, unsigned who, uint64_t what)
{
    struct sim_node *n = &s->nodes[who];
    struct member *m = &s->resets->members[who];
    /* A copy from before the first leader has no history to compare. */
    if (!n->is_started || core_level(n->core) == JSM_LEVEL_FIRST ||
        core_durable(n->core)->index != core_applied(n->core)->index) {
        sim_fault_mend_in(s, MILLIS(7), take_copy, who, what);
        return;
    }
    sim_trace(s, "%s: its disk is copied", n->name);
    s->resets->growth_waits = false;
    m->log = fake_disk_save(n->fake);
    m->store = store_mem_disk_copy(n->disk);
    sim_fault_mend_in(s, cb_excess(s->resets->reset_ns + what, sim_now(s)), reset, who, 0);
}

static void reset(struct sim *s, unsigned who, uint64_t what)
{
    struct sim_node *n = &s->nodes[who];
    struct member *m = &s->resets->members[who];
    struct sim_node *leader = sim_leader(s);
    if (s->counters.resets == 0 &&
        (leader == NULL || !is_whole(leader) || !replica_members_are_committed(leader->replica))) {
        sim_fault_mend_in(s, SECONDS(1), reset, who, what);
        return;
    }
    sim_trace(s, "%s is reset to the copy of its disk", n->name);
    s->counters.resets++;
    if (sim_node_is_up(n)) {
        sim_node_crash(n);
    }
    fake_disk_restore(n->fake, m->log);
    store_mem_disk_destroy(n->disk);
    n->disk = m->store;
    n->is_retired = false;
    if (sim_one_in(s, 3)) {
        sim_fault_cut_for(s, who, SIM_CUT_IN | SIM_CUT_OUT, sim_between(s, 0, SECONDS(12)));
    }
    if (sim_one_in(s, 2)) {
        leave_one_peer(s, who);
    }
    sim_fault_mend_in(s, sim_one_in(s, 2) ? 0 : sim_between(s, 0, SECONDS(12)), sim_fault_boot, who,
                      0);
}

void sim_resets_start(struct sim *s)
{
    struct sim_resets *r = s->resets = cb_calloc(1, sizeof *r);
    uint32_t nodes = s->options.nodes;
    uint32_t chosen = (uint32_t)sim_between(s, 1, sim_one_in(s, 2) ? nodes : nodes / 2);
    bool is_together = sim_one_in(s, 2);
    cb_map_init(&r->states);
    cb_map_init(&r->entries);
    r->acknowledged = &r->root;
    r->keeps_majority = chosen <= nodes / 2;
    r->reset_ns = s->options.duration_ns / 2;
    while (chosen > 0) {
        unsigned who = (unsigned)sim_between(s, 1, sim_one_in(s, 2) ? s->options.first : nodes);
        if (!r->members[who].is_chosen) {
            chosen--;
            r->members[who].is_chosen = true;
            uint64_t copy_ns = sim_between(s, 0, sim_one_in(s, 3) ? SECONDS(2) : r->reset_ns);
            if (who == 1 && s->options.first == 1 && sim_one_in(s, 2)) {
                r->growth_waits = true;
                copy_ns = 0;
            }
            sim_fault_mend_in(s, copy_ns, take_copy, who,
                              is_together ? 0 : sim_between(s, 0, r->reset_ns / 2));
        }
    }
    sim_at(s, 0, on_write_due, s);
    sim_at(s, 0, on_check, s);
}
