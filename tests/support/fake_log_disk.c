#include "support/fake_log_disk.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"

#define SECTOR 512
#define STALL_NS 10000000
/* In a record, as log_record.h says. */
#define HASH_AT 8
#define HASHED_FROM 16
#define SIZE_AT 48

struct log_file {
    struct cb_list link;
    char name[LOG_NAME_MAX * 3];
    bool is_removed;
    size_t size;
    struct cb_buf data; /* zeros follow */
};

struct change {
    struct cb_list link;
    struct log_file *file;
    char name[LOG_NAME_MAX * 3]; /* before it */
    bool was_removed;
};

struct under_way {
    struct cb_list link;
    struct fake_log_disk *disk;
    struct log_write *write; /* the log's */
    struct log_write io;     /* ours, with a copy of the bytes */
    bool has_landed;         /* at a crash, whole or in part */
};

static struct fake_log_disk *of(struct log_disk *base)
{
    return CB_CONTAINER(base, struct fake_log_disk, base);
}

/* ---- steps ---- */

enum step { STEP_DONE, STEP_SKIPPED, STEP_REFUSED };

/* Whether what it stands for is to be done. A process that is dead does not know it yet. */
static enum step step(struct fake_log_disk *d, bool needs_room)
{
    d->steps++;
    if (d->is_dead) {
        return STEP_SKIPPED;
    }
    if (d->steps == d->die_at) {
        d->is_dead = true;
        return d->die_behind ? STEP_DONE : STEP_SKIPPED;
    }
    bool is_refused = d->steps == d->refuse_at || d->broken != 0 || (needs_room && d->is_full);
    return is_refused ? STEP_REFUSED : STEP_DONE;
}

static int refusal(const struct fake_log_disk *d)
{
    return d->broken != 0 ? d->broken : d->steps == d->refuse_at ? d->refuse_with : ENOSPC;
}

/* ---- files ---- */

static struct log_file *find(const struct fake_log_disk *d, const char *name)
{
    CB_LIST_FOREACH(it, &d->files)
    {
        struct log_file *f = CB_CONTAINER(it, struct log_file, link);
        if (!f->is_removed && strcmp(f->name, name) == 0) {
            return f;
        }
    }
    return NULL;
}

uint64_t fake_log_disk_bytes(const struct fake_log_disk *d)
{
    uint64_t sum = 0;
    CB_LIST_FOREACH(it, &d->files)
    {
        const struct log_file *f = CB_CONTAINER(it, struct log_file, link);
        sum += f->is_removed ? 0 : f->size;
    }
    return sum;
}

static struct log_file *add(struct fake_log_disk *d, const char *name, size_t size)
{
    struct log_file *f = cb_calloc(1, sizeof *f);
    snprintf(f->name, sizeof f->name, "%s", name);
    f->size = size;
    cb_list_push_back(&d->files, &f->link);
    return f;
}

static void store(struct log_file *f, uint64_t offset, struct cb_span bytes)
{
    size_t end = (size_t)offset + bytes.len;
    size_t len = cb_buf_len(&f->data);
    CB_ASSERT(end <= f->size);
    if (end > len) {
        memset(cb_buf_reserve(&f->data, end - len), 0, end - len);
        cb_buf_commit(&f->data, end - len);
    }
    memcpy(f->data.base + f->data.start + offset, bytes.ptr, bytes.len);
}

static int op_list(struct log_disk *base, void (*fn)(void *ctx, const char *name), void *ctx)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &of(base)->files)
    {
        const struct log_file *f = CB_CONTAINER(it, struct log_file, link);
        if (!f->is_removed) {
            fn(ctx, f->name);
        }
    }
    return 0;
}

static int op_read(struct log_disk *base, const char *name, struct cb_buf *out)
{
    const struct log_file *f = find(of(base), name);
    if (f == NULL) {
        return ENOENT;
    }
    cb_buf_append(out, cb_buf_span(&f->data).ptr, cb_buf_len(&f->data));
    return 0;
}

static int op_create(
    struct log_disk *base, const char *name, size_t size, size_t fill_step, struct log_file **out)
{
    (void)fill_step;
    struct fake_log_disk *d = of(base);
    enum step s = step(d, true);
    if (s == STEP_REFUSED || (d->free_bytes != NULL && size > d->free_bytes(d->free_ctx))) {
        return refusal(d);
    }
    CB_ASSERT(find(d, name) == NULL);
    *out = add(d, name, size);
    (*out)->is_removed = s == STEP_SKIPPED;
    return 0;
}

