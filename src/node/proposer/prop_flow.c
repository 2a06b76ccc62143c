#include "node/proposer/prop_flow.h"

#include "common/base/cb_math.h"
#include "node/proposer/prop_list.h"

/* The budget in equal parts. Each direction has shares, small loans and large loans. */
enum { PARTS_LARGE = 4, PARTS = 2 * (1 + 1 + PARTS_LARGE) + 1 /* for reads that wait */ };

/* While loans wait, their borrowers are checked this often. */
#define CHECK_NS (250 * CB_NS_PER_MS)

void proposer_set_session_memory(struct proposer *p, uint64_t bytes)
{
    struct prop_flow *f = &p->flow;
    f->part = bytes / PARTS;
    budget_pool_limit(&f->requests, f->part, PARTS_LARGE * f->part);
    budget_pool_limit(&f->replies, f->part, PARTS_LARGE * f->part);
    prop_flow_divide(p);
}

bool proposer_is_overdrawn(const struct proposer *p)
{
    return budget_pool_is_overdrawn(&p->flow.requests);
}

void prop_flow_divide(struct proposer *p)
{
    p->flow.share =
        cb_min(p->flow.part / cb_max(p->session_by_id.len, 1), p->config.session_queue_bytes);
}

/* A frozen proxy would only hold up the others, so it gets no new loan. */
static bool is_silent(const struct proposer *p, const struct proposer_stream *st)
{
    return !st->is_paused && prop_boottime(p) >= st->session->heard_ns + PROP_SILENT_NS;
}

/* ---- requests ---- */

static uint64_t promised_bytes(const struct proposer_stream *st)
{
    return st != NULL ? cb_excess(st->flow.promised, st->flow.backlog.sent) : 0;
}

uint64_t prop_flow_allowed(const struct proposer *p, const struct proposer_stream *st)
{
    uint64_t unused = cb_excess(p->flow.share, cb_buf_len(&st->session->items));
    return cb_max(st->flow.backlog.sent + cb_max(promised_bytes(st), unused), 1);
}

bool prop_flow_can_unblock(const struct proposer *p, const struct proposer_stream *st)
{
    const struct wire_backlog *b = &st->flow.backlog;
    uint64_t needed = b->sent + b->next;
    return b->next > 0 && st->flow.allowed < needed && needed <= prop_flow_allowed(p, st);
}

static void promise(struct proposer *p, struct prop_session *s)
{
    struct proposer_stream *st = s->stream;
    st->flow.promised = st->flow.backlog.sent + st->flow.requested;
    prop_stream_mark(p, st);
}

void prop_flow_update(struct proposer *p, struct prop_session *s)
{
    struct proposer_stream *st = s->stream;
    uint64_t queued = cb_buf_len(&s->items);
    uint64_t borrowed = cb_excess(queued + promised_bytes(st), p->flow.share);
    uint64_t wanted = 0;
    if (st != NULL && borrowed == 0 && promised_bytes(st) == 0) {
        const struct wire_backlog *b = &st->flow.backlog;
        st->flow.requested =
            cb_max(b->next, cb_min(b->blocked, budget_pool_portion(&p->flow.requests)));
        wanted = cb_excess(queued + st->flow.requested, p->flow.share);
    }
    if (wanted == 0 || is_silent(p, st)) {
        budget_loan_set(&p->flow.requests, &s->loan, borrowed);
    } else if (budget_loan_request(&p->flow.requests, &s->loan, wanted)) {
        promise(p, s);
    }
}

void prop_flow_received(struct proposer *p,
                        struct proposer_stream *st,
                        const struct wire_to_node *m)
{
    const struct wire_backlog *backlog = &m->backlog;
    if (m->n_requests > 0) {
        st->session->ignores_allowance = backlog->sent == 0;
    }
    st->flow.backlog = *backlog;
    /* The proxy sends in order, so it cannot use a rest that is too small for its next request. */
    if (backlog->next == 0 || backlog->next > promised_bytes(st)) {
        st->flow.promised = 0;
    }
    prop_flow_update(p, st->session);
}

bool prop_flow_must_pause(const struct proposer *p, const struct proposer_stream *st)
{
    const struct prop_flow *f = &p->flow;
    const size_t read_size = sizeof(struct prop_list);
    return (st->session->ignores_allowance && budget_loan_is_contended(&st->session->loan)) ||
           (st->n_reads * read_size > f->share && f->n_reads * read_size > f->part);
}

/* ---- replies ---- */

static void repay_replies(struct proposer *p, struct proposer_stream *st)
{
    budget_loan_set(&p->flow.replies, &st->flow.loan, 0);
    st->flow.is_loan_sent = false;
}

