/* A start. All files are read, and the records that follow each other in them make the log (see
 * log_record.h). What the last files hold, if one has room for it, goes into a new one, which the
 * log goes on with: so files do not gather with each start, those of the first release go at once
 * unless they are many, and nothing is written behind an end that a crash has left. */
#include "node/log/log_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cb_mem.h"

/* ---- the log as it becomes ---- */

uint64_t log_replay_next(const struct log_replay *r)
{
    return r->first + r->count;
}

static void cut_front(struct log_replay *r, uint64_t first)
{
    size_t n = first > log_replay_next(r) ? r->count : (size_t)(first - r->first);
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
        r->count = 0;
        r->first = first;
    } else if (first > log_replay_next(r)) {
        (void)snprintf(r->sentence, LOG_SENTENCE_MAX,
                       "entries %" PRIu64 " to %" PRIu64 " are missing", log_replay_next(r),
                       first - 1);
        return false;
    }
    r->count = (size_t)(first - r->first);
    if (r->count + count > r->cap) {
        r->cap = 2 * (r->count + count);
        r->entries = cb_realloc(r->entries, r->cap * sizeof r->entries[0]);
    }
    if (count > 0) {
        memcpy(r->entries + r->count, entries, count * sizeof entries[0]);
        r->count += count;
    }
    return true;
}

static bool
replay_record(struct log_replay *r, struct cb_span bytes, const struct log_record *record)
{
    struct log_entry *entries = cb_calloc(record->count + 1, sizeof *entries);
    log_record_entries(bytes, record, entries);
    if (record->has_base) {
        r->base = record->base;
        log_replay_keep(r, record->keep);
    }
    bool is_whole = log_replay_entries(r, record->first, entries, record->count);
    cb_free(entries);
    r->seq = record->seq;
    return is_whole;
}

/* ---- files ---- */

struct opening {
    struct log_disk *disk;
    const struct log_config *config;
    struct cb_list *images;
    struct log_replay replay;
    uint64_t seen;   /* the highest record of all, whether it counts or not */
    uint64_t proven; /* the highest that was on the disk, as records say */
    uint64_t names;  /* the highest N of "open-N" */
    char *sentence;
    int error;
};

static int compare_images(const struct log_image *a, const struct log_image *b)
{
    if (a->kind != b->kind) {
        return a->kind < b->kind ? -1 : 1;
    }
    if (a->kind == LOG_OLD_CLOSED) {
        return strcmp(a->name, b->name);
    }
    uint64_t x = a->kind == LOG_OWN ? a->first_seq : a->number;
    uint64_t y = b->kind == LOG_OWN ? b->first_seq : b->number;
    return (x > y) - (x < y);
}

static void insert(struct cb_list *images, struct log_image *image)
{
    struct cb_list *at = images;
    while (at->prev != images &&
           compare_images(CB_CONTAINER(at->prev, struct log_image, link), image) > 0) {
        at = at->prev;
    }
    cb_list_insert_before(at, &image->link);
}

/* The records in a row from the beginning of the file; behind them any that is sound may tell how
 * far the log went. */
static void scan(struct opening *o, struct log_image *g)
{
    struct log_record r;
    struct cb_span all = cb_buf_span(&g->bytes);
    size_t size;
    for (size_t at = 0; at < all.len; at += size) {
        if (!log_record_read(cb_span(all.ptr + at, all.len - at), &r, &size)) {
            size = LOG_BLOCK;
            continue;
        }
        o->seen = r.seq > o->seen ? r.seq : o->seen;
        o->proven = r.durable > o->proven ? r.durable : o->proven;
        if (at == 0 && r.has_base) {
            g->kind = LOG_OWN;
            g->first_seq = r.seq;
            g->after = r.after;
            g->low = r.first;
        } else if (at != g->end || r.seq != g->last_seq + 1) {
            continue;
        }
        uint64_t last = r.first + r.count - 1;
        g->last_seq = r.seq;
        g->low = r.first < g->low ? r.first : g->low;
        g->last = last > g->last ? last : g->last;
        g->end = at + size;
    }
}

static bool is_of_the_log(const char *name)
{
    return strncmp(name, "open-", 5) == 0 || (strlen(name) == 33 && name[16] == '-');
}