static int op_open(struct log_disk *base, const char *name, struct log_file **out, size_t *size)
{
    *out = find(of(base), name);
    *size = *out == NULL ? 0 : (*out)->size;
    return *out == NULL ? ENOENT : 0;
}

static void op_close(struct log_disk *base, struct log_file *f)
{
    (void)base;
    (void)f;
}

static void note_change(struct fake_log_disk *d, struct log_file *f)
{
    struct change *c = cb_calloc(1, sizeof *c);
    c->file = f;
    memcpy(c->name, f->name, sizeof c->name);
    c->was_removed = f->is_removed;
    cb_list_push_back(&d->changes, &c->link);
}

static int op_rename(struct log_disk *base, const char *from, const char *to)
{
    struct fake_log_disk *d = of(base);
    enum step s = step(d, false);
    if (s == STEP_DONE) {
        struct log_file *f = find(d, from);
        CB_ASSERT(f != NULL && find(d, to) == NULL);
        note_change(d, f);
        snprintf(f->name, sizeof f->name, "%s", to);
    }
    return s == STEP_REFUSED ? refusal(d) : 0;
}

static int op_remove(struct log_disk *base, const char *name)
{
    struct fake_log_disk *d = of(base);
    struct log_file *f = find(d, name);
    enum step s = step(d, false);
    if (s == STEP_DONE && f != NULL) {
        note_change(d, f);
        f->is_removed = true;
    }
    return s == STEP_REFUSED ? refusal(d) : 0;
}

static void forget_changes(struct fake_log_disk *d)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &d->changes)
    {
        cb_list_remove(it);
        cb_free(CB_CONTAINER(it, struct change, link));
    }
}

static int op_sync(struct log_disk *base)
{
    struct fake_log_disk *d = of(base);
    enum step s = step(d, false);
    if (s == STEP_DONE) {
        forget_changes(d);
    }
    return s == STEP_REFUSED ? refusal(d) : 0;
}

static void tell(struct fake_log_disk *d, struct cb_span bytes, bool is_now)
{
    if (d->written != NULL) {
        d->written(d->written_ctx, bytes, is_now);
    }
}

static int
op_write_now(struct log_disk *base, struct log_file *f, uint64_t at, struct cb_span bytes)
{
    struct fake_log_disk *d = of(base);
    enum step s = step(d, d->is_vote_shared);
    if (s == STEP_DONE) {
        store(f, at, bytes);
        tell(d, bytes, true);
    }
    return s == STEP_REFUSED ? refusal(d) : 0;
}

/* ---- what takes its time ---- */

static void drop_write(struct under_way *u)
{
    cb_list_remove(&u->link);
    cb_free((void *)(uintptr_t)u->io.bytes.ptr);
    cb_free(u);
}

static void drop_nothing(void *arg)
{
    (void)arg;
}

static void on_write(void *arg)
{
    struct under_way *u = arg;
    struct fake_log_disk *d = u->disk;
    struct log_write *w = u->write;
    if (d->is_stalled) {
        d->clock.at(d->clock.ctx, STALL_NS, on_write, drop_nothing, u);
        return;
    }
    enum step s = step(d, true);
    int error = s == STEP_REFUSED ? refusal(d) : 0;
    if (s == STEP_DONE) {
        store(u->io.file, u->io.offset, u->io.bytes);
        d->last_file = u->io.file;
        d->last_at = u->io.offset;
        tell(d, u->io.bytes, false);
    }
    drop_write(u);
    if (!d->is_dead) {
        w->done(w, error);
    }
}

static void op_write(struct log_disk *base, struct log_write *w)
{
    struct fake_log_disk *d = of(base);
    struct under_way *u = cb_calloc(1, sizeof *u);
    u->disk = d;
    u->write = w;
    u->io = *w;
    u->io.bytes = cb_span(cb_memdup(w->bytes.ptr, w->bytes.len), w->bytes.len);
    cb_list_push_back(&d->writes, &u->link);
    d->clock.at(d->clock.ctx, d->clock.write_ns(d->clock.ctx, w->bytes.len), on_write, drop_nothing,
                u);
}

struct later {
    struct fake_log_disk *disk;
    void (*run)(void *arg);
    void (*done)(void *arg);
    void *arg;
};

