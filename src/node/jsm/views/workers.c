#include "node/jsm/jsm_workers.h"

#include "common/base/cb_peer.h"
#include "node/jsm/features/activity.h"

static bool offer(const struct jsm_worker_listing *l, const struct jsm_conn *c)
{
    struct jsm_worker_view v = {.address = cb_peer_address(c->peer),
                                .host = cb_peer_host(c->peer),
                                .proxy = jsm_session_address(c->session),
                                .is_waiting = c->wait.active,
                                .runs = c->n_runs,
                                .failures = c->n_failures,
                                .n_tubes = c->n_watches,
                                .n_jobs = c->held.len};
    for (uint32_t i = 0; i < v.n_tubes && i < JSM_WORKER_ITEMS_MAX; i++) {
        v.tubes[i] = jsm_tube_name(c->watches[i]->tube);
    }
    for (uint32_t i = 0; i < v.n_jobs && i < JSM_WORKER_ITEMS_MAX; i++) {
        const struct jsm_job *j = CB_CONTAINER(c->held.nodes[i], struct jsm_job, node);
        v.jobs[i].id = j->id;
        v.jobs[i].running_ns = jsm_activity_running_ns(j);
        v.jobs[i].tube = jsm_tube_name(j->tube);
    }
    return l->visit(l->data, &v);
}

/* Returns false if the listing stops in this session. */
static bool
list_session(const struct jsm_session *s, const struct jsm_tube *t, struct jsm_worker_listing *l)
{
    CB_LIST_FOREACH(it, &s->conns)
    {
        const struct jsm_conn *c = CB_CONTAINER(it, struct jsm_conn, link);
        if (s->id == l->session && c->seq < l->seq) {
            continue;
        }
        bool is_wanted =
            c->is_worker && (l->tube.len == 0 || (t != NULL && jsm_conn_find_watch(c, t) != NULL) ||
                             jsm_activity_has_served(c, l->tube));
        if (l->steps == 0 || (is_wanted && !offer(l, c))) {
            l->session = s->id;
            l->seq = c->seq;
            return false;
        }
        l->steps--;
    }
    return true;
}

void jsm_list_workers(const struct jsm *m, struct jsm_worker_listing *l)
{
    const struct jsm_tube *t = l->tube.len > 0 ? jsm_tube_find(m, l->tube) : NULL;
    for (const struct jsm_session *s = jsm_session_next(m, NULL); s != NULL;
         s = jsm_session_next(m, s)) {
        if (s->id >= l->session && !list_session(s, t, l)) {
            return;
        }
    }
    l->session = l->seq = 0;
}
