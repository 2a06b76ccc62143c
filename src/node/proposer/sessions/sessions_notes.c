/* Changes of connections that are not worth a log write of their own (ADR 23).
 *
 * A note sets a connection's tubes, or closes one that holds no job. The leader replies at once,
 * and logs the notes in their order at the start of its next entry. A read that could observe them
 * asks for that entry. If the leader fails first, the proxies repeat the notes as requests. */
#include "common/base/cb_hash.h"
#include "common/base/cb_tube_list.h"
#include "node/entry/entry_decoder.h"
#include "node/proposer/sessions/sessions_internal.h"

/* Fewer notes are kept as they came. Then tubes begin and end exactly as in beanstalkd. */
#define COMPACT_BYTES (16 * CB_KIB)
#define WAITING_BYTES_MAX CB_MIB
/* A tube can take this many times the bytes of its name in a note. */
#define NOTE_GROWTH 128
/* Leaves room in an entry for the items that follow the notes. */
#define ENTRY_ITEMS_MAX (CB_ENTRY_COMMANDS_MAX / 2)
/* Limits the entries that scrapes cause, however many servers scrape. */
#define SCRAPE_ENTRY_NS (10 * CB_NS_PER_S)

struct note {
    uint64_t number;
    uint64_t key; /* equal for the notes that replace each other */
    size_t len;   /* of the encoded item, which follows */
};

static struct note note_at(const uint8_t *at)
{
    struct note n;
    memcpy(&n, at, sizeof(n));
    return n;
}

static struct jsm_item item_at(const uint8_t *at)
{
    struct jsm_item item;
    entry_item_decode(cb_span(at + sizeof(struct note), note_at(at).len), &item);
    return item;
}

/* Idle workers that poll several tubes send notes for ever. Only the last of each one matters. */
static void compact(struct sessions_notes *notes)
{
    struct cb_buf all = cb_buf_take(&notes->waiting);
    uint8_t *begin = all.base + all.start;
    uint8_t *end = all.base + all.end;
    struct cb_map latest;
    cb_map_init(&latest);
    for (uint8_t *at = begin; at < end; at += sizeof(struct note) + note_at(at).len) {
        (void)cb_map_remove(&latest, note_at(at).key);
        cb_map_put(&latest, note_at(at).key, at);
    }
    for (uint8_t *at = begin; at < end; at += sizeof(struct note) + note_at(at).len) {
        if (cb_map_get(&latest, note_at(at).key) == at) {
            cb_buf_append(&notes->waiting, at, sizeof(struct note) + note_at(at).len);
        }
    }
    cb_map_fini(&latest);
    cb_buf_fini(&all);
    notes->compacted_len = cb_buf_len(&notes->waiting);
}

void sessions_note(struct prop_session *s, const struct cb_command *command)
{
    struct sessions *all = s->all;
    struct sessions_notes *notes = &all->notes;
    const uint64_t key[] = {s->view.id, command->conn, command->op};
    struct note n = {.number = ++notes->last, .key = cb_hash(key, sizeof(key))};
    size_t before = cb_buf_len(&notes->waiting);
    cb_buf_append(&notes->waiting, &n, sizeof(n));
    entry_item_encode(
        &notes->waiting,
        &(struct jsm_item){.kind = JSM_ITEM_CONN, .session = s->view.id, .command = *command});
    n.len = cb_buf_len(&notes->waiting) - before - sizeof(n);
    memcpy(notes->waiting.base + notes->waiting.start + before, &n, sizeof(n));
    s->view.last_noted_conn = cb_max(s->view.last_noted_conn, command->conn);
    if (cb_buf_len(&notes->waiting) >= cb_max(COMPACT_BYTES, 2 * notes->compacted_len)) {
        compact(notes);
    }
    if (sessions_notes_are_behind(all)) {
        (void)sessions_want_notes(all);
    }
}

/* The memory that notes will take is not counted yet, so they must not run far ahead of the log. */
bool sessions_notes_are_behind(const struct sessions *all)
{
    return all->notes.compacted_len > cb_clamp(settings_client_bytes(all->settings) / NOTE_GROWTH,
                                               COMPACT_BYTES, WAITING_BYTES_MAX);
}

uint64_t sessions_want_notes(struct sessions *all)
{
    return all->notes.wanted = all->notes.last;
}

