#include "node/proposer/pipeline/pipeline_pace.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"

/* Each such part of the latency allows one entry in flight. */
#define LATENCY_PER_ENTRY_NS (CB_NS_PER_MS / 2)
/* Partial entries are spread over the latency. Each costs every node a write. */
#define PARTIAL_PER_LATENCY 8
#define INTERVAL_MIN_NS CB_NS_PER_MS
/* After this multiple of the latency an entry is in a queue, which further ones would lengthen. */
#define LATE_FACTOR 3
/* Limit the bytes in flight: in a nearly full cluster, and in any other. */
#define BYTES_MIN (CB_ENTRIES_IN_FLIGHT_FULL * CB_ENTRY_SIZE_SOFT)
#define BYTES_MAX (2 * CB_MIB)
/* Admission control sees only applied entries, and a tube takes this multiple of its name. */
#define GROWTH_PER_BYTE 128
/* The latency rises only if this many commits in a row were slower. */
#define SAMPLES 256
/* Weight of the past in the moving average. */
#define SMOOTHING 8
#define SENDER 256 /* one, in the fixed point of `senders` */
/* Messages of several proxies wait for the same turn only if the leader does not keep up. */
#define BUSY_FROM (8 * SENDER)
#define BUSY_UNTIL (4 * SENDER)

/* The estimate is a minimum, because time spent waiting for other entries or for a CPU must not
 * raise it: more entries in flight would then raise it further. */
void pipeline_pace_committed(struct pipeline_pace *pace,
                             uint64_t took_ns,
                             uint64_t bytes,
                             uint32_t ahead)
{
    if (pace->latency_ns == 0 || took_ns < pace->latency_ns) {
        pace->latency_ns = took_ns;
    }
    if (ahead >= CB_ENTRIES_IN_FLIGHT_PARTIAL || bytes >= CB_ENTRY_SIZE_SOFT / 2 || pace->is_busy) {
        return;
    }
    pace->fastest_ns = pace->n_samples == 0 ? took_ns : cb_min(pace->fastest_ns, took_ns);
    if (++pace->n_samples == SAMPLES) {
        pace->latency_ns = pace->fastest_ns;
        pace->n_samples = 0;
    }
}

void pipeline_pace_heard(struct pipeline_pace *pace, uint32_t senders)
{
    if (senders > 0) {
        pace->senders = (pace->senders * (SMOOTHING - 1) + senders * SENDER) / SMOOTHING;
        pace->is_busy = pace->senders >= (pace->is_busy ? BUSY_UNTIL : BUSY_FROM);
    }
}

static uint32_t window_of(const struct pipeline_pace *pace)
{
    return (uint32_t)cb_clamp(pace->latency_ns / LATENCY_PER_ENTRY_NS, CB_ENTRIES_IN_FLIGHT_PARTIAL,
                              CB_ENTRIES_IN_FLIGHT_MAX);
}

/* Entries that commit together are applied in one turn, so their steps are limited too. */
static bool has_capacity(const struct pipeline_pace *pace, const struct pipeline_load *f)
{
    return f->count < window_of(pace) && f->steps < CB_DUE_PER_ENTRY_MAX &&
           f->bytes < cb_clamp(pace->headroom / GROWTH_PER_BYTE, BYTES_MIN, BYTES_MAX);
}

uint64_t pipeline_pace_next_ns(const struct pipeline_pace *pace,
                               const struct pipeline_load *f,
                               bool is_full,
                               uint64_t now_ns)
{
    if (f->count < (is_full ? CB_ENTRIES_IN_FLIGHT_FULL : CB_ENTRIES_IN_FLIGHT_PARTIAL)) {
        return 0;
    }
    if (!has_capacity(pace, f) || now_ns > f->oldest_ns + LATE_FACTOR * pace->latency_ns) {
        return JSM_NEVER;
    }
    if (is_full) {
        return 0;
    }
    /* A network carries many entries at once, but a slow disk may write them one by one. */
    if (f->unstored >= CB_ENTRIES_IN_FLIGHT_PARTIAL) {
        return JSM_NEVER;
    }
    uint64_t interval_ns = cb_max(pace->latency_ns / PARTIAL_PER_LATENCY, INTERVAL_MIN_NS);
    return f->newest_ns + (pace->is_busy ? 2 : 1) * interval_ns;
}

uint32_t pipeline_pace_messages(const struct pipeline_pace *pace)
{
    /* Most of a leader's time goes to messages, whatever their size. */
    return pace->is_busy ? (uint32_t)cb_max(window_of(pace) / PARTIAL_PER_LATENCY, 1)
                         : (uint32_t)cb_max(window_of(pace) / 3, CB_ENTRIES_IN_FLIGHT_PARTIAL);
}
