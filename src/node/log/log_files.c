/* The log's files: the next ones are made before they are needed, those that are not needed any
 * more are used again or removed. One job after the other on another thread, so that what is given
 * up goes in the order of the log: what a crash leaves of it has no hole.
 *
 * A file is "open-N" while it may be written to, and named by its first and last record when it is
 * full: the scrub goes by that, nothing else. A file of an earlier process is overwritten
 * completely before it is reused: a copy of the folder may share its blocks, and then a write needs
 * space. */
#include "common/sys/cb_errno.h"
#include "node/log/log_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "node/log/log_vote.h"

/* As many are kept ready; more only when they have been used before. */
#define SPARES_MIN 2
#define SPARES_MAX 6
/* Bytes in a record. */
#define LARGE (32 * CB_KIB)
/* A new file is filled this many times as fast as one record after another would fill it. */
#define FILL_LEAD (LOG_ZEROS_MAX / LARGE)
/* After a job that failed for want of room. */
#define REST_MS 1000

struct log_segment *log_segment_create(const char *name, size_t size)
{
    struct log_segment *s = cb_calloc(1, sizeof *s);
    (void)snprintf(s->name, sizeof s->name, "%s", name);
    cb_list_init(&s->link);
    s->size = size;
    return s;
}

void log_name_open(char out[static LOG_NAME_MAX], uint64_t number)
{
    (void)snprintf(out, LOG_NAME_MAX, "open-%" PRIu64, number);
}

void log_name_full(char out[static LOG_NAME_MAX], uint64_t first_seq, uint64_t last_seq)
{
    (void)snprintf(out, LOG_NAME_MAX, "%016" PRIu64 "-%016" PRIu64, first_seq, last_seq);
}

static struct log_segment *segment_of(struct cb_list *it)
{
    return it == NULL ? NULL : CB_CONTAINER(it, struct log_segment, link);
}

static uint64_t bytes_of(const struct cb_list *segments)
{
    uint64_t sum = 0;
    CB_LIST_FOREACH(it, segments)
    {
        sum += segment_of(it)->size;
    }
    return sum;
}

uint64_t log_disk_bytes(const struct log *l)
{
    bool is_growing = l->is_busy && l->chore.kind == LOG_PREPARE;
    return bytes_of(&l->segments) + bytes_of(&l->spares) +
           (is_growing ? l->chore.segment->size : 0);
}

static bool is_any_deleted(const struct log *l, const struct cb_list *segments)
{
    CB_LIST_FOREACH(it, segments)
    {
        const struct log_segment *s = segment_of(it);
        bool is_changing = l->is_busy && l->chore.segment == s;
        if (!is_changing && l->disk->ops->is_deleted(l->disk, s->name, s->file)) {
            return true;
        }
    }
    return false;
}

bool log_has_deleted_files(const struct log *l, const struct log_file *vote)
{
    return (vote != NULL && l->disk->ops->is_deleted(l->disk, LOG_VOTE_FILE, vote)) ||
           is_any_deleted(l, &l->segments) || is_any_deleted(l, &l->spares);
}

/* ---- on the other thread ---- */

/* Without a first record what follows has no place in the log. */
int log_file_wipe(struct log_disk *disk, struct log_file *file, size_t size)
{
    size_t most = size < LOG_ZEROS_MAX ? size : LOG_ZEROS_MAX;
    uint8_t *zeros = cb_aligned_malloc(LOG_BLOCK, most);
    memset(zeros, 0, most);
    int error = disk->ops->write_now(disk, file, 0, cb_span(zeros, LOG_BLOCK));
    for (size_t at = LOG_BLOCK; at < size && error == 0; at += most) {
        error = disk->ops->write_now(disk, file, at,
                                     cb_span(zeros, size - at < most ? size - at : most));
    }
    cb_free(zeros);
    return error;
}

/* Renames first, so that the scrub never finds a wiped file under the name of a full one. */
static int reuse(struct log_chore *c)
{
    struct log_segment *s = c->segment;
    size_t size = LOG_BLOCK;
    int error = c->disk->ops->rename(c->disk, s->name, c->name);
    c->is_renamed = error == 0;
    if (error == 0 && s->file == NULL) {
        error = c->disk->ops->open(c->disk, c->name, &s->file, &size);
    }
    return error != 0 ? error : log_file_wipe(c->disk, s->file, size);
}

