/* The leader's admission control: decides from the members' reports whether puts are refused.
 *
 * Disk: entries need a quorum, so a quorum must have --reserve-space free. A member that is silent
 * or stores no entries offers no space, but that alone refuses nothing. While members that have not
 * reported in this term could decide it either way, the log's last decision stands.
 *
 * Memory: a member that runs out is killed, so the smallest voter sets the limit.
 *
 * Clients can write hundreds of MiB between two reports. The growth of the queue since a report is
 * therefore subtracted from it, before each entry is proposed. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

/* Long enough for the members to catch up with a new leader. */
#define NOT_STORING_NS (3 * CB_NS_PER_S)

static struct core_voter *voter_of(struct core_space *s, uint64_t id)
{
    for (size_t i = 0; i < s->n_voters; i++) {
        if (s->voters[i].id == id) {
            return &s->voters[i];
        }
    }
    return NULL;
}

static bool is_current(const struct core *c)
{
    return c->view.role == REPLICA_LEADER && c->space.term == c->view.term;
}

static void update_voters(struct core *c)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    struct core_space old = is_current(c) ? c->space : (struct core_space){0};
    c->space.term = c->view.term;
    c->space.n_voters = 0;
    for (const struct replica_peer_status *p = s.peers; p < s.peers + s.peer_count; p++) {
        const struct core_voter *known = voter_of(&old, p->id);
        struct core_voter v = {.id = p->id, .heard_ns = core_now(c), .stored_ns = core_now(c)};
        v = known != NULL ? *known : v;
        if (p->late_ms < CORE_STALLED_MS && v.load.disk_delay_ms < CORE_STALLED_MS) {
            v.stored_ns = core_now(c);
        }
        if (p->role == REPLICA_VOTER) {
            c->space.voters[c->space.n_voters++] = v;
        }
    }
}

static uint64_t free_wanted(const struct core *c, bool was_low)
{
    return budget_free_wanted(c->config.reserve_space, budget_queue_disk(core_queue(c)), was_low);
}

uint64_t core_space_wanted(const struct core *c)
{
    return free_wanted(c, jsm_is_short_of_space(c->machine));
}

static void evaluate(const struct core *c, struct core_voter *v, struct budget_queue queue)
{
    bool was_low = v->is_known ? v->is_low : jsm_is_short_of_space(c->machine);
    uint64_t free_bytes = cb_excess(v->free, cb_excess(budget_queue_disk(queue), v->queue_bytes));
    bool is_low = free_bytes < free_wanted(c, was_low);
    if (is_low != v->is_low) {
        cb_log(is_low ? CB_LOG_WARN : CB_LOG_INFO, is_low ? "space.low" : "space.room",
               "member=%" PRIu64 " free_mib=%" PRIu64, v->id, free_bytes / CB_MIB);
    }
    uint64_t used = budget_queue_memory(queue, v->load.keeps_bodies, v->load.job_memory);
    bool lacks_memory =
        v->load.job_memory != 0 && budget_is_memory_low(used, v->load.job_memory, v->lacks_memory);
    if (lacks_memory != v->lacks_memory) {
        cb_log(lacks_memory ? CB_LOG_WARN : CB_LOG_INFO,
               lacks_memory ? "memory.low" : "memory.available",
               "member=%" PRIu64 " used_mib=%" PRIu64 " limit_mib=%" PRIu64, v->id, used / CB_MIB,
               v->load.job_memory / CB_MIB);
    }
    v->is_known = true;
    v->is_low = is_low;
    v->lacks_memory = lacks_memory;
}

void core_space_decide(struct core *c)
{
    struct core_space *s = &c->space;
    if (!is_current(c)) {
        return;
    }
    const struct budget_queue queue = core_queue(c);
    size_t with_space = 0;
    size_t low = 0;
    size_t unknown = 0;
    s->lacks_memory = 0;
    for (struct core_voter *v = s->voters; v < s->voters + s->n_voters; v++) {
        if (cb_excess(c->checked_ns, v->heard_ns) >= CORE_SPACE_SILENT_NS) {
            continue;
        }
        if (!v->is_known) {
            unknown++;
            continue;
        }
        evaluate(c, v, queue);
        low += v->is_low;
        with_space += !v->is_low && cb_excess(c->checked_ns, v->stored_ns) < NOT_STORING_NS;
        s->lacks_memory = v->lacks_memory ? v->id : s->lacks_memory;
    }
    size_t quorum = s->n_voters / 2 + 1;
    if (s->lacks_memory != 0 || (low > 0 && with_space + unknown < quorum)) {
        proposer_short_of_space(c->proposer, true);
    } else if (c->config.reserve_space == 0 || with_space >= quorum) {
        proposer_short_of_space(c->proposer, false);
    }
}

void core_space_heard(struct core *c, uint64_t id, uint64_t free_bytes, struct core_load load)
{
    struct core_voter *v = is_current(c) ? voter_of(&c->space, id) : NULL;
    if (v != NULL) {
        v->heard_ns = core_now(c);
        v->free = free_bytes;
        v->load = load;
        v->queue_bytes = budget_queue_disk(core_queue(c));
        evaluate(c, v, core_queue(c));
    }
}

/* The estimate of the growth can be too low by half, so reports must be recent near the limit. */
bool core_space_wants_reports(const struct core *c)
{
    uint64_t queue_bytes = budget_queue_disk(core_queue(c));
    for (size_t i = 0; is_current(c) && i < c->space.n_voters; i++) {
        const struct core_voter *v = &c->space.voters[i];
        if (v->is_known && !v->is_low &&
            cb_excess(c->checked_ns, v->heard_ns) < 2 * CORE_SPACE_NS &&
            cb_excess(queue_bytes, v->queue_bytes) >
                cb_excess(v->free, c->config.reserve_space) / 4) {
            return true;
        }
    }
    return false;
}

void core_space_check(struct core *c)
{
    if (c->view.role == REPLICA_LEADER) {
        update_voters(c);
        core_space_heard(c, c->config.self, core_free_space(c), core_load(c));
    }
}
