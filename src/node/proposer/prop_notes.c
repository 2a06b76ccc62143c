/* Changes of connections that are not worth a log write of their own (ADR 23).
 *
 * A note sets a connection's tubes, or closes one that holds no job. The leader replies at once,
 * and logs the notes in their order at the start of its next entry. A read that could observe them
 * asks for that entry. If the leader fails first, the proxies repeat the notes as requests. */
#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_tube_list.h"
#include "node/entry/entry_decoder.h"
#include "node/proposer/prop_internal.h"

/* Fewer notes are kept as they came. Then tubes begin and end exactly as in beanstalkd. */
#define COMPACT_BYTES (16 * CB_KIB)
#define WAITING_BYTES_MAX CB_MIB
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

/* Idle workers that poll several tubes send notes for ever. Only the last of each one matters. */
static void compact(struct prop_notes *notes)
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

void prop_notes_add(struct proposer *p, uint64_t session, const struct cb_command *command)
{
    struct prop_notes *notes = &p->notes;
    const uint64_t key[] = {session, command->conn, command->op};
    struct note n = {.number = ++notes->last, .key = cb_hash(key, sizeof(key))};
    size_t before = cb_buf_len(&notes->waiting);
    cb_buf_append(&notes->waiting, &n, sizeof(n));
    entry_item_encode(
        &notes->waiting,
        &(struct jsm_item){.kind = JSM_ITEM_CONN, .session = session, .command = *command});
    n.len = cb_buf_len(&notes->waiting) - before - sizeof(n);
    memcpy(notes->waiting.base + notes->waiting.start + before, &n, sizeof(n));
    if (cb_buf_len(&notes->waiting) >= cb_max(COMPACT_BYTES, 2 * notes->compacted_len)) {
        compact(notes);
    }
    if (prop_notes_are_behind(p)) {
        (void)prop_notes_want(p);
    }
}

/* The memory that notes will take is not counted yet, so they must not run far ahead of the log. */
bool prop_notes_are_behind(const struct proposer *p)
{
    return p->notes.compacted_len >
           cb_clamp(prop_quota_note_bytes(p), COMPACT_BYTES, WAITING_BYTES_MAX);
}

uint64_t prop_notes_want(struct proposer *p)
{
    return p->notes.wanted = p->notes.last;
}

bool prop_notes_propose(struct proposer *p)
{
    struct prop_notes *notes = &p->notes;
    while (cb_buf_len(&notes->waiting) > 0) {
        if (entry_builder_count(&p->builder) >= ENTRY_ITEMS_MAX ||
            entry_builder_size(&p->builder) >= CB_ENTRY_SIZE_SOFT ||
            p->building.steps >= CB_DUE_PER_ENTRY_MAX) {
            return false;
        }
        const uint8_t *at = cb_buf_span(&notes->waiting).ptr;
        const struct note n = note_at(at);
        struct jsm_item item;
        entry_item_decode(cb_span(at + sizeof(n), n.len), &item);
        p->building.steps += jsm_read_item_steps(p->machine, &item);
        entry_builder_add_encoded(&p->builder, cb_span(at + sizeof(n), n.len));
        cb_buf_consume(&notes->waiting, sizeof(n) + n.len);
        notes->proposed = n.number;
    }
    notes->compacted_len = 0;
    cb_buf_shrink(&notes->waiting, 2 * COMPACT_BYTES);
    return true;
}

void prop_notes_reset(struct proposer *p)
{
    cb_buf_fini(&p->notes.waiting);
    p->notes = (struct prop_notes){0};
}

/* ---- scrapes, which cannot wait for an entry ---- */

void proposer_scraped(struct proposer *p)
{
    uint64_t now_ns = prop_boottime(p);
    if (p->notes.last > cb_max(p->notes.wanted, p->notes.proposed) &&
        now_ns >= p->notes.scrape_ns) {
        p->notes.scrape_ns = now_ns + SCRAPE_ENTRY_NS;
        (void)prop_notes_want(p);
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
static void
count_note(const struct jsm *m, const struct jsm_item *note, const struct cb_map *counts)
{
    uint64_t conn = note->command.conn;
    struct cb_tube_list tubes;
    for (uint32_t i = 0; i < jsm_read_watched_count(m, note->session, conn); i++) {
        count_watcher(counts, jsm_read_watched_name(m, note->session, conn, i), -1);
    }
    if (note->command.op == CB_OP_CONN_SET && cb_tube_list_parse(note->command.body, &tubes)) {
        for (uint32_t i = 0; i < tubes.n_watched; i++) {
            count_watcher(counts, tubes.watched[i], +1);
        }
    }
}

/* Decodes the note at `at`, and returns a key for its connection. */
static uint64_t decode(const uint8_t *at, struct jsm_item *item)
{
    entry_item_decode(cb_span(at + sizeof(struct note), note_at(at).len), item);
    const uint64_t key[] = {item->session, item->command.conn};
    return cb_hash(key, sizeof(key));
}

static void count_notes(struct proposer *p, const struct cb_map *counts)
{
    uint8_t *begin = p->notes.waiting.base + p->notes.waiting.start;
    uint8_t *end = p->notes.waiting.base + p->notes.waiting.end;
    struct jsm_item item;
    struct cb_map latest;
    cb_map_init(&latest);
    for (uint8_t *at = begin; at < end; at += sizeof(struct note) + note_at(at).len) {
        uint64_t key = decode(at, &item);
        (void)cb_map_remove(&latest, key);
        cb_map_put(&latest, key, at);
    }
    for (uint8_t *at = begin; at < end; at += sizeof(struct note) + note_at(at).len) {
        if (cb_map_get(&latest, decode(at, &item)) == at) {
            count_note(p->machine, &item, counts);
        }
    }
    cb_map_fini(&latest);
}

void proposer_add_watchers(struct proposer *p,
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
            watching[i] += prop_conns_sum(p).unopened;
        } else if (cb_map_get(&counts, key) == NULL) {
            cb_map_put(&counts, key, &watching[i]);
        }
    }
    if (cb_buf_len(&p->notes.waiting) > 0) {
        count_notes(p, &counts);
    }
    cb_map_fini(&counts);
}
