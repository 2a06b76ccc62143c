/* Namespaces, without an index and without cb_namespace.h. */
#include "model/model_work.h"

#include "common/base/cb_buf.h"

bool model_is_in_namespace(const struct model_tube *t, struct cb_span ns)
{
    struct cb_span name = model_span(t->name);
    return name.len > ns.len + 1 && memcmp(name.ptr, ns.ptr, ns.len) == 0 &&
           name.ptr[ns.len] == '/' && name.ptr[ns.len + 1] != '-';
}

struct model_tube *model_namespace_of(const struct model *m, const struct model_tube *t)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct model_tube *first = m->tubes[i];
        if (first->is_namespace &&
            model_is_in_namespace(t,
                                  cb_span(first->name.ptr, first->name.len - strlen("/default")))) {
            return first;
        }
    }
    return NULL;
}

void model_namespace_count(struct model *m,
                           const struct model_tube *t,
                           uint64_t jobs,
                           uint64_t timeouts)
{
    struct model_tube *first = model_namespace_of(m, t);
    if (first != NULL) {
        first->namespace_jobs += jobs;
        first->namespace_timeouts += timeouts;
    }
}

void model_namespace_open(struct model *m, struct cb_span ns)
{
    if (m->level < JSM_LEVEL_RECEIPTS) {
        return;
    }
    struct cb_buf name = CB_BUF_NULL;
    cb_buf_append(&name, ns.ptr, ns.len);
    cb_buf_append_str(&name, "/default");
    struct model_tube *first = model_tube_make(m, cb_buf_span(&name));
    cb_buf_fini(&name);
    for (uint32_t i = 0; !first->is_namespace && i < m->n_tubes; i++) {
        first->namespace_jobs +=
            model_is_in_namespace(m->tubes[i], ns) ? m->tubes[i]->total_jobs : 0;
    }
    first->is_namespace = true;
}
