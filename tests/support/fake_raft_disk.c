/* A machine's disk: files in memory, and what they say, read off each write as it becomes durable.
 * So the checkers know what is there without asking the log that is under test. */
#include <string.h>

#include "common/base/cb_bytes.h"
#include "support/fake_raft_internal.h"

#define VOTE_MAGIC "coolvote"

struct early {
    struct cb_list link;
    uint8_t *bytes;
    size_t len;
};

raft_index fake_disk_last(const struct fake_disk *d)
{
    raft_index last = d->first + d->count - 1;
    return d->snapshot_index > last ? d->snapshot_index : last;
}

bool fake_disk_has(const struct fake_disk *d, raft_index index, raft_term term)
{
    if (index <= d->snapshot_index) {
        return true;
    }
    return index >= d->first && index < d->first + d->count &&
           d->entries[index - d->first].term == term;
}

/* ---- images ---- */

struct fake_disk_image {
    struct fake_log_disk files;
    struct fake_disk disk; /* without `early`, which a crash drops too */
};

struct fake_disk_image *fake_disk_save(const struct fake_node *n)
{
    struct fake_disk_image *image = cb_malloc(sizeof *image);
    fake_log_disk_init(&image->files, 0, &n->files.clock);
    fake_log_disk_copy(&image->files, &n->files);
    image->disk = n->disk;
    image->disk.cap = n->disk.count;
    image->disk.entries = cb_memdup(n->disk.entries, n->disk.count * sizeof n->disk.entries[0]);
    return image;
}

void fake_disk_restore(struct fake_node *n, struct fake_disk_image *image)
{
    fake_log_disk_copy(&n->files, &image->files);
    fake_log_disk_fini(&image->files);
    cb_free(n->disk.entries);
    n->disk = image->disk;
    cb_list_init(&n->disk.early);
    cb_free(image);
}

/* ---- records ---- */

static void keep_from(struct fake_disk *d, raft_index first)
{
    size_t n = first <= d->first ? 0 : (size_t)(first - d->first);
    n = n > d->count ? d->count : n;
    if (n > 0) {
        memmove(d->entries, d->entries + n, (d->count - n) * sizeof d->entries[0]);
    }
    d->count -= n;
    d->first = d->count == 0 && first > d->first ? first : d->first + n;
}

static void take_record(struct fake_disk *d, struct cb_span bytes, const struct log_record *r)
{
    struct log_entry *entries = cb_calloc(r->count + 1, sizeof *entries);
    log_record_entries(bytes, r, entries);
    if (r->has_base) {
        d->puts += r->base.index > d->snapshot_index;
        d->snapshot_index = r->base.index;
        d->snapshot_term = r->base.term;
        d->snapshot_conf_index = r->base.bytes.len == 0 ? 0 : cb_load_le(r->base.bytes.ptr, 8);
        keep_from(d, r->keep);
    }
    if (d->count == 0 || r->first < d->first) {
        d->first = r->first;
    }
    CB_ASSERT(r->first <= d->first + d->count);
    d->count = (size_t)(r->first - d->first);
    if (d->count + r->count > d->cap) {
        d->cap = 2 * (d->count + r->count);
        d->entries = cb_realloc(d->entries, d->cap * sizeof d->entries[0]);
    }
    for (uint32_t i = 0; i < r->count; i++) {
        d->entries[d->count++] = (struct fake_entry){entries[i].term};
    }
    d->seq = r->seq;
    cb_free(entries);
}

/* Those that follow what is there. */
static size_t take_records(struct fake_disk *d, struct cb_span bytes)
{
    struct log_record r;
    size_t at = 0;
    size_t size;
    while (at < bytes.len &&
           fake_log_record_read(cb_span(bytes.ptr + at, bytes.len - at), &r, &size) &&
           r.after <= d->seq && r.seq > d->seq) {
        take_record(d, cb_span(bytes.ptr + at, size), &r);
        at += size;
    }
    return at;
}

static void drop_early(struct fake_disk *d, struct early *e)
{
    (void)d;
    cb_list_remove(&e->link);
    cb_free(e->bytes);
    cb_free(e);
}

