/* Reads the folder without changing it, one file at a time, in two passes.
 *
 * The first pass finds each file's run: the consecutive records from its start. That gives the
 * order of the files and the salt. The second pass replays the runs and searches the rest of each
 * file for stray records. A stray adds no entries, but can prove that the log once went further. */
#include "node/log/log_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"

bool log_reader_corrupt(struct log_reader *o, const char *fmt, ...)
{
    if (o->result == LOG_OK) {
        va_list ap;
        va_start(ap, fmt);
        (void)vsnprintf(o->sentence, LOG_SENTENCE_MAX, fmt, ap);
        va_end(ap);
        o->result = LOG_DAMAGED;
    }
    return false;
}

bool log_reader_load(struct log_reader *o, const char *name)
{
    cb_buf_clear(&o->file);
    int error = o->disk->ops->read(o->disk, name, &o->file);
    if (error != 0) {
        o->result = log_error(o->disk, "read", name, error, o->sentence);
    }
    return error == 0;
}

static struct cb_span file_from(const struct log_reader *o, size_t at)
{
    struct cb_span all = cb_buf_span(&o->file);
    return at < all.len ? cb_span(all.ptr + at, all.len - at) : CB_SPAN_NULL;
}

static void count_record(struct log_reader *o, const struct log_record *r)
{
    o->seen = cb_max(o->seen, r->seq);
    o->proven = cb_max(o->proven, r->durable);
}

/* ---- the first pass ---- */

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

/* No job body is ever stored at the start of a file, so the salt there can be trusted. */
static void find_run(struct log_reader *o, struct log_image *g)
{
    struct log_record r;
    size_t size;
    if (!log_record_read(file_from(o, 0), &r, &size) || !r.has_base) {
        return;
    }
    if (r.salt != 0 && o->salt != 0 && r.salt != o->salt) {
        o->is_mixed = true;
        log_reader_corrupt(o, "%s and another file belong to different logs", g->name);
    }
    o->salt = r.salt != 0 ? r.salt : o->salt;
    g->kind = LOG_OWN;
    g->salt = r.salt;
    g->first_seq = r.seq;
    g->after = r.after;
    g->low = r.first;
    do {
        count_record(o, &r);
        g->last_seq = r.seq;
        g->low = r.first < g->low ? r.first : g->low;
        g->last = cb_max(g->last, r.first + r.count - 1);
        g->end += size;
    } while (log_record_read_salted(file_from(o, g->end), g->salt, &r, &size) &&
             r.seq == g->last_seq + 1);
    o->reach = cb_max(o->reach, cb_max(g->last_seq, g->last + 1));
}

bool log_is_own_name(const char *name)
{
    return strncmp(name, "open-", 5) == 0 || (strlen(name) == 33 && name[16] == '-');
}

static void add_image(void *ctx, const char *name)
{
    struct log_reader *o = ctx;
    if (!log_is_own_name(name) || !log_reader_load(o, name)) {
        return;
    }
    struct log_image *g = cb_calloc(1, sizeof *g);
    struct cb_span bytes = file_from(o, 0);
    bool is_open = name[0] == 'o';
    (void)snprintf(g->name, sizeof g->name, "%s", name);
    cb_list_init(&g->link);
    g->size = bytes.len;
    g->number = is_open ? strtoull(name + 5, NULL, 10) : 0;
    o->names = cb_max(o->names, g->number);
    if (log_record_is_old(bytes)) {
        g->kind = is_open ? LOG_OLD_OPEN : LOG_OLD_CLOSED;
    } else if (log_record_may_begin(bytes)) {
        find_run(o, g);
    } else {
        log_reader_corrupt(o, "%s does not start with a valid log file header", name);
    }
    insert(&o->images, g);
}

/* ---- the second pass ---- */

/* Returns whether the bytes at `at`, which is after the file's run, are a record of this log. */
static bool read_stray(const struct log_reader *o,
                       const struct log_image *g,
                       size_t at,
                       struct log_record *r,
                       size_t *size)
{
    struct cb_span bytes = file_from(o, at);
    if (o->reach == 0 && log_replay_next(&o->replay) == 1) {
        /* The log looks new. Any record disproves that, even a record in a job body. */
        return log_record_read(bytes, r, size);
    }
    if (!log_record_read_salted(bytes, o->salt, r, size)) {
        return false;
    }
    /* Format 2 has no salt, so rule out what the log cannot have written here: each record since
     * the run takes at least one block. In doubt the record counts, and the log is refused. */
    uint64_t before =
        g->kind == LOG_OWN ? g->last_seq : cb_max(o->reach, log_replay_next(&o->replay));
    return o->salt != 0 || (r->seq <= before + 1 + (at - g->end) / LOG_BLOCK &&
                            r->durable < r->seq && log_record_is_padded(bytes));
}

