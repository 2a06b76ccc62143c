#include "common/base/cb_mem.h"
#include "proxy/engine/engine_internal.h"

#define CAP_MIN 256

void engine_queue_init(struct engine_queue *q, uint64_t first)
{
    *q = (struct engine_queue){.first = first};
}

static size_t cost(const struct engine_request *r)
{
    return sizeof *r + r->wire.command.tube.len + r->wire.command.body.len;
}

static void drop_first(struct engine_queue *q)
{
    struct engine_request *r = q->ring[q->head];
    q->bytes -= cost(r);
    cb_buf_fini(&r->bytes);
    cb_free(r);
    q->head = (q->head + 1) & (q->cap - 1);
    q->len--;
    q->first++;
}

void engine_queue_clear(struct engine_queue *q, uint64_t first)
{
    while (q->len > 0) {
        drop_first(q);
    }
    q->first = first;
}

void engine_queue_fini(struct engine_queue *q)
{
    engine_queue_clear(q, q->first);
    cb_free(q->ring);
    *q = (struct engine_queue){0};
}

static void grow(struct engine_queue *q)
{
    uint32_t cap = q->cap == 0 ? CAP_MIN : 2 * q->cap;
    CB_ASSERT(cap > q->cap);
    struct engine_request **ring = cb_malloc(cap * sizeof(struct engine_request *));
    for (uint32_t i = 0; i < q->len; i++) {
        ring[i] = q->ring[(q->head + i) & (q->cap - 1)];
    }
    cb_free(q->ring);
    q->ring = ring;
    q->cap = cap;
    q->head = 0;
}

static struct engine_request *
make_request(uint64_t number, const struct cb_command *command, struct cb_buf *body)
{
    struct engine_request *r = cb_malloc(sizeof *r + command->tube.len + command->note.len);
    r->wire.command = *command;
    r->wire.number = number;
    r->taken_ns = 0;
    r->tag = 0;
    r->logs = 0;

    r->bytes = body != NULL ? cb_buf_take(body) : CB_BUF_NULL;
    r->wire.command.body = cb_buf_span(&r->bytes);
    if (command->tube.len > 0) {
        memcpy(r->name, command->tube.ptr, command->tube.len);
    }
    r->wire.command.tube = cb_span(r->name, command->tube.len);
    if (command->note.len > 0) {
        r->wire.command.note.ptr =
            memcpy(r->name + command->tube.len, command->note.ptr, command->note.len);
    }
    return r;
}

uint64_t
engine_queue_add(struct engine_queue *q, const struct cb_command *command, struct cb_buf *body)
{
    if (q->len == q->cap) {
        grow(q);
    }
    struct engine_request *r = make_request(engine_queue_next(q), command, body);
    q->ring[(q->head + q->len) & (q->cap - 1)] = r;
    q->len++;
    q->bytes += cost(r);
    return r->wire.number;
}

void engine_queue_replace(struct engine_queue *q,
                          uint64_t number,
                          const struct cb_command *command,
                          struct cb_buf *body)
{
    struct engine_request *old = engine_queue_get(q, number);
    struct engine_request *r = make_request(number, command, body);
    r->taken_ns = old->taken_ns;
    r->logs = old->logs;
    q->ring[(q->head + (uint32_t)(number - q->first)) & (q->cap - 1)] = r;
    q->bytes += cost(r) - cost(old);
    cb_buf_fini(&old->bytes);
    cb_free(old);
}

struct engine_request *engine_queue_get(const struct engine_queue *q, uint64_t number)
{
    CB_ASSERT(number >= q->first && number - q->first < q->len);
    return q->ring[(q->head + (uint32_t)(number - q->first)) & (q->cap - 1)];
}

void engine_queue_cancel_put(struct engine_queue *q, struct engine_request *r)
{
    q->bytes -= r->wire.command.body.len;
    r->wire.command = (struct cb_command){.op = CB_OP_PUT_REJECTED, .conn = r->wire.command.conn};
    cb_buf_fini(&r->bytes);
}

uint64_t engine_queue_next(const struct engine_queue *q)
{
    return q->first + q->len;
}

void engine_queue_applied(struct engine_queue *q, uint64_t number)
{
    while (q->len > 0 && q->first <= number) {
        drop_first(q);
    }
}
