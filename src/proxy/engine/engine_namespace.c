/* Clients of a namespace (ADR 32).
 *
 * A tube gets its full name directly after the parser, and loses the prefix in a reply.
 * The rest of the engine sees only full names. The nodes check job ids. */
#include "proxy/engine/engine_namespace.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "proxy/engine/engine_error.h"
#include "proxy/engine/engine_handover.h"

/* Covers an election, and the time that a new cluster takes to raise its feature level. */
#define WAIT_NS (5 * CB_NS_PER_S)
/* Limits a burst to the puts of this time. After a restart or a failover, they arrive together. */
#define BURST_NS (10 * CB_NS_PER_S)

/* ---- namespaces ---- */

/* Returns NULL at the limit of namespaces. */
static struct engine_namespace *find_or_add(struct engine *e, const struct bs_scope *scope)
{
    uint64_t hash = cb_hash(scope->name, strlen(scope->name));
    struct engine_namespace **at = &e->namespaces;
    while (*at != NULL && ((*at)->hash != hash || strcmp((*at)->name, scope->name) != 0)) {
        at = &(*at)->next;
    }
    if (*at == NULL && e->n_namespaces < CB_PROXY_NAMESPACES_MAX) {
        *at = cb_calloc(1, sizeof **at);
        memcpy((*at)->name, scope->name, sizeof scope->name);
        (*at)->hash = hash;
        e->n_namespaces++;
    }
    return *at;
}

bool engine_admits(struct engine *e, const struct bs_scope *scope)
{
    struct engine_namespace *ns = find_or_add(e, scope);
    if (ns != NULL && scope->clients_max != 0 && ns->limited_clients >= scope->clients_max) {
        ns->refused++;
        return false;
    }
    return ns != NULL;
}

void engine_client_limit(struct engine_client *c, const struct bs_scope *scope)
{
    if (scope->clients_max != 0 && c->scope.ns != NULL && !c->eof) {
        c->scope.is_limited = true;
        c->scope.ns->limited_clients++;
    }
}

void engine_client_unlimit(struct engine_client *c)
{
    if (c->scope.is_limited) {
        c->scope.is_limited = false;
        c->scope.ns->limited_clients--;
    }
}

void engine_namespaces_reset(struct engine *e)
{
    for (struct engine_namespace *ns = e->namespaces; ns != NULL; ns = ns->next) {
        ns->open_request = 0;
    }
}

void engine_namespaces_fini(struct engine *e)
{
    while (e->namespaces != NULL) {
        struct engine_namespace *ns = e->namespaces;
        e->namespaces = ns->next;
        cb_free(ns);
    }
}

/* ---- a new client ---- */

static bool set_scope(struct engine_client *c, const struct bs_scope *scope)
{
    struct engine_namespace *ns = find_or_add(c->engine, scope);
    if (ns != NULL) {
        ns->clients++;
        ns->accepted++;
    }
    c->scope.ns = ns;
    c->scope.may = scope->may;
    c->scope.put_rate = scope->put_rate;
    return ns != NULL;
}

/* Receipts have the same feature level as namespaces. */
static bool may_enter(const struct engine *e)
{
    return e->has_receipts && engine_has_room(e);
}

/* The cluster puts a new connection into its own `default`, so this precedes the first command. */
static void enter(struct engine_client *c)
{
    struct engine *e = c->engine;
    struct engine_namespace *ns = c->scope.ns;
    if (engine_namespace_is_refused(c)) {
        c->scope.is_refused = true;
        return;
    }
    struct cb_buf tubes = CB_BUF_NULL;
    cb_buf_printf(&tubes, "%s/default %s/default", ns->name, ns->name);
    engine_tubes_set(c, cb_buf_span(&tubes));
    bool is_recent = engine_note_tube(e, cb_span(cb_buf_span(&tubes).ptr, cb_buf_len(&tubes) / 2));
    cb_buf_fini(&tubes);
    if (ns->open_request != 0 && ns->open_request < e->queue.first && engine_client_is_applied(c)) {
        if (!is_recent || !engine_note_early(c)) {
            engine_conn_noted(c);
            engine_command_read_unasked(c, WIRE_READ_SET_TUBES);
        }
        return;
    }
    const struct cb_command open = {.op = CB_OP_NAMESPACE_OPEN, .tube = cb_span_str(ns->name)};
    uint64_t request = engine_request(c, &open, NULL);
    ns->open_request = ns->open_request != 0 ? ns->open_request : request;
}

