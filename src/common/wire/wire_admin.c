#include "common/wire/wire_admin.h"

#include "common/base/cb_limits.h"
#include "common/wire/wire_command.h"

void wire_operations_encode(const struct wire_operations *m, struct cb_buf *out)
{
    struct wire_arena a;
    wire_arena_init(&a, 0);
    Coolbeans__V1__Operations p = {
        .base = PROTOBUF_C_MESSAGE_INIT(&coolbeans__v1__operations__descriptor),
        .cluster = m->cluster,
        .n_revisions = m->revisions != NULL ? m->n : 0,
        .revisions = (uint64_t *)(uintptr_t)m->revisions,
        .n_requests = m->n,
        .requests = wire_arena_take(&a, m->n * sizeof(void *)),
    };
    for (uint32_t i = 0; i < m->n; i++) {
        p.requests[i] = wire_command_make(&a, 0, &m->commands[i]);
    }
    wire_pack(&p.base, out);
    wire_arena_fini(&a);
}

enum wire_error wire_operations_decode(struct wire_operations *m, struct cb_span bytes)
{
    enum wire_error e;
    const Coolbeans__V1__Operations *p = wire_unpack(
        wire_decode_arena(&m->arena), &coolbeans__v1__operations__descriptor, bytes, &e);
    if (p == NULL) {
        return e;
    }
    if (p->n_requests == 0 || p->n_requests > CB_OPERATIONS_MAX ||
        (p->n_revisions != 0 && p->n_revisions != p->n_requests)) {
        return WIRE_BAD_LENGTH;
    }
    struct cb_command *commands = wire_arena_take(m->arena, p->n_requests * sizeof(*commands));
    for (size_t i = 0; i < p->n_requests; i++) {
        e = wire_command_take(&commands[i], p->requests[i]);
        if (e != WIRE_OK || cb_op_specs[commands[i].op].role != CB_ROLE_OPERATOR ||
            (p->n_revisions != 0 && commands[i].op != CB_OP_JOB_DELETE)) {
            return e != WIRE_OK ? e : WIRE_BAD_OP;
        }
    }
    m->cluster = p->cluster;
    m->revisions = p->n_revisions != 0 ? p->revisions : NULL;
    m->commands = commands;
    m->n = (uint32_t)p->n_requests;
    return WIRE_OK;
}

void wire_operations_fini(struct wire_operations *m)
{
    wire_decode_arena_destroy(m->arena);
    *m = (struct wire_operations){0};
}

void wire_replies_encode(const struct cb_reply *replies, uint32_t n, struct cb_buf *out)
{
    struct wire_arena a;
    wire_arena_init(&a, 0);
    Coolbeans__V1__Replies p = {
        .base = PROTOBUF_C_MESSAGE_INIT(&coolbeans__v1__replies__descriptor),
        .n_replies = n,
        .replies = wire_arena_take(&a, n * sizeof(void *)),
    };
    for (uint32_t i = 0; i < n; i++) {
        p.replies[i] = wire_arena_take(&a, sizeof(Coolbeans__V1__Reply));
        *p.replies[i] = (Coolbeans__V1__Reply){
            .base = PROTOBUF_C_MESSAGE_INIT(&coolbeans__v1__reply__descriptor),
            .code = replies[i].code,
            .id = replies[i].id,
            .count = replies[i].count,
            .position = replies[i].progress.position,
            .last_id = replies[i].progress.last_id,
            .ids_from = replies[i].progress.ids_from,
            .ids_below = replies[i].progress.ids_below,
            .note = wire_lend(replies[i].progress.note),
        };
    }
    wire_pack(&p.base, out);
    wire_arena_fini(&a);
}

static enum wire_error
take_replies(struct cb_reply *replies, uint32_t n, const Coolbeans__V1__Replies *p)
{
    if (p->n_replies != n) {
        return WIRE_BAD_LENGTH;
    }
    for (uint32_t i = 0; i < n; i++) {
        const Coolbeans__V1__Reply *r = p->replies[i];
        if (r->code == 0 || r->code >= CB_REPLY_END || r->note.len > CB_SOURCE_NOTE_MAX) {
            return WIRE_BAD_RANGE;
        }
    }
    for (uint32_t i = 0; i < n; i++) {
        const Coolbeans__V1__Reply *r = p->replies[i];
        replies[i] = (struct cb_reply){
            .code = r->code,
            .id = r->id,
            .count = r->count,
            .progress = {r->position, r->last_id, r->ids_from, r->ids_below, wire_borrow(r->note)},
        };
        cb_reply_own(&replies[i]);
    }
    return WIRE_OK;
}

enum wire_error wire_replies_decode(struct cb_reply *replies, uint32_t n, struct cb_span bytes)
{
    enum wire_error e;
    struct wire_arena *arena = NULL;
    const Coolbeans__V1__Replies *p =
        wire_unpack(wire_decode_arena(&arena), &coolbeans__v1__replies__descriptor, bytes, &e);
    if (p != NULL) {
        e = take_replies(replies, n, p);
    }
    wire_decode_arena_destroy(arena);
    return e;
}
