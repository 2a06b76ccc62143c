/* Queues the reads of a reader, and decides when each is ready. */
#include "node/proposer/reads/reads.h"

#include "node/proposer/reads/reads_internal.h"

/* The estimated size of an answer without its names and body. */
#define ANSWER_SIZE 64u
#define BLOCKED_MAX 16u

static_assert(sizeof(struct read) <= READS_BYTES_EACH, "the memory of a read is counted");

struct reads *
reads_create(struct prop_context *ctx, struct pipeline *pipeline, struct sessions *sessions)
{
    struct reads *all = cb_malloc(sizeof(*all));
    *all = (struct reads){.ctx = ctx, .pipeline = pipeline, .sessions = sessions};
    all->confirmed = ctx->round; /* a late reply to an earlier term's round proves nothing */
    cb_list_init(&all->readers);
    return all;
}

void reads_destroy(struct reads *all)
{
    CB_ASSERT(all->n_reads == 0 && all->n_copies == 0);
    cb_free(all->names);
    cb_free(all);
}

struct reader *reads_open(struct reads *all,
                          const struct sessions_view *session,
                          const struct reader_events *events,
                          void *owner)
{
    struct reader *rd = cb_malloc(sizeof(*rd));
    *rd = (struct reader){
        .ctx = all->ctx, .all = all, .session = session, .events = events, .owner = owner};
    cb_list_init(&rd->reads);
    return rd;
}

static void drop(struct reader *rd, struct read *r)
{
    reads_list_end(rd, r);
    cb_list_remove(&r->link);
    rd->all->n_reads--;
    if (--rd->n_reads == 0) {
        cb_list_remove(&rd->link);
    }
    cb_buf_fini(&r->tubes);
    cb_free(r);
}

void reads_close(struct reader *rd)
{
    if (reads_is_sending_parts(rd)) {
        reads_wake(rd->all); /* other lists may have waited for this one */
    }
    CB_LIST_FOREACH_SAFE(it, tmp, &rd->reads)
    {
        drop(rd, CB_CONTAINER(it, struct read, link));
    }
    cb_buf_fini(&rd->copy.names);
    cb_free(rd);
}

static bool observes_notes(const struct sessions_view *s, const struct wire_read *w)
{
    if (w->kind == WIRE_READ_LIST_TUBE_USED || w->kind == WIRE_READ_LIST_TUBES_WATCHED) {
        return w->conn <= s->last_noted_conn;
    }
    return w->kind != WIRE_READ_RESERVE && w->kind != WIRE_READ_PEEK &&
           w->kind != WIRE_READ_STATS_JOB && w->kind != WIRE_READ_SOURCE &&
           w->kind != WIRE_READ_HELD_JOBS;
}

void reads_add(struct reader *rd, const struct wire_read *w)
{
    struct reads *all = rd->all;
    if (w->before != 0) {
        reads_list_continue(rd, w->read);
        return;
    }
    struct read *r = cb_malloc(sizeof(*r));
    *r = (struct read){.number = w->read,
                       .conn = w->conn,
                       .id = w->id,
                       .after = w->after,
                       .kind = w->kind,
                       .takes_parts = w->takes_parts,
                       .tube_len = (uint32_t)w->tube.len};
    if (w->ns.len > 0) {
        memcpy(r->ns, w->ns.ptr, w->ns.len);
    }
    if (w->tube.len > 0) {
        memcpy(r->tube, w->tube.ptr, w->tube.len);
    }
    if (w->kind != WIRE_READ_SET_TUBES && w->after < rd->session->next_request) {
        cb_buf_append(&r->tubes, w->tubes.ptr, w->tubes.len);
        r->ticket = reads_take_ticket(all, observes_notes(rd->session, w));
    } else if (w->kind == WIRE_READ_SET_TUBES && sessions_notes_are_behind(all->sessions)) {
        r->ticket.notes = sessions_want_notes(all->sessions);
    }
    cb_list_push_back(&rd->reads, &r->link);
    all->n_reads++;
    if (rd->n_reads++ == 0) {
        cb_list_push_back(&all->readers, &rd->link);
    }
}

uint32_t reads_count(const struct reader *rd)
{
    return rd->n_reads;
}

uint64_t reads_total(const struct reads *all)
{
    return all->n_reads;
}

/* ---- when a read is ready ---- */

/* The connections whose next answer waits for a body or for memory. Their later reads wait too, so
 * that none sees an earlier state than the one before it. */
struct blocked {
    uint64_t conns[BLOCKED_MAX + 1];
    uint32_t n; /* above BLOCKED_MAX, all connections count as blocked */
};

