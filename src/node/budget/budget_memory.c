#include "node/budget/budget.h"

#include "common/base/cb_math.h"

/* Libraries, threads, and the buffers that the largest jobs pass through. */
#define PROCESS_BYTES (64 * CB_MIB)
/* A job with its index entries, and a body too small to evict. */
#define JOB_BYTES 320
/* Optional fields with a unique key and its index entry. A remembered put takes less. */
#define EXTRA_BYTES 224
/* A tube with its first index block. */
#define TUBE_BYTES 2048
#define BODY_CACHE_MAX (256 * CB_MIB)
#define LOG_MIN (12 * CB_MIB)
/* An uncommitted body exists in the state machine, in the batch and in LMDB's dirty pages. */
#define DIRTY_COPIES 3

struct budget_memory budget_plan_memory(uint64_t total, uint64_t body_cache)
{
    struct budget_memory m = {
        .total = total,
        .body_cache = body_cache == BUDGET_CACHE_AUTO ? cb_clamp(total / 16, 1, BODY_CACHE_MAX)
                                                      : cb_min(body_cache, total / 2),
        .fetched = cb_clamp(total / 32, CB_JOB_SIZE_MAX + 2 * CB_BODY_FETCH_BYTES,
                            CB_BODIES_HERE_BYTES_MAX),
        .dirty = cb_clamp(total / 32, CB_JOB_SIZE_MAX, CB_STORE_DIRTY_BYTES_MAX),
        .log = cb_clamp(total / 32 * 3, LOG_MIN, CB_RAFT_LOG_BYTES),
        .session_queue = cb_clamp(total / 256, CB_MIB, CB_SESSION_QUEUE_BYTES_MAX),
    };
    /* The log exceeds its limit by a third while a snapshot waits for the disk. */
    uint64_t fixed =
        PROCESS_BYTES + m.body_cache + m.fetched + DIRTY_COPIES * m.dirty + m.log + m.log / 3;
    /* A follower that fetches the state holds two states for a moment. A leader never does, so it
     * can use part of the second half for the log. */
    m.jobs = cb_max(cb_excess(total, fixed) / 2, total / 16);
    m.pinned_log = m.jobs / 4;
    return m;
}

uint64_t budget_queue_memory(struct budget_queue queue, bool keeps_bodies, uint64_t limit)
{
    /* Workers cannot free remembered puts, so these alone must never refuse puts. CB_RESENDS_MAX
     * bounds the part that is not charged. */
    uint64_t resends = cb_min(queue.resends * EXTRA_BYTES, limit / 4 * 3);
    /* Refusing puts would not remove the tubes that connections alone keep alive. */
    return queue.jobs * JOB_BYTES + queue.extras * EXTRA_BYTES + resends +
           cb_min(queue.tubes, queue.jobs) * TUBE_BYTES + (keeps_bodies ? queue.body_bytes : 0);
}

bool budget_is_memory_low(uint64_t used, uint64_t limit, bool was_low)
{
    return used >= (was_low ? limit - limit / 16 : limit);
}
