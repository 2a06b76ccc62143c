#include "ctl/cmd/migrate/journal.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"

#define VERSION 1
static_assert(25 + BATCH_MAX * 14 <= CB_SOURCE_NOTE_MAX, "a journal fits into a note");

static uint32_t digest_of(const struct archive_job *job)
{
    uint64_t seed = cb_hash_seeded(job->tube.ptr, job->tube.len, job->ttr_s);
    return (uint32_t)cb_hash_seeded(job->body.ptr, job->body.len, seed);
}

void journal_list(struct journal *j, const struct batch *b)
{
    for (j->n = 0; j->n < b->n; j->n++) {
        j->ids[j->n] = b->jobs[j->n].id;
        j->digests[j->n] = digest_of(&b->jobs[j->n]);
    }
}

void journal_encode(const struct journal *j, struct cb_buf *out)
{
    cb_put_u8(out, VERSION);
    cb_put_u64(out, j->instance);
    cb_put_u64(out, j->first);
    cb_put_u64(out, j->written_s);
    for (uint32_t i = 0; i < j->n; i++) {
        cb_put_varint(out, j->ids[i]);
        cb_put_u32(out, j->digests[i]);
    }
}

bool journal_read_pending(struct journal *j, const struct ctl_source *record)
{
    j->n = 0;
    if (record->note_len == 0) {
        return true;
    }
    struct cb_reader in;
    cb_reader_init(&in, cb_span(record->note, record->note_len));
    uint8_t version = cb_get_u8(&in);
    j->instance = cb_get_u64(&in);
    j->first = cb_get_u64(&in);
    j->written_s = cb_get_u64(&in);
    for (; !in.failed && in.p < in.end && j->n < BATCH_MAX; j->n++) {
        j->ids[j->n] = cb_get_varint(&in);
        j->digests[j->n] = cb_get_u32(&in);
    }
    /* Anything else is loaded only after the batch's originals have been deleted. */
    uint64_t last = record->position - j->first;
    j->n = last < j->n && j->ids[last] == record->last_id ? (uint32_t)last + 1 : 0;
    return version == VERSION && cb_reader_done(&in);
}

bool journal_is_same_job(const struct journal *j, uint32_t i, const struct archive_job *job)
{
    /* Both times are rounded to seconds. */
    return digest_of(job) == j->digests[i] && job->created_ns / CB_NS_PER_S <= j->written_s + 1;
}
