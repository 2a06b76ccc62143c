#include "node/jsm/features/namespace.h"

#include "common/base/cb_namespace.h"
#include "common/base/cb_schedule.h"
#include "common/base/cb_sort.h"
#include "node/jsm/seam/seam.h"

static struct jsm_tube *find_default(const struct jsm *m, struct cb_span name)
{
    uint8_t text[CB_TUBE_NAME_MAX];
    return name.len > 0 ? jsm_tube_find(m, cb_namespace_join(name, cb_span_str("default"), text))
                        : NULL;
}

/* ---- the index ---- */

static void set_cap(struct jsm *m, struct jsm_namespace *ns, uint32_t cap)
{
    ns->tubes = cb_account_realloc(&m->memory.tubes, ns->tubes, ns->cap * sizeof(struct jsm_tube *),
                                   cap * sizeof(struct jsm_tube *));
    ns->cap = cap;
}

static void append(struct jsm_namespace *ns, struct jsm_tube *t)
{
    if (ns->n_tubes == ns->cap) {
        set_cap(t->machine, ns, 2 * ns->cap + 1);
    }
    t->ns = ns;
    t->ns_place = ns->n_tubes++;
    ns->tubes[t->ns_place] = t;
}

static void set_open_count(struct jsm *m, uint32_t n)
{
    struct jsm_namespaces *all = m->namespaces;
    all->open = cb_account_realloc(&m->memory.tubes, all->open,
                                   all->n_open * sizeof(struct jsm_namespace *),
                                   n * sizeof(struct jsm_namespace *));
    all->n_open = n;
}

static void create_index(struct jsm_tube *first)
{
    struct jsm *m = first->machine;
    append(cb_account_calloc(&m->memory.tubes, sizeof(struct jsm_namespace)), first);
    set_open_count(m, m->namespaces->n_open + 1);
    m->namespaces->open[m->namespaces->n_open - 1] = first->ns;
}

static int compare_names(const void *a, const void *b)
{
    return cb_schedule_compare_names(jsm_namespace_name(*(const struct jsm_namespace *const *)a),
                                     jsm_namespace_name(*(const struct jsm_namespace *const *)b));
}

bool jsm_namespace_precedes(const struct jsm_namespace *a, const struct jsm_namespace *b)
{
    return compare_names(&a, &b) < 0;
}

static void finish_opening(struct jsm *m)
{
    cb_sort(m->namespaces->open, m->namespaces->n_open, sizeof(struct jsm_namespace *),
            compare_names);
    jsm_on_namespace_opened(m);
}

struct jsm_namespace *jsm_namespace_for(const struct jsm *m, struct cb_span tube)
{
    const struct jsm_tube *first =
        m->namespaces->n_open > 0 ? find_default(m, cb_namespace_of(tube)) : NULL;
    return first != NULL ? jsm_namespace_of(first) : &m->namespaces->outside;
}

struct cb_span jsm_namespace_name(const struct jsm_namespace *ns)
{
    return ns->n_tubes > 0 ? cb_namespace_of(jsm_tube_name(ns->tubes[0])) : CB_SPAN_NULL;
}

void jsm_namespace_add_tube(struct jsm_tube *t)
{
    const struct jsm_tube *first = find_default(t->machine, cb_namespace_of(jsm_tube_name(t)));
    if (first != NULL && first != t && first->ns != NULL) {
        append(first->ns, t);
    }
}

/* The last tube moves into the hole, as in beanstalkd's list. */
void jsm_namespace_remove_tube(const struct jsm_tube *t)
{
    struct jsm_namespace *ns = t->ns;
    if (ns == NULL) {
        return;
    }
    ns->tubes[t->ns_place] = ns->tubes[--ns->n_tubes];
    ns->tubes[t->ns_place]->ns_place = t->ns_place;
    if (ns->n_tubes < ns->cap / 8) {
        set_cap(t->machine, ns, ns->cap / 2);
    }
}

