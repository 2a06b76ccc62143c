/* A stream's states, and the lifetime of streams and their proxies. */
#include "node/proposer/streams/streams.h"

#include "node/proposer/streams/streams_internal.h"

#define TO(state) (1U << STREAM_##state)

/* A stream can close in any state. */
static const unsigned transitions[] = {
    [STREAM_NEW] = TO(WAITING),
    [STREAM_WAITING] = TO(OPENING) | TO(RESENDING),
    [STREAM_OPENING] = TO(RESENDING) | TO(WAITING), /* WAITING: the session is already ending */
    [STREAM_RESENDING] = TO(ACTIVE),
    [STREAM_ACTIVE] = 0,
};

void streams_set_state(struct proposer_stream *st, enum stream_state next)
{
    CB_ASSERT(transitions[st->state] & 1U << next);
    CB_ASSERT((st->proxy != NULL) == (next >= STREAM_RESENDING));
    st->state = next;
    st->all->n_active += next == STREAM_ACTIVE;
}

bool streams_have_all_resent(const struct streams *all)
{
    return all->n_active == all->n_proxies;
}

struct streams *
streams_create(struct prop_context *ctx, const struct streams_layers *below, struct cb_list *list)
{
    struct streams *all = cb_malloc(sizeof(*all));
    *all = (struct streams){.ctx = ctx, .below = *below, .list = list};
    cb_list_init(&all->proxies);
    cb_list_init(&all->unattached);
    cb_list_init(&all->needs_open);
    cb_list_init(&all->paused);
    cb_list_init(&all->woken);
    budget_pool_init(&all->budget.requests);
    budget_pool_init(&all->budget.replies);
    return all;
}

void streams_destroy(struct streams *all)
{
    CB_ASSERT(cb_list_is_empty(all->list) && all->n_active == 0);
    CB_LIST_FOREACH_SAFE(it, tmp, &all->proxies)
    {
        streams_drop_proxy(CB_CONTAINER(it, struct stream_proxy, link));
    }
    wire_to_proxy_fini(&all->message);
    cb_free(all);
}

/* ---- proxies ---- */

static void on_dequeued(void *owner)
{
    streams_flow_update(owner);
}

struct stream_proxy *streams_proxy_of(struct streams *all, const struct jsm_session *applied)
{
    struct stream_proxy *px = sessions_owner(all->below.sessions, jsm_session_id(applied));
    if (px == NULL) {
        px = cb_calloc(1, sizeof(*px));
        px->all = all;
        px->session = sessions_open(all->below.sessions, applied, on_dequeued, px);
        px->view = sessions_view(px->session);
        cb_list_push_back(&all->proxies, &px->link);
        all->n_proxies++;
        streams_flow_divide(all);
    }
    return px;
}

void streams_drop_proxy(struct stream_proxy *px)
{
    CB_ASSERT(px->stream == NULL);
    budget_loan_set(&px->all->budget.requests, &px->loan, 0);
    px->all->n_proxies--;
    streams_flow_divide(px->all);
    sessions_close(px->session);
    cb_list_remove(&px->link);
    cb_free(px);
}

bool streams_profile(const struct streams *all, uint64_t session, struct cb_span *profile)
{
    const struct stream_proxy *px = sessions_owner(all->below.sessions, session);
    if (px == NULL || px->stream == NULL) {
        return false;
    }
    *profile = cb_buf_span(&px->stream->in.profile);
    return true;
}

/* ---- streams ---- */

struct proposer_stream *streams_open(struct prop_context *ctx, struct cb_list *list, void *owner)
{
    struct proposer_stream *st = cb_malloc(sizeof(*st));
    *st = (struct proposer_stream){.ctx = ctx, .owner = owner, .state = STREAM_NEW};
    cb_list_init(&st->unattached);
    cb_list_init(&st->needs_open);
    cb_list_init(&st->paused);
    cb_list_init(&st->woken);
    cb_list_push_back(list, &st->link);
    return st;
}

struct proposer_stream *streams_first(const struct cb_list *list)
{
    return cb_list_is_empty(list) ? NULL : CB_CONTAINER(list->next, struct proposer_stream, link);
}

void streams_close(struct proposer_stream *st)
{
    if (st->proxy != NULL) {
        st->all->n_active -= st->state == STREAM_ACTIVE;
        st->proxy->stream = NULL;
        reads_close(st->reader);
        sessions_detach(st->proxy->session);
        budget_loan_set(&st->all->budget.replies, &st->flow.loan, 0);
        streams_flow_update(st->proxy);
    }
    cb_list_remove(&st->link);
    cb_list_remove(&st->unattached);
    cb_list_remove(&st->needs_open);
    cb_list_remove(&st->paused);
    cb_list_remove(&st->woken);
    cb_buf_fini(&st->attach.name);
    cb_buf_fini(&st->attach.address);
    cb_buf_fini(&st->in.profile);
    cb_free(st);
}

void streams_end(struct proposer_stream *st, enum proposer_end why, const char *text)
{
    struct prop_context *ctx = st->ctx;
    void *owner = st->owner;
    if (why != PROPOSER_END_NOT_LEADER && why != PROPOSER_END_LEFT) {
        ctx->counters.streams_refused++;
        prop_log(ctx, PROPOSER_LOG_STREAM_REFUSED, text, 0);
    }
    streams_close(st);
    ctx->env.end(owner, why, text);
}

void streams_begin_turn(struct streams *all)
{
    pipeline_set_senders(all->below.pipeline, all->n_senders);
    all->n_senders = 0;
    all->turn++;
    if (!streams_flow_begin_check(all)) {
        return;
    }
    CB_LIST_FOREACH_SAFE(it, tmp, all->list)
    {
        struct proposer_stream *st = CB_CONTAINER(it, struct proposer_stream, link);
        if (streams_flow_is_stalled(st)) {
            streams_end(st, PROPOSER_END_STALLED,
                        "the proxy stopped sending, and others wait for its memory");
        }
    }
}
