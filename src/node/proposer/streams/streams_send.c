/* Sends all that is ready in one message, whenever the stream takes one (design D4).
 *
 * A session's results are sent in order, so they all wait for one whose body was evicted (ADR 14).
 * The bodies of the next ones are fetched at the same time. */
#include "node/proposer/streams/streams_internal.h"

/* The estimated sizes of a result without its body, and of a job's statistics without names. */
#define RESULT_SIZE 32u
#define STATS_SIZE 48u
/* Limits how long the confirmation of a message waits for replies. */
#define CONFIRM_NS (200 * CB_NS_PER_MS)

static void wake(void *owner)
{
    streams_wake(owner);
}

static bool fits(void *owner, size_t len)
{
    return streams_flow_reserve(owner, len);
}

static enum proposer_body
fetch_body(void *owner, const struct proposer_body_ask *ask, struct cb_span *out)
{
    struct proposer_stream *st = owner;
    enum proposer_body r = st->ctx->env.body(st->ctx->env.data, ask, out);
    CB_ASSERT(r != PROPOSER_BODY_GONE || !ask->is_kept);
    st->out.waits_for_body |= r == PROPOSER_BODY_COMES;
    return r;
}

const struct reader_events streams_reader_events = {.wake = wake, .fits = fits, .body = fetch_body};

void streams_bodies_came(struct streams *all)
{
    CB_LIST_FOREACH(it, all->list)
    {
        struct proposer_stream *st = CB_CONTAINER(it, struct proposer_stream, link);
        if (st->out.waits_for_body) {
            st->out.waits_for_body = false;
            streams_wake(st);
        }
    }
}

/* ---- results ---- */

/* Returns true if `r->body` is in memory now. Otherwise starts to fetch it. */
static bool has_body(struct proposer_stream *st, struct jsm_result *r)
{
    const struct proposer_body_ask ask = {
        .job = r->id, .len = (uint32_t)r->body.len, .is_kept = true};
    return !r->is_away || fetch_body(st, &ask, &r->body) == PROPOSER_BODY_HERE;
}

static void prefetch_bodies(struct proposer_stream *st, const struct jsm_session *applied)
{
    size_t size = 0;
    uint64_t last = jsm_session_last_result(applied);
    for (uint64_t i = 1; i <= CB_BODY_AHEAD_MAX && size < CB_BODY_AHEAD_BYTES; i++) {
        struct jsm_result r;
        if (st->out.last_result + i > last) {
            return;
        }
        if (jsm_session_result(applied, st->out.last_result + i, &r)) {
            if (streams_flow_would_wait(st->all, r.body.len)) {
                return;
            }
            size += r.body.len;
            (void)has_body(st, &r);
        }
    }
}

/* Returns true if the next result can be sent now. */
static bool has_result(struct proposer_stream *st, const struct jsm_session *applied)
{
    struct jsm_result r;
    if (st->out.last_result >= jsm_session_last_result(applied)) {
        return false;
    }
    if (!jsm_session_result(applied, st->out.last_result + 1, &r)) {
        return true;
    }
    if (!streams_flow_reserve(st, RESULT_SIZE + r.body.len)) {
        return false;
    }
    if (has_body(st, &r)) {
        return true;
    }
    prefetch_bodies(st, applied);
    return false;
}

/* The TTR runs during a slow commit. If it ends while the worker runs an ordered job, a second
 * worker can finish that job and overtake the first with the next one. A job that is gone may have
 * been ordered. */
static bool is_late(const struct jsm *m, const struct wire_result *grant)
{
    struct jsm_job_view job;
    if (grant->stats.left_ns > grant->stats.ttr * CB_NS_PER_S / 2) {
        return false;
    }
    if (!jsm_read_job(m, grant->id, &job)) {
        return true;
    }
    /* A late job may be withheld. So that it still runs behind a disk that stays slow, that can
     * cost it only its first timeout, and never its last attempt. */
    const struct cb_policy *policy = cb_policies_match(jsm_read_policies(m), job.tube);
    const struct cb_policy_value *max_attempts = cb_policy_get(policy, CB_POLICY_MAX_ATTEMPTS);
    uint32_t n_open = grant->stats.id != 0; /* this reservation, unless it has ended */
    return cb_policy_is_ordered(policy) && job.extras.group.len > 0 && job.timeouts + n_open <= 1 &&
           (max_attempts == NULL || job.attempts + n_open < max_attempts->n);
}

