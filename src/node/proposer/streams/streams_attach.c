/* How a stream gets its session, and loses it when the session ends (design D3). */
#include "node/proposer/streams/streams_internal.h"

static bool is_later(struct jsm_incarnation a, struct jsm_incarnation b)
{
    return a.started_ns != b.started_ns ? a.started_ns > b.started_ns : a.random > b.random;
}

static void end_superseded(struct proposer_stream *st, const struct jsm_session *by)
{
    struct cb_span address = jsm_session_address(by);
    char text[CB_ADDRESS_MAX + 32] = "superseded by ";
    memcpy(text + strlen(text), address.ptr, address.len); /* the rest of `text` is zeroed */
    streams_end(st, PROPOSER_END_SUPERSEDED, text);
}

static void
bind(struct proposer_stream *st, struct stream_proxy *px, const struct jsm_session *applied)
{
    const struct stream_attach *a = &st->attach;
    if (px->stream != NULL) {
        streams_end(px->stream, PROPOSER_END_REPLACED,
                    "a later stream of this session is attached");
    }
    px->stream = st;
    px->attach_number = a->number;
    sessions_renew(px->session);
    st->proxy = px;
    st->reader = reads_open(st->all->below.reads, px->view, &streams_reader_events, st);
    cb_list_remove(&st->unattached);
    streams_set_state(st, STREAM_RESENDING);
    st->out.last_result = jsm_session_acked_result(applied);
    /* A proxy may have seen more results: from a later leader, or before a reset of this node's
     * disk. Attached has the term and the numbers with which it can distinguish the two. */
    if (a->session == px->view->id && a->seen_result > st->out.last_result &&
        a->seen_result <= jsm_session_last_result(applied)) {
        st->out.last_result = a->seen_result;
        sessions_ack(px->session, a->seen_result);
    }
    st->ctx->counters.attaches++;
    streams_flow_set_reading(st);
    streams_wake(st);
}

/* Returns the session that has the name of the stream's proxy, or NULL. */
static const struct jsm_session *find_by_name(const struct proposer_stream *st)
{
    return jsm_session_find(st->ctx->machine, cb_buf_span(&st->attach.name));
}

static bool request_open(struct proposer_stream *st)
{
    if (st->state == STREAM_OPENING) {
        /* The state machine has refused its OPEN (CB_SESSIONS_MAX). */
        streams_end(st, PROPOSER_END_FULL, "too many proxies are attached to this cluster");
        return false;
    }
    if (!cb_list_is_linked(&st->needs_open)) {
        cb_list_push_back(&st->all->needs_open, &st->needs_open);
    }
    return true;
}

/* Attaches the stream, or lets it wait. Returns false if it has ended the stream instead. */
static bool try_attach(struct proposer_stream *st)
{
    const struct jsm_session *applied = find_by_name(st);
    if (applied == NULL || is_later(st->attach.incarnation, jsm_session_incarnation(applied))) {
        return request_open(st);
    }
    if (is_later(jsm_session_incarnation(applied), st->attach.incarnation)) {
        end_superseded(st, applied);
        return false;
    }
    struct stream_proxy *px = streams_proxy_of(st->all, applied);
    if (px->view->state != SESSIONS_LEASED) {
        if (st->state == STREAM_OPENING) {
            streams_set_state(st, STREAM_WAITING);
        }
        return true; /* another session can be opened once this one has ended */
    }
    if (st->attach.number <= px->attach_number) {
        streams_end(st, PROPOSER_END_REPLACED, "a later stream of this session was attached");
        return false;
    }
    bind(st, px, applied);
    return true;
}

bool streams_attach(struct proposer_stream *st, const struct wire_attach *a)
{
    st->attach = (struct stream_attach){.incarnation = {a->started_ns, a->random},
                                        .session = a->session,
                                        .number = a->number,
                                        .seen_result = a->seen_result};
    cb_buf_append(&st->attach.name, a->name.ptr, a->name.len);
    cb_buf_append(&st->attach.address, a->address.ptr, a->address.len);
    cb_list_push_back(&st->all->unattached, &st->unattached);
    streams_set_state(st, STREAM_WAITING);
    streams_flow_set_reading(st);
    return !st->all->may_attach || try_attach(st);
}

bool streams_need_entry(const struct streams *all)
{
    return !cb_list_is_empty(&all->needs_open);
}

/* An entry has at most one OPEN, because its index becomes the session's id. */
void streams_add_open(struct streams *all, struct draft *d)
{
    struct cb_list *first = cb_list_first(&all->needs_open);
    if (first == NULL) {
        return;
    }
    struct proposer_stream *st = CB_CONTAINER(first, struct proposer_stream, needs_open);
    const struct jsm_item item = {.kind = JSM_ITEM_OPEN,
                                  .name = cb_buf_span(&st->attach.name),
                                  .address = cb_buf_span(&st->attach.address),
                                  .incarnation = st->attach.incarnation};
    entry_builder_add(&d->builder, &item);
    cb_list_remove(first);
    if (st->proxy == NULL) { /* or the OPEN of its proxy's previous stream has served it */
        st->open_batch = d->batch;
        streams_set_state(st, STREAM_OPENING);
    }
}

static void attach_waiting(struct streams *all)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &all->unattached)
    {
        struct proposer_stream *st = CB_CONTAINER(it, struct proposer_stream, unattached);
        if (st->state == STREAM_WAITING ||
            pipeline_is_applied(all->below.pipeline, st->open_batch)) {
            (void)try_attach(st);
        }
    }
}

void streams_serve(struct streams *all)
{
    const struct jsm *m = all->ctx->machine;
    for (const struct jsm_session *s = NULL; (s = jsm_session_next(m, s)) != NULL;) {
        (void)streams_proxy_of(all, s);
    }
    all->may_attach = true;
    attach_waiting(all);
}

static void end_with_session(struct proposer_stream *st)
{
    const struct jsm_session *next = find_by_name(st);
    enum sessions_state state = st->proxy->view->state;
    if (next != NULL && is_later(jsm_session_incarnation(next), st->attach.incarnation)) {
        end_superseded(st, next);
    } else if (state == SESSIONS_LEAVING || state == SESSIONS_LEFT) {
        streams_end(st, PROPOSER_END_LEFT, "the proxy has left");
    } else {
        streams_end(st, PROPOSER_END_REPLACED, "the session is closed");
    }
}

static void follow_session(struct streams *all, uint64_t id)
{
    const struct jsm_session *applied = jsm_session_get(all->ctx->machine, id);
    struct stream_proxy *px = sessions_owner(all->below.sessions, id);
    if (px == NULL && applied != NULL) {
        (void)streams_proxy_of(all, applied);
        prop_log(all->ctx, PROPOSER_LOG_SESSION_OPENED, "", id);
    } else if (px != NULL && applied == NULL) {
        if (px->stream != NULL) {
            end_with_session(px->stream);
        }
        streams_drop_proxy(px);
    } else if (px != NULL && px->stream != NULL) {
        streams_wake(px->stream);
    }
}

void streams_applied(struct streams *all)
{
    uint32_t n;
    const uint64_t *touched = jsm_touched_sessions(all->ctx->machine, &n);
    for (uint32_t i = 0; i < n; i++) {
        follow_session(all, touched[i]);
    }
    attach_waiting(all);
}