void engine_client_confine(struct engine_client *c, const struct bs_scope *scope)
{
    CB_ASSERT(scope->name[0] != '\0' && set_scope(c, scope));
    engine_client_limit(c, scope);
    if (may_enter(c->engine)) {
        enter(c);
    } else {
        c->scope.since_ns = c->engine->now_ns;
        cb_list_push_back(&c->engine->waiting, &c->scope.waiting);
    }
}

bool engine_namespace_is_entering(const struct engine_client *c)
{
    return c->n_slots == 1 && c->n_reads == 1 &&
           CB_CONTAINER(c->slots.next, struct engine_slot, link)->op == BS_OP_NONE;
}

/* A producer that has given up must not have its put run much later (engine_abandoned.c). While its
 * input is paused, the proxy cannot see whether it has. */
void engine_namespaces_tick(struct engine *e)
{
    bool is_too_old = e->link.state == ENGINE_LINK_ATTACHED && !e->has_receipts;
    CB_LIST_FOREACH_SAFE(it, tmp, &e->waiting)
    {
        struct engine_client *c = CB_CONTAINER(it, struct engine_client, scope.waiting);
        if (may_enter(e)) {
            cb_list_remove(it);
            enter(c);
            engine_client_run(c);
        } else if (e->now_ns - c->scope.since_ns < WAIT_NS) {
            return;
        } else if (is_too_old) {
            e->ops.note(e->ops.ctx, ENGINE_NOTE_NO_NAMESPACES, e->link.node, 0, c->scope.ns->name);
            engine_client_abort(c, true);
        } else if (c->paused && e->link.state != ENGINE_LINK_ATTACHED) {
            engine_client_abort(c, true);
        }
    }
}

/* ---- a reload ---- */

static bool may_get_job(const struct engine_client *c)
{
    return c->big || c->held != NULL || c->ahead.left > 0 || c->overtaking.n_deferred > 0;
}

bool engine_client_change_scope(struct engine_client *c, const struct bs_scope *scope)
{
    bool loses_work = (c->scope.may & ~scope->may & BS_MAY_WORK) != 0;
    if (c->scope.ns == NULL) {
        return scope->may == 0;
    }
    if (strcmp(c->scope.ns->name, scope->name) != 0 ||
        (loses_work && (engine_client_has_job(c) || may_get_job(c)))) {
        return false;
    }
    c->scope.may = scope->may;
    c->scope.put_rate = scope->put_rate;
    engine_client_unlimit(c);
    engine_client_limit(c, scope);
    return true;
}

/* ---- commands and replies ---- */

struct cb_span engine_namespace_name(const struct engine_client *c)
{
    return c->scope.ns != NULL ? cb_span_str(c->scope.ns->name) : CB_SPAN_NULL;
}

bool engine_namespace_is_refused(const struct engine_client *c)
{
    struct cb_span rest = cb_buf_span(&c->engine->refused_namespaces);
    for (const uint8_t *slash; rest.len > 0 && (slash = memchr(rest.ptr, '/', rest.len)) != NULL;) {
        size_t len = (size_t)(slash - rest.ptr);
        if (cb_span_eq(cb_span(rest.ptr, len), engine_namespace_name(c))) {
            return true;
        }
        rest = cb_span(slash + 1, rest.len - len - 1);
    }
    return c->engine->refuses_clients;
}

struct cb_span engine_namespace_show(const struct engine_client *c, struct cb_span tube)
{
    return cb_namespace_strip(engine_namespace_name(c), tube);
}

void engine_namespace_count(const struct engine_client *c, enum bs_op op)
{
    if (c->scope.ns != NULL && bs_word_counter(op) != BS_COUNTER_NONE) {
        c->scope.ns->commands[bs_word_counter(op)]++;
    }
}