static void add_results(struct proposer_stream *st, const struct jsm_session *applied)
{
    bool any_is_away = false;
    uint64_t last = jsm_session_last_result(applied);
    while (st->out.last_result < last &&
           st->all->message_bytes < wire_queue_size_soft(st->all->message.n_results)) {
        struct jsm_result r;
        if (!jsm_session_result(applied, st->out.last_result + 1, &r)) {
            st->out.last_result++;
            continue; /* acknowledged meanwhile */
        }
        if (!streams_flow_reserve(st, RESULT_SIZE + r.body.len)) {
            break;
        }
        any_is_away |= r.is_away;
        if (!has_body(st, &r)) {
            break;
        }
        st->out.last_result++;
        st->ctx->counters.bodies_hit += r.body.len > 0 && !r.is_away;
        st->ctx->counters.bodies_missed += r.is_away;
        struct wire_result *out = wire_to_proxy_add_result(&st->all->message);
        *out = (struct wire_result){
            .number = r.number,
            .request = r.request,
            .conn = r.conn,
            .outcome = (uint32_t)r.outcome,
            .count = r.count,
            .id = r.id,
            .body = r.body,
        };
        if (r.outcome == JSM_RESERVED && reads_grant_stats(st->reader, &r, &out->stats)) {
            st->all->message_bytes += STATS_SIZE + out->stats.tube.len + out->stats.origin.len;
        }
        out->is_late = r.outcome == JSM_RESERVED && is_late(st->ctx->machine, out);
        st->all->message_bytes += RESULT_SIZE + r.body.len;
        st->ctx->counters.results_sent++;
    }
    if (any_is_away) {
        prefetch_bodies(st, applied);
    }
}

/* ---- messages ---- */

/* A confirmation is sent with the replies, unless none is expected or they take long. */
static bool must_confirm(const struct proposer_stream *st, const struct jsm_session *applied)
{
    if (st->in.seq == st->out.confirmed_seq) {
        return false;
    }
    /* The proxy may wait for it before it requests more of a list. */
    bool awaits_reads = reads_count(st->reader) > 0 && !reads_is_sending_parts(st->reader);
    bool awaits_results = st->proxy->view->next_request != jsm_session_last_request(applied) + 1;
    return !(awaits_reads || awaits_results) ||
           prop_now_ns(st->ctx) >= st->out.sent_ns + CONFIRM_NS;
}

static bool needs_message(struct proposer_stream *st, const struct jsm_session *applied)
{
    return must_confirm(st, applied) || st->out.n_messages == 0 || st->out.expect != 0 ||
           has_result(st, applied) ||
           st->out.applied_request != jsm_session_last_request(applied) ||
           reads_any_is_ready(st->reader) || streams_flow_can_unblock(st);
}

static void add_status(struct proposer_stream *st, const struct jsm_session *applied)
{
    struct wire_to_proxy *m = &st->all->message;
    const struct refused_clients *refused = settings_refused_clients(st->all->below.settings);
    const struct prop_levels *levels = prop_levels_get(st->ctx);
    m->confirmed_seq = st->out.confirmed_seq = st->in.seq;
    m->applied_request = st->out.applied_request = jsm_session_last_request(applied);
    m->allowed_bytes = st->flow.allowed = streams_flow_allowed(st);
    m->window = pipeline_window(st->all->below.pipeline);
    m->expect = st->out.expect;
    st->out.expect = 0;
    m->refuses_clients = refused->all;
    m->refused_namespaces = cb_span(refused->namespaces, refused->len);
    if (st->out.levels_changes != levels->changes) {
        st->out.levels_changes = levels->changes;
        m->has_levels = true;
        m->levels = levels->wire;
    }
}

static void add_attached(struct proposer_stream *st, const struct jsm_session *applied)
{
    st->all->message.has_attached = true;
    st->all->message.attached = (struct wire_attached){
        .session = st->proxy->view->id,
        .last_request = jsm_session_last_request(applied),
        .last_result = jsm_session_last_result(applied),
        .session_timeout_ms = (uint32_t)(st->ctx->config.session_timeout_ns / CB_NS_PER_MS),
        .node = st->ctx->config.self,
        .term = st->ctx->term,
        .revision = WIRE_PROTOCOL_REVISION,
        .last_message = st->proxy->last_message,
        .acked_result = jsm_session_acked_result(applied),
        .tag = jsm_session_tag(applied),
    };
}

/* The proxy waits for Attached, so no body may delay it. After that, results and reads take turns
 * to be first, because one large body fills a message. */
static void send_message(struct proposer_stream *st, const struct jsm_session *applied)
{
    struct streams *all = st->all;
    wire_to_proxy_clear(&all->message);
    add_status(st, applied);
    if (st->out.n_messages == 0) {
        add_attached(st, applied);
    } else if (st->out.n_messages % 2 == 1) {
        add_results(st, applied);
        reads_answer(st->reader, &all->message, &all->message_bytes);
    } else {
        reads_answer(st->reader, &all->message, &all->message_bytes);
        add_results(st, applied);
    }
    st->out.n_messages++;
    st->out.sent_ns = prop_now_ns(st->ctx);
    st->ctx->counters.messages_sent++;
    st->ctx->env.send(st->owner, &all->message);
    streams_flow_sent(st);
    reads_sent(st->reader);
}

void streams_send(struct proposer_stream *st)
{
    if (st->proxy == NULL) {
        return;
    }
    const struct jsm_session *applied = jsm_session_get(st->ctx->machine, st->proxy->view->id);
    while (applied != NULL && streams_flow_can_send(st) && needs_message(st, applied)) {
        send_message(st, applied);
    }
    streams_flow_idle(st);
    streams_flow_set_reading(st);
}

void streams_flush(struct streams *all)
{
    while (streams_flow_grant(all)) {
        struct cb_list *first = cb_list_first(&all->woken);
        cb_list_remove(first);
        streams_send(CB_CONTAINER(first, struct proposer_stream, woken));
    }
}
