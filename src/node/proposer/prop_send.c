/* What goes back on a stream: whatever there is to say, in one message, whenever the stream takes
 * one (design D4). */
#include "node/proposer/prop_flow.h"
#include "node/proposer/prop_list.h"

/* What a result takes besides its body, near enough. */
#define RESULT_SIZE 32u
/* The same for the statistics of a reserved job, besides their names. */
#define STATS_SIZE 48u
#define CONFIRM_NS (200 * CB_NS_PER_MS)

static bool has_ready_read(struct proposer *p, struct proposer_stream *st)
{
    struct prop_held held = {.n = 0};
    CB_LIST_FOREACH(it, &st->reads)
    {
        if (prop_read_is_ready(p, st, CB_CONTAINER(it, struct prop_read, link), &held)) {
            return true;
        }
    }
    return false;
}

/* A confirmation rides with the answers that are on their way; it goes alone when there are none,
 * or when they take long. */
static bool confirms_alone(const struct proposer *p,
                           const struct proposer_stream *st,
                           const struct jsm_session *from)
{
    if (st->seq == st->seq_confirmed) {
        return false;
    }
    /* The proxy may wait for it before it asks for more of a list. */
    bool awaits_reads = st->n_reads > 0 && !prop_lists_of(st)->is_begun;
    bool is_idle = st->session->next_request == jsm_session_last_request(from) + 1 && !awaits_reads;
    return is_idle || prop_boottime(p) >= st->sent_ns + CONFIRM_NS;
}

/* The next one, with its body. */
static bool
has_result(struct proposer *p, struct proposer_stream *st, const struct jsm_session *from)
{
    struct jsm_result r;
    if (st->cursor >= jsm_session_last_result(from)) {
        return false;
    }
    if (!jsm_session_result(from, st->cursor + 1, &r)) {
        return true;
    }
    if (!prop_flow_reserve(p, st, RESULT_SIZE + r.body.len)) {
        return false;
    }
    if (prop_body_of_result(p, st, &r)) {
        return true;
    }
    prop_body_look_ahead(p, st, from);
    return false;
}

static bool
has_something(struct proposer *p, struct proposer_stream *st, const struct jsm_session *from)
{
    return confirms_alone(p, st, from) || st->attached_is_due || st->expect != 0 ||
           has_result(p, st, from) || st->told_request != jsm_session_last_request(from) ||
           has_ready_read(p, st) || prop_flow_can_unblock(p, st);
}

/* The TTR runs during a slow commit. If it ends while the worker runs an ordered job, a second
 * worker can finish that job and overtake the first with the next one. A job that is gone may have
 * been ordered. */
static bool is_late(const struct proposer *p, const struct wire_result *grant)
{
    struct jsm_job_view job;
    if (grant->stats.left_ns > grant->stats.ttr * CB_NS_PER_S / 2) {
        return false;
    }
    if (!jsm_read_job(p->machine, grant->id, &job)) {
        return true;
    }
    /* A late job may be withheld. So that it still runs behind a disk that stays slow, that can
     * cost it only its first timeout, and never its last attempt. */
    const struct cb_policy *policy = cb_policies_match(jsm_read_policies(p->machine), job.tube);
    const struct cb_policy_value *max_attempts = cb_policy_get(policy, CB_POLICY_MAX_ATTEMPTS);
    uint32_t n_open = grant->stats.id != 0; /* this reservation, unless it has ended */
    return cb_policy_is_ordered(policy) && job.extras.group.len > 0 && job.timeouts + n_open <= 1 &&
           (max_attempts == NULL || job.attempts + n_open < max_attempts->n);
}

