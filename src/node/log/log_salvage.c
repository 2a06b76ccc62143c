/* Records start at block boundaries and carry their own hash, so each can be found alone. Applied
 * in the order of their numbers, a later record replaces what an older or leftover one held. */
#include "node/log/log_salvage.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/cb_mem.h"
#include "node/log/log_internal.h"

struct sighting {
    struct log_record record;
    struct cb_span bytes;
    size_t at; /* in its file */
};

struct scan {
    struct log_disk *disk;
    struct log_remains *out;
    struct cb_buf sightings;
    uint64_t salt;
    bool has_salt;
    bool is_mixed; /* files of different logs */
    int denial;    /* errno of a file that this user may not read */
    char denied[LOG_NAME_MAX];
};

static void load_file(void *ctx, const char *name)
{
    struct scan *s = ctx;
    struct cb_buf file = CB_BUF_NULL;
    if (!log_is_own_name(name)) {
        return;
    }
    int error = s->disk->ops->read(s->disk, name, &file);
    if (error != 0) { /* a passing fault must not cost the file's jobs */
        cb_buf_clear(&file);
        error = s->disk->ops->read(s->disk, name, &file);
    }
    if (error == EACCES || error == EPERM) {
        s->denial = error;
        (void)snprintf(s->denied, sizeof(s->denied), "%s", name);
    }
    s->out->is_cut = s->out->is_cut || error != 0;
    cb_buf_append(&s->out->files, &file, sizeof(file));
}

static struct cb_buf *files_of(const struct log_remains *r, size_t *n)
{
    *n = cb_buf_len(&r->files) / sizeof(struct cb_buf);
    return (void *)r->files.base;
}

/* A job body can imitate a record, but never at the start of a file. */
static void find_salt(struct scan *s, struct cb_span file)
{
    struct log_record r;
    size_t size;
    if (log_record_read(file, &r, &size) && (!s->has_salt || s->salt == 0 || r.salt != 0)) {
        s->is_mixed = s->is_mixed || (s->salt != 0 && r.salt != s->salt);
        s->salt = r.salt;
        s->has_salt = true;
    }
}

/* Files from before the salt was introduced have none, and count while they start with a record. */
static void find_records(struct scan *s, struct cb_span file)
{
    struct sighting found;
    size_t size;
    size_t before = cb_buf_len(&s->sightings);
    bool is_unsalted = log_record_read_salted(file, 0, &found.record, &size);
    for (size_t at = 0; at < file.len; at += size) {
        found.bytes = cb_span(file.ptr + at, file.len - at);
        found.at = at;
        if (!s->has_salt) {
            find_salt(s, found.bytes);
        }
        if (log_record_read_salted(found.bytes, is_unsalted ? 0 : s->salt, &found.record, &size)) {
            cb_buf_append(&s->sightings, &found, sizeof(found));
        } else {
            size = LOG_BLOCK;
        }
    }
    if (cb_buf_len(&s->sightings) == before && !log_record_may_begin(file)) {
        s->out->is_cut = true; /* nothing shows which records this file held */
    }
}

static int compare_seq(const void *a, const void *b)
{
    uint64_t x = ((const struct sighting *)a)->record.seq;
    uint64_t y = ((const struct sighting *)b)->record.seq;
    return (x > y) - (x < y);
}

/* A lost record may have replaced the previous entry. Within one term that cannot have happened. */
static void add_entry(struct log_remains *r, uint64_t index, struct log_entry entry, bool is_linked)
{
    const struct log_found *last = r->count > 0 ? &r->entries[r->count - 1] : NULL;
    const struct log_found found = {
        .index = index,
        .entry = entry,
        .follows = last != NULL && last->index + 1 == index &&
                   (is_linked || last->entry.term == entry.term),
    };
    r->found.end = r->count * sizeof(found);
    cb_buf_append(&r->found, &found, sizeof(found));
    r->entries = (void *)r->found.base;
    r->count++;
}

static void apply_record(struct log_remains *r, const struct sighting *s, bool is_linked)
{
    struct log_entry *entries = cb_calloc(s->record.count + 1, sizeof(*entries));
    log_record_entries(s->bytes, &s->record, entries);
    while (r->count > 0 && r->entries[r->count - 1].index >= s->record.first) {
        r->count--;
    }
    for (uint32_t i = 0; i < s->record.count; i++) {
        add_entry(r, s->record.first + i, entries[i], is_linked || i > 0);
    }
    r->base = s->record.has_base ? s->record.base : r->base;
    cb_free(entries);
}

