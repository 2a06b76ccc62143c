/* Puts that may be resends.
 *
 * A crashed proxy looks like one that is cut off until its lease expires, and a closed socket looks
 * like a half-closed one until the reply is written. An equal put that arrives meanwhile cannot
 * wait for that. It gets the first put's id, and its body is kept here. If the first connection
 * turns out not to have failed, the put becomes a job after all.
 *
 * A late put, whose resend may have come first, is kept in the same way. It becomes a job unless
 * its own reply is known not to have arrived. */
#include "common/base/cb_tube_name.h"
#include "node/jsm/features/policy.h"
#include "node/jsm/features/window.h"

/* A standby becomes a job after this time even without a report, which takes a lease at most. */
#define WAIT_MAX_NS (600 * CB_NS_PER_S)

/* How long a proxy that is back may take to read its clients' sockets, and to report on them. */
#define GRACE_NS (3 * CB_NS_PER_S)
/* Added to a stored request number, which is at most CB_ID_MAX. */
#define REQUEST_FLAG (CB_ID_MAX + UINT64_C(1))

static bool has_space(struct jsm *m, size_t body_len)
{
    return !jsm_exceeds(m, JSM_LIMIT_STANDBYS, m->windows->n_standbys + 1) &&
           !jsm_exceeds(m, JSM_LIMIT_STANDBY_BYTES, m->windows->standby_bytes + body_len);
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
    cb_list_push_back(&m->windows->standbys, &s->all_link);
    cb_list_init(&s->link);
    if (s->conn != NULL) {
        cb_list_push_back(&s->conn->standbys, &s->link);
    }
    m->windows->n_standbys++;
    m->windows->standby_bytes += put->body.len;
    return s;
}

static void destroy(struct jsm *m, struct jsm_standby *s)
{
    jsm_record_delete(m, &s->stored);
    jsm_timer_cancel(m, &s->timer);
    cb_list_remove(&s->link);
    cb_list_remove(&s->all_link);
    m->windows->n_standbys--;
    m->windows->standby_bytes -= s->put.body.len;
    cb_account_free(&m->memory.jobs, s, sizeof(*s) + s->put.tube.len + s->put.body.len);
}

bool jsm_standby_create(const struct jsm_put *p, struct jsm_conn *c, uint64_t request)
{
    const struct cb_command *put = p->command;
    struct jsm *m = p->tube->machine;
    if (!has_space(m, put->body.len)) {
        return false;
    }
    const struct jsm_standby fields = {.seq = m->next_seq++,
                                       .conn = c,
                                       .request = request,
                                       .is_late = c == p->conn,
                                       .put = {.pri = put->pri,
                                               .delay = put->delay,
                                               .ttr = put->ttr,
                                               .tube = jsm_tube_name(p->tube),
                                               .body = put->body}};
    jsm_mark(m, &add(m, &fields, jsm_time_add(m->now_ns, WAIT_MAX_NS))->stored);
    return true;
}

/* A timer creates the job, so that the work counts toward an entry's steps. */
static void run_at(struct jsm *m, struct jsm_standby *s, uint64_t at_ns)
{
    jsm_timer_set(m, &s->timer, at_ns, JSM_DUE_STANDBY, s->seq);
    jsm_mark(m, &s->stored);
}

static void release(struct jsm_standby *s)
{
    struct jsm *m = s->conn->session->machine;
    if (s->is_late) {
        jsm_resend_use_up(m, &s->put); /* it may have been the resend after all */
    }
    s->conn = NULL;
    cb_list_remove(&s->link);
    run_at(m, s, m->now_ns);
}

void jsm_standbys_release(struct jsm_conn *c, uint64_t position)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &c->standbys)
    {
        struct jsm_standby *s = CB_CONTAINER(it, struct jsm_standby, link);
        if (s->request < position) {
            release(s);
        }
    }
}

void jsm_standbys_release_late(struct jsm_conn *c)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &c->standbys)
    {
        struct jsm_standby *s = CB_CONTAINER(it, struct jsm_standby, link);
        if (s->is_late) {
            release(s);
        }
    }
}

void jsm_standbys_release_soon(struct jsm_conn *c)
{
    struct jsm *m = c->session->machine;
    CB_LIST_FOREACH(it, &c->standbys)
    {
        struct jsm_standby *s = CB_CONTAINER(it, struct jsm_standby, link);
        run_at(m, s, cb_min(s->timer.at_ns, jsm_time_add(m->now_ns, GRACE_NS)));
    }
}

