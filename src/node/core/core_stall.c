/* Detects that this member's storage has stalled, and transfers leadership away from it.
 *
 * The measure is the age of the oldest unfinished operation on the log or the database, so a slow,
 * a hung and a full disk are all the same case. Leadership moves only to a member that is clearly
 * faster: when all disks pause together, or are equally busy, the cluster waits. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

/* A leader starts to poll the others at the first delay, and steps aside at the second. */
#define SUSPECT_MS 500
#define TRANSFER_MS 1000
/* How many times shorter the delay of the next leader must be. */
#define FASTER_BY 4
/* The recent delay is the highest of the current window and the one before. */
#define WINDOW_NS CB_NS_PER_S
/* Longest wait for the next leader to receive the whole log. Nothing is proposed meanwhile. */
#define CATCH_UP_NS (500 * CB_NS_PER_MS)
#define RETRY_NS (5 * CB_NS_PER_S)
#define RETRY_WHEN_BLOCKED_NS CB_NS_PER_S

static uint64_t commit_delay_ms(const struct core *c)
{
    return c->flushes.is_committing ? (core_now(c) - c->flushes.last_ns) / CB_NS_PER_MS : 0;
}

static uint64_t log_and_read_delay_ms(const struct core *c)
{
    return cb_max(c->replica != NULL ? replica_write_delay_ms(c->replica) : 0,
                  core_bodies_delay_ms(c));
}

uint64_t core_disk_delay_ms(const struct core *c)
{
    return cb_max(cb_max(commit_delay_ms(c), log_and_read_delay_ms(c)),
                  cb_max(c->stall.peak_ms[0], c->stall.peak_ms[1]));
}

static bool is_blocked(const struct core *c)
{
    return core_flush_is_behind(c) || replica_log_is_over_limit(c->replica);
}

/* A slow commit delays no client until too many changes wait behind it, so it gets more time. */
static uint64_t harmful_delay_ms(const struct core *c)
{
    uint64_t grace_ms = is_blocked(c) ? 0 : CORE_STALLED_MS - TRANSFER_MS;
    return cb_max(log_and_read_delay_ms(c), cb_excess(commit_delay_ms(c), grace_ms));
}

bool core_stall_wants_reports(const struct core *c)
{
    return c->view.role == REPLICA_LEADER && harmful_delay_ms(c) >= SUSPECT_MS;
}

/* Compares the member's report with this member's delay at the time of that report. */
static bool is_faster(const struct core *c, uint64_t id, uint64_t delay_ms)
{
    const struct core_report *report = core_report_of(c, id);
    if (report == NULL) {
        return false;
    }
    uint64_t then_ms = cb_excess(delay_ms, (core_now(c) - report->asked_ns) / CB_NS_PER_MS);
    return then_ms >= SUSPECT_MS &&
           report->load.disk_delay_ms < cb_min(then_ms / FASTER_BY, TRANSFER_MS);
}

/* Returns the faster voter with the longest log, or 0. */
static uint64_t choose_successor(const struct core *c, uint64_t delay_ms)
{
    struct replica_status s;
    uint64_t successor = 0;
    uint64_t longest = 0;
    replica_status(c->replica, &s);
    for (size_t i = 0; i < s.peer_count; i++) {
        const struct replica_peer_status *p = &s.peers[i];
        bool follows = p->role == REPLICA_VOTER && p->silent_ms < SUSPECT_MS && !p->is_log_full &&
                       p->match_index + CB_ENTRIES_IN_FLIGHT_MAX >= s.commit_index;
        if (follows && p->match_index > longest && is_faster(c, p->id, delay_ms)) {
            longest = p->match_index;
            successor = p->id;
        }
    }
    return successor;
}

static void begin_transfer(struct core *c)
{
    struct core_stall *s = &c->stall;
    uint64_t delay_ms = harmful_delay_ms(c);
    bool clients_wait = is_blocked(c) || proposer_delay_ns(c->proposer) >= CATCH_UP_NS;
    uint64_t retry_ns = clients_wait ? RETRY_WHEN_BLOCKED_NS : RETRY_NS;
    if (delay_ms < TRANSFER_MS || (s->attempt_ns != 0 && core_now(c) - s->attempt_ns < retry_ns)) {
        return;
    }
    s->successor = choose_successor(c, delay_ms);
    if (s->successor != 0) {
        bool is_full = replica_waits_for_room(c->replica) || store_is_full(c->store);
        s->attempt_ns = core_now(c);
        cb_log(CB_LOG_WARN, is_full ? "space.hands-over" : "disk.leadership_transfer",
               "member=%" PRIu64 " why=\"this disk is %s\"", s->successor,
               is_full ? "full" : "slow");
    }
}

void core_hand_over(struct core *c, uint64_t id)
{
    c->stall.successor = id;
    c->stall.attempt_ns = core_now(c);
}

/* libraft notifies the successor only once, and the successor ignores that unless it has the whole
 * log on disk. */
static bool has_whole_log(const struct core *c, uint64_t id)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    for (size_t i = 0; i < s.peer_count; i++) {
        if (s.peers[i].id == id) {
            return s.peers[i].match_index >= s.last_index;
        }
    }
    return false;
}

void core_stall_turn(struct core *c)
{
    struct core_stall *s = &c->stall;
    if (s->successor != 0 &&
        (c->view.role != REPLICA_LEADER || core_now(c) - s->attempt_ns >= CATCH_UP_NS ||
         (has_whole_log(c, s->successor) && replica_transfer(c->replica, s->successor)))) {
        s->successor = 0;
    }
}

static void sample_delay(struct core *c)
{
    struct core_stall *s = &c->stall;
    if (core_now(c) - s->window_ns >= WINDOW_NS) {
        s->window_ns = core_now(c);
        s->peak_ms[1] = s->peak_ms[0];
        s->peak_ms[0] = 0;
    }
    s->peak_ms[0] = cb_max(s->peak_ms[0], cb_max(commit_delay_ms(c), log_and_read_delay_ms(c)));
    uint64_t delay_ms = core_disk_delay_ms(c);
    if (s->is_logged != (delay_ms >= CORE_STALLED_MS)) {
        s->is_logged = !s->is_logged;
        cb_log(s->is_logged ? CB_LOG_ERROR : CB_LOG_INFO,
               s->is_logged ? "disk.stalled" : "disk.resumed", "delay_ms=%" PRIu64, delay_ms);
    }
}

void core_stall_check(struct core *c)
{
    sample_delay(c);
    if (c->view.role == REPLICA_LEADER && c->stall.successor == 0) {
        begin_transfer(c);
    }
}