static void on_later(void *arg)
{
    struct later l = *(struct later *)arg;
    if (l.run != NULL && l.disk->is_stalled) {
        l.disk->clock.at(l.disk->clock.ctx, STALL_NS, on_later, cb_free, arg);
        return;
    }
    cb_free(arg);
    if (l.disk->is_dead) {
        return;
    }
    if (l.run != NULL) {
        l.run(l.arg);
    }
    if (!l.disk->is_dead) {
        l.done(l.arg);
    }
}

static void op_after(struct log_disk *base, unsigned ms, void (*fn)(void *arg), void *arg)
{
    struct fake_log_disk *d = of(base);
    const struct later l = {.disk = d, .done = fn, .arg = arg};
    d->clock.at(d->clock.ctx, ms * UINT64_C(1000000), on_later, cb_free, cb_memdup(&l, sizeof l));
}

static void op_work(struct log_disk *base, void (*run)(void *), void (*done)(void *), void *arg)
{
    struct fake_log_disk *d = of(base);
    const struct later l = {.disk = d, .run = run, .done = done, .arg = arg};
    d->clock.at(d->clock.ctx, d->clock.write_ns(d->clock.ctx, LOG_BLOCK), on_later, cb_free,
                cb_memdup(&l, sizeof l));
}

/* ---- crashes ---- */

static void undo_changes(struct fake_log_disk *d)
{
    size_t n = 0;
    CB_LIST_FOREACH(it, &d->changes)
    {
        n++;
    }
    /* A journal keeps their order. */
    for (uint64_t undone = cb_rng_below(&d->rng, n + 1); undone > 0; undone--) {
        struct change *c = CB_CONTAINER(cb_list_last(&d->changes), struct change, link);
        memcpy(c->file->name, c->name, sizeof c->name);
        c->file->is_removed = c->was_removed;
        cb_list_remove(&c->link);
        cb_free(c);
    }
    forget_changes(d);
}

/* Sectors reach the disk one by one; what counts may lie in those that did. */
static void tear(struct fake_log_disk *d, struct under_way *u)
{
    for (size_t at = 0; at < u->io.bytes.len; at += SECTOR) {
        if (cb_rng_chance(&d->rng, 1, 2)) {
            store(u->io.file, u->io.offset + at, cb_span(u->io.bytes.ptr + at, SECTOR));
        }
    }
    u->has_landed = true;
}

/* What a reader will find in its place, once all writes have landed. A record may be whole though
 * its write is not: only its padding is missing, or the next record. */
static void tell_what_is_left(struct fake_log_disk *d, const struct under_way *u)
{
    struct cb_span file = cb_buf_span(&u->io.file->data);
    struct cb_span left = CB_SPAN_NULL;
    if (file.len > u->io.offset) {
        size_t len = file.len - (size_t)u->io.offset;
        left = cb_span(file.ptr + u->io.offset, len < u->io.bytes.len ? len : u->io.bytes.len);
        tell(d, left, false);
    }
    d->torn += !cb_span_eq(left, u->io.bytes);
}

static void cut_writes_off(struct fake_log_disk *d)
{
    CB_LIST_FOREACH(it, &d->writes)
    {
        struct under_way *u = CB_CONTAINER(it, struct under_way, link);
        if (d->crash_keeps > 0 && cb_rng_chance(&d->rng, d->crash_keeps, 1000)) {
            store(u->io.file, u->io.offset, u->io.bytes);
            u->has_landed = true;
        } else if (d->crash_keeps > 0 && cb_rng_chance(&d->rng, 1, 2)) {
            tear(d, u);
        }
    }
    CB_LIST_FOREACH_SAFE(it, tmp, &d->writes)
    {
        struct under_way *u = CB_CONTAINER(it, struct under_way, link);
        if (u->has_landed) {
            tell_what_is_left(d, u);
        }
        drop_write(u);
    }
}

void fake_log_disk_crash(struct fake_log_disk *d)
{
    cut_writes_off(d);
    if (d->last_file != NULL && d->crash_forgets > 0 &&
        cb_rng_chance(&d->rng, d->crash_forgets, 1000)) {
        static const uint8_t nothing[LOG_BLOCK];
        store(d->last_file, d->last_at, cb_span(nothing, LOG_BLOCK));
    }
    d->last_file = NULL;
    tell(d, CB_SPAN_NULL, false);
    undo_changes(d);
    CB_LIST_FOREACH_SAFE(it, tmp, &d->files)
    {
        struct log_file *f = CB_CONTAINER(it, struct log_file, link);
        if (f->is_removed) {
            d->rotten = d->rotten == f ? NULL : d->rotten;
            cb_list_remove(it);
            cb_buf_fini(&f->data);
            cb_free(f);
        }
    }
    d->is_dead = false;
    d->die_at = d->refuse_at = 0;
}

