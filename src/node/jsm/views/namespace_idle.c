#include "common/base/cb_namespace.h"
#include "node/jsm/jsm_namespace.h"
#include "node/jsm/jsm_schedule.h"

bool jsm_namespace_is_idle(const struct jsm *m, const struct jsm_namespace_usage *u)
{
    const struct cb_policies *set = jsm_read_policies(m);
    bool is_used = u->name.len == 0 || u->jobs + u->connections + u->watches > 0 ||
                   u->max_jobs > 0 || u->max_bytes > 0;
    for (uint32_t i = 0; !is_used && i < set->n; i++) {
        is_used = cb_namespace_contains(u->name, set->all[i].pattern);
    }
    for (uint32_t i = 0; !is_used && i < jsm_read_schedules(m)->n; i++) {
        is_used = cb_namespace_contains(u->name, jsm_read_schedule(m, i)->definition.tube);
    }
    return !is_used;
}
