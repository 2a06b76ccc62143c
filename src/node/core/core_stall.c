/* Detects that this member's storage has stalled.
 *
 * The measure is the age of the oldest unfinished operation on the log or the database, so a slow,
 * a hung and a full disk are all the same case. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

/* The recent delay is the highest of the current window and the one before. */
#define WINDOW_NS CB_NS_PER_S
/* A slow commit delays no client until too many changes wait behind it, so it gets more time. */
#define COMMIT_GRACE_MS 2000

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
    if (s->is_logged != (delay_ms >= CB_DISK_STALLED_MS)) {
        s->is_logged = !s->is_logged;
        cb_log(s->is_logged ? CB_LOG_ERROR : CB_LOG_INFO,
               s->is_logged ? "disk.stalled" : "disk.resumed", "delay_ms=%" PRIu64, delay_ms);
    }
}

void core_stall_check(struct core *c)
{
    sample_delay(c);
    bool is_blocked = core_flush_is_behind(c, 0) || replica_has_deferred(c->replica) ||
                      replica_log_is_over_limit(c->replica);
    uint64_t commit_ms = cb_excess(commit_delay_ms(c), is_blocked ? 0 : COMMIT_GRACE_MS);
    const struct handover_disk disk = {
        .delay_ms = cb_max(log_and_read_delay_ms(c), commit_ms),
        .is_full = replica_waits_for_room(c->replica) || store_is_full(c->store),
        .has_backlog = replica_has_deferred(c->replica),
        .clients_wait =
            is_blocked || proposer_delay_ns(c->proposer) >= HANDOVER_SLOW_MS * CB_NS_PER_MS,
    };
    handover_check(&c->handover, &c->health, disk);
}
