#include "node/jobs/jobs_admin.h"

#include "common/base/cb_mem.h"
#include "common/wire/wire_admin.h"
#include "common/wire/wire_jobs.h"
#include "node/jobs/jobs_audit.h"
#include "node/jobs/jobs_scope.h"

/* Lives until the proposer reports, which may be after the call has failed. */
struct pending {
    struct cb_list link; /* jobs_admin.calls */
    struct jobs_admin *admin;
    struct rpc_call *call; /* NULL once it has failed */
};

static void redirect(const struct jobs_admin *a, struct rpc_call *call)
{
    rpc_call_redirect(call, RPC_UNAVAILABLE, WIRE_JOBS_NOT_LEADER,
                      a->is_stopped ? "" : rpc_server_leader(a->server));
}

static void on_replies(void *owner, const struct cb_reply *replies, uint32_t n)
{
    struct pending *p = owner;
    if (p->call != NULL && replies != NULL) {
        struct cb_buf bytes = CB_BUF_NULL;
        wire_replies_encode(replies, n, &bytes);
        rpc_call_reply(p->call, &bytes);
        cb_buf_fini(&bytes);
    } else if (p->call != NULL) {
        redirect(p->admin, p->call);
    }
    cb_list_remove(&p->link);
    cb_free(p);
}

static void propose(struct jobs_admin *a, struct rpc_call *call, const struct wire_operations *m)
{
    struct pending *p = cb_malloc(sizeof(*p));
    *p = (struct pending){.admin = a, .call = call};
    struct cb_buf why = CB_BUF_NULL;
    enum proposer_call result =
        proposer_call(a->proposer, m->commands, m->revisions, m->n, on_replies, p, &why);
    cb_buf_append(&why, "", 1);
    switch (result) {
    case PROPOSER_CALL_TAKEN:
        jobs_audit(call, proposer_machine(a->proposer), proposer_clock_tell(a->proposer).now_ns,
                   m->commands, m->n);
        cb_list_push_back(&a->calls, &p->link);
        p = NULL;
        break;
    case PROPOSER_CALL_NOT_LEADER:
        redirect(a, call);
        break;
    case PROPOSER_CALL_LATER:
    case PROPOSER_CALL_TOO_OLD:
        rpc_call_fail(call,
                      result == PROPOSER_CALL_LATER ? RPC_UNAVAILABLE : RPC_FAILED_PRECONDITION,
                      (const char *)cb_buf_span(&why).ptr);
        break;
    case PROPOSER_CALL_FULL:
        rpc_call_fail(call, RPC_RESOURCE_EXHAUSTED,
                      "the cluster is full (OUT_OF_MEMORY); 'coolbeans status' names the cause");
        break;
    }
    cb_buf_fini(&why);
    cb_free(p);
}

static void
propose_in_namespace(struct jobs_admin *a, struct rpc_call *call, const struct wire_operations *m)
{
    struct jobs_scope_call scoped;
    if (jobs_scope_translate(&scoped, proposer_machine(a->proposer), rpc_call_namespace(call),
                             m->commands, m->n)) {
        struct wire_operations translated = *m;
        translated.commands = scoped.commands;
        propose(a, call, &translated);
    } else {
        rpc_call_fail(call, scoped.is_forbidden ? RPC_PERMISSION_DENIED : RPC_INVALID_ARGUMENT,
                      scoped.problem);
    }
    jobs_scope_call_fini(&scoped);
}

static void on_apply(void *ctx, struct rpc_call *call, struct cb_span request)
{
    struct jobs_admin *a = ctx;
    struct wire_operations m = {0};
    enum wire_error decoded = wire_operations_decode(&m, request);
    if (decoded != WIRE_OK) {
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, wire_error_text(decoded));
    } else if (a->is_stopped || !proposer_is_serving(a->proposer)) {
        redirect(a, call);
    } else if (m.cluster != 0 && m.cluster != *a->cluster) {
        rpc_call_fail(call, RPC_FAILED_PRECONDITION, "it belongs to another cluster");
    } else if (rpc_call_namespace(call).len > 0) {
        propose_in_namespace(a, call, &m);
    } else {
        propose(a, call, &m);
    }
    wire_operations_fini(&m);
}

void jobs_admin_init(struct jobs_admin *a,
                     struct rpc_server *server,
                     struct proposer *proposer,
                     const uint64_t *cluster)
{
    *a = (struct jobs_admin){.server = server, .proposer = proposer, .cluster = cluster};
    cb_list_init(&a->calls);
    const struct rpc_method methods[] = {
        {.path = WIRE_ADMIN_APPLY, .ctx = a, .on_call = on_apply},
        {.path = WIRE_ADMIN_APPLY_TO_REVISIONS, .ctx = a, .on_call = on_apply},
    };
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]));
}

void jobs_admin_stop(struct jobs_admin *a)
{
    a->is_stopped = true;
    CB_LIST_FOREACH(it, &a->calls)
    {
        struct pending *p = CB_CONTAINER(it, struct pending, link);
        if (p->call != NULL) {
            redirect(a, p->call);
            p->call = NULL;
        }
    }
}