/* ---- for tests ---- */

bool fake_log_record_read(struct cb_span bytes, struct log_record *out, size_t *size)
{
    if (!log_record_read(bytes, out, size)) {
        return false;
    }
    size_t exact = (size_t)cb_load_le(bytes.ptr + SIZE_AT, 4);
    return exact >= LOG_RECORD_HEAD && exact <= bytes.len &&
           cb_hash(bytes.ptr + HASHED_FROM, exact - HASHED_FROM) ==
               cb_load_le(bytes.ptr + HASH_AT, 8);
}

bool fake_log_disk_rot(struct fake_log_disk *d, uint64_t seq)
{
    CB_LIST_FOREACH(it, &d->files)
    {
        struct log_file *f = CB_CONTAINER(it, struct log_file, link);
        struct cb_span all = cb_buf_span(&f->data);
        struct log_record r;
        size_t size;
        for (size_t at = 0; at + LOG_BLOCK <= all.len; at += LOG_BLOCK) {
            if (fake_log_record_read(cb_span(all.ptr + at, all.len - at), &r, &size) &&
                r.seq == seq) {
                /* Only the checksum shows damage behind the head. */
                uint64_t reach = cb_rng_chance(&d->rng, 1, 2)
                                     ? cb_load_le(all.ptr + at + SIZE_AT, 4)
                                     : LOG_RECORD_HEAD;
                d->rotten = f;
                d->rotten_at = f->data.start + at + cb_rng_below(&d->rng, reach);
                d->was = f->data.base[d->rotten_at];
                f->data.base[d->rotten_at] ^= (uint8_t)(1u << cb_rng_below(&d->rng, 8));
                return true;
            }
        }
    }
    return false;
}

void fake_log_disk_mend(struct fake_log_disk *d)
{
    if (d->rotten != NULL) {
        d->rotten->data.base[d->rotten_at] = d->was;
        d->rotten = NULL;
    }
}

void fake_log_disk_put(struct fake_log_disk *d, const char *name, struct cb_span bytes)
{
    store(add(d, name, bytes.len), 0, bytes);
}

static void drop_files(struct fake_log_disk *d)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &d->files)
    {
        struct log_file *f = CB_CONTAINER(it, struct log_file, link);
        cb_list_remove(it);
        cb_buf_fini(&f->data);
        cb_free(f);
    }
}

void fake_log_disk_copy(struct fake_log_disk *to, const struct fake_log_disk *from)
{
    drop_files(to);
    CB_LIST_FOREACH(it, &from->files)
    {
        const struct log_file *f = CB_CONTAINER(it, struct log_file, link);
        if (!f->is_removed) {
            struct cb_span data = cb_buf_span(&f->data);
            cb_buf_append(&add(to, f->name, f->size)->data, data.ptr, data.len);
        }
    }
}

size_t fake_log_disk_count(const struct fake_log_disk *d)
{
    size_t n = 0;
    CB_LIST_FOREACH(it, &d->files)
    {
        n += !CB_CONTAINER(it, struct log_file, link)->is_removed;
    }
    return n;
}

void fake_log_disk_init(struct fake_log_disk *d, uint64_t seed, const struct fake_log_clock *clock)
{
    static const struct log_disk_ops ops = {
        .list = op_list,
        .read = op_read,
        .create = op_create,
        .open = op_open,
        .close = op_close,
        .write_now = op_write_now,
        .rename = op_rename,
        .remove = op_remove,
        .sync = op_sync,
        .write = op_write,
        .after = op_after,
        .work = op_work,
    };
    *d = (struct fake_log_disk){.base.ops = &ops, .clock = *clock, .refuse_with = ENOSPC};
    cb_rng_init(&d->rng, seed);
    cb_list_init(&d->files);
    cb_list_init(&d->changes);
    cb_list_init(&d->writes);
}

void fake_log_disk_fini(struct fake_log_disk *d)
{
    fake_log_disk_crash(d);
    drop_files(d);
}
