/* Decides when this member compacts its database.
 *
 * Members take turns, so that a quorum always has its full disk bandwidth. They use Lamport's
 * one-bit mutual exclusion over their status exchange, which needs no leader: a member raises its
 * flag, lowers it again if it sees the flag of a lower id, and starts once every other flag was
 * seen down. A silent or stalled member is ignored, because an overlap costs only speed. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

/* How long space must stay unused before it is returned. A queue that refills would reuse it. */
#define IDLE_SPACE_NS (10 * CB_NS_PER_S)
#define RETRY_NS (60 * CB_NS_PER_S)
/* How long a claim waits for a member that does not reply. */
#define CLAIM_TIMEOUT_NS (5 * CB_NS_PER_S)

static bool has_flag(const struct core *c, uint64_t id)
{
    const struct health_row *row = health_row_of(&c->health, id);
    return row->report.is_compacting && row->report.disk_delay_ms < CB_DISK_STALLED_MS &&
           core_now(c) - row->contact.asked_ns < HEALTH_REPORT_NS;
}

static bool lower_id_has_flag(const struct core *c)
{
    for (uint32_t i = 0; i < c->n_others; i++) {
        if (c->others[i] < c->config.self && has_flag(c, c->others[i])) {
            return true;
        }
    }
    return false;
}

static bool all_flags_are_down(const struct core *c)
{
    uint64_t claimed_ns = c->compaction.claimed_ns;
    for (uint32_t i = 0; i < c->n_others; i++) {
        uint64_t id = c->others[i];
        bool is_current = health_row_of(&c->health, id)->contact.asked_ns > claimed_ns;
        if (has_flag(c, id) || (!is_current && core_now(c) - claimed_ns < CLAIM_TIMEOUT_NS)) {
            return false;
        }
    }
    return true;
}

static bool is_possible(const struct core *c, const struct budget_disk *disk)
{
    return (c->install == NULL || core_install_waits_for_room(c)) &&
           disk->fs_free >= budget_compaction_space(disk);
}

static void start(struct core *c, const struct budget_disk *disk)
{
    struct core_compaction *k = &c->compaction;
    k->phase = CORE_COMPACTION_RUNNING;
    k->floor = budget_compaction_floor(disk);
    store_usage(c->store, &k->before);
    cb_log(CB_LOG_INFO, "store.compacting", "file_mib=%" PRIu64 " live_mib=%" PRIu64,
           k->before.file_bytes / CB_MIB, k->before.live_bytes / CB_MIB);
    store_compact(c->store);
}

static void check_running(struct core *c)
{
    struct core_compaction *k = &c->compaction;
    struct store_usage db;
    store_usage(c->store, &db);
    if (db.is_compacting) {
        return;
    }
    bool succeeded = db.compactions > k->before.compactions;
    uint64_t next_ns = core_now(c) + (succeeded ? IDLE_SPACE_NS : RETRY_NS);
    *k = (struct core_compaction){.due_ns = next_ns, .rests_until_ns = next_ns};
}

void core_compact_check(struct core *c, const struct budget_disk *disk)
{
    struct core_compaction *k = &c->compaction;
    uint64_t now = core_now(c);
    if (k->phase == CORE_COMPACTION_RUNNING) {
        if (disk->fs_free < k->floor) {
            store_compact_cancel(c->store);
        }
        check_running(c);
        return;
    }
    /* An open copy would keep the old file allocated. */
    if (!budget_wants_compaction(disk) || core_copy_is_reading(c) || !is_possible(c, disk)) {
        k->due_ns = cb_max(k->due_ns, now + IDLE_SPACE_NS);
    }
    k->is_requested = k->is_requested && is_possible(c, disk);
    if ((!k->is_requested && now < k->due_ns) || lower_id_has_flag(c)) {
        k->phase = CORE_COMPACTION_IDLE;
    } else if (k->phase == CORE_COMPACTION_IDLE) {
        k->phase = CORE_COMPACTION_CLAIMED;
        k->claimed_ns = now;
    } else if (all_flags_are_down(c)) {
        start(c, disk);
    }
}

void core_compact_for_room(struct core *c)
{
    struct core_compaction *k = &c->compaction;
    const struct budget_disk disk = core_disk(c);
    k->is_requested |=
        core_now(c) >= k->rests_until_ns && budget_compaction_helps(&disk) && is_possible(c, &disk);
}

bool core_compact(struct core *c, struct cb_buf *error)
{
    const struct budget_disk disk = core_disk(c);
    if (c->replica == NULL || c->install != NULL) {
        return CB_FAIL(error, "the node is starting or fetching the state; retry when it is ready");
    }
    /* A running compaction satisfies the request. A finished one must not, even if the monitor has
     * not noticed its end: the caller may have seen it counted already. */
    if (c->compaction.phase == CORE_COMPACTION_RUNNING) {
        check_running(c);
    }
    if (c->compaction.phase != CORE_COMPACTION_RUNNING && !is_possible(c, &disk)) {
        return CB_FAIL(error,
                       "compaction needs %" PRIu64 " MiB of free disk space and there are %" PRIu64
                       " MiB; delete jobs or free disk space, then retry",
                       budget_compaction_space(&disk) / CB_MIB + 1, disk.fs_free / CB_MIB);
    }
    c->compaction.is_requested = true;
    return true;
}

bool core_compaction_is_pending(const struct core *c)
{
    return c->compaction.is_requested || c->compaction.phase != CORE_COMPACTION_IDLE;
}
