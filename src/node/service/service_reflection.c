/* gRPC server reflection (v1 and v1alpha), so that tools such as grpcurl need no .proto files. */
#include "common/wire/wire_standard.h"
#include "node/service/service_internal.h"

/* Limits a request, which holds one name and is repeated in the reply. */
#define REQUEST_MAX 4096

/* A FileDescriptorSet of proto/. */
static const unsigned char descriptors[] = {
#embed "descriptors.pb"
};

static void on_message(void *ctx, struct rpc_stream *s, struct cb_span request)
{
    struct cb_span files = cb_span(descriptors, sizeof(descriptors));
    struct cb_buf reply = CB_BUF_NULL;
    (void)ctx;
    if (!rpc_stream_can_send(s)) {
        return;
    }
    if (request.len > REQUEST_MAX || !wire_reflection_reply(files, request, &reply)) {
        rpc_stream_finish(s, RPC_INVALID_ARGUMENT, "the request is malformed or too long", NULL);
        return;
    }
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
         .on_stream = on_stream},
        {.path = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
         .on_stream = on_stream},
    };
    rpc_server_add(server, methods, sizeof methods / sizeof methods[0]);
}
