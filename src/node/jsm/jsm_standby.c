/* Puts that may be resends.
 *
 * A crashed proxy looks like one that is cut off until its lease expires, and a closed socket looks
 * like a half-closed one until the reply is written. An equal put that arrives meanwhile cannot
 * wait for that. It gets the first put's id, and its body is kept here. If the first connection
 * turns out not to have failed, the put becomes a job after all. */
#include "common/base/cb_tube_name.h"
#include "node/jsm/jsm_load.h"
#include "node/jsm/jsm_window.h"

/* A standby becomes a job after this time even without a report, which takes a lease at most. */
#define WAIT_MAX_NS (600 * CB_NS_PER_S)

static bool has_room(struct jsm *m, size_t body_len)
{
    return !jsm_exceeds(m, JSM_LIMIT_STANDBYS, m->windows.n_standbys + 1) &&
           !jsm_exceeds(m, JSM_LIMIT_STANDBY_BYTES, m->windows.standby_bytes + body_len);
}

static struct jsm_standby *add(struct jsm *m, const struct jsm_standby *fields, uint64_t due_ns)
{
    const struct cb_command *put = &fields->put;
    struct jsm_standby *s =
        cb_account_malloc(&m->memory.jobs, sizeof(*s) + put->tube.len + put->body.len);
    *s = *fields;
    s->put.tube.ptr = memcpy(s->bytes, put->tube.ptr, put->tube.len);
    s->put.body.ptr = s->bytes + put->tube.len;
    if (put->body.len > 0) {
        memcpy(s->bytes + put->tube.len, put->body.ptr, put->body.len);
    }
    jsm_stored_init(&s->stored, JSM_RECORD_STANDBY);
    jsm_timer_init(&s->timer);
    jsm_timer_set(m, &s->timer, due_ns, JSM_DUE_STANDBY, s->seq);
    cb_list_push_back(s->conn != NULL ? &s->conn->standbys : &m->windows.released, &s->link);
    m->windows.n_standbys++;
    m->windows.standby_bytes += put->body.len;
    return s;
}

static void destroy(struct jsm *m, struct jsm_standby *s)
{
    jsm_forget(m, &s->stored);
    jsm_timer_set(m, &s->timer, JSM_NEVER, JSM_DUE_STANDBY, 0);
    cb_list_remove(&s->link);
    m->windows.n_standbys--;
    m->windows.standby_bytes -= s->put.body.len;
    cb_account_free(&m->memory.jobs, s, sizeof(*s) + s->put.tube.len + s->put.body.len);
}

bool jsm_standby_create(const struct jsm_tracked *first,
                        const struct jsm_tube *t,
                        const struct cb_command *put)
{
    struct jsm *m = t->machine;
    if (!has_room(m, put->body.len)) {
        return false;
    }
    const struct jsm_standby fields = {.seq = m->next_seq++,
                                       .conn = first->conn,
                                       .request = first->request,
                                       .put = {.pri = put->pri,
                                               .delay = put->delay,
                                               .ttr = put->ttr,
                                               .tube = cb_span(t->name, t->name_len),
                                               .body = put->body}};
    jsm_mark(m, &add(m, &fields, jsm_time_add(m->now_ns, WAIT_MAX_NS))->stored);
    return true;
}

/* A timer creates the job, so that the work counts toward an entry's steps. */
void jsm_standbys_release(struct jsm_conn *c, uint64_t position)
{
    struct jsm *m = c->session->machine;
    CB_LIST_FOREACH_SAFE(it, tmp, &c->standbys)
    {
        struct jsm_standby *s = CB_CONTAINER(it, struct jsm_standby, link);
        if (s->request < position) {
            s->conn = NULL;
            cb_list_remove(&s->link);
            cb_list_push_back(&m->windows.released, &s->link);
            jsm_timer_set(m, &s->timer, m->now_ns, JSM_DUE_STANDBY, s->seq);
            jsm_mark(m, &s->stored);
        }
    }
}

void jsm_standbys_drop(struct jsm_conn *c)
{
    struct jsm *m = c->session->machine;
    CB_LIST_FOREACH_SAFE(it, tmp, &c->standbys)
    {
        struct jsm_standby *s = CB_CONTAINER(it, struct jsm_standby, link);
        const struct cb_policy_value *window = cb_policy_get(
            cb_policies_match(&m->policies.set, s->put.tube), CB_POLICY_RESEND_WINDOW);
        if (window != NULL) {
            jsm_policy_count(m, window, CB_ACTION_RESEND);
        }
        destroy(m, s);
    }
}

void jsm_standby_run(struct jsm *m, struct jsm_standby *s)
{
    jsm_put_acknowledged(m, &s->put, s->seq);
    destroy(m, s);
}

static void destroy_all(struct jsm *m, struct cb_list *list)
{
    CB_LIST_FOREACH_SAFE(it, tmp, list)
    {
        destroy(m, CB_CONTAINER(it, struct jsm_standby, link));
    }
}

void jsm_standbys_fini(struct jsm *m)
{
    CB_LIST_FOREACH(at, &m->sessions)
    {
        CB_LIST_FOREACH(it, &CB_CONTAINER(at, struct jsm_session, link)->conns)
        {
            destroy_all(m, &CB_CONTAINER(it, struct jsm_conn, link)->standbys);
        }
    }
    destroy_all(m, &m->windows.released);
}

void jsm_standby_encode(const struct jsm_standby *s, struct cb_buf *out)
{
    jsm_request_encode(s->conn, s->request, out);
    cb_put_varint(out, s->timer.at_ns);
    cb_put_varint(out, s->put.pri);
    cb_put_varint(out, s->put.delay);
    cb_put_varint(out, s->put.ttr);
    cb_put_bytes(out, s->put.tube);
    cb_put_bytes(out, s->put.body);
}

bool jsm_standby_load(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct jsm_standby fields = {.seq = l->a};
    fields.conn = jsm_load_request(l, &fields.request);
    uint64_t due_ns = cb_get_varint_max(&l->r, JSM_NEVER - 1);
    fields.put.pri = (uint32_t)cb_get_varint_max(&l->r, UINT32_MAX);
    fields.put.delay = (uint32_t)cb_get_varint_max(&l->r, UINT32_MAX);
    fields.put.ttr = (uint32_t)cb_get_varint_max(&l->r, UINT32_MAX);
    fields.put.tube = cb_get_bytes(&l->r, CB_TUBE_NAME_MAX);
    fields.put.body = cb_get_bytes(&l->r, CB_JOB_SIZE_MAX);
    if (!cb_reader_done(&l->r) || !jsm_has(m, JSM_RULE_FORMAT_7) || l->a >= m->next_seq ||
        l->b != 0 || !cb_tube_name_is_valid(fields.put.tube) || !has_room(m, fields.put.body.len)) {
        return false;
    }
    jsm_load_stored(l, &add(m, &fields, due_ns)->stored);
    return true;
}
