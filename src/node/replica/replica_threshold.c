/* Limits the Raft log in bytes.
 *
 * libraft counts entries: it takes a snapshot after `threshold` entries and keeps `trailing`
 * entries before it. Counts that suit small entries would keep gigabytes of large jobs, so both are
 * derived from the sizes of the entries. The log grows by one third of its limit between snapshots
 * and keeps two thirds.
 *
 * A leader extends its log for a member that is offline or catching up: its snapshots then remove
 * no entry, until the member has caught up or the log has reached a second, higher limit. */
#include "node/replica/replica_internal.h"

#include <limits.h>

#define MASK (REPLICA_SIZES - 1)
static_assert((REPLICA_SIZES & MASK) == 0, "an index is taken modulo a power of two");
static_assert(CB_RAFT_SNAPSHOT_THRESHOLD + CB_RAFT_SNAPSHOT_TRAILING <= REPLICA_SIZES,
              "the sizes of the entries are known unless the log is extended");

/* Memory that libraft uses for an entry in addition to its bytes. */
#define ENTRY_OVERHEAD 128
/* A follower may have this fraction of the kept entries unacknowledged. */
#define TRAILING_PER_INFLIGHT 8

/* ---- sizes of entries ---- */

/* Returns the running total of sizes at `index`, or at the nearest index that is still known. */
static uint64_t bytes_to(const struct replica_sizes *s, uint64_t index)
{
    if (s->next == 0 || index < s->first) {
        return 0;
    }
    return s->to[cb_clamp(index, cb_excess(s->highest, MASK), s->next - 1) & MASK];
}

void replica_size_note(struct replica *r, uint64_t index, size_t len)
{
    struct replica_sizes *s = &r->sizes;
    bool is_known = s->first <= index && index <= s->next && s->highest < index + MASK;
    if (s->next == 0 || !is_known) {
        *s = (struct replica_sizes){.first = index}; /* behind a state that was installed */
    }
    s->to[index & MASK] = bytes_to(s, index - 1) + len + ENTRY_OVERHEAD;
    s->next = index + 1;
    s->highest = cb_max(s->highest, index);
}

unsigned replica_trailing_at(const struct replica *r, uint64_t index)
{
    uint64_t end = bytes_to(&r->sizes, index);
    unsigned high = r->config.snapshot_trailing;
    unsigned low = (unsigned)cb_min(CB_RAFT_SNAPSHOT_TRAILING_MIN, high);
    while (low < high) {
        unsigned n = (low + high + 1) / 2;
        if (end - bytes_to(&r->sizes, cb_excess(index, n)) <= r->log_limit / 3 * 2) {
            low = n;
        } else {
            high = n - 1;
        }
    }
    return low;
}

/* The totals at the snapshot and at the start of the log are saved before they leave the ring. */
static void note_snapshot(struct replica *r)
{
    struct replica_sizes *s = &r->sizes;
    if (s->snapshot != replica_peek(r).snapshot.index) {
        s->snapshot = replica_peek(r).snapshot.index;
        s->before = bytes_to(s, s->snapshot);
        s->removed = r->is_extended ? s->removed : bytes_to(s, replica_peek(r).log_offset);
    }
}

uint64_t replica_log_bytes(const struct replica *r)
{
    return cb_excess(bytes_to(&r->sizes, UINT64_MAX), r->sizes.removed);
}

/* A leader writes each entry to blocks of its own, however small it is. */
static uint64_t disk_bytes_of_log(const struct replica *r)
{
    uint64_t entries = cb_excess(r->next_index - 1, replica_peek(r).log_offset);
    return replica_log_bytes(r) + entries * LOG_BLOCK;
}

/* ---- the extended log ---- */

void replica_limit_extended_log(struct replica *r, uint64_t memory_bytes, uint64_t disk_bytes)
{
    r->extended_memory_limit = memory_bytes;
    r->extended_disk_limit = disk_bytes;
}

static bool fits_extended_limits(const struct replica *r)
{
    return replica_log_bytes(r) < r->extended_memory_limit &&
           disk_bytes_of_log(r) < r->extended_disk_limit;
}

