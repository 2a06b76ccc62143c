#include "sim/sim_firewall.h"

#include <inttypes.h>

#include "common/base/cb_mem.h"
#include "node/core/core_internal.h"
#include "sim/sim_faults_internal.h"
#include "sim/sim_reach.h"

#define POLL_NS MILLIS(100)
#define PROGRESS_NS SECONDS(20)
#define SUCCESSOR_WAIT_NS SECONDS(60)
/* A transfer takes this long at most, and the members' clocks drift. */
#define SLACK_NS SECONDS(3)
/* A leader can act on reports that are this old. */
#define EVIDENCE_NS SECONDS(5)
/* Leadership must have stopped moving this long after the last event. */
#define SETTLE_NS SECONDS(240)
#define SHORTAGE_NS SECONDS(16)
#define EVENTS_MAX 3
/* A pod lives long enough to report, and stays down until its report has expired. */
#define POD_UP_NS SECONDS(8)
#define POD_DOWN_NS SECONDS(4)
/* With this many, one ends more often than the leader can confirm a gain. */
#define PODS_MIN 3
/* A member's host has its id. A proxy elsewhere has a host of its own. */
#define HOSTS (SIM_NODES_MAX + 1 + SIM_PROXIES_MAX)

/* For each proxy, a bit for each running member that it can use. */
struct paths {
    uint32_t of[SIM_PROXIES_MAX];
};

struct sim_firewall {
    uint32_t blocked[HOSTS]; /* a bit for each member to which that host cannot connect */
    /* The same, by the place of a process, for connections that are older than the firewall. */
    uint32_t kept[HOSTS];
    struct paths now, before;
    uint64_t changed_ns; /* when the paths or the leader last changed */
    uint64_t served_ns;  /* when a leader last served */
    uint64_t leader, term;
    struct {
        uint64_t term, leader, successor, ns;
    } moved; /* the last transfer for proxies */
    unsigned events_left;
    uint64_t event_ns;    /* of the next event, or of the end */
    uint64_t shortage_ns; /* when a shortage of disk space began or ended; 0: there was none */
    bool is_short;
    /* When each proxy next starts or ends; 0: it is no pod, and keeps running. */
    uint64_t pod_ns[SIM_PROXIES_MAX];
};

/* ---- who can use whom ---- */

static bool has(uint32_t set, uint64_t id)
{
    return (set >> id & 1) != 0;
}

static unsigned host_of(const struct sim_proxy *p)
{
    return p->host != 0 ? (unsigned)p->host : sim_place_of_proxy(p);
}

static bool is_blocked(const struct sim_firewall *f, unsigned host, unsigned place, uint64_t id)
{
    return host != id && has(f->blocked[host] & ~f->kept[place], id);
}

bool sim_firewall_drops_call(const struct sim_node *from, const struct sim_node *to)
{
    const struct sim_firewall *f = from->sim->firewall;
    return f != NULL && is_blocked(f, (unsigned)from->id, (unsigned)from->id, to->id);
}

bool sim_firewall_strands(const struct sim_proxy *p)
{
    const struct sim_firewall *f = p->sim->firewall;
    return f != NULL && is_blocked(f, host_of(p), sim_place_of_proxy(p), f->leader);
}

/* Cuts and repairs the proxies' links to match the rules. */
static void apply_rules(struct sim *s)
{
    struct sim_firewall *f = s->firewall;
    struct paths paths = {0};
    for (struct sim_proxy *p = s->proxies; p < s->proxies + s->options.proxies; p++) {
        unsigned place = sim_place_of_proxy(p);
        for (struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
            bool is_open = !is_blocked(f, host_of(p), place, n->id);
            if (is_open && s->cut[place][n->id] != 0) {
                s->cut[place][n->id] = s->cut[n->id][place] = 0;
                sim_fault_links_changed(s);
            } else if (!is_open && s->cut[place][n->id] == 0) {
                sim_reach_block(p, n, false);
            }
            /* A pod that starts or ends gives the leader no more time. */
            bool exists = p->engine != NULL || f->pod_ns[p->number] != 0;
            paths.of[p->number] |= (uint32_t)(is_open && exists && n->is_started) << n->id;
        }
    }
    if (memcmp(&paths, &f->now, sizeof paths) != 0) {
        f->before = f->now;
        f->now = paths;
        f->changed_ns = sim_now(s);
    }
}

