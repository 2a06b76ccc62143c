/* The leader's admission control: decides from the members' reports whether puts are refused.
 *
 * Disk: entries need a quorum, so a quorum must have --reserve-space free. A member that is silent
 * or stores no entries offers no space, but that alone refuses nothing. While members that have not
 * reported in this term could decide it either way, the log's last decision stands.
 * A member whose files were deleted counts as full, because its copy ends with its process.
 * Without a recent report, the member's own verdict in its Raft acknowledgements counts.
 *
 * Memory: a member that runs out is killed, so the smallest voter sets the limit. It does so
 * also while it is down, because it must load the whole state when it returns.
 *
 * Clients can write hundreds of MiB between two reports. The growth of the queue since a report is
 * therefore subtracted from it, before each entry is proposed. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

static bool is_current(const struct core *c)
{
    return c->view.role == REPLICA_LEADER && c->health.led_term == c->view.term;
}

static struct budget_member member_of(const struct health_row *row)
{
    return (struct budget_member){row->report.job_memory, row->report.keeps_bodies};
}

static bool is_low(const struct health_row *row)
{
    return row->space.free < row->space.wanted || row->report.has_deleted_files;
}

unsigned core_space_signals(const struct core *c)
{
    return is_low(health_row_of(&c->health, c->config.self)) ? HEALTH_LACKS_SPACE
                                                             : HEALTH_HAS_SPACE;
}

static void evaluate(const struct core *c, struct health_row *row, struct budget_queue queue)
{
    struct health_space *v = &row->space;
    uint64_t queue_bytes = budget_queue_disk(queue);
    bool was_low = v->is_known && v->free < v->wanted;
    v->wanted = budget_free_wanted(c->config.reserve_space, queue_bytes,
                                   v->is_known ? was_low : jsm_is_short_of_space(c->machine));
    v->free = cb_excess(row->report.free, cb_excess(queue_bytes, v->queue_bytes));
    if (!is_current(c) || row->progress.role != REPLICA_VOTER) {
        return;
    }
    if (was_low != (v->free < v->wanted)) {
        cb_log(was_low ? CB_LOG_INFO : CB_LOG_WARN, was_low ? "space.room" : "space.low",
               "member=%" PRIu64 " free_mib=%" PRIu64, row->progress.id, v->free / CB_MIB);
    }
    v->is_known = true;
}

static void evaluate_memory(struct health_row *row, const struct jsm_memory *state)
{
    struct health_space *v = &row->space;
    uint64_t used = budget_memory_used(state, member_of(row));
    bool lacks_memory = row->report.job_memory != 0 &&
                        budget_is_memory_low(used, row->report.job_memory, v->lacks_memory);
    if (lacks_memory != v->lacks_memory) {
        cb_log(lacks_memory ? CB_LOG_WARN : CB_LOG_INFO,
               lacks_memory ? "memory.low" : "memory.available",
               "member=%" PRIu64 " used_mib=%" PRIu64 " limit_mib=%" PRIu64, row->progress.id,
               used / CB_MIB, row->report.job_memory / CB_MIB);
    }
    v->lacks_memory = lacks_memory;
}

/* Also gives the proposer the limits that keep connections and policies within the budget. */
static void decide_memory(struct core *c, const struct jsm_memory *state)
{
    struct budget_member members[CB_CLUSTER_NODES_MAX];
    size_t n = 0;
    c->lacks_memory = 0;
    for (struct health_row *row = c->health.rows; row < c->health.rows + c->health.n; row++) {
        if (row->progress.role == REPLICA_VOTER) {
            evaluate_memory(row, state);
            members[n++] = member_of(row);
            c->lacks_memory = row->space.lacks_memory ? row->progress.id : c->lacks_memory;
        }
    }
    c->clients_when_full =
        c->lacks_memory != 0 ? budget_clients_when_full(state, c->clients_when_full) : 0;
    const struct budget_kept kept = budget_limit_kept(state, c->clients_when_full, members, n);
    proposer_limit_kept(c->proposer, &kept);
}

/* Returns the bytes until the next voter runs out of memory or disk space. */
static uint64_t headroom_of(const struct core *c, const struct jsm_memory *state)
{
    uint64_t least = BUDGET_UNLIMITED;
    for (size_t i = 0; i < c->health.n; i++) {
        const struct health_row *row = &c->health.rows[i];
        const struct budget_member member = member_of(row);
        if (row->progress.role == REPLICA_VOTER && member.limit != 0) {
            least = cb_min(least, cb_excess(member.limit, budget_memory_used(state, member)));
        }
        if (row->progress.role == REPLICA_VOTER && row->space.is_known) {
            least = cb_min(least, cb_excess(row->space.free, row->space.wanted));
        }
    }
    return least;
}

void core_space_decide(struct core *c)
{
    struct health_table *t = &c->health;
    if (!is_current(c)) {
        c->clients_when_full = c->space_index = 0;
        return;
    }
    /* Most turns of the loop bring neither an entry nor a report. */
    if (c->space_index == jsm_index(c->machine) + 1) {
        return;
    }
    c->space_index = jsm_index(c->machine) + 1;
    const struct budget_queue queue = core_queue(c);
    size_t voters = 0;
    size_t with_space = 0;
    size_t low = 0;
    size_t unknown = 0;
    for (struct health_row *row = t->rows; row < t->rows + t->n; row++) {
        voters += row->progress.role == REPLICA_VOTER;
        if (row->progress.role != REPLICA_VOTER) {
            continue;
        }
        if (t->now_ns - row->space.heard_ns >= HEALTH_REPORT_NS) {
            low += (row->progress.signals & HEALTH_LACKS_SPACE) != 0;
        } else if (row->space.is_known) {
            evaluate(c, row, queue);
            low += is_low(row);
        } else {
            unknown++;
        }
        with_space += health_verdict(t, row).can_store;
    }
    const struct jsm_memory state = core_state_memory(c);
    decide_memory(c, &state);
    proposer_set_headroom(c->proposer, headroom_of(c, &state));
    size_t quorum = voters / 2 + 1;
    if (c->lacks_memory != 0 || (low > 0 && with_space + unknown < quorum)) {
        proposer_short_of_space(c->proposer, true);
    } else if (c->config.reserve_space == 0 || with_space >= quorum) {
        proposer_short_of_space(c->proposer, false);
    }
}

void core_space_heard(struct core *c, uint64_t id, const struct health_report *r, uint64_t age_ns)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    s.view = c->view; /* the role on which the rest of the core acts */
    health_update(&c->health, &s, core_now(c));
    struct health_row *row = health_record_report(&c->health, id, r, age_ns);
    c->space_index = 0;
    if (row != NULL) {
        row->space.queue_bytes = budget_queue_disk(core_queue(c));
        evaluate(c, row, core_queue(c));
    }
}

/* The estimate of the growth can be too low by half, so reports must be recent near the limit. */
bool core_space_wants_reports(const struct core *c)
{
    uint64_t queue_bytes = budget_queue_disk(core_queue(c));
    for (size_t i = 0; is_current(c) && i < c->health.n; i++) {
        const struct health_row *row = &c->health.rows[i];
        if (row->space.is_known && row->space.free >= row->space.wanted &&
            c->health.now_ns - row->space.heard_ns < 2 * CORE_SPACE_NS &&
            cb_excess(queue_bytes, row->space.queue_bytes) >
                cb_excess(row->report.free, c->config.reserve_space) / 4) {
            return true;
        }
    }
    return false;
}
