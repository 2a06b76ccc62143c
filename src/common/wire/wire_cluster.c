#include "common/wire/wire_cluster.h"

#include "cluster.pb-c.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/wire/wire_array.h"
#include "common/wire/wire_table.h"
#include "queue.pb-c.h"

/* A number has ten bytes at most, and each field one before it. */
#define STATE_REPLY_HEAD_MAX (7 * 11)
static_assert(CB_STATE_PART_MAX + STATE_REPLY_HEAD_MAX <= CB_STREAM_MESSAGE_MAX,
              "the largest part of a state fits into what both ends of a call accept");

void wire_status_clear(struct wire_status *m)
{
    struct wire_status empty = {
        .members = m->members,
        .cap_members = m->cap_members,
        .counters = m->counters,
        .cap_counters = m->cap_counters,
        .proxies = m->proxies,
        .cap_proxies = m->cap_proxies,
        .locked_out = m->locked_out,
        .cap_locked_out = m->cap_locked_out,
        .stranded = m->stranded,
        .cap_stranded = m->cap_stranded,
        .arena = m->arena,
    };
    wire_decode_arena_reset(m->arena);
    *m = empty;
}

bool wire_status_find(const struct wire_status *s, const char *name, uint64_t *value)
{
    for (uint32_t i = 0; i < s->n_counters; i++) {
        if (cb_span_eq(s->counters[i].name, cb_span_str(name))) {
            *value = s->counters[i].value;
            return true;
        }
    }
    return false;
}

void wire_status_fini(struct wire_status *m)
{
    wire_decode_arena_destroy(m->arena);
    cb_free(m->members);
    cb_free(m->counters);
    cb_free(m->proxies);
    cb_free(m->locked_out);
    cb_free(m->stranded);
    *m = (struct wire_status){0};
}

void wire_state_reply_fini(struct wire_state_reply *m)
{
    wire_decode_arena_destroy(m->arena);
    *m = (struct wire_state_reply){0};
}

struct wire_member *wire_status_add_member(struct wire_status *m)
{
    return WIRE_ARRAY_ADD(m, members);
}

struct wire_status_counter *wire_status_add_counter(struct wire_status *m)
{
    return WIRE_ARRAY_ADD(m, counters);
}

struct wire_proxy *wire_status_add_proxy(struct wire_status *m)
{
    return WIRE_ARRAY_ADD(m, proxies);
}

struct wire_watch *wire_status_add_locked_out(struct wire_status *m)
{
    return WIRE_ARRAY_ADD(m, locked_out);
}

struct wire_watch *wire_status_add_stranded(struct wire_status *m)
{
    return WIRE_ARRAY_ADD(m, stranded);
}

/* ---- Status ---- */

static const struct wire_field watch_fields[] = {
    [1] = WIRE_FIELD(wire_watch, name),         [2] = WIRE_FIELD(wire_watch, address),
    [3] = WIRE_FIELD(wire_watch, host),         [4] = WIRE_FIELD(wire_watch, cluster),
    [5] = WIRE_FIELD(wire_watch, installation),
};
static const struct wire_table watch = WIRE_TABLE(watch_request, watch_fields, NULL);
static const struct wire_table locked_out = WIRE_TABLE(locked_out, watch_fields, NULL);
WIRE_DEFINE_VALUE(wire_watch, watch)

static const struct wire_field reach_fields[] = {
    [1] = WIRE_MESSAGE(wire_reach, proxy, watch),
    [2] = WIRE_FIELD(wire_reach, stalled_on),
    [3] = WIRE_LIST(wire_reach, usable, n_usable, .shares_count = false),
    [4] = WIRE_SPAN(wire_reach, padding, 64 * CB_KIB),
};
static const struct wire_table reach = WIRE_TABLE(reach, reach_fields, NULL);
WIRE_DEFINE_ENCODE(wire_reach, reach)

enum wire_error wire_reach_decode(struct wire_reach *m, struct cb_span bytes)
{
    enum wire_error error = wire_table_decode_value(&reach, m, sizeof *m, bytes);
    m->padding = CB_SPAN_NULL;
    return error;
}

bool wire_reach_has(const struct wire_reach *m, uint64_t id)
{
    for (uint32_t i = 0; i < m->n_usable; i++) {
        if (m->usable[i] == id) {
            return true;
        }
    }
    return false;
}

static const struct wire_field pending_fields[] = {
    [1] = WIRE_FIELD(cb_pending, is_program_replaced), [2] = WIRE_FIELD(cb_pending, restart_keys),
    [3] = WIRE_FIELD(cb_pending, reload_keys),         [4] = WIRE_FIELD(cb_pending, config_error),
    [5] = WIRE_FIELD(cb_pending, is_error_in_tls),
};
static const struct wire_table pending = WIRE_TABLE(pending, pending_fields, NULL);

