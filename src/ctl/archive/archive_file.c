#include "ctl/archive/archive_file.h"

#include <inttypes.h>
#include <zlib.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_tube_name.h"

#define MAGIC "CBBACKUP"
#define MAGIC_LEN 8
#define VERSION 1
/* A part ends with the job that takes it beyond this. */
#define PART_SIZE (256 * CB_KIB)
/* Bounds what a damaged length can make a reader allocate. */
#define PART_MAX (64 * CB_MIB)

/* Either direction. */
struct file {
    struct archive_sink sink;
    FILE *stream;
    const char *name;
    struct cb_buf *error;
    struct cb_buf plain, packed;
    uLong crc;                  /* of all bytes so far but the checksums */
    uint64_t part, part_at, at; /* of a reader: where it is */
};

/* ---- writing ---- */

static bool write_part(struct file *f)
{
    struct cb_span plain = cb_buf_span(&f->plain);
    uLongf len = compressBound(plain.len);
    if (len > PART_MAX) {
        return archive_fail(f->error, "too many tubes are paused for a backup; resume some");
    }
    uint8_t *p = cb_buf_reserve(&f->packed, 8 + len);
    if (compress2(p + 8, &len, plain.ptr, plain.len, Z_BEST_SPEED) != Z_OK) {
        return archive_fail(f->error, "out of memory for compressing %s", f->name);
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
    cb_put_u32(&f->packed, VERSION);
    cb_put_u64(&f->plain, head->cluster);
    cb_put_u64(&f->plain, head->index);
    cb_put_u64(&f->plain, head->taken_ns);
    cb_put_u64(&f->plain, head->next_id);
    cb_buf_append(&f->plain, head->pauses.ptr, head->pauses.len);
    return write_part(f);
}

static bool write_job(struct archive_sink *s, const struct archive_job *job)
{
    struct file *f = CB_CONTAINER(s, struct file, sink);
    struct cb_buf *b = &f->plain;
    cb_put_u64(b, job->id);
    cb_put_u64(b, job->created_ns);
    cb_put_u64(b, job->due_ns);
    cb_put_u64(b, job->rank);
    cb_put_u32(b, job->pri);
    cb_put_u32(b, job->delay_s);
    cb_put_u32(b, job->ttr_s);
    for (size_t i = 0; i < ARCHIVE_COUNTS; i++) {
        cb_put_u32(b, job->counts[i]);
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
    bool ok = is_whole && (cb_buf_len(&f->plain) == 0 || write_part(f)) && write_part(f);
    cb_buf_fini(&f->plain);
    cb_buf_fini(&f->packed);
    cb_free(f);
    return ok;
}

struct archive_sink *archive_file_sink(FILE *out, const char *name, struct cb_buf *error)
{
    struct file *f = cb_malloc(sizeof(*f));
    *f = (struct file){
        .sink = {write_head, write_job, write_end}, .stream = out, .name = name, .error = error};
    return &f->sink;
}

/* ---- reading ---- */

static bool damaged(const struct file *f, const char *how)
{
    return archive_fail(f->error,
                        "%s is damaged in part %" PRIu64 ", bytes %" PRIu64 " to %" PRIu64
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
    return got == len || damaged(f, "it ends too early");
}

static bool read_magic(struct file *f)
{
    uint8_t start[MAGIC_LEN + 4];
    if (!read_bytes(f, start, sizeof(start))) {
        return false;
    }
    if (memcmp(start, MAGIC, MAGIC_LEN) != 0) {
        return archive_fail(f->error, "%s is no backup of coolbeans, or is damaged in bytes 0 to 8",
                            f->name);
    }
    f->crc = crc32_z(0, start, sizeof(start));
    return cb_load_le(start + MAGIC_LEN, 4) == VERSION ||
           archive_fail(f->error,
                        "%s needs a later release of coolbeans, or is damaged in bytes 8 to 12",
                        f->name);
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
        return damaged(f, "no part is that long");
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
    return ok || damaged(f, "it cannot be unpacked");
}

static bool decode_head(struct cb_reader *r, struct archive_head *head)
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
    return job->state >= ARCHIVE_READY && job->state <= ARCHIVE_BURIED && job->ttr_s > 0 &&
           job->rank <= INT64_MAX && cb_tube_name_is_valid(job->tube);
}

static bool read_jobs(struct file *f, uint64_t next_id, struct archive_sink *sink)
{
    struct cb_reader r = {0};
    struct archive_job job = {0};
    while (read_part(f, &r)) {
        if (cb_reader_done(&r)) {
            return fgetc(f->stream) == EOF || damaged(f, "it goes on after its end");
        }
        while (!cb_reader_done(&r)) {
            uint64_t last_id = job.id;
            if (!decode_job(&r, &job) || job.id <= last_id || job.id >= next_id) {
                return damaged(f, "a job makes no sense");
            }
            if (!sink->job(sink, &job)) {
                return false;
            }
        }
    }
    return false;
}

bool archive_file_read(FILE *in, const char *name, struct archive_sink *sink, struct cb_buf *error)
{
    struct file f = {.stream = in, .name = name, .error = error};
    struct cb_reader r = {0};
    struct archive_head head;
    bool ok = read_magic(&f) && read_part(&f, &r) &&
              (decode_head(&r, &head) || damaged(&f, "its head makes no sense")) &&
              sink->begin(sink, &head) && read_jobs(&f, head.next_id, sink);
    cb_buf_fini(&f.plain);
    cb_buf_fini(&f.packed);
    return ok;
}
