/* Reads and notes.
 *
 * An early note goes with the next message, ahead of every read. The leader logs it ahead of that
 * message's requests, so no client of this proxy can miss it. A lost stream drops the early notes,
 * and the next leader must get those tubes as requests. */
#include "proxy/engine/session/session_internal.h"

/* How long a read that the node answered with `again` waits for its next try. */
#define RETRY_NS (20 * CB_NS_PER_MS)
/* Limits the early notes without a result. The leader delays these while its log is behind. */
#define EARLY_NOTES_MAX 128

static void move_to(struct cb_list *list, struct session_read *r)
{
    cb_list_remove(&r->link);
    cb_list_push_back(list, &r->link);
}

struct session_read *session_read(struct session *s,
                                  struct session_conn *conn,
                                  const struct wire_read *wire,
                                  void *owner)
{
    if (session_read_shows_tubes(wire->kind) && !cb_list_is_empty(&s->early.notes) &&
        s->conns.n_ends > s->early.n_ends_before) {
        session_request_ends(s); /* as notes, these would follow the read */
    }
    struct session_read *r = cb_malloc(sizeof *r + wire->tube.len + wire->tubes.len);
    r->wire = *wire;
    r->wire.read = ++s->reads.last_id;
    r->wire.conn = conn->id;
    r->wire.after = conn->last_request;
    r->wire.takes_parts =
        wire->kind == WIRE_READ_LIST_TUBES || wire->kind == WIRE_READ_LIST_TUBES_WATCHED;
    if (wire->tube.len > 0) {
        memcpy(r->name, wire->tube.ptr, wire->tube.len);
    }
    r->wire.tube = cb_span(r->name, wire->tube.len);
    if (wire->tubes.len > 0) {
        r->wire.tubes.ptr = memcpy(r->name + wire->tube.len, wire->tubes.ptr, wire->tubes.len);
    }
    r->conn = conn;
    r->owner = owner;
    r->taken_ns = s->env->now_ns;
    cb_list_push_back(&s->reads.unsent, &r->link);
    cb_map_put(&s->reads.by_id, r->wire.read, r);
    if (wire->kind == WIRE_READ_SET_TUBES) {
        session_set_known(s, conn);
    }
    return r;
}

void session_end_read(struct session *s, struct session_read *r)
{
    s->early.n_notes -= r->conn == NULL;
    (void)cb_map_remove(&s->reads.by_id, r->wire.read);
    cb_list_remove(&r->link);
    cb_free(r);
}

bool session_may_note_early(const struct session *s)
{
    return s->early.n_notes < EARLY_NOTES_MAX;
}

void session_note_early(struct session *s, struct session_conn *conn, const struct wire_read *wire)
{
    CB_ASSERT(wire->kind == WIRE_READ_SET_TUBES && session_is_attached(s));
    struct session_read *r = session_read(s, conn, wire, NULL);
    r->conn = NULL;
    if (cb_list_is_empty(&s->early.notes)) {
        s->early.n_ends_before = s->conns.n_ends;
    }
    move_to(&s->early.notes, r);
    s->early.n_notes++;
    session_send_soon(s);
}

void session_unsend_reads(struct session *s)
{
    cb_list_move_all(&s->reads.sent, &s->reads.unsent);
    cb_list_move_all(&s->reads.sent, &s->early.notes);
    CB_LIST_FOREACH_SAFE(it, tmp, &s->reads.sent)
    {
        struct session_read *r = CB_CONTAINER(it, struct session_read, link);
        r->wire.before = 0; /* a list starts again */
        if (r->conn != NULL) {
            move_to(&s->reads.unsent, r);
        } else {
            session_end_read(s, r);
        }
    }
    s->reads.retry_ns = 0;
}

void session_take_reads(struct session *s, const struct wire_to_proxy *m)
{
    for (uint32_t i = 0; i < m->n_reads; i++) {
        const struct wire_read_result *result = &m->reads[i];
        struct session_read *r = cb_map_get(&s->reads.by_id, result->read);
        if (r == NULL) {
            continue; /* its connection has ended */
        }
        if (r->conn == NULL) {
            session_end_read(s, r);
            continue;
        }
        /* A list comes in parts, so that no more of it is in flight than others can wait for. */
        if (result->again || result->more) {
            r->wire.before = result->again ? 0 : result->before + result->n_tubes;
            move_to(&s->reads.unsent, r);
        }
        if (result->again) {
            s->reads.retry_ns = s->env->now_ns + RETRY_NS;
        } else {
            s->events->read_result(r->conn, r->owner, result);
        }
    }
}