static void find_strays(struct log_reader *o, const struct log_image *g)
{
    size_t size;
    for (size_t at = g->end; at < cb_buf_len(&o->file); at += size) {
        struct log_record r;
        if (read_stray(o, g, at, &r, &size)) {
            count_record(o, &r);
        } else {
            size = LOG_BLOCK;
        }
    }
}

static bool report_gap(struct log_reader *o, uint64_t from, uint64_t next)
{
    return log_reader_corrupt(o, "entries %" PRIu64 " to %" PRIu64 " are missing", from, next - 1);
}

static bool replay_run(struct log_reader *o, const struct log_image *g)
{
    size_t size;
    for (size_t at = 0; at < g->end; at += size) {
        struct log_record record;
        if (!log_record_read_salted(file_from(o, at), g->salt, &record, &size)) {
            o->result =
                log_error(o->disk, "read the same bytes twice from", g->name, EIO, o->sentence);
            return false;
        }
        if (!log_replay_record(&o->replay, file_from(o, at), &record)) {
            return report_gap(o, log_replay_next(&o->replay), record.first);
        }
    }
    return true;
}

/* A file counts if the record before its first one does. Any other file was begun before earlier
 * writes reached the disk, or is obsolete and has outlived its neighbours. */
static void replay_files(struct log_reader *o)
{
    CB_LIST_FOREACH(it, &o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (g->kind != LOG_OWN && g->kind != LOG_SPARE) {
            continue;
        }
        g->is_used = g->kind == LOG_OWN && (o->replay.seq == 0 || g->after <= o->replay.seq);
        if (!log_reader_load(o, g->name) || (g->is_used && !replay_run(o, g))) {
            return;
        }
        find_strays(o, g);
    }
}

static void check_complete(struct log_reader *o, uint64_t proof)
{
    const struct log_replay *r = &o->replay;
    uint64_t end = r->seq > 0 ? r->seq : log_replay_next(r) - 1;
    if (o->proven > r->seq) {
        log_reader_corrupt(
            o, "it ends with record %" PRIu64 ", but record %" PRIu64 " was on the disk", r->seq,
            o->proven);
    } else if (r->first > r->base.index + 1) {
        report_gap(o, r->base.index + 1, r->first);
    } else if (proof > end) {
        log_reader_corrupt(
            o, "it ends with %s %" PRIu64 ", but this node had stored and acknowledged %" PRIu64,
            r->seq > 0 ? "record" : "entry", end, proof);
        o->result = LOG_SHORTER;
    }
}

void log_reader_init(struct log_reader *o,
                     struct log_disk *disk,
                     uint64_t proof,
                     char sentence[static LOG_SENTENCE_MAX])
{
    *o = (struct log_reader){.disk = disk, .replay.first = 1, .sentence = sentence};
    cb_list_init(&o->images);
    int error = disk->ops->list(disk, add_image, o);
    if (error == ENOENT) {
        log_reader_corrupt(o, "its directory is missing");
    } else if (error != 0) {
        o->result = log_error(disk, "read", "the directory", error, sentence);
    } else if (!o->is_mixed && log_old_replay(o)) {
        replay_files(o);
    }
    if (o->result == LOG_OK) {
        check_complete(o, proof);
    }
    cb_buf_fini(&o->file);
}

void log_reader_fini(struct log_reader *o, struct log_loaded *loaded)
{
    const struct log_replay *r = &o->replay;
    *loaded = (struct log_loaded){r->base, r->first, r->entries, r->count};
    CB_LIST_FOREACH_SAFE(it, tmp, &o->images)
    {
        cb_free(CB_CONTAINER(it, struct log_image, link));
    }
}

enum log_result log_read(struct log_disk *disk,
                         uint64_t proof,
                         struct log_loaded *loaded,
                         char sentence[static LOG_SENTENCE_MAX])
{
    struct log_reader o;
    log_reader_init(&o, disk, proof, sentence);
    log_reader_fini(&o, loaded);
    return o.result;
}
