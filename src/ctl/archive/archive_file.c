#include "ctl/archive/archive_file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_caps.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_list.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_policy.h"
#include "common/base/cb_schedule.h"
#include "common/base/cb_tube_name.h"

#define MAGIC "CBBACKUP"
#define MAGIC_LEN 8
/* A file has the lowest format that its contents allow, so that older releases can restore it. */
#define VERSION_PLAIN 1
#define VERSION_NOTES 2
#define VERSION_NEWER_POLICIES 3
#define VERSION_SCHEDULES 4
#define VERSION_LEVEL_7 5
#define VERSION_GATES 6
#define VERSION_EDITS 7
#define VERSION_MOVES 8
#define VERSION_BATCHES 9
#define VERSION_MAX VERSION_BATCHES
#define LEVEL_OF_NEWER_POLICIES 6
#define LEVEL_OF_GATES 8
#define LEVEL_OF_EDITS 9
#define LEVEL_OF_MOVES 10
#define LEVEL_OF_BATCHES 11
/* A part ends with the job that takes it beyond this. */
#define PART_SIZE (256 * CB_KIB)
/* Bounds what a damaged length can make a reader allocate. */
#define PART_MAX (64 * CB_MIB)

/* A note stands in place of a job, and begins with the id 0. */
enum note { NOTE_EXTRAS = 1, NOTE_POLICIES, NOTE_SCHEDULES, NOTE_CAPS };

/* Either direction. */
struct file {
    struct archive_sink sink;
    FILE *stream;
    const char *name;
    struct cb_buf *error;
    struct cb_buf plain, packed;
    uLong crc;                  /* of all bytes so far but the checksums */
    uint64_t part, part_at, at; /* of a reader: where it is */
    off_t start;                /* of a writer: the file's offset; negative for a pipe */
    uint64_t stated_version;    /* of a reader */
    uint64_t level;             /* the highest feature level that a note needs */
    bool needs_later_release;   /* of a reader that has failed */
    bool has_notes, has_schedules, omits_notes;
};

static uint8_t version_of_contents(const struct file *f)
{
    if (!f->has_notes) {
        return VERSION_PLAIN;
    }
    if (f->level >= LEVEL_OF_MOVES) {
        return f->level >= LEVEL_OF_BATCHES ? VERSION_BATCHES : VERSION_MOVES;
    }
    if (f->level >= LEVEL_OF_GATES) {
        return f->level >= LEVEL_OF_EDITS ? VERSION_EDITS : VERSION_GATES;
    }
    if (f->level > LEVEL_OF_NEWER_POLICIES) {
        return VERSION_LEVEL_7;
    }
    if (f->has_schedules) {
        return VERSION_SCHEDULES;
    }
    return f->level == LEVEL_OF_NEWER_POLICIES ? VERSION_NEWER_POLICIES : VERSION_NOTES;
}

/* Records which format the policies need. Returns false if they are invalid. */
static bool inspect_policies(struct file *f, struct cb_span bytes)
{
    struct cb_policies set = {0};
    bool is_valid = cb_policies_decode(&set, bytes) == CB_POLICIES_OK;
    f->level = cb_max(f->level, is_valid ? cb_policies_level(&set) : 0);
    cb_policies_fini(&set);
    return is_valid;
}

/* The same for a job's fields: it keeps its group after the policy was removed. */
static bool inspect_extras(struct file *f, struct cb_span bytes)
{
    struct cb_extras extras;
    bool is_valid = bytes.len <= CB_EXTRAS_SIZE_MAX && cb_extras_decode(bytes, &extras);
    f->level = cb_max(f->level, is_valid ? cb_extras_level(&extras) : 0);
    return is_valid;
}

static void inspect_schedules(struct file *f, struct cb_span list)
{
    f->has_schedules = list.len > 0;
    f->level = cb_max(f->level, cb_schedule_list_level(list));
}

