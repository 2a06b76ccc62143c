/* Members fail while followers have a backlog of deferred entries (ADR 40).
 *
 * Usually one follower misses a flood, and returns with a database that is too slow to catch up.
 * Each other member is then killed in turn. Otherwise all followers' databases are slower than the
 * load, and the leader is killed. P14 holds throughout, and a member serves 5 s after each kill. */
#include "sim/sim_catch_up.h"

#include "common/base/cb_mem.h"
#include "sim/sim_faults_internal.h"

#define POLL_NS MILLIS(100)
/* Limits the wait for a follower that needs a state transfer, or has nothing to catch up with. */
#define READY_WAIT_NS SECONDS(20)

struct sim_catch_up {
    struct sim_node *laggard; /* NULL: all followers are slow */
    struct sim_node *victim;
    uint32_t remaining; /* a bit for each node that is still to be killed */
    uint64_t killed_ns, deadline_ns;
    uint64_t elections_while_deferring;
};

static void after(struct sim *s, uint64_t ns, void (*run)(void *arg))
{
    sim_at(s, sim_now(s) + ns, run, s);
}

static void stop(struct sim_node *n)
{
    n->stays_down = true;
    if (sim_node_is_up(n)) {
        n->sim->counters.crashes++;
        sim_node_crash(n);
    }
}

static void start(struct sim_node *n)
{
    n->stays_down = false;
    sim_fault_boot(n->sim, (unsigned)n->id, 0);
}

static void end(struct sim *s)
{
    for (struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        n->commit_ns = 0;
    }
    cb_free(s->catch_up);
    s->catch_up = NULL;
    sim_faults_boot_rest(s);
}

/* ---- one kill ---- */

static void on_ready_poll(void *arg);

static void on_return(void *arg)
{
    struct sim *s = arg;
    start(s->catch_up->victim);
    s->catch_up->deadline_ns = sim_now(s) + READY_WAIT_NS;
    after(s, POLL_NS, on_ready_poll);
}

static void on_serving_poll(void *arg)
{
    struct sim *s = arg;
    const struct sim_catch_up *c = s->catch_up;
    const struct sim_node *leader = sim_leader(s);
    if (leader == NULL) {
        sim_check_outage(s, "P14", sim_now(s) - c->killed_ns, SIM_CALM_STALL_MAX_NS);
        after(s, POLL_NS, on_serving_poll);
        return;
    }
    s->counters.backlog_failovers += leader != c->laggard && s->counters.elections_while_deferring >
                                                                 c->elections_while_deferring;
    after(s, SIM_CALM_STALL_MAX_NS + SECONDS(1), on_return);
}

static void kill_member(struct sim_node *n)
{
    struct sim *s = n->sim;
    struct sim_catch_up *c = s->catch_up;
    c->victim = n;
    c->remaining &= ~(1U << n->id);
    c->killed_ns = sim_now(s);
    c->elections_while_deferring = s->counters.elections_while_deferring;
    stop(n);
    on_serving_poll(s);
}

/* Returns true if the running members have the log, and only the laggard may have a backlog. */
static bool is_ready(struct sim *s)
{
    const struct sim_node *leader = sim_leader(s);
    for (const struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        if (!n->stays_down &&
            (leader == NULL || !n->is_started || n->installs ||
             replica_commit_index(n->replica) + CB_ENTRIES_IN_FLIGHT_MAX < leader->commit_index ||
             (n != s->catch_up->laggard && replica_has_deferred(n->replica)))) {
            return false;
        }
    }
    return true;
}

static void on_ready_poll(void *arg)
{
    struct sim *s = arg;
    const struct sim_catch_up *c = s->catch_up;
    if (c->remaining == 0 || sim_now(s) >= c->deadline_ns) {
        end(s);
    } else if (is_ready(s)) {
        s->counters.kills_beside_backlog += replica_has_deferred(c->laggard->replica);
        kill_member(&s->nodes[__builtin_ctz(c->remaining)]);
    } else {
        after(s, POLL_NS, on_ready_poll);
    }
}

/* ---- the two situations ---- */

static void miss_flood(struct sim *s)
{
    struct sim_catch_up *c = s->catch_up;
    uint64_t id = sim_leader(s)->id % s->options.nodes + 1;
    c->laggard = c->victim = &s->nodes[id];
    c->laggard->commit_ns = sim_between(s, MILLIS(300), MILLIS(2500));
    stop(c->laggard);
    c->remaining = ((1U << s->options.nodes) - 1) << 1 & ~(1U << id);
    /* The quorum must need the laggard after each kill. */
    for (uint32_t spare = (s->options.nodes - 3) / 2; spare > 0; spare--) {
        id = id % s->options.nodes + 1;
        c->remaining &= ~(1U << id);
        stop(&s->nodes[id]);
    }
    after(s, sim_between(s, SECONDS(3), SECONDS(12)), on_return);
}

static void on_overloaded(void *arg)
{
    struct sim *s = arg;
    struct sim_node *leader = sim_leader(s);
    if (leader == NULL || leader->commit_ns != 0) {
        end(s); /* a slow commit from before has moved leadership */
        return;
    }
    s->counters.slow_follower_failovers++;
    kill_member(leader);
}

static void overload_followers(struct sim *s)
{
    for (struct sim_node *n = s->nodes + 1; n <= s->nodes + s->options.nodes; n++) {
        n->commit_ns = n != sim_leader(s) ? sim_between(s, MILLIS(100), MILLIS(300)) : 0;
    }
    after(s, SECONDS(30), on_overloaded);
}

void sim_catch_up_begin(struct sim *s)
{
    s->catch_up = cb_calloc(1, sizeof *s->catch_up);
    if (sim_one_in(s, 3)) {
        overload_followers(s);
    } else {
        miss_flood(s);
    }
}
