#include "node/log/log.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_errno.h"
#include "node/log/log_internal.h"

/* Writes under way: the next ones wait, and go together when one has ended. */
#define WRITES_MAX 4
/* So much goes into one, unless a single record is larger. */
#define WRITE_SIZE (1 * CB_MIB)
/* A file system that copies on write may need room for what is there already. */
#define RETRY_MS 250

struct write {
    struct cb_list link;
    struct log *l;
    struct log_write io;
    uint8_t *bytes;
    size_t cap;
    struct cb_list ops;
    uint64_t last_seq;
    bool is_done;
};

[[noreturn]] void log_fail(struct log *l, const char *what, const char *name, int error)
{
    char sentence[LOG_SENTENCE_MAX];
    (void)snprintf(sentence, sizeof sentence,
                   "cannot %s %s of the raft log: %s; %s, then restart this node", what, name,
                   strerror(error), cb_errno_advice(error));
    l->config.failed(l->config.data, sentence);
    CB_UNREACHABLE("the log's failure callback returned");
}

void log_take_base(struct log *l, const struct log_base *base, uint64_t keep)
{
    log_base_copy(&l->base, base);
    l->keep = keep;
}

const struct log_base *log_get_base(const struct log *l)
{
    return &l->base;
}

uint64_t log_durable(const struct log *l)
{
    return l->durable;
}

static struct log_segment *active(const struct log *l)
{
    return CB_CONTAINER(cb_list_last(&l->segments), struct log_segment, link);
}

size_t log_capacity(const struct log *l)
{
    const struct log_segment *s = active(l);
    size_t sum = s->size - s->used;
    CB_LIST_FOREACH(it, &l->spares)
    {
        sum += CB_CONTAINER(it, struct log_segment, link)->size;
    }
    return sum;
}

size_t log_segment_size(const struct log *l)
{
    return l->config.segment_size;
}

bool log_is_full(const struct log *l)
{
    return l->is_full && (!cb_list_is_empty(&l->waiting) || l->n_writes > 0);
}

/* ---- where a record goes ---- */

/* The first record of a file says what lies before the log. */
static void complete(const struct log *l, struct log_record *r, bool is_first)
{
    if (is_first && !r->has_base) {
        r->has_base = true;
        r->base = l->base;
        r->keep = l->keep;
    }
}

static struct log_op *next_op(const struct log *l)
{
    struct cb_list *it = cb_list_first(&l->waiting);
    return it == NULL ? NULL : CB_CONTAINER(it, struct log_op, link);
}

static struct cb_list *spare_for(const struct log *l, size_t size)
{
    CB_LIST_FOREACH(it, &l->spares)
    {
        if (CB_CONTAINER(it, struct log_segment, link)->size >= size) {
            return it;
        }
    }
    return NULL;
}

/* Begins another file when this one has no room for the record. False: there is none yet. */
static bool find_place(struct log *l, const struct log_record *r)
{
    const struct log_segment *s = active(l);
    size_t size = log_record_size(r);
    l->wanted = 0;
    if (s->used + size <= s->size) {
        return true;
    }
    struct log_record first = *r;
    complete(l, &first, true);
    size = log_record_size(&first);
    struct cb_list *spare = spare_for(l, size);
    if (spare == NULL) {
        l->wanted = size;
        return false;
    }
    cb_list_remove(spare);
    cb_list_push_back(&l->segments, spare);
    l->n_spares--;
    return true;
}

/* ---- writes ---- */

static void finish(struct write *w)
{
    struct log *l = w->l;
    struct cb_list *it;
    l->durable = w->last_seq;
    cb_list_remove(&w->link);
    l->n_writes--;
    while ((it = cb_list_first(&w->ops)) != NULL) {
        struct log_op *op = CB_CONTAINER(it, struct log_op, link);
        cb_list_remove(it);
        if (op->record.has_base && op->record.keep > l->keep_durable) {
            l->keep_durable = op->record.keep;
        }
        op->done(op);
    }
    /* Used again: fresh memory of this size costs more than what is written into it. */
    cb_list_push_back(&l->idle, &w->link);
    if (w->cap > WRITE_SIZE) {
        cb_free(w->bytes);
        w->bytes = NULL;
        w->cap = 0;
    }
}

static struct write *take_write(struct log *l, size_t size)
{
    struct cb_list *it = cb_list_first(&l->idle);
    struct write *w = it == NULL ? cb_calloc(1, sizeof *w) : CB_CONTAINER(it, struct write, link);
    if (it != NULL) {
        cb_list_remove(it);
    }
    size_t cap = size > WRITE_SIZE ? size : WRITE_SIZE;
    if (w->cap < size) {
        cb_free(w->bytes);
        w->bytes = cb_aligned_malloc(LOG_BLOCK, cap);
        w->cap = cap;
    }
    w->l = l;
    w->is_done = false;
    return w;
}

static void write_again(void *arg)
{
    struct write *w = arg;
    w->l->disk->ops->write(w->l->disk, &w->io);
}