static void inspect_caps(struct file *f, struct cb_span list)
{
    f->level = cb_max(f->level, list.len > 0 ? cb_op_specs[CB_OP_NAMESPACE_CAPS].level : 0);
}

static void inspect_pause(struct file *f, const struct archive_pause *pause)
{
    if (pause->group.len > 0) {
        f->level = cb_max(f->level, LEVEL_OF_GATES);
        f->has_notes = true;
    } else if (archive_pause_is_pattern(pause)) {
        f->level = cb_max(f->level, cb_op_specs[CB_OP_LOAD_PATTERN_PAUSE].level);
        f->has_notes = true;
    }
}

/* ---- writing ---- */

static bool write_part(struct file *f)
{
    struct cb_span plain = cb_buf_span(&f->plain);
    uLongf len = compressBound(plain.len);
    if (len > PART_MAX) {
        return CB_FAIL(f->error, "too many tubes are paused for a backup; resume some");
    }
    uint8_t *p = cb_buf_reserve(&f->packed, 8 + len);
    if (compress2(p + 8, &len, plain.ptr, plain.len, Z_BEST_SPEED) != Z_OK) {
        return CB_FAIL(f->error, "out of memory for compressing %s", f->name);
    }
    cb_store_le(p, len, 4);
    cb_store_le(p + 4, plain.len, 4);
    cb_buf_commit(&f->packed, 8 + len);
    f->crc = crc32_z(f->crc, cb_buf_span(&f->packed).ptr, cb_buf_len(&f->packed));
    cb_put_u32(&f->packed, (uint32_t)f->crc);
    bool ok = fwrite(cb_buf_span(&f->packed).ptr, cb_buf_len(&f->packed), 1, f->stream) == 1 &&
              fflush(f->stream) == 0;
    cb_buf_clear(&f->plain);
    cb_buf_clear(&f->packed);
    return ok || archive_fail_errno(f->error, "write", f->name);
}

static bool write_head(struct archive_sink *s, const struct archive_head *head)
{
    struct file *f = CB_CONTAINER(s, struct file, sink);
    cb_buf_append_str(&f->packed, MAGIC);
    cb_put_u32(&f->packed, VERSION_PLAIN);
    cb_put_u64(&f->plain, head->cluster);
    cb_put_u64(&f->plain, head->index);
    cb_put_u64(&f->plain, head->taken_ns);
    cb_put_u64(&f->plain, head->next_id);
    struct archive_pause pause;
    for (struct cb_span rest = head->pauses; archive_pause_next(&rest, &pause);) {
        if ((pause.group.len == 0 && !archive_pause_is_pattern(&pause)) || !f->omits_notes) {
            inspect_pause(f, &pause);
            archive_pause_add(&f->plain, &pause);
        }
    }
    return write_part(f);
}

static void write_note(struct file *f, enum note kind, struct cb_span bytes)
{
    if (bytes.len > 0 && !f->omits_notes) {
        cb_put_u64(&f->plain, 0);
        cb_put_u8(&f->plain, (uint8_t)kind);
        cb_put_u32(&f->plain, (uint32_t)bytes.len);
        cb_buf_append(&f->plain, bytes.ptr, bytes.len);
        f->has_notes = true;
    }
}

static bool write_policies(struct archive_sink *s, struct cb_span set)
{
    struct file *f = CB_CONTAINER(s, struct file, sink);
    (void)inspect_policies(f, set);
    write_note(f, NOTE_POLICIES, set);
    return true;
}

static bool write_schedules(struct archive_sink *s, struct cb_span list)
{
    struct file *f = CB_CONTAINER(s, struct file, sink);
    inspect_schedules(f, list);
    write_note(f, NOTE_SCHEDULES, list);
    return true;
}

static bool write_caps(struct archive_sink *s, struct cb_span list)
{
    struct file *f = CB_CONTAINER(s, struct file, sink);
    inspect_caps(f, list);
    write_note(f, NOTE_CAPS, list);
    return true;
}

