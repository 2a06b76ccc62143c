/* The periodic checks of a member's resources, and their result for operators. */
#include <inttypes.h>

#include "node/core/core_internal.h"

/* Shortest interval between checks. An idle member checks every CORE_SPACE_NS at least. */
#define CHECK_NS (100 * CB_NS_PER_MS)
/* How long a put that the job limits refused is reported. */
#define REFUSAL_NS (5 * CB_NS_PER_S)
/* Requests that wait this long in the leader are reported as held back. */
#define HELD_MS 2000

static void note_refusals(struct core *c)
{
    struct core_refusals *r = &c->refusals;
    const struct jsm_capacity limits = jsm_capacity_now(c->machine);
    uint64_t count = jsm_puts_refused(c->machine);
    if (limits.jobs != r->limits.jobs || limits.bytes != r->limits.bytes) {
        r->reported_until_ns = 0;
    } else if (count > r->count && !jsm_is_short_of_space(c->machine) &&
               (limits.jobs != 0 || limits.bytes != 0)) {
        r->reported_until_ns = core_now(c) + REFUSAL_NS;
    }
    r->count = count;
    r->limits = limits;
}

static void continue_handover(struct core *c)
{
    if (c->handover.reason != HANDOVER_NONE) {
        handover_continue(&c->handover, core_health(c), c->replica);
    }
}

bool core_hand_over(struct core *c, enum handover_reason reason, uint64_t target)
{
    bool has_begun = handover_begin(&c->handover, core_health(c), reason, target);
    continue_handover(c);
    return has_begun;
}

void core_record_reach(struct core *c, const struct wire_reach *m, bool is_local)
{
    reach_record(&c->reach, m, is_local, core_now(c));
}

const struct reach_list *core_reach(const struct core *c)
{
    return &c->reach;
}

static void send_signals(struct core *c)
{
    replica_set_signals(c->replica, reach_signals(&c->reach, &c->health, c->view.leader_id) |
                                        handover_signals(&c->handover, &c->view, core_now(c)) |
                                        core_space_signals(c));
}

void core_monitor_turn(struct core *c)
{
    if (!c->is_started || c->is_stopped) {
        continue_handover(c);
        return;
    }
    uint64_t now = core_now(c);
    if (now - c->checked_ns >= CHECK_NS) {
        c->checked_ns = now;
        c->space_index = 0;
        reach_update(&c->reach, core_health(c));
        c->health.hears_proxy = proposer_hears_proxy(c->proposer);
        core_budget_check(c);
        core_stall_check(c);
        core_pace_check(c);
        send_signals(c);
        note_refusals(c);
    }
    core_space_decide(c);
    continue_handover(c);
}

/* The turn that follows runs the checks. */
void core_monitor_timer_fired(struct core *c)
{
    if (c->view.role == REPLICA_LEADER && !c->is_stopped) {
        core_level_turn(c);
    }
    c->env.set_timer(c->env.data, CORE_TIMER_SPACE, core_now(c) + CORE_SPACE_NS);
}

static bool has_voter_with_deleted_files(const struct health_table *t)
{
    for (const struct health_row *row = t->rows; row < t->rows + t->n; row++) {
        if (row->progress.role == REPLICA_VOTER && row->report.has_deleted_files) {
            return true;
        }
    }
    return false;
}

void core_describe_problem(const struct core *c, struct cb_buf *out)
{
    const char *full = "the cluster is full, and puts fail with OUT_OF_MEMORY";
    const char *lacks_memory = health_row_of(&c->health, c->lacks_memory)->progress.name;
    bool is_short = jsm_is_short_of_space(c->machine);
    /* Replies to a proxy are sent in order, so they all wait for a body that is being read. */
    uint64_t delay_ms =
        cb_max(proposer_delay_ns(c->proposer) / CB_NS_PER_MS, core_bodies_delay_ms(c));
    const char *slow = health_row_of(&c->health, core_slow_database(c))->progress.name;
    if (delay_ms >= HELD_MS && slow[0] != '\0') {
        cb_buf_printf(out,
                      "commands have waited %" PRIu64
                      " s for the database of %s: its disk is slow, "
                      "stalled or full",
                      delay_ms / 1000, slow);
    } else if (delay_ms >= HELD_MS) {
        cb_buf_printf(out,
                      "commands have waited %" PRIu64 " s: too many members have a stalled or full "
                      "disk, or a slow network",
                      delay_ms / 1000);
    } else if (is_short && lacks_memory[0] != '\0') {
        cb_buf_printf(out, "%s: %s has no memory for more jobs; delete jobs or give it more memory",
                      full, lacks_memory);
    } else if (is_short && has_voter_with_deleted_files(&c->health)) {
        cb_buf_append_str(out,
                          "puts fail with OUT_OF_MEMORY: too few members have both their files "
                          "and free disk space; take a backup now, and stop no member");
    } else if (is_short) {
        cb_buf_printf(
            out, "%s: too few members have --reserve-space free; delete jobs or free disk space",
            full);
    } else if (!jsm_is_within_capacity(c->machine, 1) ||
               core_now(c) < c->refusals.reported_until_ns) {
        cb_buf_printf(
            out, "%s: --max-jobs or --max-bytes is reached; delete jobs or raise the limit", full);
    }
}
