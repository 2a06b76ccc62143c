#include "node/jsm/jsm_salvage.h"

#include "common/base/cb_namespace.h"
#include "node/jsm/features/gate.h"
#include "node/jsm/features/pause_pattern.h"
#include "node/jsm/records/records.h"

static bool read_tube(struct cb_reader *r, struct jsm_salvaged *out)
{
    struct jsm_tube_fields f;
    bool is_valid = jsm_tube_fields_read(r, JSM_LEVEL_MAX, &f);
    out->name = f.name;
    if (is_valid && cb_namespace_of(f.name).len > 0) {
        out->caps = (struct cb_caps){cb_namespace_of(f.name),
                                     cb_min(f.stats.namespace_max_jobs, CB_CAP_MAX),
                                     cb_min(f.stats.namespace_max_bytes, CB_CAP_MAX)};
    }
    out->until_ns = f.pause_until_ns;
    return is_valid;
}

static bool read_group_pause(struct cb_reader *r, struct jsm_salvaged *out)
{
    struct jsm_gate_state state;
    out->name = jsm_gate_fields_read(r, &state);
    out->until_ns = state.pause_until_ns;
    return out->name.len > 0 && out->until_ns != 0;
}

static bool read_pattern_pause(struct cb_reader *r, struct jsm_salvaged *out)
{
    uint32_t seconds;
    out->name = jsm_pattern_pause_fields_read(r, &seconds, &out->until_ns);
    return out->name.len > 0;
}

static bool read_conn(struct cb_reader *r, struct jsm_salvaged *out)
{
    (void)cb_get_varint(r); /* seq */
    uint8_t flags = cb_get_u8(r);
    out->tube_id = cb_get_varint(r);
    return !r->failed && (flags & (JSM_CONN_RETIRED | JSM_CONN_BULK)) == 0;
}

static bool read_job(struct cb_reader *r, struct jsm_salvaged *out)
{
    struct jsm_job_fields f;
    bool is_valid = jsm_job_fields_read(r, JSM_LEVEL_MAX, &f);
#define CB_STORED(name, type, key, level, tag) out->job.name = f.stats.name;
#include "common/base/cb_job_stat.def"
    out->job.id = out->id;
    out->job.state = f.state;
    out->job.extras = f.extras;
    out->tube_id = f.tube_id;
    out->created_ns = f.created_ns;
    out->until_ns = f.state == CB_STATE_DELAYED ? f.deadline_ns : 0;
    out->rank = f.state == CB_STATE_BURIED ? f.seq : 0;
    return is_valid;
}

uint64_t jsm_salvage_job_id(struct cb_span key)
{
    uint8_t kind;
    struct jsm_record_key numbers;
    return jsm_key_read(key, &kind, &numbers) && kind == JSM_RECORD_JOB ? numbers.a : 0;
}

struct jsm_salvaged jsm_salvage_record(struct cb_span key, struct cb_span value)
{
    struct jsm_salvaged out = {.kind = JSM_SALVAGED_OTHER};
    struct cb_reader r;
    uint8_t kind;
    struct jsm_record_key numbers;
    if (!jsm_key_read(key, &kind, &numbers)) {
        return out;
    }
    out.id = numbers.a;
    out.conn = numbers.b;
    cb_reader_init(&r, value);
    if (kind == JSM_RECORD_TUBE && read_tube(&r, &out)) {
        out.kind = JSM_SALVAGED_TUBE;
    } else if (kind == JSM_RECORD_GATE && read_group_pause(&r, &out)) {
        out.kind = JSM_SALVAGED_GROUP_PAUSE;
    } else if (kind == JSM_RECORD_PATTERN_PAUSE && read_pattern_pause(&r, &out)) {
        out.kind = JSM_SALVAGED_PATTERN_PAUSE;
    } else if (kind == JSM_RECORD_CONN && read_conn(&r, &out)) {
        out.kind = JSM_SALVAGED_CONN;
    } else if (kind == JSM_RECORD_JOB && out.conn == 1) {
        out.kind = JSM_SALVAGED_BODY;
    } else if (kind == JSM_RECORD_JOB && read_job(&r, &out)) {
        out.kind = JSM_SALVAGED_JOB;
    }
    return out;
}