/* The version is known only at the end. In a pipe it stays 1; an older release then refuses the
 * first note that it cannot read. */
static bool raise_version(const struct file *f)
{
    const uint8_t version = version_of_contents(f);
    int fd = fileno(f->stream);
    if (!f->has_notes || f->start < 0 || fd < 0 || (fcntl(fd, F_GETFL) & O_APPEND) != 0) {
        return true;
    }
    return pwrite(fd, &version, 1, f->start + MAGIC_LEN) == 1 ||
           archive_fail_errno(f->error, "write", f->name);
}

static bool write_job(struct archive_sink *s, const struct archive_job *job)
{
    struct file *f = CB_CONTAINER(s, struct file, sink);
    struct cb_buf *b = &f->plain;
    struct archive_job counted = *job;
    if (f->omits_notes) {
        archive_job_uncount_edits(&counted);
    }
    (void)inspect_extras(f, job->extras);
    write_note(f, NOTE_EXTRAS, job->extras);
    cb_put_u64(b, job->id);
    cb_put_u64(b, job->created_ns);
    cb_put_u64(b, job->due_ns);
    cb_put_u64(b, job->rank);
    cb_put_u32(b, job->pri);
    cb_put_u32(b, job->delay_s);
    cb_put_u32(b, job->ttr_s);
    for (size_t i = 0; i < ARCHIVE_COUNTS; i++) {
        cb_put_u32(b, counted.counts[i]);
    }
    cb_put_u8(b, (uint8_t)job->state);
    cb_put_u8(b, (uint8_t)job->tube.len);
    cb_put_u32(b, (uint32_t)job->body.len);
    cb_buf_append(b, job->tube.ptr, job->tube.len);
    cb_buf_append(b, job->body.ptr, job->body.len);
    return cb_buf_len(b) < PART_SIZE || write_part(f);
}

/* The jobs that are left, then an empty part. */
static bool write_end(struct archive_sink *s, bool is_whole)
{
    struct file *f = CB_CONTAINER(s, struct file, sink);
    bool ok = is_whole && (cb_buf_len(&f->plain) == 0 || write_part(f)) && write_part(f) &&
              raise_version(f);
    cb_buf_fini(&f->plain);
    cb_buf_fini(&f->packed);
    cb_free(f);
    return ok;
}

struct archive_sink *archive_file_sink(FILE *out, const char *name, struct cb_buf *error)
{
    struct file *f = cb_malloc(sizeof(*f));
    *f = (struct file){.sink = {.begin = write_head,
                                .job = write_job,
                                .end = write_end,
                                .policies = write_policies,
                                .schedules = write_schedules,
                                .caps = write_caps},
                       .start = ftello(out),
                       .stream = out,
                       .name = name,
                       .error = error};
    return &f->sink;
}

void archive_file_omit_policies(struct archive_sink *s)
{
    CB_CONTAINER(s, struct file, sink)->omits_notes = true;
}

/* ---- reading ---- */

/* The end of a part. The header's comes first. */
struct bookmark {
    uint64_t last_id, at;
    uLong crc;
};

struct archive_reader {
    struct file file;
    struct cb_buf bookmarks;
    struct cb_reader part, rest; /* the part of the last body, and what follows that body */
    struct archive_job job;
};

static bool damaged(const struct file *f, const char *how)
{
    return CB_FAIL(f->error,
                   "%s is corrupt in part %" PRIu64 ", bytes %" PRIu64 " to %" PRIu64
                   ": %s; use another copy",
                   f->name, f->part, f->part_at, f->at, how);
}

static bool read_bytes(struct file *f, uint8_t *out, size_t len)
{
    size_t got = fread(out, 1, len, f->stream);
    f->at += got;
    if (ferror(f->stream)) {
        return archive_fail_errno(f->error, "read", f->name);
    }
    return got == len || damaged(f, "it is truncated");
}