static void read_image(void *ctx, const char *name)
{
    struct opening *o = ctx;
    if (o->error != 0 || !is_of_the_log(name)) {
        return;
    }
    struct log_image *g = cb_calloc(1, sizeof *g);
    (void)snprintf(g->name, sizeof g->name, "%s", name);
    cb_list_init(&g->link);
    o->error = o->disk->ops->read(o->disk, name, &g->bytes);
    if (o->error != 0) {
        (void)snprintf(o->sentence, LOG_SENTENCE_MAX, "cannot read %s: %s", name,
                       strerror(o->error));
    }
    bool is_open = name[0] == 'o';
    g->number = is_open ? strtoull(name + 5, NULL, 10) : 0;
    o->names = g->number > o->names ? g->number : o->names;
    struct cb_span bytes = cb_buf_span(&g->bytes);
    if (log_record_is_old(bytes)) {
        g->kind = is_open ? LOG_OLD_OPEN : LOG_OLD_CLOSED;
    } else if (o->error == 0 && !log_record_may_begin(bytes)) {
        (void)snprintf(o->sentence, LOG_SENTENCE_MAX, "%s does not begin like a file of the log",
                       name);
        o->error = EBADMSG;
    } else {
        scan(o, g);
    }
    insert(o->images, g);
}

static bool replay_image(struct log_replay *r, const struct log_image *g)
{
    struct cb_span all = cb_buf_span(&g->bytes);
    size_t size;
    for (size_t at = 0; at < g->end; at += size) {
        struct log_record record;
        struct cb_span bytes = cb_span(all.ptr + at, all.len - at);
        CB_ASSERT(log_record_read(bytes, &record, &size)); /* as it was scanned */
        if (!replay_record(r, bytes, &record)) {
            return false;
        }
    }
    return true;
}

/* A file counts when the record that its first one follows does. One that does not was begun when
 * those before it had not reached the disk; or it is needless, and the files around it are gone. */
static bool replay_all(struct opening *o)
{
    struct log_replay *r = &o->replay;
    bool is_first = true;
    if (!log_old_replay(o->disk, o->images, r)) {
        return false;
    }
    CB_LIST_FOREACH(it, o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (g->kind != LOG_OWN || (!is_first && g->after > r->seq)) {
            continue;
        }
        g->is_used = true;
        is_first = false;
        if (!replay_image(r, g)) {
            return false;
        }
    }
    return true;
}

static enum log_result check(struct opening *o)
{
    struct log_replay *r = &o->replay;
    const struct log_config *c = o->config;
    uint64_t last = log_replay_next(r) - 1;
    if (o->proven > r->seq) {
        (void)snprintf(o->sentence, LOG_SENTENCE_MAX,
                       "it ends with record %" PRIu64 ", but record %" PRIu64 " was on the disk",
                       r->seq, o->proven);
        return LOG_DAMAGED;
    }
    if (r->first > r->base.index + 1) {
        (void)snprintf(o->sentence, LOG_SENTENCE_MAX,
                       "entries %" PRIu64 " to %" PRIu64 " are missing", r->base.index + 1,
                       r->first - 1);
        return LOG_DAMAGED;
    }
    uint64_t end = r->seq > 0 ? r->seq : last;
    if (c->proof > end) {
        (void)snprintf(o->sentence, LOG_SENTENCE_MAX,
                       "it ends with %s %" PRIu64 ", but this node had %" PRIu64
                       " on disk and told others so",
                       r->seq > 0 ? "record" : "entry", end, c->proof);
        return LOG_SHORTER;
    }
    return LOG_OK;
}

/* ---- the file that the log goes on with ---- */

static size_t bytes_from(const struct log_replay *r, uint64_t from)
{
    size_t sum = 0;
    for (size_t i = from > r->first ? (size_t)(from - r->first) : 0; i < r->count; i++) {
        sum += r->entries[i].bytes.len + LOG_ENTRY_OVERHEAD;
    }
    return sum;
}

/* Marks the files whose entries fit into `room`, from the last one back, as not used any more. What
 * stands in the new file begins at `*from`, and follows the record that is given back. */
