#include "common/base/cb_command.h"

#include "common/base/cb_assert.h"
#include "common/base/cb_caps.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_group.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_policy.h"
#include "common/base/cb_schedule.h"
#include "common/base/cb_tube_list.h"
#include "common/base/cb_tube_name.h"

static_assert(CB_OP_END <= UINT8_MAX + 1, "an entry stores the operation in one byte");

#define HAS(fields, name) (((fields)&CB_FIELD_BIT(name)) != 0)

#define CHECK_U32(v) CB_COMMAND_OK
#define CHECK_U64(v) CB_COMMAND_OK
#define CHECK_STATE(v)                                                                             \
    ((v) == CB_STATE_READY || (v) == CB_STATE_DELAYED || (v) == CB_STATE_BURIED                    \
         ? CB_COMMAND_OK                                                                           \
         : CB_COMMAND_BAD_RANGE)
#define CHECK_TUBE(v) (cb_tube_name_is_valid(v) ? CB_COMMAND_OK : CB_COMMAND_BAD_TUBE)
#define CHECK_BODY(v) ((v).len <= CB_JOB_SIZE_MAX ? CB_COMMAND_OK : CB_COMMAND_BAD_LENGTH)

static bool are_texts_valid(const struct cb_command *c)
{
    if (c->op == CB_OP_CONN_SET) {
        struct cb_tube_list tubes;
        return cb_tube_list_parse(c->body, &tubes) && c->note.len <= CB_PEER_MAX;
    }
    if (c->op == CB_OP_NAMESPACE_OPEN) {
        return cb_namespace_is_valid(c->tube);
    }
    if (c->op == CB_OP_NAMESPACE_CAPS) {
        return cb_namespace_is_valid(c->tube) && c->count <= CB_CAPS_FLAGS &&
               cb_max(c->id, c->position) <= CB_CAP_MAX;
    }
    if (c->op == CB_OP_GROUP_PAUSE || c->op == CB_OP_LOAD_GROUP_PAUSE) {
        return c->body.len > 0 && c->body.len <= CB_GROUP_NAME_MAX;
    }
    if (c->op == CB_OP_PATTERN_PAUSE || c->op == CB_OP_LOAD_PATTERN_PAUSE) {
        return cb_tube_pattern_is_valid(c->pattern);
    }
    if (c->op == CB_OP_LOAD_JOB) {
        struct cb_extras extras;
        return cb_extras_decode(c->extras, &extras);
    }
    bool has_target = c->op == CB_OP_REDRIVE || c->op == CB_OP_JOB_MOVE;
    return !has_target || c->note.len == 0 || cb_tube_name_is_valid(c->note);
}

static bool is_in_range(const struct cb_command *c)
{
    if (cb_op_specs[c->op].role == CB_ROLE_OPERATOR) {
        bool sets_next_id = c->op == CB_OP_RAISE_NEXT_ID || c->op == CB_OP_LOAD_BEGIN;
        bool has_note = HAS(cb_op_specs[c->op].fields, note);
        return c->conn == 0 && (!has_note || c->note.len <= CB_SOURCE_NOTE_MAX) &&
               (!sets_next_id || c->id <= CB_ID_RAISED_MAX) &&
               (c->op != CB_OP_LOAD_JOB || c->age_ns <= CB_CLUSTER_CLOCK_MAX);
    }
    return c->conn != 0 && c->conn <= CB_ID_MAX &&
           (c->op != CB_OP_RESERVE_WITH_TIMEOUT || c->count <= CB_RESERVE_TIMEOUT_MAX);
}

enum cb_command_error cb_command_check(const struct cb_command *c)
{
    if (!cb_op_is_known(c->op)) {
        return CB_COMMAND_BAD_OP;
    }
    if (!is_in_range(c) || !are_texts_valid(c)) {
        return CB_COMMAND_BAD_RANGE;
    }
    uint64_t fields = cb_op_specs[c->op].fields;
    enum cb_command_error error = CB_COMMAND_OK;
#define CB_FIELD(name, type)                                                                       \
    if (error == CB_COMMAND_OK && HAS(fields, name)) {                                             \
        error = CHECK_##type(c->name);                                                             \
    }
#include "common/base/cb_field.def"
    return error;
}

