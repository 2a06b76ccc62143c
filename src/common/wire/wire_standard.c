#include "common/wire/wire_standard.h"

#include <stdio.h>
#include <string.h>

#include "common/wire/wire_pack.h"
#include "standard.pb-c.h"

#define GRPC_NOT_FOUND 5

static bool take_service(char *service, struct cb_span name)
{
    if (name.len > CB_RPC_SERVICE_NAME_MAX || (name.len > 0 && memchr(name.ptr, 0, name.len))) {
        return false;
    }
    (void)snprintf(service, CB_RPC_SERVICE_NAME_MAX + 1, "%.*s", (int)name.len,
                   name.len > 0 ? (const char *)name.ptr : "");
    return true;
}

bool wire_health_request_decode(struct cb_span bytes,
                                char service[static CB_RPC_SERVICE_NAME_MAX + 1])
{
    enum wire_error e;
    struct wire_arena a;
    wire_arena_init(&a, CB_WIRE_ARENA_MAX);
    const Standard__HealthCheckRequest *p =
        wire_unpack(&a, &standard__health_check_request__descriptor, bytes, &e);
    bool ok = p != NULL && take_service(service, wire_borrow(p->service));
    wire_arena_fini(&a);
    return ok;
}

struct cb_buf wire_health_response_encode(uint32_t status)
{
    Standard__HealthCheckResponse response = STANDARD__HEALTH_CHECK_RESPONSE__INIT;
    struct cb_buf out = CB_BUF_NULL;
    response.status = status;
    wire_pack(&response.base, &out);
    return out;
}

static const void *
unpack_own(struct wire_arena *a, const ProtobufCMessageDescriptor *type, struct cb_span bytes)
{
    enum wire_error e;
    const void *m = wire_unpack(a, type, bytes, &e);
    CB_ASSERT(m != NULL);
    return m;
}

static char *full_name(struct wire_arena *a, const Standard__File *file, const Standard__Named *n)
{
    size_t size = strlen(file->package) + 1 + strlen(n->name) + 1;
    char *name = wire_arena_take(a, size);
    (void)snprintf(name, size, "%s.%s", file->package, n->name);
    return name;
}

/* Returns true if `symbol` is a message, enum or service of `file`, or a name inside one. */
static bool defines(struct wire_arena *a, const Standard__File *file, const char *symbol)
{
    Standard__Named **lists[] = {file->message_type, file->enum_type, file->service};
    const size_t counts[] = {file->n_message_type, file->n_enum_type, file->n_service};
    for (size_t k = 0; k < sizeof counts / sizeof counts[0]; k++) {
        for (size_t i = 0; i < counts[k]; i++) {
            const char *name = full_name(a, file, lists[k][i]);
            size_t len = strlen(name);
            if (strncmp(symbol, name, len) == 0 && (symbol[len] == '\0' || symbol[len] == '.')) {
                return true;
            }
        }
    }
    return false;
}

static bool
is_wanted(struct wire_arena *a, const Standard__File *file, const Standard__ReflectionRequest *r)
{
    if (r->query_case == STANDARD__REFLECTION_REQUEST__QUERY_FILE_BY_FILENAME) {
        return strcmp(file->name, r->file_by_filename) == 0;
    }
    return r->query_case == STANDARD__REFLECTION_REQUEST__QUERY_FILE_CONTAINING_SYMBOL &&
           defines(a, file, r->file_containing_symbol);
}

static void look_up(struct wire_arena *a,
                    const Standard__Files *set,
                    const Standard__ReflectionRequest *request,
                    Standard__ReflectionResponse response,
                    struct cb_buf *out)
{
    Standard__Named names[CB_RPC_METHODS_MAX]; /* each service has a method */
    Standard__Named *list[CB_RPC_METHODS_MAX];
    Standard__Services services = STANDARD__SERVICES__INIT;
    Standard__Files found = STANDARD__FILES__INIT;
    Standard__Error error;
    services.service = list;
    for (size_t i = 0; i < set->n_file && found.n_file == 0; i++) {
        const Standard__File *file =
            unpack_own(a, &standard__file__descriptor, wire_borrow(set->file[i]));
        for (size_t k = 0; k < file->n_service; k++) {
            size_t n = services.n_service++;
            CB_ASSERT(n < CB_RPC_METHODS_MAX);
            standard__named__init(&names[n]);
            names[n].name = full_name(a, file, file->service[k]);
            list[n] = &names[n];
        }
        found.file = &set->file[i];
        found.n_file = is_wanted(a, file, request);
    }
    if (request->query_case == STANDARD__REFLECTION_REQUEST__QUERY_LIST_SERVICES) {
        response.services = &services;
    } else if (found.n_file > 0) {
        response.files = &found;
    } else {
        standard__error__init(&error);
        error.code = GRPC_NOT_FOUND;
        error.message = wire_text(a, cb_span_str("no such file, symbol or extension"));
        response.error = &error;
    }
    wire_pack(&response.base, out);
}

bool wire_reflection_reply(struct cb_span files, struct cb_span request, struct cb_buf *out)
{
    enum wire_error e;
    struct wire_arena a;
    wire_arena_init(&a, CB_WIRE_ARENA_MAX);
    const void *query = wire_unpack(&a, &standard__reflection_request__descriptor, request, &e);
    if (query != NULL) {
        Standard__ReflectionResponse response = STANDARD__REFLECTION_RESPONSE__INIT;
        response.original_request = wire_lend(request);
        look_up(&a, unpack_own(&a, &standard__files__descriptor, files), query, response, out);
    }
    wire_arena_fini(&a);
    return e == WIRE_OK;
}