static bool is_blocked(const struct blocked *blocked, uint64_t conn)
{
    for (uint32_t i = 0; i < blocked->n; i++) {
        if (blocked->conns[i] == conn) {
            return true;
        }
    }
    return blocked->n > BLOCKED_MAX;
}

/* Returns true if the answer fits into the message, and its body is in memory. A peek keeps the job
 * that it found while the body is fetched, because another job could be at the head each time. It
 * starts again only if that job is deleted before its body is read. */
static bool prepare(const struct reader *rd, struct read *r)
{
    struct cb_span body;
    struct jsm_job_view v;
    if (r->job != 0) {
        if (!rd->events->fits(rd->owner, ANSWER_SIZE + r->job_len)) {
            return false;
        }
        enum proposer_body b = reads_body(rd, r, false, &body);
        if (b != PROPOSER_BODY_GONE) {
            return b == PROPOSER_BODY_HERE;
        }
        r->job = 0;
    }
    if (!reads_peek(rd, r, &v)) {
        bool is_list = r->kind == WIRE_READ_LIST_TUBES || r->kind == WIRE_READ_LIST_TUBES_WATCHED;
        return rd->events->fits(rd->owner, is_list ? CB_STREAM_MESSAGE_SOFT : ANSWER_SIZE);
    }
    if (!rd->events->fits(rd->owner, ANSWER_SIZE + v.body.len)) {
        return false;
    }
    if (!v.is_away) {
        return true;
    }
    r->job = v.id;
    r->job_len = (uint32_t)v.body.len;
    return reads_body(rd, r, true, &body) == PROPOSER_BODY_HERE;
}

/* A poll that finds a job only makes the proxy send a request, so it needs no confirmation. */
static bool is_confirmed(const struct reader *rd, const struct read *r)
{
    return reads_is_valid(rd->all, &r->ticket) ||
           (r->kind == WIRE_READ_RESERVE && reads_poll(rd, r) == JSM_RESERVED);
}

/* Returns false for a note, and for a read that the proxy must send again: one that follows a
 * missing request, or an abandoned list. */
static bool needs_state(const struct reader *rd, const struct read *r)
{
    return r->ticket.batch != 0 && !reads_list_is_abandoned(rd, r);
}

static bool is_ready(const struct reader *rd, struct read *r, struct blocked *blocked)
{
    if (!needs_state(rd, r)) {
        return pipeline_is_note_applied(rd->all->pipeline, r->ticket.notes);
    }
    if (!is_confirmed(rd, r) || is_blocked(blocked, r->conn)) {
        return false;
    }
    const struct jsm_session *applied = jsm_session_get(rd->ctx->machine, rd->session->id);
    if (applied == NULL || jsm_session_last_request(applied) < r->after) {
        return false;
    }
    if (!prepare(rd, r) || !reads_list_is_ready(rd, r)) {
        blocked->conns[blocked->n++] = r->conn;
        return false;
    }
    return true;
}

bool reads_any_is_ready(struct reader *rd)
{
    struct blocked blocked = {.n = 0};
    CB_LIST_FOREACH(it, &rd->reads)
    {
        if (is_ready(rd, CB_CONTAINER(it, struct read, link), &blocked)) {
            return true;
        }
    }
    return false;
}

static size_t size_of(const struct wire_read_result *r)
{
    size_t size = ANSWER_SIZE + r->body.len;
    for (uint32_t i = 0; i < r->n_tubes; i++) {
        size += r->tubes[i].len + 2;
    }
    return size + (r->stats_kind != WIRE_STATS_NONE ? sizeof(r->stats) : 0);
}

void reads_answer(struct reader *rd, struct wire_to_proxy *m, size_t *bytes)
{
    struct blocked blocked = {.n = 0};
    CB_LIST_FOREACH_SAFE(it, tmp, &rd->reads)
    {
        struct read *r = CB_CONTAINER(it, struct read, link);
        if (*bytes >= CB_STREAM_MESSAGE_SOFT || !reads_list_fits(rd, r)) {
            break;
        }
        if (!is_ready(rd, r, &blocked)) {
            continue;
        }
        struct wire_read_result *out = wire_to_proxy_add_read(m);
        out->read = r->number;
        if (needs_state(rd, r)) {
            reads_evaluate(rd, r, out);
        } else {
            out->found = r->kind == WIRE_READ_SET_TUBES;
            out->again = !out->found;
            rd->ctx->counters.reads_again += out->again;
        }
        *bytes += size_of(out);
        if (!out->more) {
            drop(rd, r);
        }
    }
}