/* ---- the properties ---- */

enum decision { STAYS, HANDS_OVER };

struct balance {
    int gain, loss;
    bool serves_before, serves_after;
};

/* `counts_old`: also the proxies that are too old to report. A pod may or may not have a report at
 * any moment, so it counts only where it supports the decision that is being checked. */
static struct balance balance_of(const struct sim *s,
                                 const struct paths *paths,
                                 uint64_t from,
                                 uint64_t to,
                                 enum decision decision)
{
    struct balance b = {0};
    for (const struct sim_proxy *p = s->proxies; p < s->proxies + s->options.proxies; p++) {
        bool uses_from = has(paths->of[p->number], from);
        bool uses_to = has(paths->of[p->number], to);
        if (s->firewall->pod_ns[p->number] != 0 && uses_from != (decision == STAYS)) {
            continue;
        }
        b.serves_before |= uses_from;
        b.serves_after |= uses_to;
        b.gain += uses_to && !uses_from && p->host != to;
        b.loss += uses_from && !uses_to && p->host != from;
    }
    return b;
}

static bool helps(struct balance b)
{
    return b.gain > b.loss || (!b.serves_before && b.serves_after);
}

/* A leader that no follower reaches may also hand over if that makes no difference. */
static bool is_justified(const struct sim_node *from, uint64_t to)
{
    const struct sim *s = from->sim;
    const struct sim_firewall *f = s->firewall;
    bool is_recent = sim_now(s) < f->changed_ns + EVIDENCE_NS;
    struct balance now = balance_of(s, &f->now, from->id, to, HANDS_OVER);
    struct balance before =
        balance_of(s, is_recent ? &f->before : &f->now, from->id, to, HANDS_OVER);
    if (from->core->handover.reason == HANDOVER_UNREACHABLE) {
        return now.gain >= now.loss || before.gain >= before.loss;
    }
    return helps(now) || helps(before);
}

static bool is_direct_successor(const struct sim_firewall *f)
{
    return f->moved.successor == f->leader && f->moved.term + 1 == f->term;
}

void sim_firewall_check_transfer(struct sim_node *from, const struct sim_node *to)
{
    struct sim *s = from->sim;
    struct sim_firewall *f = s->firewall;
    enum handover_reason reason = from->core->handover.reason;
    if (f == NULL || (reason != HANDOVER_PROXIES && reason != HANDOVER_UNREACHABLE)) {
        return;
    }
    if (!is_justified(from, to->id)) {
        sim_fail(s, "P37", "%s hands over to %s, which serves no more proxies", from->name,
                 to->name);
    }
    if (reason != HANDOVER_PROXIES) {
        return;
    }
    if (is_direct_successor(f) && sim_now(s) + SLACK_NS < f->moved.ns + SUCCESSOR_WAIT_NS) {
        sim_fail(s, "P37", "%s hands over within a minute of the transfer to it", from->name);
    }
    s->counters.transfers_for_proxies++;
    f->moved.successor = to->id;
    f->moved.leader = from->id;
    f->moved.term = f->term;
    f->moved.ns = sim_now(s);
}

static uint64_t progress_due_ns(const struct sim_firewall *f)
{
    /* A transfer of this leader may be in progress. */
    uint64_t waits_until_ns = f->moved.ns + (is_direct_successor(f) ? SUCCESSOR_WAIT_NS : 0);
    return cb_max(f->changed_ns + PROGRESS_NS, waits_until_ns + SLACK_NS);
}

static void check_progress(struct sim *s)
{
    const struct sim_firewall *f = s->firewall;
    for (const struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        if (helps(balance_of(s, &f->now, f->leader, n->id, STAYS))) {
            sim_miss(s, "P37", "n%" PRIu64 " still leads, although %s would serve more proxies",
                     f->leader, n->name);
        }
    }
}

