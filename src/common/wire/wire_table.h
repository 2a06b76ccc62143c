/* Copies between our plain structs and the ones that protobuf-c generates, by one table for each
 * message: a row says where the field of that number lies in our struct, and protobuf-c's own
 * descriptor says the rest. Internal to this folder.
 *
 *     static const struct wire_field fields[] = {[1] = WIRE_FIELD(wire_thing, id), ...};
 *     static const struct wire_table table = WIRE_TABLE(thing, fields, check);
 *
 * Owns:     nothing.
 * Threads:  one per message.
 * Errors:   enum wire_error: texts are printable and fit, lists are within their bounds. A field
 *           without a row, or with one of another size, asserts. */
#ifndef CB_COMMON_WIRE_WIRE_TABLE_H
#define CB_COMMON_WIRE_WIRE_TABLE_H

#include <stddef.h>

#include "common/base/cb_mem.h"
#include "common/wire/wire_pack.h"

struct wire_table;

struct wire_field {
    size_t at, size;                /* of the member; the size of a list is that of an element */
    size_t len_max;                 /* of a cb_span; 0: a text lies in an array of char */
    const struct wire_table *table; /* of a message */
    size_t count_at, count_max;     /* of a list; the count is a uint32_t */
    size_t cap_at;                  /* not 0: the list is a pointer, as in wire_array.h */
    bool shares_count;              /* with the list before it, which must be as long */
    bool is_optional;               /* a message that is left out while all its bytes are 0 */
};

struct wire_table {
    const ProtobufCMessageDescriptor *type;
    const struct wire_field *fields; /* by number */
    size_t n_fields;
    enum wire_error (*check)(const void *m); /* what a decoded one must satisfy; may be NULL */
};

/* clang-format off */
#define WIRE_SIZE(T, m) sizeof(((struct T *)NULL)->m)
#define WIRE_AT(T, m) .at = offsetof(struct T, m), .size = WIRE_SIZE(T, m)
#define WIRE_ELEMENTS(T, m, n) \
    .at = offsetof(struct T, m), .size = WIRE_SIZE(T, m[0]), .count_at = offsetof(struct T, n)

/* A number, a bool, or a text in an array of char. */
#define WIRE_FIELD(T, m) {WIRE_AT(T, m)}
/* A text or bytes in a cb_span, which borrows from the arena. */
#define WIRE_SPAN(T, m, max) {WIRE_AT(T, m), .len_max = (max)}
#define WIRE_MESSAGE(T, m, of) {WIRE_AT(T, m), .table = &(of)}
#define WIRE_OPTIONAL(T, m, of) {WIRE_AT(T, m), .table = &(of), .is_optional = true}
/* An array of a fixed size, of which `n` elements are used; then further members of the row. */
#define WIRE_LIST(T, m, n, ...) \
    {WIRE_ELEMENTS(T, m, n), .count_max = WIRE_SIZE(T, m) / WIRE_SIZE(T, m[0]), __VA_ARGS__}
/* An array of messages that grows. */
#define WIRE_GROWING(T, m, max, of) \
    {WIRE_ELEMENTS(T, m, n_##m), .count_max = (max), .cap_at = offsetof(struct T, cap_##m), \
     .table = &(of)}
#define WIRE_TABLE(name, fields, check) \
    {&coolbeans__v1__##name##__descriptor, (fields), sizeof(fields) / sizeof((fields)[0]), (check)}
/* clang-format on */

/* Convert one part of a larger message to and from its generated struct. */
void *wire_table_put(struct wire_arena *a, const struct wire_table *t, const void *m);
enum wire_error wire_table_take(const struct wire_table *t, void *m, const void *p);
/* The parts of ToProxy that are sent rarely. The others are copied by hand, for speed. */
extern const struct wire_table wire_attached_table, wire_levels_table;

/* Appends the message. */
void wire_table_encode(const struct wire_table *t, const void *m, struct cb_buf *out);
/* Into an empty `m`. Its spans borrow from `*arena` (wire_decode_arena); NULL: it has none. */
enum wire_error wire_table_decode(const struct wire_table *t,
                                  void *m,
                                  struct wire_arena **arena,
                                  struct cb_span bytes);
/* Of a message that borrows nothing: overwrites its `size` bytes, with zeroes on an error. */
enum wire_error
wire_table_decode_value(const struct wire_table *t, void *m, size_t size, struct cb_span bytes);

/* clang-format off */
#define WIRE_DEFINE_ENCODE(T, table) \
    void T##_encode(const struct T *m, struct cb_buf *out) { wire_table_encode(&(table), m, out); }

/* Defines T_encode and T_decode for a message that borrows nothing. */
#define WIRE_DEFINE_VALUE(T, table) \
    WIRE_DEFINE_ENCODE(T, table) \
    enum wire_error T##_decode(struct T *m, struct cb_span bytes) \
    { \
        return wire_table_decode_value(&(table), m, sizeof(*m), bytes); \
    }

/* Defines T_encode, T_decode and T_fini for a message with an arena and one growing list. */
#define WIRE_DEFINE_PAGE(T, table, list) \
    WIRE_DEFINE_ENCODE(T, table) \
    enum wire_error T##_decode(struct T *m, struct cb_span bytes) \
    { \
        T##_fini(m); \
        return wire_table_decode(&(table), m, &m->arena, bytes); \
    } \
    void T##_fini(struct T *m) \
    { \
        cb_free(m->list); \
        wire_decode_arena_destroy(m->arena); \
        *m = (struct T){0}; \
    }
/* clang-format on */

#endif
