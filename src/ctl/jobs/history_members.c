#include "ctl/jobs/history_members.h"

#include "common/base/cb_mem.h"
#include "ctl/client/ctl_status.h"

static void fail(struct history_member *m, const char *why)
{
    (void)snprintf(m->failure, sizeof(m->failure), "%s", why[0] != '\0' ? why : "it has failed");
}

void history_members_close(struct history_members *m)
{
    for (unsigned i = 0; i < m->n; i++) {
        if (m->v[i].rpc.client != NULL) {
            ctl_rpc_close(&m->v[i].rpc);
        }
    }
    m->n = 0;
}

void history_members_search(struct history_members *m, const struct ctl_targets *t, bool is_patient)
{
    struct ctl_status *status = cb_malloc(sizeof(*status));
    history_members_close(m);
    if (is_patient) {
        ctl_status_ask(status, t->v, t->n, CTL_STATUS_TIMEOUT_MS);
    } else {
        ctl_status_ask_running(status, t->v, t->n, CTL_STATUS_TIMEOUT_MS);
    }
    for (const struct ctl_member *s = status->members; s < status->members + status->n; s++) {
        if (status->led_term != 0 && !s->is_member) {
            continue; /* a removed member misses the changes of `keep` */
        }
        struct history_member *to = &m->v[m->n++];
        /* Only --timeout makes the tool wait for a member that the leader finds unhealthy. */
        bool is_awaited = s->trouble[0] == '\0' || ctl_rpc_given_timeout() != 0;
        *to = (struct history_member){.may_be_slow = s->has_timed_out && is_awaited};
        memcpy(to->name, s->grpc, sizeof(to->name));
        if (s->name[0] != '\0') {
            memcpy(to->name, s->name, sizeof(s->name));
        }
        if (s->alive) {
            ctl_rpc_open(&to->rpc, s->dialed, is_patient ? CTL_RPC_PATIENT : CTL_RPC_DEADLINE,
                         t->timeout_ns);
        } else {
            fail(to, s->tls_error[0] != '\0' ? s->tls_error : "it does not reply");
        }
    }
    cb_free(status);
}

static void take_reply(struct history_member *m, struct wire_history_page *page)
{
    if (!ctl_rpc_wait(&m->rpc)) {
        m->may_be_slow = m->rpc.code == RPC_UNAVAILABLE;
        fail(m, m->rpc.code == RPC_DEADLINE_EXCEEDED ? "it has not answered within --timeout"
                                                     : m->rpc.message);
    } else if (wire_history_page_decode(page, cb_buf_span(&m->rpc.reply)) != WIRE_OK) {
        wire_history_page_fini(page);
        fail(m, "its answer is invalid");
    }
}

void history_members_ask(struct history_members *m,
                         const struct wire_history_query *query,
                         struct wire_history_page pages[static CB_CLUSTER_NODES_MAX])
{
    struct cb_buf request = CB_BUF_NULL;
    wire_history_query_encode(query, &request);
    for (unsigned i = 0; i < m->n; i++) {
        wire_history_page_fini(&pages[i]);
        if (m->v[i].failure[0] == '\0') {
            ctl_rpc_start(&m->v[i].rpc, WIRE_JOBS_LIST_HISTORY, cb_buf_span(&request));
        }
    }
    for (unsigned i = 0; i < m->n; i++) {
        if (m->v[i].failure[0] == '\0') {
            take_reply(&m->v[i], &pages[i]);
        }
    }
    cb_buf_fini(&request);
}
