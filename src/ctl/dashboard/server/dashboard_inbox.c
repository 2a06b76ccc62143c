#include "ctl/dashboard/server/dashboard_inbox.h"

#include "ctl/dashboard/server/dashboard_reply.h"

static void send_replies(uv_async_t *finished)
{
    struct dashboard_inbox *in = finished->data;
    uv_mutex_lock(&in->lock);
    for (; in->n_sent < in->n_finished; in->n_sent++) {
        struct dashboard_call *call = &in->ring[in->n_sent % DASHBOARD_INBOX_MAX];
        dashboard_reply(call->request, &call->reply);
    }
    uv_mutex_unlock(&in->lock);
}

void dashboard_inbox_init(struct dashboard_inbox *in, uv_loop_t *loop)
{
    *in = (struct dashboard_inbox){.finished.data = in};
    CB_ASSERT(uv_mutex_init(&in->lock) == 0 && uv_cond_init(&in->added) == 0);
    CB_ASSERT(uv_async_init(loop, &in->finished, send_replies) == 0);
}

void dashboard_inbox_add(struct dashboard_inbox *in, const struct dashboard_call *call)
{
    if (in->n_added - in->n_sent == DASHBOARD_INBOX_MAX) {
        dashboard_reply_text(call->request, 503, "Too many requests are waiting for the cluster.");
        return;
    }
    uv_mutex_lock(&in->lock);
    in->ring[in->n_added++ % DASHBOARD_INBOX_MAX] = *call;
    uv_cond_signal(&in->added);
    uv_mutex_unlock(&in->lock);
}

struct dashboard_call *dashboard_inbox_take(struct dashboard_inbox *in, uint64_t timeout_ns)
{
    uv_mutex_lock(&in->lock);
    if (in->n_finished == in->n_added) {
        (void)uv_cond_timedwait(&in->added, &in->lock, timeout_ns);
    }
    bool has_call = in->n_finished < in->n_added;
    uv_mutex_unlock(&in->lock);
    return has_call ? &in->ring[in->n_finished % DASHBOARD_INBOX_MAX] : NULL;
}

void dashboard_inbox_finish(struct dashboard_inbox *in)
{
    uv_mutex_lock(&in->lock);
    in->n_finished++;
    uv_mutex_unlock(&in->lock);
    CB_ASSERT(uv_async_send(&in->finished) == 0);
}