static uint64_t choose(struct opening *o, size_t room, uint64_t *from)
{
    const struct log_replay *r = &o->replay;
    uint64_t low = *from = log_replay_next(r);
    for (struct cb_list *it = o->images->prev; it != o->images; it = it->prev) {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (!g->is_used) {
            continue;
        }
        low = g->low < low ? g->low : low;
        if (bytes_from(r, low) > room) {
            return g->last_seq;
        }
        *from = low > r->first ? low : r->first;
        g->is_used = false;
    }
    return 0;
}

/* A start needs no more: room for what lies before the log, and as much again. */
#define SMALLEST (256 * CB_KIB)

/* Makes a file, or on a full disk takes one that an earlier process had ready; where there is none
 * a small one, for which the node's ballast makes room. */
static struct log_segment *first_segment(struct opening *o, size_t size)
{
    const struct log_disk_ops *ops = o->disk->ops;
    char name[LOG_NAME_MAX];
    log_name_open(name, ++o->names);
    struct log_segment *s = log_segment_create(name, size);
    s->is_reusable = true;
    o->error = ops->create(o->disk, name, size, true, &s->file);
    CB_LIST_FOREACH(it, o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (o->error == ENOSPC && g->kind == LOG_SPARE) {
            (void)snprintf(s->name, sizeof s->name, "%s", g->name);
            o->error = ops->open(o->disk, g->name, &s->file, &s->size);
            break;
        }
    }
    while (o->error == ENOSPC && s->size / 2 >= SMALLEST) {
        s->size /= 2;
        s->is_reusable = false; /* not every record has room in it */
        o->error = ops->create(o->disk, name, s->size, true, &s->file);
    }
    return s;
}

/* The first record: what lies before the log, and what is taken over of the files before. */
static void begin(struct log *l, struct opening *o, struct log_segment *s)
{
    const struct log_replay *r = &o->replay;
    struct log_record record = {.has_base = true, .base = r->base, .keep = r->keep};
    record.after = choose(o, s->size / 2, &record.first);
    size_t skipped = (size_t)(record.first - r->first);
    record.entries = r->entries + skipped;
    record.count = (uint32_t)(r->count - skipped);
    /* Above all entries of the first release: their files are named by them. */
    record.seq = (o->seen > log_replay_next(r) ? o->seen : log_replay_next(r)) + 1;
    record.durable = r->seq;
    size_t size = log_record_size(&record);
    uint8_t *bytes = cb_aligned_malloc(LOG_BLOCK, size);
    log_record_write(bytes, &record);
    o->error = o->disk->ops->write_now(o->disk, s->file, 0, cb_span(bytes, size));
    cb_free(bytes);
    s->used = size;
    s->first_seq = s->last_seq = l->seq = l->durable = record.seq;
    s->last = log_replay_next(r) - 1;
}

/* What is not used any more goes now: else a process that ends soon after each of its starts would
 * fill the disk. It gets the name of a full file first, so that a crash here leaves none that looks
 * as if it was being written. False: it is there still, and is tried again later. */
static bool give_up(struct log_disk *disk, struct log_image *g)
{
    char name[LOG_NAME_MAX];
    log_name_full(name, g->first_seq, g->last_seq);
    if (g->kind == LOG_OWN && strcmp(name, g->name) != 0 &&
        disk->ops->rename(disk, g->name, name) == 0) {
        memcpy(g->name, name, sizeof g->name);
    }
    return disk->ops->remove(disk, g->name) == 0;
}

static void take_files(struct log *l, const struct opening *o, struct log_segment *s)
{
    CB_LIST_FOREACH(it, o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (strcmp(g->name, s->name) == 0 || (!g->is_used && give_up(l->disk, g))) {
            continue;
        }
        struct log_segment *old = log_segment_create(g->name, g->end);
        old->first_seq = g->first_seq;
        old->last_seq = g->last_seq;
        old->last = g->is_used ? g->last : 0;
        old->is_named = g->kind != LOG_OWN || g->name[0] != 'o';
        if (g->is_used) {
            cb_list_push_back(&l->segments, &old->link);
        } else {
            cb_list_push_front(&l->segments, &old->link);
        }
    }
    cb_list_push_back(&l->segments, &s->link);
}

static struct log *create(struct log_disk *disk, const struct log_config *config)
{
    struct log *l = cb_calloc(1, sizeof *l);
    l->disk = disk;
    l->config = *config;
    l->config.segment_size =
        config->segment_size == 0 ? CB_RAFT_SEGMENT_SIZE : config->segment_size;
    cb_list_init(&l->segments);
    cb_list_init(&l->spares);
    cb_list_init(&l->waiting);
    cb_list_init(&l->writes);
    cb_list_init(&l->idle);
    return l;
}