uint32_t cb_command_level(const struct cb_command *c)
{
    struct cb_extras extras;
    CB_ASSERT(cb_extras_decode(c->extras, &extras));
    uint64_t level = cb_max(cb_op_specs[c->op].level, cb_extras_level(&extras));
    if (c->op == CB_OP_POLICIES_SET) {
        struct cb_policies set;
        bool is_valid = cb_policies_decode(&set, c->body) == CB_POLICIES_OK;
        level = cb_max(level, is_valid ? cb_policies_level(&set) : 0);
        cb_policies_fini(&set);
    } else if (c->op == CB_OP_SCHEDULES_SET) {
        level = cb_max(level, cb_schedule_list_level(c->body));
    } else if (c->op == CB_OP_SCHEDULE_STEP) {
        struct cb_schedule_step step;
        bool is_miss = cb_schedule_step_decode(c->body, &step) && step.kind == CB_STEP_MISS;
        level = is_miss ? CB_SCHEDULE_LEVEL_LATENESS : level;
    }
    return (uint32_t)level;
}

bool cb_command_has_stray_field(const struct cb_command *c)
{
    uint64_t fields = cb_op_specs[c->op].fields;
#define CB_FIELD(name, type)                                                                       \
    if (!HAS(fields, name) && CB_IS_SET_##type(c->name)) {                                         \
        return true;                                                                               \
    }
#include "common/base/cb_field.def"
    return false;
}

#define PUT_U32 cb_put_varint
#define PUT_U64 cb_put_varint
#define PUT_STATE cb_put_varint
#define PUT_TUBE cb_put_bytes
#define PUT_BODY cb_put_bytes

void cb_command_encode(struct cb_buf *out, const struct cb_command *c)
{
    CB_ASSERT(cb_command_check(c) == CB_COMMAND_OK);
    uint64_t fields = cb_op_specs[c->op].fields;
    cb_put_u8(out, (uint8_t)c->op);
    cb_put_varint(out, c->conn);
#define CB_FIELD(name, type)                                                                       \
    if (HAS(fields, name)) {                                                                       \
        PUT_##type(out, c->name);                                                                  \
    }
#include "common/base/cb_field.def"
}

#define GET_U32(r) ((uint32_t)cb_get_varint_max(r, UINT32_MAX))
#define GET_U64(r) cb_get_varint(r)
#define GET_STATE GET_U32
#define GET_TUBE(r) cb_get_bytes(r, CB_TUBE_NAME_MAX)
#define GET_BODY(r) cb_get_bytes(r, CB_JOB_SIZE_MAX)

void cb_command_decode(struct cb_reader *r, struct cb_command *c)
{
    c->op = (enum cb_op)cb_get_u8(r);
    c->conn = cb_get_varint(r);
    uint64_t fields = cb_op_is_known(c->op) ? cb_op_specs[c->op].fields : 0;
#define CB_FIELD(name, type)                                                                       \
    if (HAS(fields, name)) {                                                                       \
        c->name = GET_##type(r);                                                                   \
    }
#include "common/base/cb_field.def"
    if (cb_command_check(c) != CB_COMMAND_OK) {
        r->failed = true;
    }
}

#define WORD_U32(v) (v)
#define WORD_U64(v) (v)
#define WORD_STATE(v) (v)
#define WORD_TUBE(v) cb_hash((v).ptr, (v).len)
#define WORD_BODY WORD_TUBE

uint32_t cb_command_digest(const struct cb_command *c, uint64_t words[CB_COMMAND_DIGEST_MAX])
{
    /* Feature level 1 fixed this layout for the fields up to `body`. */
    uint32_t n = 0;
    words[n++] = c->op;
    words[n++] = c->conn;
    words[n++] = c->id;
    words[n++] = (uint64_t)c->pri << 32 | c->delay;
    words[n++] = (uint64_t)c->ttr << 32 | c->count;
    words[n++] = c->age_ns;
    words[n++] = WORD_TUBE(c->tube);
    words[n++] = WORD_BODY(c->body);
    /* A later field counts only in operations that have it, so older ones keep their digests. */
    uint64_t later = cb_op_specs[c->op].fields & ~(2 * CB_FIELD_BIT(body) - 1);
#define CB_FIELD(name, type)                                                                       \
    if (HAS(later, name)) {                                                                        \
        words[n++] = WORD_##type(c->name);                                                         \
    }
#include "common/base/cb_field.def"
    return n;
}

void cb_reply_own(struct cb_reply *r)
{
    struct cb_span *note = &r->progress.note;
    note->ptr = note->len > 0 ? cb_memdup(note->ptr, note->len) : NULL;
}

void cb_reply_fini(struct cb_reply *r)
{
    cb_free((void *)(uintptr_t)r->progress.note.ptr);
    r->progress.note = CB_SPAN_NULL;
}
