/* Changes of connections that are not worth a log write of their own (ADR 23).
 *
 * A note sets a connection's tubes, or closes one that holds no job. The leader replies at once,
 * and logs the notes in their order at the start of its next entry. A read that could observe them
 * asks for that entry. If the leader fails first, the proxies repeat the notes as requests. */
#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "node/proposer/prop_internal.h"

/* Fewer notes are kept as they came. Then tubes begin and end exactly as in beanstalkd. */
#define COMPACT_BYTES (16 * CB_KIB)
#define WAITING_BYTES_MAX CB_MIB
/* Leaves room in an entry for the items that follow the notes. */
#define ENTRY_ITEMS_MAX (CB_ENTRY_COMMANDS_MAX / 2)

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
    if (notes->compacted_len > WAITING_BYTES_MAX) {
        (void)prop_notes_want(p);
    }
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
            entry_builder_size(&p->builder) >= CB_ENTRY_SIZE_SOFT) {
            return false;
        }
        const uint8_t *at = cb_buf_span(&notes->waiting).ptr;
        const struct note n = note_at(at);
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
