/* Arguments for gRPC channels and servers. */
#include <grpc/support/sync.h>

#include "common/rpc/rpc_internal.h"
#include "common/rpc/rpc_tcp.h"

grpc_arg rpc_int_arg(const char *key, int value)
{
    union {
        const char *in;
        char *out; /* gRPC's struct needs a char *, but does not write to it */
    } name = {.in = key};
    return (grpc_arg){.type = GRPC_ARG_INTEGER, .key = name.out, .value.integer = value};
}

/* gRPC declares the socket mutator argument in a public header, but its types in a header that it
 * does not install (src/core/lib/iomgr/socket_mutator.h). */
struct mutator;

struct mutator_vtable {
    bool (*mutate)(int fd, struct mutator *m);
    int (*compare)(struct mutator *a, struct mutator *b);
    void (*destroy)(struct mutator *m);
    bool (*mutate_for)(const void *info, struct mutator *m);
};

struct mutator {
    const struct mutator_vtable *vtable;
    gpr_refcount refs;
};

static bool on_socket(int fd, struct mutator *m)
{
    (void)m;
    rpc_tcp_set_user_timeout(fd, RPC_USER_TIMEOUT_MS);
    return true;
}

static void *arg_copy(void *p)
{
    return p;
}

static void arg_destroy(void *p)
{
    (void)p;
}

static int arg_compare(void *a, void *b)
{
    return a != b;
}

grpc_arg rpc_user_timeout_arg(void)
{
    /* There is one mutator and it keeps a reference, so gRPC never compares or destroys it. */
    static const struct mutator_vtable vtable = {.mutate = on_socket};
    static struct mutator mutator = {.vtable = &vtable, .refs = {1}};
    static const grpc_arg_pointer_vtable arg_vtable = {
        .copy = arg_copy, .destroy = arg_destroy, .cmp = arg_compare};
    static char key[] = GRPC_ARG_SOCKET_MUTATOR;
    return (grpc_arg){
        .type = GRPC_ARG_POINTER, .key = key, .value.pointer = {&mutator, &arg_vtable}};
}