static void look_at_early(struct fake_disk *d)
{
    bool has_moved = true;
    while (has_moved) {
        has_moved = false;
        CB_LIST_FOREACH_SAFE(it, tmp, &d->early)
        {
            struct early *e = CB_CONTAINER(it, struct early, link);
            if (take_records(d, cb_span(e->bytes, e->len)) > 0) {
                drop_early(d, e);
                has_moved = true;
            }
        }
    }
}

static void take_write(struct fake_disk *d, struct cb_span bytes)
{
    struct log_record r;
    size_t size;
    if (!fake_log_record_read(bytes, &r, &size)) {
        return; /* a file that is used again */
    }
    if (take_records(d, bytes) == 0) {
        struct early *e = cb_calloc(1, sizeof *e);
        e->bytes = cb_memdup(bytes.ptr, bytes.len);
        e->len = bytes.len;
        cb_list_push_back(&d->early, &e->link);
        return;
    }
    look_at_early(d);
}

/* ---- votes ---- */

static void take_vote(struct fake_node *n, struct cb_span bytes)
{
    struct fake_world *w = n->world;
    raft_term term = cb_load_le(bytes.ptr + 16, 8);
    raft_id vote = cb_load_le(bytes.ptr + 24, 8);
    bool is_new = term != n->disk.term || vote != n->disk.vote;
    if (w->on_vote != NULL && is_new) {
        w->on_vote(w->on_vote_ctx, n->id, term, vote);
    }
    n->disk.term = term;
    n->disk.vote = vote;
}

/* ---- the files ---- */

static void on_written(void *ctx, struct cb_span bytes, bool is_now)
{
    struct fake_node *n = ctx;
    (void)is_now;
    if (bytes.len == 0) { /* the process is gone: what came early has no place any more */
        CB_LIST_FOREACH_SAFE(it, tmp, &n->disk.early)
        {
            drop_early(&n->disk, CB_CONTAINER(it, struct early, link));
        }
    } else if (memcmp(bytes.ptr, VOTE_MAGIC, 8) == 0) {
        take_vote(n, bytes);
    } else {
        take_write(&n->disk, bytes);
    }
}

struct later {
    void (*run)(void *arg);
    void (*drop)(void *arg);
    void *arg;
};

static void on_later(struct fake_node *n, void *arg)
{
    struct later l = *(struct later *)arg;
    (void)n;
    cb_free(arg);
    l.run(l.arg);
}

static void on_drop(void *arg)
{
    struct later l = *(struct later *)arg;
    cb_free(arg);
    l.drop(l.arg);
}

static void at(void *ctx, uint64_t ns, void (*run)(void *), void (*drop)(void *), void *arg)
{
    struct fake_node *n = ctx;
    const struct later l = {run, drop, arg};
    fake_schedule(n, n->world->now_ns + ns, on_later, on_drop, cb_memdup(&l, sizeof l));
}

static uint64_t write_ns(void *ctx, size_t len)
{
    struct fake_node *n = ctx;
    const struct fake_disk_faults *f = &n->faults;
    (void)len;
    return f->max_ns == 0 ? n->disk_ms * FAKE_NS_PER_MS
                          : fake_between(n->world, f->min_ns, f->max_ns);
}

void fake_disk_init(struct fake_node *n)
{
    const struct fake_log_clock clock = {n, at, write_ns};
    fake_log_disk_init(&n->files, cb_rng_u64(&n->world->rng), &clock);
    n->files.written = on_written;
    n->files.written_ctx = n;
    n->disk.first = 1;
    cb_list_init(&n->disk.early);
}

void fake_disk_crash(struct fake_node *n)
{
    uint64_t torn = n->files.torn;
    fake_log_disk_crash(&n->files);
    for (; torn < n->files.torn && n->faults.torn != NULL; torn++) {
        n->faults.torn(n->faults.torn_ctx);
    }
}

void fake_disk_fini(struct fake_node *n)
{
    fake_log_disk_fini(&n->files);
    cb_free(n->disk.entries);
}