/* Returns true if the member can catch up from the log now, but not from a log after `offset`. */
static bool needs_entries(struct replica *r, const struct raft_server *member, uint64_t offset)
{
    raft_index match;
    if (member->id == r->id || member->role == RAFT_SPARE ||
        raft_match_index(&r->raft, member->id, &match) != 0) {
        return false;
    }
    /* A member that has not replied in this term, such as the previous leader, has at most the
     * entries of earlier terms. */
    uint64_t at_most = match != 0 ? match : r->view.term_start_index;
    return match <= offset && at_most > replica_peek(r).log_offset;
}

static bool should_extend(struct replica *r, uint64_t index)
{
    const struct raft_configuration *c = replica_peek(r).configuration;
    if (!replica_peek(r).is_leader || !fits_extended_limits(r)) {
        return false;
    }
    uint64_t offset = cb_excess(index, replica_trailing_at(r, index));
    for (unsigned i = 0; i < c->n; i++) {
        if (needs_entries(r, &c->servers[i], offset)) {
            return true;
        }
    }
    return false;
}

unsigned replica_choose_trailing(struct replica *r, uint64_t index)
{
    note_snapshot(r); /* the previous one, while `is_extended` still describes it */
    unsigned usual = replica_trailing_at(r, index);
    uint64_t all = index - replica_peek(r).log_offset;
    r->is_extended = all > usual && should_extend(r, index);
    r->counters.snapshots_extended += r->is_extended;
    return r->is_extended ? (unsigned)all : usual;
}

/* ---- limits ---- */

uint64_t replica_log_excess(const struct replica *r)
{
    uint64_t appended = cb_excess(bytes_to(&r->sizes, UINT64_MAX), r->put.bytes_before);
    uint64_t on_disk = appended + cb_excess(r->next_index, r->put.next_before) * LOG_BLOCK;
    uint64_t limit = r->config.log_bytes / 3;
    if (!r->put.active || r->put.install) {
        return 0;
    }
    return on_disk > limit + r->pin_disk_limit ? UINT64_MAX : cb_excess(appended, limit);
}

bool replica_log_is_over_limit(const struct replica *r)
{
    return replica_log_excess(r) > 0;
}

void replica_threshold_snapshot_begins(struct replica *r)
{
    r->put.bytes_before = bytes_to(&r->sizes, UINT64_MAX);
    r->put.next_before = r->next_index;
    replica_threshold_set(r);
}

void replica_limit_log(struct replica *r,
                       uint64_t bytes,
                       uint64_t pinned_bytes,
                       uint64_t pinned_disk_bytes)
{
    r->log_limit = cb_min(bytes, r->config.log_bytes);
    r->pin_limit = pinned_bytes;
    r->pin_disk_limit = pinned_disk_bytes;
}

static bool fits_pin_limits(const struct replica *r)
{
    return replica_log_bytes(r) < r->log_limit + r->pin_limit &&
           disk_bytes_of_log(r) < r->log_limit + r->pin_disk_limit;
}

static unsigned threshold_of(struct replica *r)
{
    uint64_t kept = replica_log_bytes(r);
    uint64_t grown = cb_excess(bytes_to(&r->sizes, UINT64_MAX), r->sizes.before);
    if (r->put.active || (r->is_pinned && fits_pin_limits(r))) {
        return UINT_MAX;
    }
    bool is_too_long =
        r->is_extended ? !should_extend(r, raft_last_applied(&r->raft)) : kept > r->log_limit;
    return grown > r->log_limit / 3 || is_too_long ? 1 : r->config.snapshot_threshold;
}

void replica_threshold_set(struct replica *r)
{
    note_snapshot(r);
    uint64_t inflight = replica_trailing_at(r, r->next_index - 1) / TRAILING_PER_INFLIGHT;
    raft_set_snapshot_threshold(&r->raft, threshold_of(r));
    raft_set_max_inflight_entries(
        &r->raft, (unsigned)cb_clamp(inflight, CB_RAFT_INFLIGHT_MIN, r->config.inflight_max));
}
