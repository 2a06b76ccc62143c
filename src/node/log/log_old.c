/* The files of the first release, as libraft 0.22 wrote them (little-endian):
 *
 *     a segment: u64 1 | batches, one behind the other:
 *         u32 crc of the head | u32 crc of the data
 *         head: u64 n | n times { u64 term | u8 kind | 3 bytes | u32 size }
 *         data: the n entries
 *     "FIRST-LAST", by entries: full, and whole
 *     "open-N": behind the last batch that was confirmed there may be what a crash has left
 *
 *     "snapshot-TERM-INDEX-TIME.meta": u64 1 | u64 crc | u64 index of the members | u64 size |
 *         members
 *     "snapshot-TERM-INDEX-TIME": what the owner stored there
 *
 * What lies before the log is handed on as the owner writes it today: u64 index of the members,
 * u32 length and bytes of its own, the members. */
#include "node/log/log_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"

#define FORMAT 1
#define BATCH_HEAD 8 /* the two checksums */
#define ENTRY_HEAD 16
#define META_HEAD 32
#define CRC_POLYNOMIAL 0x04c11db7u

static uint32_t crc_of(uint32_t crc, const uint8_t *p, size_t len)
{
    static uint32_t table[256];
    for (uint32_t i = 0; i < 256 && table[255] == 0; i++) {
        uint32_t c = i << 24;
        for (unsigned bit = 0; bit < 8; bit++) {
            c = (c & 0x80000000u) != 0 ? c << 1 ^ CRC_POLYNOMIAL : c << 1;
        }
        table[i] = c;
    }
    for (size_t i = 0; i < len; i++) {
        crc = crc << 8 ^ table[(crc >> 24 ^ p[i]) & 255];
    }
    return crc;
}

/* ---- segments ---- */

/* The batch at `*at`, which moves behind it; false when there is no whole one. */
static bool read_batch(struct cb_span s, size_t *at, struct log_replay *r, bool *is_whole)
{
    const uint8_t *p = s.ptr + *at;
    size_t left = s.len - *at;
    uint64_t n = left >= BATCH_HEAD + 8 ? cb_load_le(p + BATCH_HEAD, 8) : 0;
    if (n == 0 || n > (left - BATCH_HEAD - 8) / ENTRY_HEAD) {
        return false;
    }
    const uint8_t *head = p + BATCH_HEAD + 8;
    const uint8_t *data = head + n * ENTRY_HEAD;
    struct log_entry *entries = cb_calloc((size_t)n, sizeof *entries);
    size_t sum = 0;
    for (uint64_t i = 0; i < n; i++, head += ENTRY_HEAD) {
        size_t len = (size_t)cb_load_le(head + 12, 4);
        entries[i] = (struct log_entry){
            .term = cb_load_le(head, 8), .kind = head[8], .bytes = cb_span(data + sum, len)};
        sum += len;
    }
    size_t head_len = 8 + (size_t)n * ENTRY_HEAD;
    bool is_sound = crc_of(0, p + BATCH_HEAD, head_len) == cb_load_le(p, 4) &&
                    sum <= left - BATCH_HEAD - head_len &&
                    crc_of(0, data, sum) == cb_load_le(p + 4, 4);
    if (is_sound) {
        *is_whole &= log_replay_entries(r, log_replay_next(r), entries, (uint32_t)n);
        *at += BATCH_HEAD + head_len + sum;
    }
    cb_free(entries);
    return is_sound;
}

static bool damaged(struct log_reader *o, const struct log_image *g, size_t at)
{
    return log_reader_corrupt(o, "%s is corrupt from byte %zu on", g->name, at);
}

/* A full one says what is in it. One that begins where another does, of which a cut had made a
 * shorter copy, has all that the copy has. What lies before a hole was to be removed: the log
 * begins behind it, or behind a snapshot, which is looked at later. */
static bool replay_closed(struct log_reader *o, struct log_image *g)
{
    struct log_replay *r = &o->replay;
    struct cb_span s = cb_buf_span(&o->file);
    size_t at = 8;
    bool is_whole = true;
    if (sscanf(g->name, "%16" SCNu64 "-%16" SCNu64, &g->low, &g->last) != 2 || g->low == 0 ||
        g->low >= LOG_NUMBER_MAX) {
        return damaged(o, g, 0);
    }
    if (g->low > log_replay_next(r)) {
        log_replay_restart(r, g->low);
    }
    is_whole = log_replay_entries(r, g->low, NULL, 0);
    while (at < s.len && read_batch(s, &at, r, &is_whole)) {
    }
    /* A file that log_old_close has renamed can have a torn batch after its last entry. */
    return (log_replay_next(r) == g->last + 1 && is_whole) || damaged(o, g, at);
}

static bool is_followed(const struct log_image *g, const struct cb_list *images)
{
    const struct cb_list *next = g->link.next;
    return next != images && CB_CONTAINER(next, const struct log_image, link)->kind == LOG_OLD_OPEN;
}

/* Only the last one may end in the middle. */
static bool replay_open(struct log_reader *o, struct log_image *g)
{
    struct log_replay *r = &o->replay;
    struct cb_span s = cb_buf_span(&o->file);
    size_t at = 8;
    bool is_whole = true;
    g->low = log_replay_next(r);
    while (at < s.len && read_batch(s, &at, r, &is_whole)) {
    }
    g->last = log_replay_next(r) - 1;
    return is_whole &&
           (!is_followed(g, &o->images) || at + BATCH_HEAD + 8 > s.len || damaged(o, g, at));
}

/* ---- snapshots ---- */

struct snapshot {
    struct log_reader *reader;
    uint64_t term, index, time;
    struct cb_buf bytes; /* as the owner has it today */
};