void jsm_standbys_drop(struct jsm_conn *c)
{
    struct jsm *m = c->session->machine;
    CB_LIST_FOREACH_SAFE(it, tmp, &c->standbys)
    {
        struct jsm_standby *s = CB_CONTAINER(it, struct jsm_standby, link);
        const struct cb_policy_value *window =
            cb_policy_get(jsm_policy_for(m, s->put.tube), CB_POLICY_RESEND_WINDOW);
        if (window != NULL) {
            jsm_policy_count(m, window, CB_ACTION_RESEND);
        }
        destroy(m, s);
    }
}

void jsm_standby_run(struct jsm *m, struct jsm_timer *timer)
{
    struct jsm_standby *s = CB_CONTAINER(timer, struct jsm_standby, timer);
    if (s->conn != NULL) {
        release(s);
    }
    (void)jsm_put_without_client(m, &s->put, JSM_PUT_ACKNOWLEDGED, s->seq);
    destroy(m, s);
}

void jsm_standbys_fini(struct jsm *m)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &m->windows->standbys)
    {
        destroy(m, CB_CONTAINER(it, struct jsm_standby, all_link));
    }
}

/* ---- records ---- */

static const struct jsm_standby *as_standby(const struct jsm_stored *stored)
{
    return CB_CONTAINER(stored, const struct jsm_standby, stored);
}

static struct jsm_record_key standby_key(const struct jsm_stored *stored)
{
    return (struct jsm_record_key){.a = as_standby(stored)->seq};
}

static uint64_t standby_size(const struct jsm_stored *stored)
{
    return as_standby(stored)->put.body.len;
}

static void encode_standby(const struct jsm_stored *stored, struct cb_buf *out)
{
    const struct jsm_standby *s = as_standby(stored);
    jsm_request_encode(s->conn, s->request, s->is_late, out);
    cb_put_varint(out, s->timer.at_ns);
    cb_put_varint(out, s->put.pri);
    cb_put_varint(out, s->put.delay);
    cb_put_varint(out, s->put.ttr);
    cb_put_bytes(out, s->put.tube);
    cb_put_bytes(out, s->put.body);
}

static bool load_standby(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct jsm_standby fields = {.seq = l->a};
    fields.conn = jsm_request_load(l, &fields.request, &fields.is_late);
    uint64_t due_ns = cb_get_varint_max(&l->r, JSM_NEVER - 1);
    fields.put.pri = (uint32_t)cb_get_varint_max(&l->r, UINT32_MAX);
    fields.put.delay = (uint32_t)cb_get_varint_max(&l->r, UINT32_MAX);
    fields.put.ttr = (uint32_t)cb_get_varint_max(&l->r, UINT32_MAX);
    fields.put.tube = cb_get_bytes(&l->r, CB_TUBE_NAME_MAX);
    fields.put.body = cb_get_bytes(&l->r, CB_JOB_SIZE_MAX);
    if (!cb_reader_done(&l->r) || l->a >= m->next_seq || l->b != 0 ||
        !cb_tube_name_is_valid(fields.put.tube) || !has_space(m, fields.put.body.len)) {
        return false;
    }
    jsm_record_loaded(l, &add(m, &fields, due_ns)->stored);
    return true;
}

const struct jsm_record_type jsm_standby_record = {.key = standby_key,
                                                   .fixed_size = 256,
                                                   .variable_size = standby_size,
                                                   .encode = encode_standby,
                                                   .load = load_standby};

void jsm_request_encode(const struct jsm_conn *c, uint64_t request, bool flag, struct cb_buf *out)
{
    cb_put_varint(out, c != NULL ? c->session->id : 0);
    if (c != NULL) {
        cb_put_varint(out, c->number);
        cb_put_varint(out, request + (flag ? REQUEST_FLAG : 0));
    }
}

struct jsm_conn *jsm_request_load(struct jsm_load *l, uint64_t *request, bool *flag)
{
    uint64_t session = cb_get_varint(&l->r);
    if (session == 0) {
        return NULL;
    }
    const struct jsm_session *s = jsm_session_get(l->m, session);
    uint64_t number = cb_get_varint(&l->r);
    struct jsm_conn *c = s != NULL && !s->has_ended ? jsm_conn_get(s, number) : NULL;
    *request = cb_get_varint(&l->r);
    *flag = *request >= REQUEST_FLAG;
    *request -= *flag ? REQUEST_FLAG : 0;
    l->r.failed |= c == NULL || c->is_retired;
    return l->r.failed ? NULL : c;
}