static void check_admission(struct sim *s)
{
    const struct sim_firewall *f = s->firewall;
    if (f->shortage_ns != 0 && s->is_short != f->is_short &&
        sim_now(s) >= cb_max(f->shortage_ns, f->changed_ns) + SHORTAGE_NS - SLACK_NS) {
        sim_fail(s, "D9", "puts are %s, although a quorum has %s disk space",
                 s->is_short ? "refused" : "accepted", s->is_short ? "enough" : "too little");
    }
}

/* ---- the rules ---- */

static uint32_t all_members(const struct sim *s)
{
    return ((1U << s->options.nodes) - 1) << 1;
}

static void block_hosts(struct sim *s, uint32_t members)
{
    uint64_t direction = sim_between(s, 0, 3);
    uint32_t inside = sim_one_in(s, 2) ? members : 0; /* they still reach each other */
    sim_trace(s, "a firewall on the hosts %#x, direction %u", members, (unsigned)direction);
    for (unsigned host = 1; host < HOSTS; host++) {
        uint32_t spared = has(members, host) ? inside : 0;
        uint32_t inbound = direction != 0 ? members : 0;
        uint32_t outbound = direction != 1 && has(members, host) ? all_members(s) : 0;
        s->firewall->blocked[host] |= (inbound | outbound) & ~spared;
    }
}

static void add_rule(struct sim *s)
{
    struct sim_firewall *f = s->firewall;
    uint32_t some = (uint32_t)sim_between(s, 1, UINT32_MAX) & all_members(s);
    switch (sim_between(s, 0, 5)) {
    case 0:
        block_hosts(s, some);
        break;
    case 1:
        sim_trace(s, "a firewall between all members");
        for (unsigned host = 1; host <= s->options.nodes; host++) {
            f->blocked[host] = all_members(s);
        }
        break;
    case 2:
        sim_trace(s, "a proxy's host cannot reach the hosts %#x", some);
        f->blocked[host_of(sim_fault_any_proxy(s))] |= some;
        break;
    default:
        block_hosts(s, 1U << sim_fault_any_node(s)->id);
    }
}

/* No follower reaches the leader then, yet it is the only member that other hosts can use. Random
 * rules seldom combine to this. */
static void enclose_followers(struct sim *s, const struct sim_node *leader)
{
    uint32_t followers = all_members(s) & ~(1U << leader->id);
    sim_trace(s, "the followers accept only the leader, and connect to nobody");
    for (unsigned host = 1; host < HOSTS; host++) {
        if (host != leader->id) {
            s->firewall->blocked[host] |= has(followers, host) ? all_members(s) : followers;
        }
    }
}

/* Every other proxy reaches only the leader, and the rest only the followers. A transfer then has
 * both a gain and a loss, which random rules seldom cause. */
static void divide_proxies(struct sim *s, const struct sim_node *leader)
{
    uint32_t own = 1U << leader->id;
    sim_trace(s, "the proxies are divided between the leader and the followers");
    for (const struct sim_proxy *p = s->proxies; p < s->proxies + s->options.proxies; p++) {
        s->firewall->blocked[host_of(p)] |= p->number % 2 == 0 ? all_members(s) & ~own : own;
    }
}

/* The first proxies are on the members' hosts, the others elsewhere. */
static void place_proxies(struct sim *s)
{
    uint64_t local = sim_one_in(s, 2) ? s->options.nodes : sim_between(s, 0, s->options.proxies);
    uint64_t first = sim_between(s, 0, s->options.nodes - 1);
    for (struct sim_proxy *p = s->proxies; p < s->proxies + s->options.proxies; p++) {
        p->host = p->number < local ? (first + p->number) % s->options.nodes + 1 : 0;
        sim_trace(s, "%s is on host %u", p->name, host_of(p));
    }
}

/* All proxies but the first become pods on hosts of their own, which start and end in turn. */
static void make_pods(struct sim *s)
{
    uint64_t step_ns = (POD_UP_NS + POD_DOWN_NS) / (s->options.proxies - 1);
    sim_trace(s, "all proxies but the first are pods");
    for (struct sim_proxy *p = s->proxies + 1; p < s->proxies + s->options.proxies; p++) {
        p->host = 0;
        s->firewall->pod_ns[p->number] = sim_now(s) + p->number * step_ns;
    }
}

