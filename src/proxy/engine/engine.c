/* Creates the engine's layers, and passes each event to the one that it concerns. */
#include "proxy/engine/engine.h"

#include "proxy/engine/client/client.h"

struct engine *
engine_create(const struct engine_config *config, const struct engine_ops *ops, uint64_t now_ns)
{
    struct engine *e = cb_calloc(1, sizeof *e);
    e->env = (struct engine_env){.ops = *ops, .now_ns = now_ns};
    e->leader = leader_create(&e->env, config);
    const struct session_owner owner = {config->name, config->address, config->started_ns,
                                        config->random};
    e->session = session_create(&e->env, e->leader, &owner, &clients_events, e);
    e->delivery = delivery_create(&e->env, e->session);
    e->host = cb_strdup(config->host != NULL ? config->host : "");
    e->job_size_max = config->job_size_max;
    e->jobs_check_ns = ENGINE_NEVER;
    cb_list_init(&e->clients);
    cb_list_init(&e->blocked);
    cb_list_init(&e->yielding);
    cb_list_init(&e->entering);
    cb_list_init(&e->lingering);
    return e;
}

void engine_destroy(struct engine *e)
{
    CB_ASSERT(e->n_clients == 0);
    while (e->namespaces != NULL) {
        struct engine_namespace *ns = e->namespaces;
        e->namespaces = ns->next;
        cb_free(ns);
    }
    cb_map_fini(&e->recent_tubes);
    cb_map_fini(&e->busy_lists);
    cb_free(e->host);
    delivery_destroy(e->delivery);
    session_destroy(e->session);
    leader_destroy(e->leader);
    cb_free(e);
}

struct engine_client *engine_client_connected(struct engine *e, void *user, uint64_t now_ns)
{
    e->env.now_ns = now_ns;
    struct engine_client *c = client_create(e, user);
    session_begin_conn(e->session, &c->conn);
    return c;
}

/* ---- the stream and the watches ---- */

/* Sets the time. Returns false for an event of a stream that has been closed. */
static bool is_current(struct engine *e, uint32_t node, uint64_t now_ns)
{
    e->env.now_ns = now_ns;
    return leader_has_stream(e->leader, node);
}

void engine_stream_writable(struct engine *e, uint32_t node, uint64_t now_ns)
{
    if (is_current(e, node, now_ns)) {
        session_writable(e->session);
    }
}

void engine_stream_message(struct engine *e,
                           uint32_t node,
                           const struct wire_to_proxy *m,
                           uint64_t now_ns)
{
    if (is_current(e, node, now_ns)) {
        session_take(e->session, m);
        clients_unblock(e);
    }
}

void engine_stream_progress(struct engine *e, uint32_t node, uint64_t now_ns)
{
    if (is_current(e, node, now_ns)) {
        session_progress(e->session);
    }
}

void engine_stream_garbage(struct engine *e, uint32_t node, uint64_t now_ns)
{
    if (is_current(e, node, now_ns)) {
        leader_abandon(e->leader, ENGINE_NOTE_BAD_MESSAGE, 0);
    }
}

void engine_stream_closed(
    struct engine *e, uint32_t node, const char *text, const char *leader, uint64_t now_ns)
{
    if (is_current(e, node, now_ns)) {
        session_stream_closed(e->session, text, leader);
    }
}

void engine_watch_told(struct engine *e,
                       uint32_t node,
                       const struct wire_leadership *m,
                       uint64_t now_ns)
{
    e->env.now_ns = now_ns;
    if (!session_is_superseded(e->session)) {
        leader_watch_report(e->leader, node, m);
    }
}

void engine_watch_closed(struct engine *e, uint32_t node, uint64_t now_ns)
{
    e->env.now_ns = now_ns;
    leader_watch_closed(e->leader, node);
}

void engine_reach_done(struct engine *e, uint32_t node, bool has_reply)
{
    leader_reach_done(e->leader, node, has_reply);
}

/* ---- time ---- */

void engine_tick(struct engine *e, uint64_t now_ns)
{
    e->env.now_ns = now_ns;
    if (!session_is_superseded(e->session)) {
        session_check_lease(e->session);
        clients_tick(e);
        session_tick(e->session);
    }
}

uint64_t engine_wake_ns(const struct engine *e)
{
    uint64_t wake = cb_min(e->jobs_check_ns, delivery_wake_ns(e->delivery));
    wake = cb_list_is_empty(&e->lingering) ? wake : cb_min(wake, e->linger_poll_ns);
    wake = cb_min(wake, session_wake_ns(e->session, e->n_clients > 0));
    return session_is_superseded(e->session) ? ENGINE_NEVER : wake;
}

void engine_flush(struct engine *e, uint64_t now_ns)
{
    engine_tick(e, now_ns);
    session_flush(e->session, e->mode == ENGINE_STOPPING && e->n_clients == 0);
}

/* ---- the process ---- */

bool engine_has_jobs(const struct engine *e)
{
    CLIENTS_FOREACH(c, e)
    {
        if (c->state != CLIENT_CLOSED && engine_client_has_job(c)) {
            return true;
        }
    }
    return false;
}

void engine_stop(struct engine *e, uint64_t now_ns)
{
    e->env.now_ns = now_ns;
    e->mode = ENGINE_STOPPING;
    session_request_ends(e->session);
    (void)clients_abort(e, true);
}

/* Without a leader the session is left to expire. */
bool engine_is_stopped(const struct engine *e)
{
    return e->mode == ENGINE_STOPPING && e->n_clients == 0 && session_has_left(e->session);
}

void engine_drain(struct engine *e)
{
    e->refuses_puts = true;
}

void engine_set_early_delete(struct engine *e, bool on)
{
    e->deletes_early = on;
}

void engine_set_job_size_max(struct engine *e, uint32_t size)
{
    e->job_size_max = size;
    CLIENTS_FOREACH(c, e)
    {
        c->parser.job_size_max = size;
    }
}

void engine_set_name(struct engine *e, const char *name)
{
    session_set_name(e->session, name);
}

void engine_set_profile(struct engine *e, struct cb_span profile)
{
    session_set_profile(e->session, profile);
}

/* ---- for operators ---- */

const char *engine_node_address(const struct engine *e, uint32_t node)
{
    return leader_address(e->leader, node);
}

uint64_t engine_cluster(const struct engine *e)
{
    return leader_cluster(e->leader);
}

const struct wire_leadership *engine_members(const struct engine *e)
{
    return leader_members(e->leader);
}

bool engine_is_stale_address(const struct engine *e, const char *address)
{
    return leader_is_stale_address(e->leader, address);
}

struct engine_report engine_report(const struct engine *e)
{
    struct engine_report report = {
        .is_draining = e->refuses_puts,
        .deletes_early = e->deletes_early,
        .clients = e->n_clients,
        .errors_dropped = e->errors_dropped,
        .commands = e->tallies,
        .namespaces = e->namespaces,
    };
    session_report(e->session, &report);
    return report;
}

void engine_report_early_deletes(const struct engine *e)
{
    session_log_early_deletes(e->session);
}
