#include "node/jobs/jobs_namespaces.h"

#include "node/jsm/jsm_namespace.h"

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
            .idle = jsm_namespace_is_idle(machine, &u),
        };
    }
    wire_namespace_page_encode(&page, out);
    wire_namespace_page_fini(&page);
}
