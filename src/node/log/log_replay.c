/* Rebuilds the retained entries from records. Each entry is copied, so that neither its file nor
 * the entries that later records discard stay in memory. */
#include "node/log/log_internal.h"

#include <string.h>

#include "common/base/cb_mem.h"

static struct cb_span copy_bytes(struct cb_span s)
{
    return cb_span(s.len > 0 ? cb_memdup(s.ptr, s.len) : cb_calloc(1, 1), s.len);
}

static void free_bytes(struct cb_span *s)
{
    cb_free((void *)(uintptr_t)s->ptr);
    s->ptr = NULL;
}

void log_base_copy(struct log_base *to, const struct log_base *from)
{
    const struct log_base copy = {from->index, from->term, copy_bytes(from->bytes)};
    free_bytes(&to->bytes);
    *to = copy;
}

uint64_t log_replay_next(const struct log_replay *r)
{
    return r->first + r->count;
}

static void cut_back(struct log_replay *r, size_t count)
{
    while (r->count > count) {
        free_bytes(&r->entries[--r->count].bytes);
    }
}

void log_replay_restart(struct log_replay *r, uint64_t first)
{
    cut_back(r, 0);
    r->first = first;
}

static void cut_front(struct log_replay *r, uint64_t first)
{
    size_t n = first > log_replay_next(r) ? r->count : (size_t)(first - r->first);
    for (size_t i = 0; i < n; i++) {
        free_bytes(&r->entries[i].bytes);
    }
    memmove(r->entries, r->entries + n, (r->count - n) * sizeof r->entries[0]);
    r->count -= n;
    r->first = first;
}

void log_replay_keep(struct log_replay *r, uint64_t keep)
{
    r->keep = keep;
    if (keep > r->first && r->count > 0) {
        cut_front(r, keep);
    }
}

bool log_replay_entries(struct log_replay *r,
                        uint64_t first,
                        const struct log_entry *entries,
                        uint32_t count)
{
    if (r->count == 0 || first < r->first) {
        log_replay_restart(r, first);
    } else if (first > log_replay_next(r)) {
        return false;
    }
    cut_back(r, (size_t)(first - r->first));
    if (r->count + count > r->cap) {
        r->cap = 2 * (r->count + count);
        r->entries = cb_realloc(r->entries, r->cap * sizeof r->entries[0]);
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct log_entry *e = &entries[i];
        r->entries[r->count++] = (struct log_entry){e->term, e->kind, copy_bytes(e->bytes)};
    }
    return true;
}

bool log_replay_record(struct log_replay *r, struct cb_span bytes, const struct log_record *record)
{
    struct log_entry *entries = cb_calloc(record->count + 1, sizeof *entries);
    log_record_entries(bytes, record, entries);
    if (record->has_base) {
        log_base_copy(&r->base, &record->base);
        log_replay_keep(r, record->keep);
    }
    bool is_whole = log_replay_entries(r, record->first, entries, record->count);
    cb_free(entries);
    r->seq = record->seq;
    return is_whole;
}

void log_loaded_drop(struct log_loaded *loaded, size_t i)
{
    free_bytes(&loaded->entries[i].bytes);
}

void log_loaded_fini(struct log_loaded *loaded)
{
    for (size_t i = 0; i < loaded->count; i++) {
        log_loaded_drop(loaded, i);
    }
    free_bytes(&loaded->base.bytes);
    cb_free(loaded->entries);
}
