/* Namespaces, without an index and without cb_namespace.h. */
#include "model/model_work.h"

#include "common/base/cb_buf.h"
#include "common/base/cb_caps.h"
#include "common/base/cb_schedule.h"

static bool contains(struct cb_span ns, struct cb_span name)
{
    return name.len > ns.len + 1 && memcmp(name.ptr, ns.ptr, ns.len) == 0 &&
           name.ptr[ns.len] == '/' && name.ptr[ns.len + 1] != '-';
}

static struct cb_span name_of(const struct model_tube *first)
{
    return first != NULL ? cb_span(first->name.ptr, first->name.len - strlen("/default"))
                         : CB_SPAN_NULL;
}

bool model_is_in_namespace(const struct model_tube *t, struct cb_span ns)
{
    return contains(ns, model_span(t->name));
}

struct model_tube *model_namespace_of(const struct model *m, struct cb_span tube)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        if (m->tubes[i]->is_namespace && contains(name_of(m->tubes[i]), tube)) {
            return m->tubes[i];
        }
    }
    return NULL;
}

void model_namespace_count(struct model *m,
                           const struct model_tube *t,
                           uint64_t jobs,
                           uint64_t timeouts)
{
    struct model_tube *first = model_namespace_of(m, model_span(t->name));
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

/* ---- what each one holds ---- */

static bool holds(const struct model *m, const struct model_tube *first, struct model_bytes tube)
{
    return first != NULL ? contains(name_of(first), model_span(tube))
                         : model_namespace_of(m, model_span(tube)) == NULL;
}

const struct model_tube *model_share_of(const struct model *m, const struct model_resend *r)
{
    return r->window != 0 ? model_namespace_of(m, model_span(r->tube)) : NULL;
}

struct jsm_namespace_usage model_usage(const struct model *m, const struct model_tube *first)
{
    struct jsm_namespace_usage u = {.name = name_of(first),
                                    .max_jobs = first != NULL ? first->max_jobs : 0,
                                    .max_bytes = first != NULL ? first->max_bytes : 0};
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        const struct model_job *j = m->jobs[i];
        if (holds(m, first, j->origin.len > 0 ? j->origin : j->tube->name)) {
            u.jobs++;
            u.bytes += j->body.len;
        }
    }
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        u.tubes += holds(m, first, m->tubes[i]->name);
    }
    for (uint32_t i = 0; i < m->n_conns; i++) {
        const struct model_conn *c = m->conns[i];
        u.connections += holds(m, first, c->used->name);
        for (uint32_t k = 0; k < c->n_watched; k++) {
            u.watches += holds(m, first, c->watched[k]->name);
        }
    }
    for (uint32_t i = 0; i < m->n_resends; i++) {
        u.remembered_puts += model_share_of(m, &m->resends[i]) == first;
    }
    return u;
}

const struct model_tube *model_most_remembered(const struct model *m)
{
    const struct model_tube *best = NULL;
    uint64_t most = model_usage(m, NULL).remembered_puts;
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        const struct model_tube *t = m->tubes[i];
        uint64_t n = t->is_namespace ? model_usage(m, t).remembered_puts : 0;
        if (n > most || (n == most && best != NULL &&
                         cb_schedule_compare_names(name_of(t), name_of(best)) < 0)) {
            best = t;
            most = n;
        }
    }
    return best;
}

bool model_is_crowded(const struct model *m, uint64_t total, uint64_t limit)
{
    bool has_namespaces = false;
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        has_namespaces |= m->tubes[i]->is_namespace;
    }
    return m->level >= JSM_LEVEL_ORDER && has_namespaces && 8 * total > 7 * limit;
}

bool model_is_large(uint64_t held, uint64_t limit)
{
    return held > 0 && 64 * (held - 1) >= limit;
}

/* ---- caps ---- */

bool model_fits_namespace(const struct model *m, struct cb_span tube, uint64_t jobs, uint64_t bytes)
{
    const struct model_tube *first = model_namespace_of(m, tube);
    if (first == NULL) {
        return true;
    }
    const struct jsm_namespace_usage u = model_usage(m, first);
    return (u.max_jobs == 0 || jobs == 0 || u.jobs + jobs <= u.max_jobs) &&
           (u.max_bytes == 0 || u.bytes + bytes <= u.max_bytes);
}

struct cb_reply model_set_caps(struct model *m, const struct cb_command *q)
{
    struct cb_buf name = CB_BUF_NULL;
    cb_buf_append(&name, q->tube.ptr, q->tube.len);
    cb_buf_append_str(&name, "/default");
    struct model_tube *first = model_tube(m, cb_buf_span(&name));
    struct cb_reply r = {.code = CB_REPLY_DONE,
                         .id = first != NULL ? first->max_jobs : 0,
                         .count = first != NULL ? first->max_bytes : 0};
    uint64_t jobs = (q->count & CB_CAPS_JOBS) != 0 ? q->id : r.id;
    uint64_t bytes = (q->count & CB_CAPS_BYTES) != 0 ? q->position : r.count;
    if (jobs == r.id && bytes == r.count &&
        (q->count != CB_CAPS_OPEN || (first != NULL && first->is_namespace))) {
        r.code = CB_REPLY_REPEATED;
    } else if ((q->count & CB_CAPS_IF_NONE) != 0 && (r.id != 0 || r.count != 0)) {
        r.code = CB_REPLY_REFUSED;
    } else if (model_refuses_tube(m, cb_buf_span(&name))) {
        r.code = CB_REPLY_FULL;
    } else {
        model_namespace_open(m, q->tube);
        first = model_tube(m, cb_buf_span(&name));
        first->max_jobs = jobs;
        first->max_bytes = bytes;
    }
    cb_buf_fini(&name);
    return r;
}