static void run(void *arg)
{
    struct log_chore *c = arg;
    const struct log_disk_ops *ops = c->disk->ops;
    struct log_segment *s = c->segment;
    switch (c->kind) {
    case LOG_PREPARE:
        c->error = ops->create(c->disk, c->name, s->size, c->fill_step, &s->file);
        return;
    case LOG_NAME:
        c->error = ops->rename(c->disk, s->name, c->name);
        return;
    case LOG_REUSE:
        c->error = reuse(c);
        return;
    case LOG_REMOVE:
        if (s->file != NULL) { /* not on the loop: closing a deleted file waits for the disk */
            ops->close(c->disk, s->file);
            s->file = NULL;
        }
        c->error = ops->remove(c->disk, s->name);
        c->error = c->error != 0 ? c->error : ops->sync(c->disk);
        return;
    }
}

/* ---- on the loop ---- */

static void rest_is_over(void *arg)
{
    struct log *l = arg;
    l->is_resting = false;
    log_files_turn(l);
}

static void resume_growth(void *arg)
{
    struct log *l = arg;
    l->is_growth_paused = false;
    log_files_turn(l);
}

static void add_spare(struct log *l, struct log_segment *s)
{
    s->used = 0;
    s->last = 0;
    s->is_named = false;
    s->is_reusable = s->size == l->config.segment_size;
    cb_list_remove(&s->link);
    cb_list_push_back(&l->spares, &s->link);
    l->n_spares++;
}

static void drop_segment(struct log *l, struct log_segment *s)
{
    if (s->file != NULL) {
        l->disk->ops->close(l->disk, s->file);
    }
    cb_list_remove(&s->link);
    cb_free(s);
}

static void take_result(struct log *l, const struct log_chore *c)
{
    struct log_segment *s = c->segment;
    if (c->kind == LOG_REMOVE) {
        drop_segment(l, s);
        return;
    }
    (void)snprintf(s->name, sizeof s->name, "%s", c->name);
    if (c->kind == LOG_NAME) {
        s->is_named = true;
    } else {
        add_spare(l, s);
    }
}

/* Only a file that is needed must come to be; the others stay as they are until the next look. */
static void take_failure(struct log *l, const struct log_chore *c)
{
    if (c->kind == LOG_PREPARE) {
        l->is_growth_paused = true;
        l->disk->ops->after(l->disk, REST_MS, resume_growth, l);
        drop_segment(l, c->segment);
        l->is_full = c->error == ENOSPC;
        if (cb_errno_is_shortage(c->error)) {
            cb_log(CB_LOG_WARN, "raft.file-postponed", "file=%s err=\"%s\"", c->name,
                   strerror(c->error));
        } else if (c->error != ENOSPC) {
            log_fail(l, "create the file", c->name, c->error);
        }
        return;
    }
    if (c->is_renamed) {
        memcpy(c->segment->name, c->name, sizeof c->name);
    }
    c->segment->is_reusable &= c->kind != LOG_REUSE;
    /* Retries for a deleted file would only delay the next files. */
    if (c->error == ENOENT && c->kind != LOG_REMOVE) {
        c->segment->is_named = true;
        return;
    }
    l->is_resting = true;
    l->disk->ops->after(l->disk, REST_MS, rest_is_over, l);
    cb_log(CB_LOG_WARN, "raft.file-kept", "file=%s err=\"%s\"", c->segment->name,
           strerror(c->error));
}

static void on_done(void *arg)
{
    struct log *l = CB_CONTAINER((struct log_chore *)arg, struct log, chore);
    l->is_busy = false;
    if (l->chore.kind == LOG_PREPARE) {
        l->is_cramped = l->chore.error == ENOSPC;
    }
    if (l->chore.error == 0) {
        l->is_full &= l->chore.kind == LOG_NAME;
        take_result(l, &l->chore);
    } else {
        take_failure(l, &l->chore);
    }
    log_submit(l);
    log_files_turn(l);
}

/* Appends wait behind each piece of zeros, so the pieces are only as large as the records require.
 * Where records are large, a file is full before writing it first has paid. */