static void
add_results(struct proposer *p, struct proposer_stream *st, const struct jsm_session *from)
{
    bool any_is_away = false;
    uint64_t last = jsm_session_last_result(from);
    while (st->cursor < last &&
           p->flow.message_bytes < wire_queue_size_soft(p->message.n_results)) {
        struct jsm_result r;
        if (!jsm_session_result(from, st->cursor + 1, &r)) {
            st->cursor++;
            continue; /* acknowledged meanwhile */
        }
        if (!prop_flow_reserve(p, st, RESULT_SIZE + r.body.len)) {
            break;
        }
        any_is_away |= r.is_away;
        if (!prop_body_of_result(p, st, &r)) {
            break;
        }
        st->cursor++;
        p->counters.bodies_hit += r.body.len > 0 && !r.is_away;
        p->counters.bodies_missed += r.is_away;
        struct wire_result *out = wire_to_proxy_add_result(&p->message);
        *out = (struct wire_result){
            .number = r.number,
            .request = r.request,
            .conn = r.conn,
            .outcome = (uint32_t)r.outcome,
            .count = r.count,
            .id = r.id,
            .body = r.body,
        };
        if (r.outcome == JSM_RESERVED && prop_read_grant_stats(p, st, &r, &out->stats)) {
            p->flow.message_bytes += STATS_SIZE + out->stats.tube.len + out->stats.origin.len;
        }
        out->is_late = r.outcome == JSM_RESERVED && is_late(p, out);
        p->flow.message_bytes += RESULT_SIZE + r.body.len;
        p->counters.results_sent++;
    }
    if (any_is_away) {
        prop_body_look_ahead(p, st, from);
    }
}

static void add_reads(struct proposer *p, struct proposer_stream *st)
{
    struct prop_held held = {.n = 0};
    CB_LIST_FOREACH_SAFE(it, tmp, &st->reads)
    {
        struct prop_read *r = CB_CONTAINER(it, struct prop_read, link);
        if (p->flow.message_bytes >= CB_STREAM_MESSAGE_SOFT || !prop_read_has_room(p, st, r)) {
            break;
        }
        if (prop_read_is_ready(p, st, r, &held)) {
            p->flow.message_bytes += prop_read_answer(p, st, r);
            if (prop_list_of(r)->is_over) {
                prop_stream_drop_read(p, st, r);
            }
        }
    }
}

/* One large body makes a message: two would be more than one may be. So that neither kind waits for
 * ever behind the other, they take turns. */
static void
add_answers(struct proposer *p, struct proposer_stream *st, const struct jsm_session *from)
{
    struct prop_lists *turn = prop_lists_of(st);
    if (turn->reads_first) {
        add_reads(p, st);
        add_results(p, st, from);
    } else {
        add_results(p, st, from);
        add_reads(p, st);
    }
    turn->reads_first = !turn->reads_first;
}

static void fill(struct proposer *p, struct proposer_stream *st, const struct jsm_session *from)
{
    struct wire_to_proxy *m = &p->message;
    wire_to_proxy_clear(m);
    p->n_tubes = 0;
    m->confirmed_seq = st->seq;
    m->applied_request = jsm_session_last_request(from);
    m->window = prop_pace_messages(&p->pace);
    m->allowed_bytes = st->flow.allowed = prop_flow_allowed(p, st);
    m->expect = st->expect;
    m->refuses_clients = proposer_refuses_clients(p);
    m->refused_namespaces = cb_span(p->quota.refused, p->quota.refused_len);
    prop_level_send(p, st);
    if (st->attached_is_due) {
        m->has_attached = true;
        m->attached = (struct wire_attached){
            .session = st->session->id,
            .last_request = jsm_session_last_request(from),
            .last_result = jsm_session_last_result(from),
            .session_timeout_ms = (uint32_t)(p->config.session_timeout_ns / CB_NS_PER_MS),
            .node = p->config.self,
            .term = p->term,
            .revision = WIRE_PROTOCOL_REVISION,
            .last_message = st->session->last_message,
            .acked_result = jsm_session_acked_result(from),
            .tag = jsm_session_tag(from),
        };
    }
    if (!st->attached_is_due) { /* that is waited for, and must not travel with a large body */
        add_answers(p, st, from);
    }
    st->seq_confirmed = st->seq;
    st->sent_ns = prop_boottime(p);
    st->told_request = m->applied_request;
    st->expect = 0;
    st->attached_is_due = false;
}

void prop_send_pump(struct proposer *p, struct proposer_stream *st)
{
    if (st->state != PROP_STREAM_ATTACHED) {
        return;
    }
    const struct jsm_session *from = jsm_session_get(p->machine, st->session->id);
    while (from != NULL && prop_flow_can_send(p, st) && has_something(p, st, from)) {
        fill(p, st, from);
        p->counters.messages_sent++;
        p->env.send(p->env.data, st->owner, &p->message);
        prop_flow_sent(p, st);
        cb_buf_fini(&prop_lists_of(st)->ending);
    }
    prop_flow_idle(p, st);
    prop_stream_pace(p, st);
}
