/* The layouts are those of the encode_* functions in jsm_record.c. */
#include "node/jsm/jsm_salvage.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_tube_name.h"
#include "node/jsm/jsm_record.h"
#include "node/jsm/jsm_tags.h"

static uint64_t read_be64(const uint8_t *p)
{
    return __builtin_bswap64(cb_load_le(p, 8));
}

static bool read_tube(struct cb_reader *r, struct jsm_salvaged *out)
{
    struct cb_tube_stats stats = {0};
    jsm_tags_get(r, cb_tube_tags, JSM_LEVEL_MAX, &stats);
    out->name = cb_get_bytes(r, CB_TUBE_NAME_MAX);
    (void)cb_get_varint(r); /* place */
    (void)cb_get_varint(r); /* length of the pause */
    out->until_ns = cb_get_u64(r);
    return !r->failed && cb_tube_name_is_valid(out->name);
}

static bool read_conn(struct cb_reader *r, struct jsm_salvaged *out)
{
    (void)cb_get_varint(r); /* seq */
    uint8_t flags = cb_get_u8(r);
    out->tube_id = cb_get_varint(r);
    return !r->failed && (flags & (JSM_CONN_HIDDEN | JSM_CONN_ENDED)) == 0;
}

static bool read_job(struct cb_reader *r, struct jsm_salvaged *out)
{
    struct cb_job_stats stats = {0};
    jsm_tags_get_extras(r, JSM_LEVEL_MAX, &out->job.extras);
    uint8_t state = cb_get_u8(r);
    out->tube_id = cb_get_varint(r);
    stats.pri = cb_get_u32(r);
    stats.delay = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    stats.ttr = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    out->created_ns = cb_get_u64(r);
    stats.reserves = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    stats.timeouts = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    stats.releases = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    stats.buries = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    stats.kicks = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
#define CB_STORED(name, type, key, level, tag) out->job.name = stats.name;
#include "common/base/cb_job_stat.def"
    out->job.id = out->id;
    out->job.state = state;
    out->until_ns = state == JSM_JOB_DELAYED ? cb_get_u64(r) : 0;
    out->rank = state == JSM_JOB_BURIED ? cb_get_varint(r) : 0;
    return !r->failed && state >= JSM_JOB_READY && state <= JSM_JOB_BURIED && stats.ttr > 0;
}

uint64_t jsm_salvage_job_id(struct cb_span key)
{
    return key.len == JSM_KEY_SIZE && key.ptr[0] == JSM_RECORD_JOB ? read_be64(key.ptr + 1) : 0;
}

struct jsm_salvaged jsm_salvage_record(struct cb_span key, struct cb_span value)
{
    struct jsm_salvaged out = {.kind = JSM_SALVAGED_OTHER};
    struct cb_reader r;
    if (key.len != JSM_KEY_SIZE) {
        return out;
    }
    out.id = read_be64(key.ptr + 1);
    out.conn = read_be64(key.ptr + 9);
    cb_reader_init(&r, value);
    if (key.ptr[0] == JSM_RECORD_TUBE && read_tube(&r, &out)) {
        out.kind = JSM_SALVAGED_TUBE;
    } else if (key.ptr[0] == JSM_RECORD_CONN && read_conn(&r, &out)) {
        out.kind = JSM_SALVAGED_CONN;
    } else if (key.ptr[0] == JSM_RECORD_JOB && out.conn == 1) {
        out.kind = JSM_SALVAGED_BODY;
    } else if (key.ptr[0] == JSM_RECORD_JOB && read_job(&r, &out)) {
        out.kind = JSM_SALVAGED_JOB;
    }
    return out;
}
