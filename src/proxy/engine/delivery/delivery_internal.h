/* What the files of this layer share. */
#ifndef CB_PROXY_ENGINE_DELIVERY_DELIVERY_INTERNAL_H
#define CB_PROXY_ENGINE_DELIVERY_DELIVERY_INTERNAL_H

#include "common/base/cb_map.h"
#include "proxy/engine/delivery/delivery.h"

struct delivery {
    struct engine_env *env;
    struct session *session;
    struct cb_list unconfirmed; /* struct replies whose hosts may lack the replies to their puts */
    uint64_t poll_ns;
    struct cb_buf received_jobs; /* the ids of the latest puts whose replies were received */
    uint64_t crash_ns;           /* when a worker last disconnected with a job; 0: none has */
    uint64_t crash_until_ns;     /* on the clock `running_ns`: when its other sockets have closed */

    struct cb_buf
        interrupted;       /* keys of the jobs whose clients were closed since the last attach */
    struct cb_map guarded; /* by the same key */
    uint64_t guarded_until_ns;
};

#endif