static const struct wire_field member_fields[] = {
    [1] = WIRE_FIELD(wire_member, id),
    [2] = WIRE_SPAN(wire_member, name, CB_ADDRESS_MAX),
    [3] = WIRE_SPAN(wire_member, grpc, CB_ADDRESS_MAX),
    [4] = WIRE_SPAN(wire_member, raft, CB_ADDRESS_MAX),
    [5] = WIRE_SPAN(wire_member, role, CB_ADDRESS_MAX),
    [6] = WIRE_SPAN(wire_member, trouble, CB_WAITS_TEXT_MAX),
};
static const struct wire_table member = WIRE_TABLE(member, member_fields, NULL);

static const struct wire_field status_counter_fields[] = {
    [1] = WIRE_SPAN(wire_status_counter, name, CB_NODE_NAME_MAX),
    [2] = WIRE_FIELD(wire_status_counter, value),
};
static const struct wire_table status_counter = WIRE_TABLE(counter, status_counter_fields, NULL);

static const struct wire_field trust_fields[] = {
    [1] = WIRE_FIELD(cb_trust, cas),
    [2] = WIRE_FIELD(cb_trust, revoked),
    [3] = WIRE_FIELD(cb_trust, digest),
    [4] = WIRE_FIELD(cb_trust, ignored),
};
static const struct wire_table trust = WIRE_TABLE(trust, trust_fields, NULL);

static const struct wire_field proxy_fields[] = {
    [1] = WIRE_FIELD(wire_proxy, name),
    [2] = WIRE_FIELD(wire_proxy, address),
    [3] = WIRE_FIELD(wire_proxy, is_attached),
    [4] = WIRE_FIELD(wire_proxy, version),
    [5] = WIRE_FIELD(wire_proxy, is_draining),
    [6] = WIRE_FIELD(wire_proxy, clients),
    [7] = WIRE_FIELD(wire_proxy, clients_limit),
    [8] = WIRE_FIELD(wire_proxy, memory_bytes),
    [9] = WIRE_FIELD(wire_proxy, memory_limit_bytes),
    [10] = WIRE_FIELD(wire_proxy, certificate_expires_s),
    [11] = WIRE_LIST(wire_proxy, stale, n_stale, .table = NULL),
    [12] = WIRE_FIELD(wire_proxy, host),
    [13] = WIRE_FIELD(wire_proxy, certificate_renew_by_s),
    [14] = WIRE_OPTIONAL(wire_proxy, pending, pending),
    [15] = WIRE_FIELD(wire_proxy, tls_mode),
    [16] = WIRE_FIELD(wire_proxy, max_job_size),
    [17] = WIRE_FIELD(wire_proxy, migrate_from),
    [18] = WIRE_FIELD(wire_proxy, migrate_source),
    [19] = WIRE_FIELD(wire_proxy, migrate_total_jobs),
    [20] = WIRE_FIELD(wire_proxy, migrate_quiet_s),
    [21] = WIRE_FIELD(wire_proxy, installation),
    [22] = WIRE_FIELD(wire_proxy, previous_cluster),
    [23] = WIRE_OPTIONAL(wire_proxy, trust, trust),
};
/* A proxy leaves the name and the address of its profile empty, which pays for the tags. */
static_assert(sizeof(struct wire_proxy) <= CB_PROXY_PROFILE_MAX, "the largest profile fits");
static const struct wire_table proxy = WIRE_TABLE(proxy, proxy_fields, NULL);
WIRE_DEFINE_VALUE(wire_proxy, proxy)

