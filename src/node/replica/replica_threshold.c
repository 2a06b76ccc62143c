/* Limits the Raft log in bytes.
 *
 * libraft counts entries: it takes a snapshot after `threshold` entries and keeps `trailing`
 * entries before it. Counts that suit small entries would keep gigabytes of large jobs, so both are
 * derived from the sizes of the entries. The log grows by one third of its limit between snapshots
 * and keeps two thirds. */
#include "node/replica/replica_internal.h"

#include <limits.h>

#define MASK (REPLICA_SIZES - 1)
_Static_assert((REPLICA_SIZES & MASK) == 0, "an index is taken modulo a power of two");
_Static_assert(CB_RAFT_SNAPSHOT_THRESHOLD + CB_RAFT_SNAPSHOT_TRAILING <= REPLICA_SIZES,
               "the sizes of all entries that are kept are known");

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
        s->removed = bytes_to(s, replica_peek(r).log_offset);
    }
}

uint64_t replica_log_bytes(const struct replica *r)
{
    return cb_excess(bytes_to(&r->sizes, UINT64_MAX), r->sizes.removed);
}

/* ---- limits ---- */

bool replica_log_is_over_limit(const struct replica *r)
{
    uint64_t appended = cb_excess(bytes_to(&r->sizes, UINT64_MAX), r->put.bytes_before);
    return r->put.active && !r->put.install && appended > r->config.log_bytes / 3;
}

void replica_threshold_snapshot_begins(struct replica *r)
{
    r->put.bytes_before = bytes_to(&r->sizes, UINT64_MAX);
    replica_threshold_set(r);
}

void replica_limit_log(struct replica *r, uint64_t bytes, uint64_t pinned_bytes)
{
    r->log_limit = cb_min(bytes, r->config.log_bytes);
    r->pin_limit = pinned_bytes;
}

static unsigned threshold_of(const struct replica *r)
{
    uint64_t kept = replica_log_bytes(r);
    uint64_t grown = cb_excess(bytes_to(&r->sizes, UINT64_MAX), r->sizes.before);
    if (r->put.active || (r->is_pinned && kept < r->log_limit + r->pin_limit)) {
        return UINT_MAX;
    }
    return grown > r->log_limit / 3 || kept > r->log_limit ? 1 : r->config.snapshot_threshold;
}

void replica_threshold_set(struct replica *r)
{
    note_snapshot(r);
    uint64_t inflight = replica_trailing_at(r, r->next_index - 1) / TRAILING_PER_INFLIGHT;
    raft_set_snapshot_threshold(&r->raft, threshold_of(r));
    raft_set_max_inflight_entries(
        &r->raft, (unsigned)cb_clamp(inflight, CB_RAFT_INFLIGHT_MIN, r->config.inflight_max));
}
