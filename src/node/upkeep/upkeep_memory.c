#include "node/upkeep/upkeep_memory.h"

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/metrics/process.h"
#include "common/rpc/rpc.h"
#include "node/loop/loop.h"

/* A release locks the allocator, and a busy node faults the pages in again. So it needs this much
 * unused memory, for this long. */
#define SPARE_MIN (32 * CB_MIB)
#define SPARE_SECONDS 10
/* Fragmented memory cannot be released: this limits how often that is tried in vain. */
#define REPEAT_SECONDS 30

void upkeep_memory_fit_libraries(uint64_t limit)
{
    rpc_limit_read_buffers();
    if (limit < CB_TUNE_FOR_SIZE_BELOW_BYTES) {
        cb_mem_tune_for_size();
    }
}

static void release(void *arg)
{
    (void)arg;
    cb_mem_give_back();
}

static void on_released(void *arg)
{
    struct upkeep_memory *m = arg;
    m->is_releasing = false;
}

void upkeep_memory_check(struct upkeep_memory *m,
                         struct uv_loop_s *loop,
                         uint64_t in_use,
                         uint64_t limit)
{
    uint64_t resident = process_memory().used;
    bool has_spare = cb_excess(resident, in_use) >= cb_max(SPARE_MIN, in_use / 8);
    m->seconds = has_spare ? m->seconds + 1 : 0;
    bool is_due =
        m->seconds % REPEAT_SECONDS == SPARE_SECONDS || (has_spare && resident > limit / 4 * 3);
    if (is_due && !m->is_releasing) {
        m->is_releasing = true;
        loop_work(loop, "memory-release", release, on_released, m);
    }
}
