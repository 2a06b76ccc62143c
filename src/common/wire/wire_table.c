#include "common/wire/wire_table.h"

#include <string.h>

#include "common/base/cb_mem.h"

/* The member of that type at an offset in a struct. */
#define AT(type, base, offset) (*(type *)((uintptr_t)(base) + (offset)))

static const struct wire_field *row_of(const struct wire_table *t,
                                       const ProtobufCFieldDescriptor *d)
{
    CB_ASSERT(d->id < t->n_fields && t->fields[d->id].size != 0);
    return &t->fields[d->id];
}

/* Of one value in a generated struct. */
static size_t size_of(const ProtobufCFieldDescriptor *d)
{
    switch ((int)d->type) {
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        return sizeof(uint64_t);
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_ENUM:
        return sizeof(uint32_t);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        CB_UNREACHABLE("type of a field");
    }
}

/* ---- from ours to protobuf-c's ---- */

static bool is_zero(const uint8_t *bytes, size_t len)
{
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, len - 1) == 0;
}

static void put_value(struct wire_arena *a,
                      const ProtobufCFieldDescriptor *d,
                      const struct wire_field *f,
                      void *to,
                      const void *from)
{
    const struct cb_span *span = from;
    if (d->type == PROTOBUF_C_TYPE_MESSAGE) {
        *(void **)to =
            f->is_optional && is_zero(from, f->size) ? NULL : wire_table_put(a, f->table, from);
    } else if (d->type == PROTOBUF_C_TYPE_STRING) {
        *(const char **)to = f->len_max != 0 ? wire_text(a, *span) : from;
    } else if (d->type == PROTOBUF_C_TYPE_BYTES) {
        *(ProtobufCBinaryData *)to = wire_lend(*span);
    } else if (d->type == PROTOBUF_C_TYPE_BOOL) {
        CB_ASSERT(f->size == sizeof(bool));
        *(protobuf_c_boolean *)to = *(const bool *)from;
    } else {
        CB_ASSERT(f->size == size_of(d));
        memcpy(to, from, f->size);
    }
}

static void put_list(struct wire_arena *a,
                     const ProtobufCFieldDescriptor *d,
                     const struct wire_field *f,
                     void *p,
                     const void *m)
{
    size_t n = AT(uint32_t, m, f->count_at);
    const char *from = f->cap_at != 0 ? AT(char *, m, f->at) : &AT(char, m, f->at);
    char *to = wire_arena_take(a, n * size_of(d));
    CB_ASSERT(f->cap_at != 0 || n <= f->count_max);
    AT(size_t, p, d->quantifier_offset) = n;
    AT(void *, p, d->offset) = to;
    for (size_t i = 0; i < n; i++) {
        put_value(a, d, f, to + i * size_of(d), from + i * f->size);
    }
}

void *wire_table_put(struct wire_arena *a, const struct wire_table *t, const void *m)
{
    void *p = wire_arena_take(a, t->type->sizeof_message);
    protobuf_c_message_init(t->type, p);
    for (unsigned i = 0; i < t->type->n_fields; i++) {
        const ProtobufCFieldDescriptor *d = &t->type->fields[i];
        const struct wire_field *f = row_of(t, d);
        if (d->label == PROTOBUF_C_LABEL_REPEATED) {
            put_list(a, d, f, p, m);
        } else {
            put_value(a, d, f, &AT(char, p, d->offset), &AT(char, m, f->at));
        }
    }
    return p;
}

void wire_table_encode(const struct wire_table *t, const void *m, struct cb_buf *out)
{
    struct wire_arena a;
    wire_arena_init(&a, 0); /* no bound: what we send is ours */
    wire_pack(wire_table_put(&a, t, m), out);
    wire_arena_fini(&a);
}

/* ---- from protobuf-c's to ours ---- */

