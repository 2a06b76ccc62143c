/* A command's states. Replies leave in the order of their commands. */
#include "proxy/engine/client/client.h"

#define TO(state) (1U << SLOT_##state)

static const unsigned transitions[] = {
    [SLOT_PARSED] = TO(DEFERRED) | TO(REQUESTED) | TO(READING) | TO(ANSWERED),
    [SLOT_DEFERRED] = TO(REQUESTED) | TO(ANSWERED),
    [SLOT_REQUESTED] = TO(DEFERRED) | TO(ANSWERED), /* a reserve can lose its job in a gap */
    [SLOT_READING] = TO(REQUESTED) | TO(ANSWERED),  /* a poll can find a job */
    [SLOT_ANSWERED] = 0,
};

static bool is_outstanding(const struct client_slot *s)
{
    return s->state == SLOT_REQUESTED || s->state == SLOT_READING;
}

static void leave_state(struct engine_client *c, struct client_slot *s)
{
    c->n_in[s->state]--;
    c->n_large -= is_outstanding(s) && command_specs[s->op].is_large;
    c->reserves.open = c->reserves.open != s ? c->reserves.open : NULL;
    if (s->state == SLOT_READING) {
        session_end_read(c->engine->session, s->read);
    }
}

void slot_set_state(struct engine_client *c, struct client_slot *s, enum slot_state next)
{
    CB_ASSERT(transitions[s->state] & 1U << next);
    leave_state(c, s);
    s->state = next;
    c->n_in[next]++;
    c->n_large += is_outstanding(s) && command_specs[s->op].is_large;
    if (is_outstanding(s) && client_is_reserve(s->op)) {
        CB_ASSERT(c->reserves.open == NULL);
        c->reserves.open = s;
    }
}

struct client_slot *slot_add(struct engine_client *c, enum bs_op op)
{
    struct client_slot *s = cb_malloc(sizeof *s);
    *s = (struct client_slot){.op = op, .reply.taken_ns = client_now(c)};
    cb_list_push_back(&c->slots, &s->link);
    c->n_slots++;
    c->n_in[SLOT_PARSED]++;
    return s;
}

static void slot_remove(struct engine_client *c, struct client_slot *s)
{
    leave_state(c, s);
    cb_list_remove(&s->link);
    c->n_slots--;
    cb_buf_fini(&s->text);
    cb_free(s);
}

void slot_drop_all(struct engine_client *c)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &c->slots)
    {
        slot_remove(c, slot_of_link(it));
    }
}

struct client_slot *slot_find(const struct engine_client *c, enum slot_state state)
{
    CB_ASSERT(c->n_in[state] > 0);
    struct client_slot *s = slot_of_link(c->slots.next);
    while (s->state != state) {
        s = slot_of_link(s->link.next);
    }
    return s;
}

struct cb_buf *slot_output(struct engine_client *c, struct client_slot *s)
{
    return c->slots.next == &s->link ? &c->out : &s->text;
}

void slot_answer(struct engine_client *c, struct client_slot *s, enum bs_reply word, size_t before)
{
    const struct engine_ops *ops = &c->engine->env.ops;
    struct engine_tally *tally = &c->engine->tallies[s->op];
    tally->answers[word] += word != BS_REPLY_NONE;
    histogram_add(&tally->times, client_now(c) - s->reply.taken_ns);
    slot_set_state(c, s, SLOT_ANSWERED);
    size_t counted = before;
    CB_LIST_FOREACH_SAFE(it, tmp, &c->slots)
    {
        struct client_slot *first = slot_of_link(it);
        const struct cb_span text = cb_buf_span(&first->text);
        if (first->state != SLOT_ANSWERED) {
            break;
        }
        if (cb_buf_len(&c->out) == 0 && text.len > 0) { /* it may be megabytes */
            cb_buf_fini(&c->out);
            c->out = cb_buf_take(&first->text);
        } else {
            cb_buf_append(&c->out, text.ptr, text.len);
        }
        replies_add(&c->replies, &first->reply, cb_buf_len(&c->out) - counted);
        counted = cb_buf_len(&c->out);
        slot_remove(c, first);
    }
    if (counted > before) {
        ops->client_output(ops->ctx, c->replies.user);
    }
}