static const struct wire_field status_fields[] = {
    [1] = WIRE_SPAN(wire_status, name, CB_NODE_NAME_MAX),
    [2] = WIRE_FIELD(wire_status, id),
    [3] = WIRE_SPAN(wire_status, role, CB_NODE_NAME_MAX),
    [4] = WIRE_FIELD(wire_status, term),
    [5] = WIRE_FIELD(wire_status, leader),
    [6] = WIRE_FIELD(wire_status, commit),
    [7] = WIRE_FIELD(wire_status, applied),
    [8] = WIRE_SPAN(wire_status, version, CB_NODE_NAME_MAX),
    [9] = WIRE_FIELD(wire_status, protocol),
    [10] = WIRE_FIELD(wire_status, entry_format),
    [11] = WIRE_FIELD(wire_status, record_format),
    [12] = WIRE_GROWING(wire_status, members, CB_CLUSTER_NODES_MAX, member),
    [13] = WIRE_FIELD(wire_status, serving),
    [14] = WIRE_FIELD(wire_status, durable),
    [15] = WIRE_GROWING(wire_status, counters, CB_STATUS_COUNTERS_MAX, status_counter),
    [16] = WIRE_FIELD(wire_status, free_known),
    [17] = WIRE_FIELD(wire_status, free),
    [18] = WIRE_FIELD(wire_status, reserve),
    [19] = WIRE_FIELD(wire_status, puts_refused),
    [20] = WIRE_SPAN(wire_status, waits, CB_WAITS_TEXT_MAX),
    [21] = WIRE_FIELD(wire_status, cluster),
    [22] = WIRE_FIELD(wire_status, wall_ms),
    [23] = WIRE_FIELD(wire_status, level),
    [24] = WIRE_FIELD(wire_status, level_max),
    [25] = WIRE_FIELD(wire_status, is_judged),
    [26] = WIRE_FIELD(wire_status, survives),
    [27] = WIRE_GROWING(wire_status, proxies, CB_SESSIONS_MAX, proxy),
    [28] = WIRE_SPAN(wire_status, problem, CB_WAITS_TEXT_MAX),
    [29] = WIRE_SPAN(wire_status, trouble, CB_WAITS_TEXT_MAX),
    [30] = WIRE_OPTIONAL(wire_status, pending, pending),
    [31] = WIRE_FIELD(wire_status, tls_mode),
    [32] = WIRE_GROWING(wire_status, locked_out, CB_SESSIONS_MAX, locked_out),
    [33] = WIRE_FIELD(wire_status, installation),
    [34] = WIRE_FIELD(wire_status, data_dir),
    [35] = WIRE_OPTIONAL(wire_status, trust, trust),
    [36] = WIRE_GROWING(wire_status, stranded, CB_SESSIONS_MAX, locked_out),
};
static const struct wire_table status = WIRE_TABLE(status_reply, status_fields, NULL);

void wire_status_encode(const struct wire_status *m, struct cb_buf *out)
{
    wire_table_encode(&status, m, out);
}

enum wire_error wire_status_decode(struct wire_status *m, struct cb_span bytes)
{
    wire_status_clear(m);
    enum wire_error e = wire_table_decode(&status, m, &m->arena, bytes);
    if (e != WIRE_OK) {
        wire_status_clear(m);
    }
    return e;
}

/* ---- State ---- */

static enum wire_error check_state_request(const void *decoded)
{
    const struct wire_state_request *m = decoded;
    return m->copy == 0 && m->part != 0 ? WIRE_BAD_RANGE : WIRE_OK; /* a copy begins at part 0 */
}

static const struct wire_field state_request_fields[] = {
    [1] = WIRE_FIELD(wire_state_request, cluster),  [2] = WIRE_FIELD(wire_state_request, id),
    [3] = WIRE_FIELD(wire_state_request, copy),     [4] = WIRE_FIELD(wire_state_request, part),
    [5] = WIRE_FIELD(wire_state_request, at_least),
};
static const struct wire_table state_request =
    WIRE_TABLE(state_request, state_request_fields, check_state_request);
WIRE_DEFINE_VALUE(wire_state_request, state_request)

static enum wire_error check_state_reply(const void *decoded)
{
    const struct wire_state_reply *m = decoded;
    if (m->result == 0 || m->result >= WIRE_STATE_RESULT_END) {
        return WIRE_BAD_OP;
    }
    if (m->result == WIRE_STATE_PART) {
        return m->copy != 0 && m->bytes.len > 0 ? WIRE_OK : WIRE_BAD_RANGE;
    }
    bool is_bare = m->copy == 0 && m->part == 0 && !m->is_last && m->bytes.len == 0;
    return is_bare ? WIRE_OK : WIRE_BAD_RANGE;
}

static const struct wire_field state_reply_fields[] = {
    [1] = WIRE_FIELD(wire_state_reply, cluster),
    [2] = WIRE_FIELD(wire_state_reply, id),
    [3] = WIRE_FIELD(wire_state_reply, result),
    [4] = WIRE_FIELD(wire_state_reply, copy),
    [5] = WIRE_FIELD(wire_state_reply, part),
    [6] = WIRE_FIELD(wire_state_reply, is_last),
    [7] = WIRE_SPAN(wire_state_reply, bytes, CB_STATE_PART_MAX),
};
static const struct wire_table state_reply =
    WIRE_TABLE(state_reply, state_reply_fields, check_state_reply);

void wire_state_reply_encode(const struct wire_state_reply *m, struct cb_buf *out)
{
    wire_table_encode(&state_reply, m, out);
}

enum wire_error wire_state_reply_decode(struct wire_state_reply *m, struct cb_span bytes)
{
    *m = (struct wire_state_reply){0};
    enum wire_error e = wire_table_decode(&state_reply, m, &m->arena, bytes);
    if (e != WIRE_OK) {
        wire_state_reply_fini(m);
    }
    return e;
}