/* ---- what else happens ---- */

static void cycle_pods(struct sim *s)
{
    struct sim_firewall *f = s->firewall;
    for (struct sim_proxy *p = s->proxies; p < s->proxies + s->options.proxies; p++) {
        uint64_t *due_ns = &f->pod_ns[p->number];
        if (*due_ns == 0 || sim_now(s) < *due_ns) {
            continue;
        }
        if (p->engine == NULL) {
            sim_proxy_boot(p);
            *due_ns += POD_UP_NS;
        } else {
            s->counters.proxy_crashes++;
            sim_proxy_crash(p);
            f->kept[sim_place_of_proxy(p)] = 0;
            *due_ns += POD_DOWN_NS;
        }
    }
}

static void stop(struct sim_node *n)
{
    struct sim_firewall *f = n->sim->firewall;
    n->sim->counters.crashes++;
    sim_node_crash(n);
    f->kept[n->id] = 0;
    for (unsigned place = 1; place < HOSTS; place++) {
        f->kept[place] &= ~(1U << n->id);
    }
    f->moved.successor = 0; /* a former leader forgets its transfer */
    apply_rules(n->sim);
}

static void on_restart(void *arg)
{
    struct sim_node *n = arg;
    stop(n);
    sim_node_boot(n);
}

static void on_graceful_stop(void *arg)
{
    struct sim_node *n = arg;
    (void)core_hand_over(n->core, HANDOVER_STOP, 0);
    sim_at(n->sim, sim_now(n->sim) + SECONDS(1), on_restart, n);
}

static void on_forced_transfer(void *arg)
{
    struct sim_node *n = arg;
    uint64_t to =
        (n->id - 1 + sim_between(n->sim, 1, n->sim->options.nodes - 1)) % n->sim->options.nodes + 1;
    n->blind_term = core_view(n->core)->term;
    n->sim->counters.transfers += core_hand_over(n->core, HANDOVER_OPERATOR, to);
}

static void restart_proxy(struct sim_proxy *p)
{
    if (p->engine != NULL) {
        p->sim->counters.proxy_crashes++;
        sim_proxy_crash(p);
        p->sim->firewall->kept[sim_place_of_proxy(p)] = 0;
        p->sim->firewall->changed_ns = sim_now(p->sim);
        apply_rules(p->sim);
        sim_proxy_boot(p);
    }
}

static void set_shortage(struct sim *s, bool is_short)
{
    struct sim_firewall *f = s->firewall;
    bool spares_leader = sim_one_in(s, 2);
    for (struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        n->disk_is_low = is_short && !(spares_leader && n->id == f->leader);
    }
    s->short_ns = f->shortage_ns = sim_now(s);
    f->is_short = is_short;
}

static void on_shortage_end(void *arg)
{
    check_admission(arg);
    set_shortage(arg, false);
}

/* The fault moves to the present leader, or to all members but the one that has handed over. */
static void move_fault(struct sim *s, const struct sim_node *leader)
{
    struct sim_firewall *f = s->firewall;
    memset(f->blocked, 0, sizeof f->blocked);
    memset(f->kept, 0, sizeof f->kept);
    if (f->moved.leader == 0 || sim_one_in(s, 3)) {
        block_hosts(s, 1U << leader->id);
        return;
    }
    for (unsigned host = 1; host < HOSTS; host++) {
        f->blocked[host] = all_members(s) & ~(1U << f->moved.leader);
    }
    f->blocked[f->moved.leader] = 0; /* or the leader would hand over as one that nobody reaches */
    /* Half of these faults outlast the successor's wait. */
    f->events_left *= sim_one_in(s, 2);
}