static bool read_magic(struct file *f)
{
    uint8_t start[MAGIC_LEN + 4];
    if (!read_bytes(f, start, sizeof(start))) {
        return false;
    }
    if (memcmp(start, MAGIC, MAGIC_LEN) != 0) {
        return CB_FAIL(f->error, "%s is not a coolbeans backup, or is corrupt in bytes 0 to 8",
                       f->name);
    }
    f->stated_version = cb_load_le(start + MAGIC_LEN, 4);
    cb_store_le(start + MAGIC_LEN, VERSION_PLAIN, 4); /* as it was when the checksums were made */
    f->crc = crc32_z(0, start, sizeof(start));
    /* Writers use only the first of the four bytes. */
    f->needs_later_release = f->stated_version > VERSION_MAX && f->stated_version <= UINT8_MAX;
    return (f->stated_version >= VERSION_PLAIN && f->stated_version <= VERSION_MAX) ||
           CB_FAIL(f->error,
                   "%s needs a later release of coolbeans, or is corrupt in bytes 8 to 12: it has "
                   "backup format %" PRIu64 ", and release " CB_VERSION " reads formats 1 to %d; "
                   "use the release that made the backup",
                   f->name, f->stated_version, VERSION_MAX);
}

static bool read_part(struct file *f, struct cb_reader *out)
{
    uint8_t lengths[8];
    f->part++;
    f->part_at = f->at;
    if (!read_bytes(f, lengths, sizeof(lengths))) {
        return false;
    }
    size_t packed_len = cb_load_le(lengths, 4);
    uLongf len = cb_load_le(lengths + 4, 4);
    if (packed_len > PART_MAX || len > PART_MAX) {
        return damaged(f, "the part's length is invalid");
    }
    uint8_t *packed = cb_buf_reserve(&f->packed, packed_len + 4);
    if (!read_bytes(f, packed, packed_len + 4)) {
        return false;
    }
    f->crc = crc32_z(crc32_z(f->crc, lengths, sizeof(lengths)), packed, packed_len);
    if (f->crc != cb_load_le(packed + packed_len, 4)) {
        return damaged(f, "the checksum is wrong");
    }
    uint8_t *plain = cb_buf_reserve(&f->plain, len + 1);
    bool ok = uncompress(plain, &len, packed, packed_len) == Z_OK;
    cb_reader_init(out, cb_span(plain, len));
    return ok || damaged(f, "it cannot be decompressed");
}

static bool decode_head(struct file *f, struct cb_reader *r, struct archive_head *head)
{
    struct archive_pause pause;
    head->cluster = cb_get_u64(r);
    head->index = cb_get_u64(r);
    head->taken_ns = cb_get_u64(r);
    head->next_id = cb_get_u64(r);
    head->pauses = cb_span(r->p, (size_t)(r->end - r->p));
    for (struct cb_span rest = head->pauses; rest.len > 0;) {
        if (!archive_pause_next(&rest, &pause)) {
            return false;
        }
        inspect_pause(f, &pause);
    }
    return !r->failed && head->next_id > 0 && head->next_id <= CB_ID_MAX + 1;
}

static bool decode_job(struct cb_reader *r, struct archive_job *job)
{
    job->id = cb_get_u64(r);
    job->created_ns = cb_get_u64(r);
    job->due_ns = cb_get_u64(r);
    job->rank = cb_get_u64(r);
    job->pri = cb_get_u32(r);
    job->delay_s = cb_get_u32(r);
    job->ttr_s = cb_get_u32(r);
    for (size_t i = 0; i < ARCHIVE_COUNTS; i++) {
        job->counts[i] = cb_get_u32(r);
    }
    job->state = cb_get_u8(r);
    size_t tube_len = cb_get_u8(r);
    size_t body_len = cb_get_u32(r);
    if (r->failed || body_len > CB_JOB_SIZE_MAX || tube_len + body_len > (size_t)(r->end - r->p)) {
        return false;
    }
    job->tube = cb_span(r->p, tube_len);
    job->body = cb_span(r->p + tube_len, body_len);
    r->p += tube_len + body_len;
    return job->state >= CB_STATE_READY && job->state <= CB_STATE_BURIED && job->ttr_s > 0 &&
           job->rank <= INT64_MAX && cb_tube_name_is_valid(job->tube);
}

