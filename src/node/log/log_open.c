/* A start. All files are read, and the records that follow each other in them make the log (see
 * log_read.c). What the last files hold, if one has room for it, goes into a new one, which the
 * log goes on with: so files do not gather with each start, those of the first release go at once
 * unless they are many, and nothing is written behind an end that a crash has left. */
#include "node/log/log_internal.h"

#include <errno.h>
#include <string.h>

#include "common/base/cb_mem.h"

/* The salt on a disk without random numbers, such as the simulator's. */
#define FIXED_SALT UINT64_C(0x9e3779b97f4a7c15)

static uint64_t new_salt(struct log_disk *disk)
{
    return disk->ops->random != NULL ? disk->ops->random(disk) : FIXED_SALT;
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
static uint64_t choose(struct log_reader *o, size_t room, uint64_t *from)
{
    const struct log_replay *r = &o->replay;
    uint64_t low = *from = log_replay_next(r);
    for (struct cb_list *it = o->images.prev; it != &o->images; it = it->prev) {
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

/* Opens a spare file of an earlier process as `s`. Returns ENOSPC if none is large enough. */
static int take_spare(struct log_reader *o, struct log_segment *s)
{
    const struct log_disk_ops *ops = o->disk->ops;
    CB_LIST_FOREACH(it, &o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (g->kind == LOG_SPARE && (g->size == s->size || g->size >= SMALLEST)) {
            /* A crash may have left it the name of a full file, which the scrub would check. */
            if (g->name[0] != 'o' && ops->rename(o->disk, g->name, s->name) == 0) {
                memcpy(g->name, s->name, sizeof g->name);
            }
            memcpy(s->name, g->name, sizeof s->name);
            return ops->open(o->disk, s->name, &s->file, &s->size);
        }
    }
    return ENOSPC;
}

/* Makes a file, or on a full disk takes one that an earlier process had ready; where there is none
 * a small one, for which the node's ballast makes room. */
static int first_file(struct log *l, struct log_reader *o, struct log_segment *s)
{
    const struct log_disk_ops *ops = o->disk->ops;
    log_name_open(s->name, ++o->names);
    /* No append waits yet, and on a slow disk each further step would delay the start. */
    int error = ops->create(o->disk, s->name, s->size, CB_RAFT_SEGMENT_SIZE, &s->file);
    l->is_cramped = error == ENOSPC;
    error = error == ENOSPC ? take_spare(o, s) : error;
    while (error == ENOSPC && s->size / 2 >= SMALLEST) {
        s->size /= 2;
        error = ops->create(o->disk, s->name, s->size, CB_RAFT_SEGMENT_SIZE, &s->file);
    }
    s->is_reusable = s->size == l->config.segment_size;
    return error;
}

/* The first record: what lies before the log, and what is taken over of the files before. */
static int begin(struct log *l, struct log_reader *o, struct log_segment *s)
{
    const struct log_replay *r = &o->replay;
    struct log_record record = {
        .salt = l->salt, .has_base = true, .base = r->base, .keep = r->keep};
    record.after = choose(o, s->size / 2, &record.first);
    size_t skipped = (size_t)(record.first - r->first);
    record.entries = r->count > 0 ? r->entries + skipped : NULL;
    record.count = (uint32_t)(r->count - skipped);
    /* Above all entries of the first release: their files are named by them. */
    record.seq = (o->seen > log_replay_next(r) ? o->seen : log_replay_next(r)) + 1;
    record.durable = r->seq;
    size_t size = log_record_size(&record);
    uint8_t *bytes = cb_aligned_malloc(LOG_BLOCK, size);
    log_record_write(bytes, &record);
    int error = o->disk->ops->write_now(o->disk, s->file, 0, cb_span(bytes, size));
    cb_free(bytes);
    s->used = size;
    s->first_seq = s->last_seq = l->seq = l->durable = record.seq;
    s->last = log_replay_next(r) - 1;
    return error;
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

/* A read may leave out the zeros at the end of a file, so only opening it gives its size. */
static void measure_files(struct log_reader *o)
{
    CB_LIST_FOREACH(it, &o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        struct log_file *file;
        if (o->disk->ops->open(o->disk, g->name, &file, &g->size) == 0) {
            o->disk->ops->close(o->disk, file);
        }
    }
}

/* Takes a file out of the log but keeps its disk space. Returns false if that fails. */
static bool retire(struct log_disk *disk, struct log_image *g)
{
    struct log_file *file;
    if (disk->ops->open(disk, g->name, &file, &g->size) != 0) {
        return false;
    }
    int error = log_file_wipe(disk, file, LOG_BLOCK);
    disk->ops->close(disk, file);
    return error == 0;
}

static void take_files(struct log *l, const struct log_reader *o, struct log_segment *s)
{
    cb_list_remove(&s->link);
    CB_LIST_FOREACH(it, &o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (strcmp(g->name, s->name) == 0) {
            continue;
        }
        bool is_reusable =
            g->size == l->config.segment_size && (g->kind == LOG_OWN || g->kind == LOG_SPARE);
        /* On a full disk another writer would take the space of a deleted file. */
        bool is_kept = g->is_used || (l->is_cramped && is_reusable && retire(l->disk, g));
        if (!is_kept && give_up(l->disk, g)) {
            continue;
        }
        struct log_segment *old = log_segment_create(g->name, g->size);
        old->is_reusable = is_reusable && is_kept;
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

static enum log_result
go_on(struct log_reader *o, const struct log_config *config, struct log **out)
{
    struct log *l = create(o->disk, config);
    struct log_segment *s = log_segment_create("", l->config.segment_size);
    cb_list_push_back(&l->segments, &s->link);
    l->salt = o->salt != 0 ? o->salt : new_salt(o->disk);
    measure_files(o);
    int error = first_file(l, o, s);
    error = error != 0 ? error : begin(l, o, s);
    error = error != 0 ? error : log_old_close(o);
    if (error == 0) {
        take_files(l, o, s);
        /* One that came back later would be taken for the beginning of a log that has gone on. */
        error = o->disk->ops->sync(o->disk);
    }
    if (error != 0) {
        enum log_result result = log_error(o->disk, "write", s->name, error, o->sentence);
        log_destroy(l);
        return result;
    }
    log_take_base(l, &o->replay.base, o->replay.keep);
    l->keep_durable = o->replay.keep > 0 ? o->replay.keep : 1;
    l->next = log_replay_next(&o->replay);
    l->next_number = o->names + 1;
    *out = l;
    return LOG_OK;
}

enum log_result log_open(struct log_disk *disk,
                         const struct log_config *config,
                         struct log **out,
                         struct log_loaded *loaded,
                         char sentence[static LOG_SENTENCE_MAX])
{
    struct log_reader o;
    log_reader_init(&o, disk, config->proof, sentence);
    enum log_result result = o.result == LOG_OK ? go_on(&o, config, out) : o.result;
    if (result == LOG_OK) {
        log_old_remove(disk);
    }
    log_reader_fini(&o, loaded);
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
    int error = disk->ops->create(disk, name, size, LOG_ZEROS_MAX, &file);
    if (error == 0) {
        error = disk->ops->write_now(disk, file, 0, cb_span(bytes, size));
        disk->ops->close(disk, file);
    }
    cb_free(bytes);
    if (error != 0) {
        (void)log_error(disk, "write", name, error, sentence);
    }
    return error == 0;
}

bool log_create(struct log_disk *disk,
                const struct log_entry *entries,
                size_t count,
                char sentence[static LOG_SENTENCE_MAX])
{
    const struct log_record r = {.salt = new_salt(disk),
                                 .seq = 1,
                                 .first = 1,
                                 .entries = entries,
                                 .count = (uint32_t)count,
                                 .has_base = true};
    return write_first(disk, &r, sentence);
}

bool log_create_behind(struct log_disk *disk,
                       const struct log_base *base,
                       char sentence[static LOG_SENTENCE_MAX])
{
    uint64_t next = base->index + 1;
    const struct log_record r = {.salt = new_salt(disk),
                                 .seq = 1,
                                 .first = next,
                                 .has_base = true,
                                 .base = *base,
                                 .keep = next};
    return write_first(disk, &r, sentence);
}
