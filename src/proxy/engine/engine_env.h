/* What all layers of the engine share: the callbacks to the process, and the time. */
#ifndef CB_PROXY_ENGINE_ENGINE_ENV_H
#define CB_PROXY_ENGINE_ENGINE_ENV_H

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "proxy/engine/engine.h"

#define ENGINE_NEVER UINT64_MAX
/* Limits what a pause between two ticks adds to `running_ns`. */
#define ENGINE_RUNNING_STEP_NS (100 * CB_NS_PER_MS)

struct engine_env {
    struct engine_ops ops;
    uint64_t now_ns;
    uint64_t ticked_ns;
    uint64_t running_ns; /* a clock that stops while the process stalls */
};

/* Returns the time since the last tick. A layer that must detect stalls asks for frequent ticks. */
static inline uint64_t engine_pause_ns(const struct engine_env *env)
{
    return cb_excess(env->now_ns, env->ticked_ns);
}

#endif