static bool read_meta(struct cb_span meta, uint64_t *conf_index, struct cb_span *conf)
{
    if (meta.len < META_HEAD || cb_load_le(meta.ptr, 8) != FORMAT) {
        return false;
    }
    *conf_index = cb_load_le(meta.ptr + 16, 8);
    *conf = cb_span(meta.ptr + META_HEAD, meta.len - META_HEAD);
    uint32_t crc = crc_of(crc_of(0, meta.ptr + 16, 16), conf->ptr, conf->len);
    return cb_load_le(meta.ptr + 24, 8) == conf->len && cb_load_le(meta.ptr + 8, 8) == crc;
}

/* A crash can leave a snapshot with only one of its two files; any other error is reported. */
static bool read_part(struct log_reader *o, const char *name, struct cb_buf *out)
{
    int error = o->disk->ops->read(o->disk, name, out);
    if (error != 0 && error != ENOENT) {
        o->result = log_error(o->disk, "read", name, error, o->sentence);
    }
    return error == 0;
}

/* Takes it when it is newer, and whole: libraft wrote the one after the other. */
static void look_at_snapshot(void *ctx, const char *name)
{
    struct snapshot *s = ctx;
    uint64_t term, index, time, conf_index;
    int end = 0;
    if (sscanf(name, "snapshot-%" SCNu64 "-%" SCNu64 "-%" SCNu64 ".meta%n", &term, &index, &time,
               &end) != 3 ||
        end == 0 || name[end] != '\0' || index < s->index || index >= LOG_NUMBER_MAX ||
        (index == s->index && time < s->time)) {
        return;
    }
    char data_name[LOG_NAME_MAX * 3];
    struct cb_buf meta = CB_BUF_NULL, data = CB_BUF_NULL;
    struct cb_span conf;
    (void)snprintf(data_name, sizeof data_name, "%.*s", end - (int)strlen(".meta"), name);
    if (read_part(s->reader, name, &meta) && read_part(s->reader, data_name, &data) &&
        cb_buf_len(&meta) + cb_buf_len(&data) <= LOG_BASE_MAX && cb_buf_len(&data) > 0 &&
        read_meta(cb_buf_span(&meta), &conf_index, &conf)) {
        s->term = term;
        s->index = index;
        s->time = time;
        cb_buf_clear(&s->bytes);
        cb_put_u64(&s->bytes, conf_index);
        cb_put_u32(&s->bytes, (uint32_t)cb_buf_len(&data));
        cb_buf_append(&s->bytes, cb_buf_span(&data).ptr, cb_buf_len(&data));
        cb_buf_append(&s->bytes, conf.ptr, conf.len);
    }
    cb_buf_fini(&meta);
    cb_buf_fini(&data);
}

/* ---- all of it ---- */

static bool replay_files(struct log_reader *o)
{
    bool is_sound = true;
    CB_LIST_FOREACH(it, &o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (g->kind != LOG_OLD_CLOSED && g->kind != LOG_OLD_OPEN) {
            continue;
        }
        g->is_used = true;
        is_sound = is_sound && log_reader_load(o, g->name) &&
                   (g->kind == LOG_OLD_CLOSED ? replay_closed(o, g) : replay_open(o, g));
    }
    return is_sound;
}

static bool has_closed(const struct cb_list *images)
{
    CB_LIST_FOREACH(it, images)
    {
        if (CB_CONTAINER(it, struct log_image, link)->kind == LOG_OLD_CLOSED) {
            return true;
        }
    }
    return false;
}

bool log_old_replay(struct log_reader *o)
{
    struct log_replay *r = &o->replay;
    struct snapshot s = {.reader = o};
    int error = o->disk->ops->list(o->disk, look_at_snapshot, &s);
    if (error != 0) {
        o->result = log_error(o->disk, "read", "the directory", error, o->sentence);
        cb_buf_fini(&s.bytes);
        return false;
    }
    if (s.index > 0 && !has_closed(&o->images)) {
        r->first = s.index + 1;
    }
    bool is_sound = replay_files(o);
    if (s.index > 0) {
        log_base_copy(&r->base, &(struct log_base){s.index, s.term, cb_buf_span(&s.bytes)});
    }
    cb_buf_fini(&s.bytes);
    if (s.index >= log_replay_next(r)) { /* a state was installed, and the files were to go */
        log_replay_restart(r, s.index + 1);
    }
    return is_sound;
}

int log_old_close(struct log_reader *o)
{
    CB_LIST_FOREACH(it, &o->images)
    {
        struct log_image *g = CB_CONTAINER(it, struct log_image, link);
        if (g->kind != LOG_OLD_OPEN || !g->is_used || g->last < g->low) {
            continue;
        }
        char name[LOG_NAME_MAX];
        log_name_full(name, g->low, g->last);
        /* Open files are replayed after closed ones, so the renames must be durable in order. */
        int error = o->disk->ops->rename(o->disk, g->name, name);
        error = error != 0 ? error : o->disk->ops->sync(o->disk);
        if (error != 0) {
            return error;
        }
        memcpy(g->name, name, sizeof g->name);
        g->kind = LOG_OLD_CLOSED;
    }
    return 0;
}

static void remove_old(void *ctx, const char *name)
{
    struct log_disk *disk = ctx;
    static const char *const beginnings[] = {"snapshot-", "metadata", "tmp-"};
    for (size_t i = 0; i < sizeof beginnings / sizeof beginnings[0]; i++) {
        if (strncmp(name, beginnings[i], strlen(beginnings[i])) == 0) {
            (void)disk->ops->remove(disk, name); /* the next start tries again */
        }
    }
}

void log_old_remove(struct log_disk *disk)
{
    (void)disk->ops->list(disk, remove_old, disk); /* it was read a moment ago */
}
