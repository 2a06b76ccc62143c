/* The one record with the machine's own numbers. It is loaded first, and names the format. */
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/lease.h"
#include "node/jsm/features/window.h"
#include "node/jsm/records/records.h"

enum jsm_record_format jsm_record_format(const struct jsm *m)
{
    static const struct {
        enum jsm_rule rule;
        enum jsm_record_format without;
    } formats[] = {
        {JSM_RULE_FORMAT_5, JSM_FORMAT_CLOCK},
        {JSM_RULE_FORMAT_6, JSM_FORMAT_LEVEL},
        {JSM_RULE_FORMAT_7, JSM_FORMAT_LEASE},
        {JSM_RULE_FORMAT_8, JSM_FORMAT_LOWERED_LIMITS},
        {JSM_RULE_FORMAT_9, JSM_FORMAT_RECENT_PUTS},
        {JSM_RULE_FORMAT_10, JSM_FORMAT_GATES},
        {JSM_RULE_FORMAT_11, JSM_FORMAT_KICK_POSITIONS},
    };
    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++) {
        if (!jsm_has(m, formats[i].rule)) {
            return formats[i].without;
        }
    }
    return JSM_FORMAT_NEWEST;
}

static void encode_globals(const struct jsm_stored *s, struct cb_buf *b)
{
    const struct jsm *m = CB_CONTAINER(s, struct jsm, stored);
    enum jsm_record_format format = jsm_record_format(m);
    cb_put_u8(b, (uint8_t)format);
    if (format >= JSM_FORMAT_LEVEL) {
        cb_put_varint(b, m->level);
        cb_put_bytes(b, cb_span_str(m->level_version));
    }
    cb_put_u64(b, m->index);
    cb_put_u64(b, m->now_ns);
    cb_put_u64(b, m->log_digest);
    cb_put_varint(b, m->next_job_id);
    cb_put_varint(b, m->next_tube_id);
    cb_put_varint(b, m->next_seq);
    cb_put_varint(b, m->job_timeouts);
    cb_put_varint(b, m->total_jobs);
    cb_put_varint(b, m->total_connections);
    cb_put_varint(b, cb_counter_count(m->level));
    for (unsigned i = 0; i < cb_counter_count(m->level); i++) {
        cb_put_varint(b, m->counters[i]);
    }
    cb_put_varint(b, m->admission->capacity.jobs);
    cb_put_varint(b, m->admission->capacity.bytes);
    cb_put_u8(b, m->admission->is_short_of_space);
    cb_put_varint(b, m->clock_index);
    if (format >= JSM_FORMAT_LEASE) {
        cb_put_varint(b, m->lease->token);
        cb_put_varint(b, m->lease->member);
        cb_put_varint(b, m->lease->until_ns);
    }
    if (format >= JSM_FORMAT_RECENT_PUTS) {
        cb_put_varint(b, m->windows->recent_after_ns);
    }
    if ((m->lowered.watches | m->lowered.remembered | m->lowered.idle_tubes | m->entry_checksum) !=
        0) {
        cb_put_varint(b, m->lowered.watches);
        cb_put_varint(b, m->lowered.remembered);
        cb_put_varint(b, m->lowered.idle_tubes);
    }
    if (m->entry_checksum != 0) {
        cb_put_u32(b, m->entry_checksum);
    }
}

/* Returns false if the rest cannot be read, because it is invalid or of a later release. */
static bool load_level(struct jsm *m, struct cb_reader *r, uint8_t format)
{
    if (format < JSM_FORMAT_LEVEL) {
        return format != 0;
    }
    uint64_t level = cb_get_varint_max(r, UINT32_MAX);
    struct cb_span version = cb_get_bytes(r, JSM_VERSION_MAX);
    if (r->failed || level <= JSM_LEVEL_FIRST) {
        return false;
    }
    jsm_set_level(m, level, version);
    return level <= JSM_LEVEL_MAX && format <= JSM_FORMAT_NEWEST;
}

static bool load_globals(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct cb_reader *r = &l->r;
    uint8_t format = cb_get_u8(r);
    if (m->index != 0 || l->a != 0 || l->b != 0 || !load_level(m, r, format)) {
        return false;
    }
    m->index = cb_get_u64(r);
    m->now_ns = cb_get_u64(r);
    m->log_digest = cb_get_u64(r);
    m->next_job_id = cb_get_varint_max(r, CB_ID_MAX + 1);
    m->next_tube_id = cb_get_varint(r);
    m->next_seq = cb_get_varint(r);
    m->job_timeouts = cb_get_varint(r);
    m->total_jobs = cb_get_varint(r);
    m->total_connections = cb_get_varint(r);
    uint64_t n = cb_get_varint_max(r, cb_counter_count(m->level));
    for (uint64_t i = 0; i < n; i++) {
        m->counters[i] = cb_get_varint(r);
    }
    if (format >= JSM_FORMAT_CAPACITY) {
        m->admission->capacity.jobs = cb_get_varint(r);
        m->admission->capacity.bytes = cb_get_varint(r);
    }
    if (format >= JSM_FORMAT_SPACE) {
        m->admission->is_short_of_space = cb_get_varint_max(r, 1) != 0;
    }
    if (format >= JSM_FORMAT_CLOCK) {
        m->clock_index = cb_get_varint_max(r, m->index);
    }
    if (format >= JSM_FORMAT_LEASE) {
        m->lease->token = cb_get_varint(r);
        m->lease->member = cb_get_varint(r);
        m->lease->until_ns = cb_get_varint_max(r, JSM_NEVER - 1);
    }
    if (format >= JSM_FORMAT_RECENT_PUTS) {
        m->windows->recent_after_ns = cb_get_varint_max(r, m->now_ns);
    }
    if (jsm_has(m, JSM_RULE_FORMAT_7) && r->p != r->end) {
        m->lowered.watches = cb_get_varint(r);
        m->lowered.remembered = cb_get_varint(r);
        m->lowered.idle_tubes = cb_get_varint(r);
        jsm_lower_limits(m, m->lowered);
        m->entry_checksum = r->p != r->end ? cb_get_u32(r) : 0;
    }
    jsm_record_loaded(l, &m->stored);
    return cb_reader_done(r) && m->index > 0 && m->next_job_id > 0;
}

const struct jsm_record_type jsm_globals_record = {
    .fixed_size = 256, .encode = encode_globals, .load = load_globals};
