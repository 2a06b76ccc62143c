#include "node/jobs/jobs_namespaces.h"

#include "common/base/cb_namespace.h"
#include "node/jsm/jsm_namespace.h"
#include "node/jsm/jsm_schedule.h"

/* No namespace can be removed from the state, so displays leave out one that nobody uses. */
static bool is_idle(const struct jsm *m, const struct jsm_namespace_usage *u)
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

void jobs_page_of_namespaces(const struct jsm *machine, struct cb_span only, struct cb_buf *out)
{
    struct wire_namespace_page page = {0};
    for (uint32_t i = 0; i < jsm_namespace_usage_count(machine); i++) {
        const struct jsm_namespace_usage u = jsm_namespace_usage_at(machine, i);
        if (only.len > 0 && !cb_span_eq(u.name, only)) {
            continue;
        }
        if (page.n_namespaces == WIRE_NAMESPACE_ROWS_MAX) {
            page.omitted++;
            continue;
        }
        *wire_namespace_page_add(&page) = (struct wire_namespace_row){
            .name = u.name,
            .jobs = u.jobs,
            .bytes = u.bytes,
            .max_jobs = u.max_jobs,
            .max_bytes = u.max_bytes,
            .tubes = u.tubes,
            .watches = u.watches,
            .connections = u.connections,
            .remembered_puts = u.remembered_puts,
            .idle = is_idle(machine, &u),
        };
    }
    wire_namespace_page_encode(&page, out);
    wire_namespace_page_fini(&page);
}
