/* Keeps a resent put behind the failure that caused it (ADR 26).
 *
 * resend-window recognizes a resend only if the first put and the close of its connection are
 * earlier in the log. Sessions take turns, so a resend through another proxy could get ahead of
 * both. Two rules prevent that, and a third lets a proxy mark the puts that are late anyway.
 * All apply only while a policy has resend-window. */
#include "node/proposer/prop_internal.h"

/* How long a new leader waits for the other proxies. They retry within 300 ms. */
#define REATTACH_NS (400 * CB_NS_PER_MS)

/* Limits what a slow or paused stream has to send twice. */
#define RESEND_INTERVAL_NS (10 * CB_NS_PER_S)

/* The items of a session below this offset go before all that are not marked, or marked later. */
struct mark {
    uint64_t session;
    uint64_t offset;
};

static bool has_resend_window(struct proposer *p)
{
    const struct cb_policies *set = jsm_read_policies(p->machine);
    if (p->order.policies_version != jsm_read_policies_version(p->machine)) {
        p->order.policies_version = jsm_read_policies_version(p->machine);
        p->order.is_needed = cb_policies_have(set, CB_POLICY_RESEND_WINDOW);
    }
    return p->order.is_needed;
}

static void add_mark(struct proposer *p, struct prop_session *s)
{
    if (s->marked_bytes < s->pushed_bytes) {
        const struct mark mark = {.session = s->id, .offset = s->pushed_bytes};
        s->marked_bytes = s->pushed_bytes;
        cb_buf_append(&p->order.marks, &mark, sizeof(mark));
    }
}

void prop_order_pushed(struct proposer *p, struct prop_session *s, enum cb_op op)
{
    if ((op != CB_OP_CONN_HALF_CLOSE && op != CB_OP_CONN_DOUBT) || !has_resend_window(p)) {
        return;
    }
    add_mark(p, s);
    /* The others follow, or a proxy that keeps closing connections would starve them. */
    CB_LIST_FOREACH(it, &p->queued)
    {
        add_mark(p, CB_CONTAINER(it, struct prop_session, queued));
    }
}

struct prop_session *prop_order_first(struct proposer *p)
{
    while (cb_buf_len(&p->order.marks) > 0) {
        struct mark mark;
        memcpy(&mark, cb_buf_span(&p->order.marks).ptr, sizeof(mark));
        struct prop_session *s =
            mark.session == 0 ? &p->operator_queue : prop_session_get(p, mark.session);
        if (s != NULL && s->pushed_bytes - cb_buf_len(&s->items) < mark.offset) {
            return s;
        }
        cb_buf_consume(&p->order.marks, sizeof(mark));
    }
    return NULL;
}

bool prop_order_wants_resend(struct proposer *p,
                             struct proposer_stream *st,
                             const struct wire_to_node *m)
{
    uint64_t now_ns = prop_boottime(p);
    /* Several messages can have waited, and the first need not have a put. */
    if (now_ns >= st->session->heard_ns + CB_SESSION_GAP_NS) {
        st->delayed_until_ns = now_ns + CB_SESSION_GAP_NS;
    }
    if (now_ns >= st->delayed_until_ns || now_ns < st->next_resend_ns || !st->has_resent ||
        !has_resend_window(p) || !jsm_read_rule(p->machine, JSM_RULE_LATE_REPORTS)) {
        return false;
    }
    for (uint32_t i = 0; i < m->n_requests; i++) {
        if (m->requests[i].command.op == CB_OP_PUT_TRACKED) {
            st->next_resend_ns = now_ns + RESEND_INTERVAL_NS;
            return true;
        }
    }
    return false;
}

void prop_order_begin(struct proposer *p)
{
    p->order.hold_ns = has_resend_window(p) ? prop_boottime(p) + REATTACH_NS : 0;
}

void prop_order_check(struct proposer *p, uint64_t now_ns)
{
    if (p->order.hold_ns == 0) {
        return;
    }
    bool are_all_back = true;
    CB_LIST_FOREACH(it, &p->sessions)
    {
        const struct proposer_stream *st = CB_CONTAINER(it, struct prop_session, link)->stream;
        are_all_back = are_all_back && st != NULL && st->has_resent;
    }
    if (are_all_back || now_ns >= p->order.hold_ns) {
        p->order.hold_ns = 0;
    }
}
