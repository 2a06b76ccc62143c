/* Which of the clients' connections the cluster knows. One becomes known with its first request. Of
 * the others the leader is told how many there are, so that stats count them: one that only looks,
 * or that comes and goes as a load balancer's does, makes no entry in the log. A node of the first
 * release cannot be told so, and learns of each connection at once. */
#include "proxy/engine/engine_internal.h"

static void make_known(struct engine_client *c)
{
    struct engine *e = c->engine;
    c->is_known = true;
    e->conns.unopened--;
    e->conns_changed = true;
    (void)engine_request_op(c, CB_OP_CONN_OPEN);
}

void engine_conn_begin(struct engine_client *c)
{
    c->engine->conns.unopened++;
    c->engine->conns_changed = true;
    if (c->engine->revision == 0) {
        make_known(c);
    }
}

/* Of those that came and went one is told beside each request that is sent anyway, so that they are
 * counted for good. It has any number that is nobody's now. */
static void tell_passed(struct engine *e)
{
    struct cb_command command = {.op = CB_OP_CONN_OPEN, .conn = e->passed_conn};
    (void)engine_queue_add(&e->queue, &command, NULL);
    command.op = CB_OP_CONN_CLOSE;
    (void)engine_queue_add(&e->queue, &command, NULL);
    e->conns.passed--;
    e->conns_changed = true;
}

void engine_conn_asks(struct engine_client *c)
{
    if (!c->is_known) {
        make_known(c);
    }
    if (c->engine->conns.passed > 0) {
        tell_passed(c->engine);
    }
}

static bool reserves_a_job(const struct engine_slot *s)
{
    return s->kind == ENGINE_SLOT_REQUEST &&
           (s->op == BS_OP_RESERVE || s->op == BS_OP_RESERVE_WITH_TIMEOUT ||
            s->op == BS_OP_RESERVE_JOB);
}

/* A result that arrives from now on is dropped, so a pending reserve never delivers its job. */
static void tell_end(struct engine_client *c)
{
    struct cb_command command = {.op = CB_OP_CONN_CLOSE};
    CB_LIST_FOREACH(it, &c->slots)
    {
        const struct engine_slot *s = CB_CONTAINER(it, struct engine_slot, link);
        if (reserves_a_job(s) && c->engine->levels.cluster >= cb_op_specs[CB_OP_CONN_ABORT].level) {
            command = (struct cb_command){.op = CB_OP_CONN_ABORT, .position = s->request};
            break;
        }
    }
    (void)engine_request(c, &command, NULL);
}

void engine_conn_end(struct engine_client *c, bool tell)
{
    struct engine *e = c->engine;
    engine_conn_reserves(c);
    if (!c->is_known) {
        e->conns.unopened--;
        e->conns.passed++;
        e->conns_changed = true;
        e->passed_conn = c->conn;
    } else if (tell) {
        tell_end(c);
    }
}

void engine_conn_looks_for_jobs(struct engine_client *c)
{
    if (!c->is_worker && !c->looks_for_jobs) {
        c->looks_for_jobs = true;
        c->engine->conns.workers++;
        c->engine->conns_changed = true;
    }
}

void engine_conn_reserves(struct engine_client *c)
{
    c->is_worker = true;
    if (c->looks_for_jobs) {
        c->looks_for_jobs = false;
        c->engine->conns.workers--;
        c->engine->conns_changed = true;
    }
}

void engine_conns_attached(struct engine *e, uint32_t revision)
{
    e->revision = revision;
    e->conns_changed = true;
    if (revision > 0) {
        return;
    }
    CB_LIST_FOREACH(it, &e->clients)
    {
        struct engine_client *c = CB_CONTAINER(it, struct engine_client, link);
        if (!c->closing && !c->is_known) {
            make_known(c);
        }
    }
    CB_LIST_FOREACH_SAFE(it, tmp, &e->reads_unsent)
    {
        struct engine_read *r = CB_CONTAINER(it, struct engine_read, link);
        r->wire.after = r->client->last_request; /* it may have become known just now */
        if (r->wire.kind == WIRE_READ_RESERVE) {
            engine_read_to_request(r);
        }
    }
}