static void make_event(struct sim *s, struct sim_node *leader)
{
    struct sim_firewall *f = s->firewall;
    uint64_t kind = sim_between(s, 0, 5);
    sim_trace(s, "firewall event %u", (unsigned)kind);
    f->event_ns = sim_now(s) + sim_between(s, SECONDS(15), SECONDS(30));
    switch (kind) {
    case 0:
        on_restart(leader);
        break;
    case 1:
    case 2:
        fake_at(&leader->fake->process, sim_now(s),
                kind == 1 ? on_graceful_stop : on_forced_transfer, sim_drop_nothing, leader);
        break;
    case 3:
        move_fault(s, leader);
        break;
    case 4:
        restart_proxy(sim_fault_any_proxy(s));
        break;
    default:
        set_shortage(s, true);
        sim_at(s, sim_now(s) + SHORTAGE_NS, on_shortage_end, s);
        f->event_ns += SHORTAGE_NS;
    }
}

static void kill_member(struct sim *s)
{
    struct sim_node *n = sim_fault_any_node(s);
    bool is_host = sim_one_in(s, 2);
    for (struct sim_proxy *p = s->proxies; p < s->proxies + s->options.proxies; p++) {
        if (is_host && p->host == n->id) {
            s->counters.proxy_crashes++;
            sim_proxy_crash(p);
        }
    }
    n->stays_down = true;
    stop(n);
}

/* ---- the run ---- */

static void end(struct sim *s)
{
    cb_free(s->firewall);
    s->firewall = NULL;
    sim_calm_not_before(s, sim_now(s) + SIM_CALM_STALL_MAX_NS);
    sim_faults_end(s);
    sim_faults_boot_rest(s);
}

static void on_poll(void *arg)
{
    struct sim *s = arg;
    struct sim_firewall *f = s->firewall;
    struct sim_node *leader = sim_leader(s);
    cycle_pods(s);
    apply_rules(s);
    if (leader != NULL && core_view(leader->core)->term > f->term) {
        f->leader = leader->id;
        f->term = core_view(leader->core)->term;
        f->changed_ns = sim_now(s);
    }
    if (leader != NULL) {
        f->served_ns = sim_now(s);
    }
    sim_check_outage(s, "P37", sim_now(s) - f->served_ns, PROGRESS_NS);
    bool is_due = leader != NULL && sim_now(s) >= progress_due_ns(f);
    if (is_due) {
        check_progress(s);
    }
    check_admission(s);
    if (leader != NULL && sim_now(s) >= f->event_ns && f->events_left > 0) {
        f->events_left--;
        make_event(s, leader);
    } else if (sim_now(s) >= f->event_ns && is_due) {
        end(s);
        return;
    } else if (leader != NULL && sim_now(s) >= f->event_ns + SETTLE_NS) {
        sim_fail(s, "P37", "leadership keeps moving, although the firewall does not change");
    }
    sim_at(s, sim_now(s) + POLL_NS, on_poll, s);
}

void sim_firewall_begin(struct sim *s)
{
    struct sim_firewall *f = s->firewall = cb_calloc(1, sizeof *f);
    s->counters.firewalls++;
    f->served_ns = sim_now(s);
    place_proxies(s);
    bool has_pods = s->options.proxies > PODS_MIN && s->options.seed % 4 == 0;
    if (has_pods) {
        make_pods(s);
    }
    if (sim_one_in(s, 4)) {
        sim_trace(s, "the firewall spares open connections");
        memset(f->kept, 0xff, sizeof f->kept);
    }
    if (s->options.seed % 16 == 3 && sim_leader(s) != NULL) {
        enclose_followers(s, sim_leader(s));
    } else if (s->options.seed % 16 == 11 && sim_leader(s) != NULL) {
        divide_proxies(s, sim_leader(s));
    } else if (has_pods && sim_leader(s) != NULL && sim_one_in(s, 2)) {
        block_hosts(s, 1U << sim_leader(s)->id);
    } else {
        for (uint64_t rules = sim_one_in(s, 3) ? 2 : 1; rules > 0; rules--) {
            add_rule(s);
        }
    }
    if (sim_one_in(s, 3)) {
        kill_member(s);
    }
    f->events_left = (unsigned)sim_between(s, 0, EVENTS_MAX);
    f->event_ns = sim_now(s) + sim_between(s, SECONDS(3), SECONDS(25));
    on_poll(s);
}