/* Takes the next record if it is a note of that kind. Returns its bytes, or an empty span. */
static struct cb_span take_note(struct cb_reader *r, enum note kind)
{
    struct cb_reader note = *r;
    bool is_note = cb_get_u64(&note) == 0 && cb_get_u8(&note) == kind;
    size_t len = cb_get_u32(&note);
    if (!is_note || note.failed || len == 0 || len > (size_t)(note.end - note.p)) {
        return CB_SPAN_NULL;
    }
    r->p = note.p + len;
    return cb_span(note.p, len);
}

static bool unreadable(struct file *f, const char *what)
{
    f->needs_later_release = true;
    return CB_FAIL(f->error,
                   "%s has %s that this release cannot read, in bytes %" PRIu64 " to %" PRIu64
                   "; use the release that made the backup",
                   f->name, what, f->part_at, f->at);
}

static bool give_policies(struct file *f, struct cb_span bytes, struct archive_sink *sink)
{
    return inspect_policies(f, bytes) ? archive_give_policies(sink, bytes)
                                      : unreadable(f, "policies");
}

static bool give_schedules(struct file *f, struct cb_span list, struct archive_sink *sink)
{
    inspect_schedules(f, list);
    return cb_schedule_list_is_valid(list, false) ? archive_give_schedules(sink, list)
                                                  : unreadable(f, "schedules");
}

static bool give_caps(struct file *f, struct cb_span list, struct archive_sink *sink)
{
    inspect_caps(f, list);
    return cb_caps_list_is_valid(list) ? archive_give_caps(sink, list) : unreadable(f, "caps");
}

/* No checksum covers the version, so it is compared with the contents. */
static bool read_end(struct file *f)
{
    if ((f->stated_version == VERSION_NEWER_POLICIES && f->level < LEVEL_OF_NEWER_POLICIES) ||
        (f->stated_version == VERSION_SCHEDULES && !f->has_schedules) ||
        (f->stated_version == VERSION_LEVEL_7 && f->level <= LEVEL_OF_NEWER_POLICIES) ||
        (f->stated_version == VERSION_GATES && f->level < LEVEL_OF_GATES) ||
        (f->stated_version == VERSION_EDITS && f->level < LEVEL_OF_EDITS) ||
        (f->stated_version == VERSION_MOVES && f->level < LEVEL_OF_MOVES) ||
        (f->stated_version == VERSION_BATCHES && f->level < LEVEL_OF_BATCHES)) {
        return CB_FAIL(f->error, "%s is corrupt in bytes 8 to 12; use another copy", f->name);
    }
    if (fgetc(f->stream) != EOF) {
        return damaged(f, "it has data after its end");
    }
    return !ferror(f->stream) || archive_fail_errno(f->error, "read", f->name);
}

/* `job` is the previous one, and becomes this one. */
static bool read_job(struct file *f, struct cb_reader *r, uint64_t next_id, struct archive_job *job)
{
    uint64_t last_id = job->id;
    job->extras = take_note(r, NOTE_EXTRAS);
    if (!decode_job(r, job) || job->id <= last_id || job->id >= next_id) {
        return damaged(f, "a job is invalid");
    }
    return inspect_extras(f, job->extras) || unreadable(f, "job fields");
}

static bool read_next_part(struct archive_reader *a, uint64_t last_id, struct cb_reader *out)
{
    const struct bookmark mark = {last_id, a->file.at, a->file.crc};
    cb_buf_append(&a->bookmarks, &mark, sizeof(mark));
    return read_part(&a->file, out);
}