static size_t fill_step(const struct log *l)
{
    const struct log_segment *s = segment_of(cb_list_last(&l->segments));
    size_t blocks = s->used / (s->last_seq - s->first_seq + 1) / LOG_BLOCK;
    return blocks * LOG_BLOCK < LARGE ? cb_max(blocks, 1) * LOG_BLOCK * FILL_LEAD : 0;
}

static void begin(struct log *l, enum log_chore_kind kind, struct log_segment *s)
{
    l->is_busy = true;
    l->chore = (struct log_chore){.kind = kind, .disk = l->disk, .segment = s};
    l->chore.fill_step = fill_step(l);
    if (kind == LOG_NAME) {
        log_name_full(l->chore.name, s->first_seq, s->last_seq);
    } else {
        log_name_open(l->chore.name, l->next_number++);
    }
    l->disk->ops->work(l->disk, run, on_done, &l->chore);
}

/* The oldest file, unless something in it counts. It may hold the only copy of the base until the
 * first record of the next file is durable. */
static struct log_segment *needless(const struct log *l)
{
    struct log_segment *s = segment_of(cb_list_first(&l->segments));
    bool is_written_to = s == segment_of(cb_list_last(&l->segments));
    bool is_superseded = !is_written_to && segment_of(s->link.next)->first_seq <= l->durable;
    return is_superseded && s->last < l->keep_durable ? s : NULL;
}

/* Returns how many spare files to keep. The log grows by about half between two snapshots. On a
 * full disk a deleted file may be impossible to create again. */
static unsigned spares_limit(const struct log *l)
{
    unsigned needed = 0;
    CB_LIST_FOREACH(it, &l->segments)
    {
        needed += segment_of(it)->last >= l->keep_durable;
    }
    unsigned limit = SPARES_MIN + 1 + needed / 2;
    return l->is_cramped || limit > SPARES_MAX ? SPARES_MAX : limit;
}

/* Makes one surplus spare the oldest file of the log, which is the next to be removed. */
static void shed_spare(struct log *l)
{
    struct log_segment *s = segment_of(cb_list_first(&l->spares));
    cb_list_remove(&s->link);
    cb_list_push_front(&l->segments, &s->link);
    l->n_spares--;
}

/* The scrub expects all records in a named file, so writes in flight must finish first. */
static struct log_segment *unnamed(const struct log *l)
{
    CB_LIST_FOREACH(it, &l->segments)
    {
        if (!segment_of(it)->is_named && it != cb_list_last(&l->segments) &&
            segment_of(it)->last_seq <= l->durable) {
            return segment_of(it);
        }
    }
    return NULL;
}

/* Files that are not needed go before others are made, or a log that is written without a pause
 * would grow for ever; unless there is none to write to. */
void log_files_turn(struct log *l)
{
    /* Pieces that suit small records take hundreds of syncs, and the next records can be large. */
    l->disk->needs_file = l->wanted > 0 || log_capacity(l) < l->config.segment_size / 4 * 3;
    if (l->is_busy || l->is_resting) {
        return;
    }
    unsigned limit = spares_limit(l);
    if (l->n_spares > limit) {
        shed_spare(l);
    }
    struct log_segment *old = needless(l);
    struct log_segment *full = unnamed(l);
    size_t size = l->config.segment_size;
    bool is_large = l->wanted > size; /* more than any file has: it gets one of its own */
    bool is_first =
        old == NULL || is_large || (l->n_spares == 0 && !old->is_reusable && !l->is_full);
    if (is_first && !l->is_growth_paused && (is_large || l->n_spares < SPARES_MIN)) {
        begin(l, LOG_PREPARE, log_segment_create("", is_large ? l->wanted : size));
    } else if (old != NULL && old->is_reusable && l->n_spares < limit && !is_large) {
        begin(l, LOG_REUSE, old);
    } else if (old != NULL) {
        old->is_reusable = false; /* it may be gone though that failed */
        begin(l, LOG_REMOVE, old);
    } else if (full != NULL) {
        begin(l, LOG_NAME, full);
    }
}

static void drop_list(struct log *l, struct cb_list *list)
{
    CB_LIST_FOREACH_SAFE(it, tmp, list)
    {
        drop_segment(l, segment_of(it));
    }
}

void log_files_drop(struct log *l)
{
    if (l->is_busy && l->chore.kind == LOG_PREPARE) {
        drop_segment(l, l->chore.segment);
    }
    drop_list(l, &l->segments);
    drop_list(l, &l->spares);
}