void jsm_namespace_open(struct jsm *m, struct cb_span name)
{
    if (!jsm_has(m, JSM_RULE_NAMESPACES) || jsm_namespace_find(m, name) != NULL) {
        return;
    }
    uint8_t text[CB_TUBE_NAME_MAX];
    struct jsm_tube *first =
        jsm_tube_get_or_make(m, cb_namespace_join(name, cb_span_str("default"), text));
    first->is_namespace = 1;
    jsm_mark(m, &first->stored);
    create_index(first);
    /* A restore, a schedule or an ordinary client may have created tubes in it already. */
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube *t = m->tubes[i];
        if (cb_namespace_contains(name, jsm_tube_name(t))) {
            first->namespace_jobs += t->total_jobs;
            jsm_namespace_add_tube(t);
        }
    }
    finish_opening(m);
}

bool jsm_namespaces_load_done(struct jsm *m)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube *t = m->tubes[i];
        if (t->is_namespace == 0 && (t->namespace_max_jobs | t->namespace_max_bytes) == 0) {
            continue;
        }
        if (t->is_namespace == 0 || find_default(m, cb_namespace_of(jsm_tube_name(t))) != t) {
            return false;
        }
        create_index(t);
    }
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        jsm_namespace_add_tube(m->tubes[i]);
    }
    if (m->namespaces->n_open > 0) {
        finish_opening(m);
    }
    return true;
}

void jsm_namespaces_init(struct jsm *m)
{
    m->namespaces = cb_account_calloc(&m->memory.jobs, sizeof(*m->namespaces));
}

void jsm_namespaces_close(struct jsm *m)
{
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube *t = m->tubes[i];
        if (t->is_namespace != 0 && t->ns != NULL) {
            set_cap(m, t->ns, 0);
            cb_account_free(&m->memory.tubes, t->ns, sizeof(*t->ns));
        }
        t->ns = NULL;
    }
    set_open_count(m, 0);
}

void jsm_namespaces_fini(struct jsm *m)
{
    cb_account_free(&m->memory.jobs, m->namespaces, sizeof(*m->namespaces));
}

/* ---- statistics ---- */

void jsm_namespace_count_job(const struct jsm_tube *t)
{
    if (t->ns != NULL) {
        t->ns->tubes[0]->namespace_jobs++;
        jsm_mark(t->machine, &t->ns->tubes[0]->stored);
    }
}

void jsm_namespace_count_timeout(const struct jsm_tube *t)
{
    if (t->ns != NULL) {
        t->ns->tubes[0]->namespace_timeouts++;
        jsm_mark(t->machine, &t->ns->tubes[0]->stored);
    }
}

const struct jsm_namespace *jsm_namespace_find(const struct jsm *m, struct cb_span name)
{
    const struct jsm_tube *first = find_default(m, name);
    return first != NULL ? first->ns : NULL;
}

/* A team's bundle works before any client has opened its namespace, so only the name decides. */
bool jsm_namespace_has_letter(struct cb_span ns, const struct jsm_job_view *job)
{
    return ns.len > 0 && cb_namespace_contains(ns, job->origin) &&
           cb_namespace_of(job->tube).len == 0;
}

uint32_t jsm_namespace_tube_count(const struct jsm_namespace *ns)
{
    return ns != NULL ? ns->n_tubes : 0;
}

struct cb_span jsm_namespace_tube_name(const struct jsm_namespace *ns, uint32_t i)
{
    CB_ASSERT(ns != NULL && i < ns->n_tubes);
    return jsm_tube_name(ns->tubes[i]);
}

static void add_up(const struct jsm_namespace *ns, struct jsm_view *out)
{
    *out = (struct jsm_view){.tubes = ns->n_tubes};
    for (uint32_t i = 0; i < out->tubes; i++) {
        const struct jsm_tube *t = ns->tubes[i];
        out->urgent += t->n_urgent;
        out->ready += t->n_ready;
        out->reserved += t->n_reserved;
        out->delayed += t->delayed.len;
        out->buried += t->buried.len;
        out->total_jobs += t->namespace_jobs;
        out->job_timeouts += t->namespace_timeouts;
    }
}

void jsm_namespace_stats(const struct jsm_namespace *ns, struct jsm_view *out)
{
    if (ns == NULL) {
        *out = (struct jsm_view){0};
        return;
    }
    const struct jsm_tube *first = ns->tubes[0];
    if (ns->sums_index != first->machine->index) {
        first->ns->sums_index = first->machine->index;
        add_up(ns, &first->ns->sums);
    }
    *out = ns->sums;
}