static enum bs_parse_result
refuse(struct engine_client *c, struct bs_command *command, enum bs_reply reply)
{
    cb_buf_fini(&command->body);
    *command = (struct bs_command){.op = command->op, .error = reply};
    c->put_open = false;
    return BS_PARSE_ERROR;
}

static enum bs_parse_result forbid(struct engine_client *c, struct bs_command *command)
{
    const struct engine *e = c->engine;
    c->scope.ns->forbidden++;
    e->ops.note(e->ops.ctx, ENGINE_NOTE_FORBIDDEN, e->link.node, command->op, c->scope.ns->name);
    /* A worker puts a retry or a next step, and then deletes its job. That delete would lose the
     * work, so the connection closes and the job returns. `big` covers a pending reserve-job. */
    bool may_hold = engine_client_has_job(c) || (c->big && (c->scope.may & BS_MAY_WORK) != 0);
    c->finishing = command->op == BS_OP_PUT && may_hold;
    return refuse(c, command, BS_REPLY_UNKNOWN_COMMAND);
}

/* Returns false if the put exceeds put-rate. Workers are exempt: Laravel deletes a job as failed if
 * the next step of its chain is refused. */
static bool take_put(const struct engine_client *c)
{
    const struct engine *e = c->engine;
    struct engine_namespace *ns = c->scope.ns;
    if (c->is_worker || c->looks_for_jobs || engine_client_has_job(c)) {
        return true;
    }
    uint64_t end_ns = cb_max(ns->puts_end_ns, e->now_ns) + CB_NS_PER_S / c->scope.put_rate;
    if (end_ns > e->now_ns + BURST_NS) {
        ns->puts_refused++;
        e->ops.note(e->ops.ctx, ENGINE_NOTE_PUT_REFUSED, e->link.node, 0, ns->name);
        return false;
    }
    ns->puts_end_ns = end_ns;
    return true;
}

enum bs_parse_result engine_namespace_translate(struct engine_client *c,
                                                enum bs_parse_result what,
                                                struct bs_command *command,
                                                uint8_t name[static CB_TUBE_NAME_MAX])
{
    if (c->scope.ns == NULL) {
        return what;
    }
    if (c->scope.is_refused && what != BS_PARSE_PUT_LINE && command->op != BS_OP_QUIT) {
        c->finishing = true;
        return refuse(c, command, BS_REPLY_OUT_OF_MEMORY);
    }
    if (engine_error_is_text(c, command)) {
        return what;
    }
    if (!bs_scope_allows(c->scope.may, command->op)) {
        /* A put's reply follows its body, which must not be read as commands. */
        return what == BS_PARSE_PUT_LINE || command->op == BS_OP_NONE ? what : forbid(c, command);
    }
    if (what == BS_PARSE_COMMAND && command->op == BS_OP_PUT && c->scope.put_rate != 0 &&
        !take_put(c)) {
        return refuse(c, command, BS_REPLY_OUT_OF_MEMORY);
    }
    if (what == BS_PARSE_COMMAND && command->tube.len > 0) {
        command->tube = cb_namespace_join(engine_namespace_name(c), command->tube, name);
        if (command->tube.len == 0) {
            return refuse(c, command, BS_REPLY_BAD_FORMAT);
        }
    }
    engine_namespace_count(c, command->counted);
    return what;
}

/* ---- handover ---- */

void engine_scope_save(const struct engine_client *c, struct cb_buf *out)
{
    cb_put_u8(out, c->scope.may);
    cb_put_u8(out, c->scope.is_producer);
    cb_put_varint(out, c->scope.put_rate);
    cb_put_bytes(out, engine_namespace_name(c));
}

void engine_scope_restore(struct engine_client *c, struct cb_reader *in)
{
    struct bs_scope scope = {.may = (uint8_t)cb_get_varint_max(in, BS_MAY_ALL)};
    c->scope.is_producer = cb_get_u8(in) != 0;
    scope.put_rate = (uint32_t)cb_get_varint_max(in, UINT32_MAX);
    struct cb_span name = cb_get_bytes(in, CB_NAMESPACE_NAME_MAX);
    if (scope.may != 0 || name.len > 0) {
        in->failed |= !bs_scope_set_name(&scope, name) || !set_scope(c, &scope);
    }
}