/* Without a salt, a job body can hold a record. Each record that is missing before a true one took
 * at least a block of its file, unless a restart has skipped numbers. */
static bool is_suspect(const struct sighting *s, const struct log_record *before)
{
    return s->record.salt == 0 && s->at > 0 && s->record.after != before->seq &&
           s->record.seq > before->seq + 1 + s->at / LOG_BLOCK;
}

/* Drops suspect records that no other one continues. Either choice can be wrong, which sets
 * `is_cut`. Returns how many sightings remain. */
static size_t drop_imitations(struct log_remains *r, struct sighting *all, size_t n)
{
    size_t kept = 1;
    for (size_t i = 1; i < n; i++) {
        bool is_continued = i + 1 < n && all[i + 1].record.after == all[i].record.seq;
        bool is_doubtful = is_suspect(&all[i], &all[kept - 1].record);
        r->is_cut = r->is_cut || is_doubtful;
        if (is_continued || !is_doubtful) {
            all[kept++] = all[i];
        }
    }
    return kept;
}

/* Returns false if there is no record. */
static bool apply_records(const struct scan *s, uint64_t proof)
{
    struct log_remains *r = s->out;
    struct sighting *all = (void *)s->sightings.base;
    size_t n = cb_buf_len(&s->sightings) / sizeof(*all);
    if (n == 0) {
        return false;
    }
    qsort(all, n, sizeof(*all), compare_seq);
    n = drop_imitations(r, all, n);
    bool is_linked = false;
    for (size_t i = 0; i < n; i++) {
        is_linked = is_linked && all[i].record.after == all[i - 1].record.seq;
        apply_record(r, &all[i], is_linked);
        is_linked = is_linked || all[i].record.count > 0;
    }
    /* The last intact record can be one without entries that follows lost ones. */
    uint64_t next = all[n - 1].record.first + all[n - 1].record.count;
    uint64_t have = r->count > 0 ? r->entries[r->count - 1].index : 0;
    r->is_cut = r->is_cut || s->is_mixed || proof > all[n - 1].record.seq ||
                (next > have + 1 && next > r->base.index + 1);
    return true;
}

/* Tries twice, as for a single file. */
static bool load_files(struct scan *s)
{
    size_t n;
    if (s->disk->ops->list(s->disk, load_file, s) == 0) {
        return true;
    }
    struct cb_buf *files = files_of(s->out, &n);
    for (size_t i = 0; i < n; i++) {
        cb_buf_fini(&files[i]);
    }
    cb_buf_clear(&s->out->files);
    return s->disk->ops->list(s->disk, load_file, s) == 0;
}

static bool scan_files(struct scan *s, uint64_t proof)
{
    size_t n;
    if (!load_files(s)) {
        return false;
    }
    const struct cb_buf *files = files_of(s->out, &n);
    for (size_t i = 0; i < n; i++) {
        find_salt(s, cb_buf_span(&files[i]));
    }
    for (size_t i = 0; i < n; i++) {
        find_records(s, cb_buf_span(&files[i]));
    }
    return apply_records(s, proof);
}

enum log_result log_salvage(struct log_disk *disk,
                            uint64_t proof,
                            struct log_remains *out,
                            char sentence[static LOG_SENTENCE_MAX])
{
    struct scan s = {.disk = disk, .out = out};
    *out = (struct log_remains){0};
    enum log_result result = log_read(disk, proof, &out->loaded, sentence);
    /* Only log_read knows the format of release 0.1.0, which has no records. */
    if (result == LOG_OK || !scan_files(&s, proof)) {
        for (size_t i = 0; i < out->loaded.count; i++) {
            add_entry(out, out->loaded.first + i, out->loaded.entries[i], true);
        }
        out->base = out->loaded.base;
        out->is_cut = result != LOG_OK;
    }
    cb_buf_fini(&s.sightings);
    return s.denial != 0 ? log_error(disk, "read", s.denied, s.denial, sentence) : result;
}

void log_remains_fini(struct log_remains *r)
{
    size_t n;
    struct cb_buf *files = files_of(r, &n);
    for (size_t i = 0; i < n; i++) {
        cb_buf_fini(&files[i]);
    }
    cb_buf_fini(&r->files);
    cb_buf_fini(&r->found);
    log_loaded_fini(&r->loaded);
}
