#include "support/fake_peers_net.h"

#include <string.h>

static uint64_t now(void *ctx)
{
    return ((struct fake_peers_net *)ctx)->now_ns;
}

static void set_timer(void *data, uint64_t at_ns)
{
    ((struct fake_peers_net *)data)->timer_ns = at_ns;
}

static void call(void *data, const struct peers_call *what)
{
    struct fake_peers_net *f = data;
    CB_ASSERT(f->n_calls < PEERS_MAX);
    f->calls[f->n_calls++] = *what;
}

void fake_peers_net_init(struct fake_peers_net *f)
{
    *f = (struct fake_peers_net){
        .net = {f, &f->clock, call, set_timer}, .clock = {now, now, now, f}, .now_ns = CB_NS_PER_S};
}

struct peers_call *fake_peers_net_call(struct fake_peers_net *f, const char *address)
{
    for (size_t i = 0; i < f->n_calls; i++) {
        if (strcmp(f->calls[i].address, address) == 0) {
            return &f->calls[i];
        }
    }
    return NULL;
}

void fake_peers_net_end(struct fake_peers_net *f, const char *address, struct peers_result result)
{
    struct peers_call *at = fake_peers_net_call(f, address);
    CB_ASSERT(at != NULL);
    const struct peers_call ended = *at;
    *at = f->calls[--f->n_calls];
    ended.done(ended.ctx, &result);
}

void fake_peers_net_answer(struct fake_peers_net *f,
                           const char *address,
                           const struct wire_exchange_reply *reply)
{
    static struct cb_buf bytes; /* a node that dies of the answer does not come back here */
    cb_buf_clear(&bytes);
    if (reply != NULL) {
        wire_exchange_reply_encode(reply, &bytes);
    }
    fake_peers_net_end(f, address,
                       (struct peers_result){.failure = reply == NULL ? "UNAVAILABLE" : NULL,
                                             .bytes = cb_buf_span(&bytes)});
}
