/* gRPC server reflection (v1 and v1alpha), so that tools such as grpcurl need no .proto files.
 * Field numbers are those of gRPC's reflection.proto and protobuf's descriptor.proto. */
#include <stdio.h>

#include "node/service/service_internal.h"

enum { FILE_NAME = 1, FILE_PACKAGE = 2, FILE_MESSAGE = 4, FILE_SERVICE = 6, DEFINITION_NAME = 1 };
enum { REQUEST_FILE = 3, REQUEST_SYMBOL = 4, REQUEST_SERVICES = 7 };
enum { REPLY_REQUEST = 2, REPLY_FILES = 4, REPLY_SERVICES = 6, REPLY_ERROR = 7 };
enum { TYPE_VARINT = 0, TYPE_BYTES = 2 };

/* Limits a request, which holds one name and is repeated in the reply. */
#define REQUEST_MAX 4096
#define SYMBOL_MAX 256

/* A FileDescriptorSet of proto/. Those files import nothing, so a reply needs only one of them. */
extern const unsigned char service_descriptors[];
extern const size_t service_descriptors_len;

struct field {
    uint64_t number;
    struct cb_span bytes;
};

static bool read_varint(struct cb_span *in, uint64_t *out)
{
    *out = 0;
    for (unsigned shift = 0; shift < 64 && in->len > 0; shift += 7) {
        uint8_t byte = in->ptr[0];
        *in = cb_span(in->ptr + 1, in->len - 1);
        *out |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return true;
        }
    }
    return false;
}

/* Reads a length-delimited field, the only type needed here. Returns false at any other input. */
static bool read_field(struct cb_span *in, struct field *out)
{
    uint64_t tag;
    uint64_t len;
    if (!read_varint(in, &tag) || (tag & 7) != TYPE_BYTES || !read_varint(in, &len) ||
        len > in->len) {
        return false;
    }
    *out = (struct field){tag >> 3, cb_span(in->ptr, len)};
    *in = cb_span(in->ptr + len, in->len - len);
    return true;
}

/* Returns a span without a pointer if the field is missing. */
static struct cb_span find_field(struct cb_span message, unsigned number)
{
    for (struct field f; read_field(&message, &f);) {
        if (f.number == number) {
            return f.bytes;
        }
    }
    return CB_SPAN_NULL;
}

static void write_varint(struct cb_buf *out, uint64_t value)
{
    do {
        uint8_t byte = (uint8_t)((value & 0x7f) | (value >= 0x80 ? 0x80 : 0));
        cb_buf_append(out, &byte, 1);
        value >>= 7;
    } while (value != 0);
}

static void write_field(struct cb_buf *out, unsigned number, struct cb_span bytes)
{
    write_varint(out, number << 3 | TYPE_BYTES);
    write_varint(out, bytes.len);
    cb_buf_append(out, bytes.ptr, bytes.len);
}

static struct cb_span
full_name(struct cb_span file, struct cb_span definition, char out[static SYMBOL_MAX])
{
    struct cb_span package = find_field(file, FILE_PACKAGE);
    struct cb_span name = find_field(definition, DEFINITION_NAME);
    CB_ASSERT(package.ptr != NULL && name.ptr != NULL);
    (void)snprintf(out, SYMBOL_MAX, "%.*s.%.*s", (int)package.len, (const char *)package.ptr,
                   (int)name.len, (const char *)name.ptr);
    return cb_span_str(out);
}

/* Returns true if `symbol` is a message, enum or service of `file`, or a name inside one. */
static bool defines(struct cb_span file, struct cb_span symbol)
{
    char text[SYMBOL_MAX];
    struct cb_span rest = file;
    for (struct field f; symbol.ptr != NULL && read_field(&rest, &f);) {
        if (f.number < FILE_MESSAGE || f.number > FILE_SERVICE) {
            continue;
        }
        struct cb_span name = full_name(file, f.bytes, text);
        bool is_inside = symbol.len > name.len && symbol.ptr[name.len] == '.';
        if (cb_span_eq(name, is_inside ? cb_span(symbol.ptr, name.len) : symbol)) {
            return true;
        }
    }
    return false;
}

static void list_services(struct cb_span file, struct cb_buf *out)
{
    char text[SYMBOL_MAX];
    struct cb_span rest = file;
    for (struct field f; read_field(&rest, &f);) {
        if (f.number == FILE_SERVICE) {
            struct cb_buf service = CB_BUF_NULL;
            write_field(&service, 1, full_name(file, f.bytes, text));
            write_field(out, 1, cb_buf_span(&service));
            cb_buf_fini(&service);
        }
    }
}

/* Writes the result to `out` and returns its field number in the reply. */
static unsigned look_up(struct cb_span request, struct cb_buf *out)
{
    struct cb_span files = cb_span(service_descriptors, service_descriptors_len);
    bool wants_services = find_field(request, REQUEST_SERVICES).ptr != NULL;
    for (struct field file; read_field(&files, &file);) {
        if (wants_services) {
            list_services(file.bytes, out);
        } else if (cb_span_eq(find_field(file.bytes, FILE_NAME),
                              find_field(request, REQUEST_FILE)) ||
                   defines(file.bytes, find_field(request, REQUEST_SYMBOL))) {
            write_field(out, 1, file.bytes);
            return REPLY_FILES;
        }
    }
    if (wants_services) {
        return REPLY_SERVICES;
    }
    write_varint(out, 1 << 3 | TYPE_VARINT);
    write_varint(out, RPC_NOT_FOUND);
    write_field(out, 2, cb_span_str("no such file, symbol or extension"));
    return REPLY_ERROR;
}

static void on_message(void *ctx, struct rpc_stream *s, struct cb_span request)
{
    (void)ctx;
    if (request.len > REQUEST_MAX) {
        rpc_stream_finish(s, RPC_INVALID_ARGUMENT, "the reflection request is too long", NULL);
    }
    if (!rpc_stream_can_send(s)) {
        return;
    }
    struct cb_buf result = CB_BUF_NULL;
    struct cb_buf reply = CB_BUF_NULL;
    unsigned number = look_up(request, &result);
    write_field(&reply, REPLY_REQUEST, request);
    write_field(&reply, number, cb_buf_span(&result));
    cb_buf_fini(&result);
    rpc_stream_send(s, &reply);
    rpc_stream_pause_reading(s); /* one reply at a time */
}

static void on_writable(void *ctx, struct rpc_stream *s)
{
    (void)ctx;
    rpc_stream_resume_reading(s);
}

static void on_closed(void *ctx, struct rpc_stream *s, const struct rpc_status *status)
{
    (void)ctx;
    (void)s;
    (void)status;
}

static void on_stream(void *ctx, struct rpc_stream *s)
{
    static const struct rpc_stream_callbacks callbacks = {
        .on_message = on_message, .on_writable = on_writable, .on_closed = on_closed};
    rpc_stream_accept(s, &callbacks, ctx);
}

void service_reflection_add(struct rpc_server *server)
{
    static const struct rpc_method methods[] = {
        {.path = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
         .kind = RPC_BIDI,
         .on_stream = on_stream},
        {.path = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
         .kind = RPC_BIDI,
         .on_stream = on_stream},
    };
    rpc_server_add(server, methods, sizeof methods / sizeof methods[0]);
}