static enum log_result go_on(struct opening *o, struct log **out)
{
    struct log *l = create(o->disk, o->config);
    struct log_segment *s = first_segment(o, l->config.segment_size);
    if (o->error == 0) {
        begin(l, o, s);
    }
    if (o->error == 0) {
        take_files(l, o, s);
        /* One that came back later would be taken for the beginning of a log that has gone on. */
        o->error = o->disk->ops->sync(o->disk);
    }
    if (o->error != 0) {
        (void)snprintf(o->sentence, LOG_SENTENCE_MAX, "cannot write %s: %s", s->name,
                       strerror(o->error));
        if (!cb_list_is_linked(&s->link)) {
            cb_free(s);
        }
        log_destroy(l);
        return o->error == ENOSPC ? LOG_FULL : LOG_DAMAGED;
    }
    log_take_base(l, &o->replay.base, o->replay.keep);
    l->keep_durable = o->replay.keep > 0 ? o->replay.keep : 1;
    l->next = log_replay_next(&o->replay);
    l->next_number = o->names + 1;
    *out = l;
    return LOG_OK;
}

void log_loaded_fini(struct log_loaded *loaded)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &loaded->files)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        cb_list_remove(it);
        cb_buf_fini(&g->bytes);
        cb_free(g);
    }
    cb_buf_fini(&loaded->old_base);
    cb_free(loaded->entries);
}

enum log_result log_open(struct log_disk *disk,
                         const struct log_config *config,
                         struct log **out,
                         struct log_loaded *loaded,
                         char sentence[static LOG_SENTENCE_MAX])
{
    struct opening o = {
        .disk = disk, .config = config, .images = &loaded->files, .sentence = sentence};
    *loaded = (struct log_loaded){0};
    cb_list_init(&loaded->files);
    o.replay.sentence = sentence;
    o.replay.first = 1;
    int error = disk->ops->list(disk, read_image, &o);
    if (error != 0) {
        (void)snprintf(sentence, LOG_SENTENCE_MAX, "cannot read the folder: %s", strerror(error));
    }
    enum log_result result = error == 0 && o.error == 0 && replay_all(&o) ? check(&o) : LOG_DAMAGED;
    result = result == LOG_OK ? go_on(&o, out) : result;
    if (result == LOG_OK) {
        log_old_remove(disk);
    }
    loaded->old_base = o.replay.old_base;
    loaded->base = o.replay.base;
    loaded->first = o.replay.first;
    loaded->entries = o.replay.entries;
    loaded->count = o.replay.count;
    return result;
}

static bool write_first(struct log_disk *disk,
                        const struct log_record *r,
                        char sentence[static LOG_SENTENCE_MAX])
{
    struct log_file *file = NULL;
    char name[LOG_NAME_MAX];
    size_t size = log_record_size(r);
    uint8_t *bytes = cb_aligned_malloc(LOG_BLOCK, size);
    log_record_write(bytes, r);
    log_name_open(name, 1);
    int error = disk->ops->create(disk, name, size, true, &file);
    if (error == 0) {
        error = disk->ops->write_now(disk, file, 0, cb_span(bytes, size));
        disk->ops->close(disk, file);
    }
    cb_free(bytes);
    if (error != 0) {
        (void)snprintf(sentence, LOG_SENTENCE_MAX, "cannot write %s: %s", name, strerror(error));
    }
    return error == 0;
}

bool log_create(struct log_disk *disk,
                const struct log_entry *entries,
                size_t count,
                char sentence[static LOG_SENTENCE_MAX])
{
    const struct log_record r = {
        .seq = 1, .first = 1, .entries = entries, .count = (uint32_t)count, .has_base = true};
    return write_first(disk, &r, sentence);
}

bool log_create_behind(struct log_disk *disk,
                       const struct log_base *base,
                       char sentence[static LOG_SENTENCE_MAX])
{
    uint64_t next = base->index + 1;
    const struct log_record r = {
        .seq = 1, .first = next, .has_base = true, .base = *base, .keep = next};
    return write_first(disk, &r, sentence);
}