bool prop_flow_can_send(struct proposer *p, struct proposer_stream *st)
{
    bool can_send = p->env.can_send(p->env.data, st->owner);
    if (can_send && st->flow.is_loan_sent) {
        repay_replies(p, st);
    }
    return can_send;
}

bool prop_flow_reserve(struct proposer *p, struct proposer_stream *st, size_t len)
{
    struct budget_loan *loan = &st->flow.loan;
    uint64_t size = p->flow.message_bytes + len;
    if (size <= p->flow.share + loan->held) {
        return true;
    }
    if ((loan->held > 0 && p->flow.message_bytes > 0) || is_silent(p, st)) {
        return false;
    }
    /* Enough for a full message. What remains unused is repaid when it is sent. */
    uint64_t full = cb_min(CB_BATCH_SIZE_LARGE, budget_pool_portion(&p->flow.replies));
    uint64_t wanted = cb_max(cb_max(size, full) - p->flow.share, loan->wanted);
    return budget_loan_request(&p->flow.replies, loan, wanted);
}

bool prop_flow_would_wait(const struct proposer *p, size_t len)
{
    return len > p->flow.share && budget_pool_has_waiting(&p->flow.replies);
}

void prop_flow_sent(struct proposer *p, struct proposer_stream *st)
{
    uint64_t used = cb_min(cb_excess(p->flow.message_bytes, p->flow.share), st->flow.loan.held);
    if (used > 0) {
        budget_loan_set(&p->flow.replies, &st->flow.loan, used);
        st->flow.is_loan_sent = true;
    }
    p->flow.message_bytes = 0;
}

void prop_flow_idle(struct proposer *p, struct proposer_stream *st)
{
    if (st->flow.loan.held > 0 && !st->flow.is_loan_sent && !st->waits_for_body &&
        p->env.can_send(p->env.data, st->owner)) {
        repay_replies(p, st);
    }
}

/* ---- both ---- */

bool prop_flow_grant(struct proposer *p)
{
    struct budget_loan *loan;
    while ((loan = budget_pool_grant(&p->flow.requests)) != NULL) {
        struct prop_session *s = CB_CONTAINER(loan, struct prop_session, loan);
        p->counters.memory_waits++;
        if (is_silent(p, s->stream)) {
            prop_flow_update(p, s);
        } else {
            promise(p, s);
        }
    }
    while ((loan = budget_pool_grant(&p->flow.replies)) != NULL) {
        struct proposer_stream *st = CB_CONTAINER(loan, struct proposer_stream, flow.loan);
        p->counters.memory_waits++;
        if (is_silent(p, st)) {
            repay_replies(p, st);
        } else {
            prop_stream_mark(p, st);
        }
    }
    return !cb_list_is_empty(&p->dirty);
}

/* Queued requests do not count, because they reach the log without the proxy's help. */
static bool holds_others_up(const struct proposer_stream *st)
{
    return (promised_bytes(st) > 0 && budget_loan_is_contended(&st->session->loan)) ||
           budget_loan_is_contended(&st->flow.loan);
}

void prop_flow_cancel_stalled(struct proposer *p)
{
    if (p->flow.check_ns == 0 || prop_boottime(p) < p->flow.check_ns) {
        return;
    }
    /* If this process has stalled, its full socket buffers may have kept the proxies silent. */
    bool was_reading = prop_boottime(p) < p->flow.check_ns + CHECK_NS;
    p->flow.check_ns = 0;
    CB_LIST_FOREACH_SAFE(it, tmp, &p->streams)
    {
        struct proposer_stream *st = CB_CONTAINER(it, struct proposer_stream, link);
        if (was_reading && holds_others_up(st) &&
            p->env.silent_ns(p->env.data, st->owner) >= PROP_SILENT_NS) {
            prop_stream_end(p, st, PROPOSER_END_STALLED,
                            "the proxy stopped sending, and others wait for its memory");
        }
    }
}

uint64_t prop_flow_next_ns(struct proposer *p)
{
    struct prop_flow *f = &p->flow;
    if (!budget_pool_has_waiting(&f->requests) && !budget_pool_has_waiting(&f->replies)) {
        f->check_ns = 0;
        return JSM_NEVER;
    }
    f->check_ns = f->check_ns != 0 ? f->check_ns : prop_boottime(p) + CHECK_NS;
    return f->check_ns;
}

void prop_flow_closed(struct proposer *p, struct proposer_stream *st, struct prop_session *session)
{
    repay_replies(p, st);
    if (session != NULL) {
        prop_flow_update(p, session);
    }
}