/* A text ends up in an operator's terminal, so it must be printable ASCII. */
static enum wire_error take_text(const struct wire_field *f, void *to, const char *text)
{
    struct cb_span s = cb_span_str(text);
    if (s.len > (f->len_max != 0 ? f->len_max : f->size - 1)) {
        return WIRE_BAD_LENGTH;
    }
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] < ' ' || s.ptr[i] >= 0x7f) {
            return WIRE_BAD_RANGE;
        }
    }
    if (f->len_max != 0) {
        *(struct cb_span *)to = s;
    } else {
        memcpy(to, text, s.len + 1);
    }
    return WIRE_OK;
}

static enum wire_error take_value(const ProtobufCFieldDescriptor *d,
                                  const struct wire_field *f,
                                  void *to,
                                  const void *from)
{
    if (d->type == PROTOBUF_C_TYPE_MESSAGE) {
        const void *p = *(void *const *)from;
        return p != NULL ? wire_table_take(f->table, to, p) : WIRE_OK;
    }
    if (d->type == PROTOBUF_C_TYPE_STRING) {
        return take_text(f, to, *(char *const *)from);
    }
    if (d->type == PROTOBUF_C_TYPE_BYTES) {
        const ProtobufCBinaryData *bytes = from;
        *(struct cb_span *)to = wire_borrow(*bytes);
        return bytes->len <= f->len_max ? WIRE_OK : WIRE_BAD_LENGTH;
    }
    if (d->type == PROTOBUF_C_TYPE_BOOL) {
        *(bool *)to = *(const protobuf_c_boolean *)from != 0;
    } else {
        CB_ASSERT(f->size == size_of(d));
        memcpy(to, from, f->size);
    }
    return WIRE_OK;
}

/* Where `n` elements of the list go. */
static char *make_room(const struct wire_field *f, void *m, uint32_t n)
{
    AT(uint32_t, m, f->count_at) = n;
    if (f->cap_at == 0) {
        return &AT(char, m, f->at);
    }
    cb_free(AT(char *, m, f->at));
    AT(uint32_t, m, f->cap_at) = n;
    return AT(char *, m, f->at) = n > 0 ? cb_calloc(n, f->size) : NULL;
}

static enum wire_error
take_list(const ProtobufCFieldDescriptor *d, const struct wire_field *f, void *m, const void *p)
{
    size_t n = AT(size_t, p, d->quantifier_offset);
    if (n > f->count_max) {
        return WIRE_BAD_LENGTH;
    }
    if (f->shares_count && n != AT(uint32_t, m, f->count_at)) {
        return WIRE_BAD_RANGE;
    }
    const char *from = AT(char *, p, d->offset);
    char *to = make_room(f, m, (uint32_t)n);
    enum wire_error e = WIRE_OK;
    for (size_t i = 0; i < n && e == WIRE_OK; i++) {
        e = take_value(d, f, to + i * f->size, from + i * size_of(d));
    }
    return e;
}

enum wire_error wire_table_take(const struct wire_table *t, void *m, const void *p)
{
    enum wire_error e = WIRE_OK;
    for (unsigned i = 0; i < t->type->n_fields && e == WIRE_OK; i++) {
        const ProtobufCFieldDescriptor *d = &t->type->fields[i];
        const struct wire_field *f = row_of(t, d);
        e = d->label == PROTOBUF_C_LABEL_REPEATED
                ? take_list(d, f, m, p)
                : take_value(d, f, &AT(char, m, f->at), &AT(char, p, d->offset));
    }
    return e == WIRE_OK && t->check != NULL ? t->check(m) : e;
}

enum wire_error wire_table_decode(const struct wire_table *t,
                                  void *m,
                                  struct wire_arena **arena,
                                  struct cb_span bytes)
{
    struct wire_arena *own = NULL;
    enum wire_error e;
    const void *p =
        wire_unpack(wire_decode_arena(arena != NULL ? arena : &own), t->type, bytes, &e);
    if (p != NULL) {
        e = wire_table_take(t, m, p);
    }
    wire_decode_arena_destroy(own);
    return e;
}

enum wire_error
wire_table_decode_value(const struct wire_table *t, void *m, size_t size, struct cb_span bytes)
{
    memset(m, 0, size);
    enum wire_error e = wire_table_decode(t, m, NULL, bytes);
    if (e != WIRE_OK) {
        memset(m, 0, size);
    }
    return e;
}