static bool read_jobs(struct archive_reader *a, uint64_t next_id, struct archive_sink *sink)
{
    struct file *f = &a->file;
    struct cb_reader r = {0};
    struct archive_job job = {0};
    bool is_after_jobs = false;
    while (read_next_part(a, job.id, &r)) {
        if (cb_reader_done(&r)) {
            return read_end(f);
        }
        while (!cb_reader_done(&r)) {
            if (is_after_jobs) {
                return damaged(f, "a record follows the policies, the schedules or the caps");
            }
            struct cb_span policies = take_note(&r, NOTE_POLICIES);
            struct cb_span schedules = take_note(&r, NOTE_SCHEDULES);
            struct cb_span caps = take_note(&r, NOTE_CAPS);
            is_after_jobs = policies.len + schedules.len + caps.len > 0;
            if (is_after_jobs ? !give_policies(f, policies, sink) ||
                                    !give_schedules(f, schedules, sink) || !give_caps(f, caps, sink)
                              : !read_job(f, &r, next_id, &job) || !sink->job(sink, &job)) {
                return false;
            }
        }
    }
    return false;
}

struct archive_reader *archive_reader_create(FILE *in, const char *name, struct cb_buf *error)
{
    struct archive_reader *a = cb_malloc(sizeof(*a));
    *a = (struct archive_reader){.file = {.stream = in, .name = name, .error = error}};
    return a;
}

void archive_reader_destroy(struct archive_reader *a)
{
    cb_buf_fini(&a->file.plain);
    cb_buf_fini(&a->file.packed);
    cb_buf_fini(&a->bookmarks);
    cb_free(a);
}

bool archive_reader_read(struct archive_reader *a, struct archive_sink *sink)
{
    struct file *f = &a->file;
    struct cb_reader r = {0};
    struct archive_head head;
    return read_magic(f) && read_part(f, &r) &&
           (decode_head(f, &r, &head) || damaged(f, "its header is invalid")) &&
           sink->begin(sink, &head) && read_jobs(a, head.next_id, sink);
}

bool archive_reader_needs_later_release(const struct archive_reader *a)
{
    return a->file.needs_later_release;
}

bool archive_file_read(FILE *in, const char *name, struct archive_sink *sink, struct cb_buf *error)
{
    struct archive_reader *a = archive_reader_create(in, name, error);
    bool ok = archive_reader_read(a, sink);
    archive_reader_destroy(a);
    return ok;
}

/* Compares an id with those between a bookmark and the next one. */
static int compare_with_part(const void *key, const void *bookmark)
{
    const uint64_t *id = key;
    const struct bookmark *mark = bookmark;
    return *id <= mark[0].last_id ? -1 : *id > mark[1].last_id;
}

bool archive_reader_body(struct archive_reader *a, uint64_t id, size_t len, struct cb_span *out)
{
    struct file *f = &a->file;
    const struct bookmark *all = (void *)a->bookmarks.base;
    size_t n_parts = cb_buf_len(&a->bookmarks) / sizeof(*all) - 1;
    const struct bookmark *mark = bsearch(&id, all, n_parts, sizeof(*all), compare_with_part);
    CB_ASSERT(mark != NULL);
    bool ok = true;
    bool is_other_part = mark->at != f->part_at;
    if (is_other_part) {
        f->part = (uint64_t)(mark - all) + 1;
        f->at = mark->at;
        f->crc = mark->crc;
        ok = fseeko(f->stream, (off_t)mark->at, SEEK_SET) == 0
                 ? read_part(f, &a->part)
                 : archive_fail_errno(f->error, "read", f->name);
    }
    if (is_other_part || id < a->job.id) {
        a->rest = a->part;
        a->job.id = 0;
    }
    while (ok && a->job.id < id) {
        ok = read_job(f, &a->rest, id + 1, &a->job);
    }
    *out = a->job.body;
    return ok && (out->len == len || damaged(f, "it has changed"));
}