bool sessions_add_notes(struct sessions *all, struct draft *d)
{
    struct sessions_notes *notes = &all->notes;
    while (cb_buf_len(&notes->waiting) > 0) {
        if (entry_builder_count(&d->builder) >= ENTRY_ITEMS_MAX ||
            entry_builder_size(&d->builder) >= CB_ENTRY_SIZE_SOFT ||
            d->steps >= CB_DUE_PER_ENTRY_MAX) {
            return false;
        }
        const uint8_t *at = cb_buf_span(&notes->waiting).ptr;
        const struct note n = note_at(at);
        const struct jsm_item item = item_at(at);
        d->steps += jsm_read_item_steps(all->ctx->machine, &item);
        entry_builder_add_encoded(&d->builder, cb_span(at + sizeof(n), n.len));
        cb_buf_consume(&notes->waiting, sizeof(n) + n.len);
        notes->proposed = d->last_note = n.number;
    }
    notes->compacted_len = 0;
    cb_buf_shrink(&notes->waiting, 2 * COMPACT_BYTES);
    return true;
}

/* ---- scrapes, which cannot wait for an entry ---- */

void sessions_scraped(struct sessions *all)
{
    uint64_t now_ns = prop_now_ns(all->ctx);
    if (all->notes.last > cb_max(all->notes.wanted, all->notes.proposed) &&
        now_ns >= all->notes.scrape_ns) {
        all->notes.scrape_ns = now_ns + SCRAPE_ENTRY_NS;
        (void)sessions_want_notes(all);
    }
}

static void count_watcher(const struct cb_map *counts, struct cb_span tube, int change)
{
    uint64_t *watching = cb_map_get(counts, cb_hash(tube.ptr, tube.len));
    if (watching != NULL) {
        *watching = change > 0 ? *watching + 1 : cb_excess(*watching, 1);
    }
}

/* Replaces the connection's logged tubes with those of its last note. */
static void count_note(const struct jsm *m, const uint8_t *at, const struct cb_map *counts)
{
    const struct jsm_item note = item_at(at);
    uint64_t conn = note.command.conn;
    struct cb_tube_list tubes;
    for (uint32_t i = 0; i < jsm_read_watched_count(m, note.session, conn); i++) {
        count_watcher(counts, jsm_read_watched_name(m, note.session, conn, i), -1);
    }
    if (note.command.op == CB_OP_CONN_SET && cb_tube_list_parse(note.command.body, &tubes)) {
        for (uint32_t i = 0; i < tubes.n_watched; i++) {
            count_watcher(counts, tubes.watched[i], +1);
        }
    }
}

static uint64_t conn_key(const uint8_t *at)
{
    const struct jsm_item item = item_at(at);
    const uint64_t key[] = {item.session, item.command.conn};
    return cb_hash(key, sizeof(key));
}

static void count_notes(struct sessions *all, const struct cb_map *counts)
{
    uint8_t *begin = all->notes.waiting.base + all->notes.waiting.start;
    uint8_t *end = all->notes.waiting.base + all->notes.waiting.end;
    struct cb_map latest;
    cb_map_init(&latest);
    for (uint8_t *at = begin; at < end; at += sizeof(struct note) + note_at(at).len) {
        uint64_t key = conn_key(at);
        (void)cb_map_remove(&latest, key);
        cb_map_put(&latest, key, at);
    }
    for (uint8_t *at = begin; at < end; at += sizeof(struct note) + note_at(at).len) {
        if (cb_map_get(&latest, conn_key(at)) == at) {
            count_note(all->ctx->machine, at, counts);
        }
    }
    cb_map_fini(&latest);
}

void sessions_count_watchers(struct sessions *all,
                             const struct cb_span *tubes,
                             uint64_t *watching,
                             size_t n)
{
    struct cb_map counts;
    cb_map_init(&counts);
    for (size_t i = 0; i < n; i++) {
        uint64_t key = cb_hash(tubes[i].ptr, tubes[i].len);
        /* The state machine reports `default` also for a connection that it does not count. Notes
         * would therefore make that number wrong. */
        if (cb_span_eq(tubes[i], cb_span_str("default"))) {
            watching[i] += sessions_unlogged_conns(all).unopened;
        } else if (cb_map_get(&counts, key) == NULL) {
            cb_map_put(&counts, key, &watching[i]);
        }
    }
    if (cb_buf_len(&all->notes.waiting) > 0) {
        count_notes(all, &counts);
    }
    cb_map_fini(&counts);
}
