#include "proxy/engine/engine.h"

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "proxy/engine/engine_handover.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

static void copy_config(struct engine *e, const struct engine_config *config)
{
    e->config = *config;
    e->config.name = cb_strdup(config->name);
    e->config.address = cb_strdup(config->address);
    e->config.host = cb_strdup(config->host != NULL ? config->host : "");
}

/* The strings of our copy were allocated, whatever the type says. */
static void free_const(const void *p)
{
    union {
        const void *constant;
        void *own;
    } u = {.constant = p};
    cb_free(u.own);
}

struct engine *
engine_create(const struct engine_config *config, const struct engine_ops *ops, uint64_t now_ns)
{
    struct engine *e = cb_calloc(1, sizeof *e);
    e->ops = *ops;
    e->now_ns = now_ns;
    e->jobs_check_ns = ENGINE_NEVER;
    copy_config(e, config);
    cb_rng_init(&e->rng, config->seed);
    cb_list_init(&e->clients);
    cb_list_init(&e->blocked);
    cb_list_init(&e->waiting);
    cb_list_init(&e->lingering);
    cb_list_init(&e->unconfirmed);
    cb_map_init(&e->by_conn);
    cb_list_init(&e->reads_unsent);
    cb_list_init(&e->reads_sent);
    cb_map_init(&e->by_read);
    cb_map_init(&e->late.guarded);
    cb_list_init(&e->early.notes);
    cb_map_init(&e->early.recent_tubes);
    cb_map_init(&e->busy_lists);
    engine_queue_init(&e->queue, 1);
    engine_nodes_init(e);
    engine_cluster_init(e);
    engine_link_init(e);
    return e;
}

void engine_set_name(struct engine *e, const char *name)
{
    CB_ASSERT(e->link.attach_number == 0);
    free_const(e->config.name);
    e->config.name = cb_strdup(name);
}

void engine_destroy(struct engine *e)
{
    CB_ASSERT(e->n_clients == 0);
    engine_cluster_fini(e);
    engine_late_fini(e);
    engine_notes_drop(e);
    cb_map_fini(&e->early.recent_tubes);
    cb_buf_fini(&e->early.deletes);
    cb_map_fini(&e->busy_lists);
    engine_namespaces_fini(e);
    engine_queue_fini(&e->queue);
    cb_map_fini(&e->by_conn);
    cb_map_fini(&e->by_read);
    cb_buf_fini(&e->profile);
    cb_buf_fini(&e->refused_namespaces);
    cb_buf_fini(&e->received_jobs);
    wire_to_node_fini(&e->message);
    free_const(e->config.name);
    free_const(e->config.address);
    free_const(e->config.host);
    cb_free(e);
}

void engine_stream_writable(struct engine *e, uint32_t node, uint64_t now_ns)
{
    e->now_ns = now_ns;
    if (e->link.state != ENGINE_LINK_DOWN && e->link.node == node) {
        e->link.writable = true;
    }
}

static bool take_message(struct engine *e, const struct wire_to_proxy *m)
{
    engine_gap_check(e);
    if (!engine_link_take(e, m)) {
        return false;
    }
    if (m->has_levels || m->has_attached) {
        e->levels = m->has_levels ? m->levels : (struct wire_levels){0};
    }
    e->refuses_clients = m->refuses_clients;
    cb_buf_clear(&e->refused_namespaces);
    cb_buf_append(&e->refused_namespaces, m->refused_namespaces.ptr, m->refused_namespaces.len);
    e->link.window = m->window != 0 ? m->window : e->link.window;
    e->link.allowed_bytes = m->allowed_bytes;
    e->level = (uint32_t)cb_max(e->level, e->levels.cluster);
    bool had_notes = e->has_notes;
    e->has_notes |= e->levels.cluster >= cb_op_specs[CB_OP_CONN_SET].level;
    e->has_receipts |= e->levels.cluster >= cb_op_specs[CB_OP_PUT_TRACKED].level;
    e->has_level_7 |= e->levels.cluster >= cb_op_specs[CB_OP_PUT_LATE].level;
    if (e->has_notes && !had_notes) {
        engine_conns_announce(e);
    }
    engine_fence(e); /* before anything is answered */
    if (!engine_take_results(e, m) || !engine_take_applied(e, m->applied_request)) {
        return false;
    }
    if (m->expect != 0 && !engine_link_expect(e, m->expect, m->confirmed_seq)) {
        return false;
    }
    engine_take_reads(e, m);
    return true;
}