/* They end in any order; who waits is told in the order of the log. */
static void on_written(struct log_write *io, int error)
{
    struct write *w = CB_CONTAINER(io, struct write, io);
    struct log *l = w->l;
    l->is_full = error == ENOSPC;
    if (error == ENOSPC) {
        l->disk->ops->after(l->disk, RETRY_MS, write_again, w);
        return;
    }
    if (error != 0) {
        log_fail(l, "write to", active(l)->name, error);
    }
    w->is_done = true;
    struct cb_list *it;
    while ((it = cb_list_first(&l->writes)) != NULL &&
           CB_CONTAINER(it, struct write, link)->is_done) {
        finish(CB_CONTAINER(it, struct write, link));
    }
    log_submit(l);
    log_files_turn(l);
}

/* The record gets its number and its place; how many bytes it takes. */
static size_t place(struct log *l, struct cb_list *ops, struct log_op *op)
{
    struct log_segment *s = active(l);
    struct log_record *r = &op->record;
    bool is_first = s->used == 0;
    if (r->has_base) {
        log_take_base(l, &r->base, r->keep);
    }
    complete(l, r, is_first);
    r->seq = ++l->seq;
    r->after = r->seq - 1;
    r->durable = l->durable;
    uint64_t last = r->first + r->count - 1;
    s->first_seq = is_first ? r->seq : s->first_seq;
    s->last_seq = r->seq;
    s->last = last > s->last ? last : s->last;
    size_t size = log_record_size(r);
    s->used += size;
    cb_list_remove(&op->link);
    cb_list_push_back(ops, &op->link);
    return size;
}

/* What waits and has room behind the first record, up to the next one that changes the base: its
 * bytes are not copied. */
static size_t gather(struct log *l, struct cb_list *ops)
{
    const struct log_segment *s = active(l);
    size_t size = place(l, ops, next_op(l));
    for (struct log_op *op = next_op(l); op != NULL && !op->record.has_base; op = next_op(l)) {
        size_t more = log_record_size(&op->record);
        if (size + more > WRITE_SIZE || s->used + more > s->size) {
            break;
        }
        size += place(l, ops, op);
    }
    return size;
}

static void encode(struct write *w, struct cb_list *ops)
{
    struct cb_list *it;
    uint8_t *p = w->bytes;
    cb_list_init(&w->ops);
    while ((it = cb_list_first(ops)) != NULL) {
        const struct log_record *r = &CB_CONTAINER(it, struct log_op, link)->record;
        log_record_write(p, r);
        p += log_record_size(r);
        w->last_seq = r->seq;
        cb_list_remove(it);
        cb_list_push_back(&w->ops, it);
    }
}

void log_submit(struct log *l)
{
    while (l->n_writes < WRITES_MAX && !cb_list_is_empty(&l->waiting) &&
           find_place(l, &next_op(l)->record)) {
        const struct log_segment *s = active(l);
        struct log_write io = {.file = s->file, .offset = s->used, .done = on_written};
        struct cb_list ops;
        cb_list_init(&ops);
        size_t size = gather(l, &ops);
        struct write *w = take_write(l, size);
        encode(w, &ops);
        io.bytes = cb_span(w->bytes, size);
        w->io = io;
        cb_list_push_back(&l->writes, &w->link);
        l->n_writes++;
        l->disk->ops->write(l->disk, &w->io);
    }
}

void log_start(struct log *l)
{
    log_files_turn(l);
}

static void add(struct log *l, struct log_op *op)
{
    op->record.salt = l->salt;
    cb_list_init(&op->link);
    cb_list_push_back(&l->waiting, &op->link);
    log_submit(l);
    log_files_turn(l);
}

void log_append(struct log *l,
                struct log_op *op,
                uint64_t first,
                const struct log_entry *entries,
                uint32_t count,
                void (*done)(struct log_op *op))
{
    op->record = (struct log_record){.first = first, .entries = entries, .count = count};
    op->done = done;
    l->next = first + count;
    add(l, op);
}

void log_set_base(struct log *l,
                  struct log_op *op,
                  const struct log_base *base,
                  uint64_t keep,
                  bool is_anew,
                  void (*done)(struct log_op *op))
{
    l->next = is_anew ? base->index + 1 : l->next;
    op->record =
        (struct log_record){.first = l->next, .has_base = true, .base = *base, .keep = keep};
    op->done = done;
    add(l, op);
}

static void drop_writes(struct cb_list *list)
{
    CB_LIST_FOREACH_SAFE(it, tmp, list)
    {
        struct write *w = CB_CONTAINER(it, struct write, link);
        cb_free(w->bytes);
        cb_free(w);
    }
}

void log_destroy(struct log *l)
{
    drop_writes(&l->writes);
    drop_writes(&l->idle);
    log_files_drop(l);
    cb_free((void *)(uintptr_t)l->base.bytes.ptr);
    cb_free(l);
}
