/* Changes of a client's tubes that are acknowledged before the leader has them (ADR 23).
 *
 * Such an early note goes with the proxy's next message, ahead of every read. The leader logs it
 * ahead of that message's requests, so no client of this proxy can miss it. A lost stream drops the
 * notes, and the next leader gets the tubes as requests (engine_conns_attached). */
#include "common/base/cb_hash.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

/* Another proxy's client may ask for a new tube at once, so its first use waits for the leader. */
#define RECENT_NS (60 * CB_NS_PER_S)
/* At this limit all tubes are forgotten, and each waits once more. */
#define RECENT_TUBES_MAX 16384
/* Limits the notes without a reply. The leader delays its replies while its log is behind. */
#define EARLY_NOTES_MAX 128

bool engine_note_tube(struct engine *e, struct cb_span tube)
{
    uint64_t key = cb_hash(tube.ptr, tube.len);
    uintptr_t until_s = (uintptr_t)cb_map_remove(&e->early.recent_tubes, key);
    if (e->early.recent_tubes.len == RECENT_TUBES_MAX) {
        cb_map_fini(&e->early.recent_tubes);
        cb_map_init(&e->early.recent_tubes);
    }
    cb_map_put(&e->early.recent_tubes, key,
               (void *)(uintptr_t)((e->now_ns + RECENT_NS) / CB_NS_PER_S));
    return e->now_ns / CB_NS_PER_S < until_s;
}

bool engine_note_early(struct engine_client *c)
{
    struct engine *e = c->engine;
    if (!engine_may_reply_early(e) || engine_namespace_is_refused(c) ||
        e->early.n_notes == EARLY_NOTES_MAX) {
        return false;
    }
    const struct wire_read wire = {
        .kind = WIRE_READ_SET_TUBES, .tubes = engine_tubes_text(c), .ns = engine_namespace_name(c)};
    struct engine_read *r = engine_read_add(c, &wire);
    r->client = NULL; /* the note outlives it */
    if (cb_list_is_empty(&e->early.notes)) {
        e->early.n_closed_before = e->n_closed;
    }
    cb_list_remove(&r->link);
    cb_list_push_back(&e->early.notes, &r->link);
    e->early.n_notes++;
    engine_conn_noted(c);
    engine_send_soon(e);
    return true;
}

void engine_notes_drop(struct engine *e)
{
    cb_list_move_all(&e->reads_sent, &e->early.notes);
    CB_LIST_FOREACH_SAFE(it, tmp, &e->reads_sent)
    {
        struct engine_read *r = CB_CONTAINER(it, struct engine_read, link);
        if (r->client == NULL) {
            engine_read_remove(e, r);
        }
    }
}