void engine_stream_message(struct engine *e,
                           uint32_t node,
                           const struct wire_to_proxy *m,
                           uint64_t now_ns)
{
    e->now_ns = now_ns;
    if (e->link.state == ENGINE_LINK_DOWN || e->link.node != node) {
        return;
    }
    if (!engine_link_refuse(e, m) && !take_message(e, m)) {
        engine_link_abandon(e, ENGINE_NOTE_BAD_MESSAGE, 0);
    }
    engine_unblock(e);
}

void engine_stream_garbage(struct engine *e, uint32_t node, uint64_t now_ns)
{
    e->now_ns = now_ns;
    if (e->link.node == node) {
        engine_link_abandon(e, ENGINE_NOTE_BAD_MESSAGE, 0);
    }
}

void engine_drain(struct engine *e)
{
    e->draining = true;
}

void engine_set_early_delete(struct engine *e, bool on)
{
    e->deletes_early = on;
}

void engine_set_job_size_max(struct engine *e, uint32_t size)
{
    e->config.job_size_max = size;
    CB_LIST_FOREACH(it, &e->clients)
    {
        CB_CONTAINER(it, struct engine_client, link)->parser.job_size_max = size;
    }
}

void engine_stop(struct engine *e, uint64_t now_ns)
{
    e->now_ns = now_ns;
    e->stopping = true;
    engine_conns_tell_closed(e);
    (void)engine_abort_all(e, true);
}

bool engine_is_done(const struct engine *e)
{
    return e->stopping && e->n_clients == 0 && e->queue.len == 0;
}

/* Without a leader the session is left to expire. */
bool engine_is_stopped(const struct engine *e)
{
    return engine_is_done(e) && (e->link.state != ENGINE_LINK_ATTACHED ||
                                 (e->leave_seq != 0 && e->link.confirmed_seq >= e->leave_seq));
}

void engine_tick(struct engine *e, uint64_t now_ns)
{
    e->now_ns = now_ns;
    engine_gap_check(e);
    engine_clock_tick(e);
    if (!e->link.fenced) {
        engine_fence(e);
    }
    if (e->link.state != ENGINE_LINK_ATTACHED) {
        engine_drop_abandoned(e, false);
    }
    engine_namespaces_tick(e);
    engine_receipts_tick(e);
    engine_jobs_tick(e);
    engine_cluster_tick(e);
    engine_history_tick(e);
    engine_watch_tick(e);
    engine_link_tick(e);
}

uint64_t engine_wake_ns(const struct engine *e)
{
    if (e->is_superseded) {
        return ENGINE_NEVER;
    }
    uint64_t wake = cb_min(engine_link_wake_ns(e), e->jobs_check_ns);
    uint64_t watch = engine_watch_wake_ns(e);
    wake = watch < wake ? watch : wake;
    uint64_t choice = engine_cluster_wake_ns(e);
    wake = choice < wake ? choice : wake;
    wake = cb_min(wake, cb_min(engine_receipts_wake_ns(e), engine_gap_wake_ns(e)));
    if (e->conns_due_ns > e->now_ns && e->conns_due_ns < wake) {
        wake = e->conns_due_ns;
    }
    wake = e->early.due_ns > e->now_ns ? cb_min(wake, e->early.due_ns) : wake;
    bool retries_reads = e->reads_retry_ns != 0 && !cb_list_is_empty(&e->reads_unsent);
    if (e->link.state == ENGINE_LINK_ATTACHED && e->link.writable && retries_reads &&
        e->reads_retry_ns < wake) {
        wake = e->reads_retry_ns;
    }
    return wake;
}

void engine_flush(struct engine *e, uint64_t now_ns)
{
    engine_tick(e, now_ns);
    if (engine_has_to_send(e)) {
        engine_send(e);
    }
}
