#include "node/jsm/queue/put.h"

#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

void jsm_put_reply(struct jsm_put *p, uint64_t id)
{
    CB_ASSERT(p->id == 0 && id != 0);
    p->id = id;
    if (p->conn != NULL) {
        jsm_result(p->conn, p->request, JSM_INSERTED, id, p->awaits_receipt, NULL);
    }
}

void jsm_put_create(struct jsm_put *p)
{
    struct jsm_tube *t = p->tube;
    struct jsm *m = t->machine;
    struct jsm_job *j = jsm_job_create(m, m->next_job_id++, t, jsm_body_create(m, p->body));
    j->pri = p->pri;
    j->delay = (uint32_t)((p->delay_ns + CB_NS_PER_S - 1) / CB_NS_PER_S);
    j->ttr = p->ttr;
    j->created_ns = p->created_ns;
    m->total_jobs++;
    t->total_jobs++;
    jsm_mark(m, &t->stored);
    jsm_on_job_put(j, p);
    jsm_put_reply(p, j->id);
    jsm_job_make_due_in(j, JSM_BY_PUT, p->delay_ns);
}

static struct jsm_put put_of(struct jsm_tube *t, const struct cb_command *cmd)
{
    return (struct jsm_put){.command = cmd,
                            .tube = t,
                            .body = cmd->body,
                            .pri = cmd->pri,
                            .ttr = cmd->ttr > 0 ? cmd->ttr : 1,
                            .delay_ns = jsm_seconds(cmd->delay),
                            .created_ns = cb_excess(t->machine->now_ns, cmd->age_ns)};
}

void jsm_put(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_put p = put_of(c->used, cmd);
    p.conn = c;
    p.request = request;
    jsm_conn_set_producer(c);
    jsm_on_put(&p); /* calls jsm_put_create, unless a feature refuses or absorbs the put */
}

uint64_t jsm_put_without_client(struct jsm *m,
                                const struct cb_command *cmd,
                                enum jsm_put_source source,
                                uint64_t seq)
{
    CB_ASSERT(source != JSM_PUT_BY_CLIENT);
    struct jsm_put p = put_of(jsm_tube_get_or_make(m, cmd->tube), cmd);
    p.source = source;
    p.seq = seq;
    p.tube->n_using++; /* as a connection would, so that the tube outlives a job that is replaced */
    jsm_on_put(&p);
    p.tube->n_using--;
    jsm_tube_end_if_unused(p.tube);
    return p.id;
}
