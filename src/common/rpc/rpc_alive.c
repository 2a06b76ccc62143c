/* Whether the other end of a client's connections lives, told by its bytes.
 *
 * gRPC would judge by the time that the answer to a ping takes, which is how slow the network is:
 * behind a job of 4 MiB it comes after seconds. Its pings make a peer that has nothing to say send
 * something; what counts here is that anything moves. A frozen process moves nothing, though its
 * kernel goes on to acknowledge what it is sent. */
#include <fcntl.h>
#include <grpc/support/sync.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_mem.h"
#include "common/rpc/rpc_internal.h"
#include "common/rpc/rpc_tcp.h"

/* Connections of one client: that in use, and attempts at others. */
#define SOCKETS_MAX 8
/* The library sends no more than one ping a second, whatever it is told... */
#define PING_MS 1000
/* ...whose answer may take so long beyond the network's own time. */
#define PATIENCE_MS 300
/* A socket that is not connected after so many looks is one that was closed. */
#define LOOKS_TO_CONNECT (10000 / RPC_TICK_MS)
/* In one look; pings, their answers and what else keeps a connection are less. */
#define DATA_MIN 256

/* gRPC has the argument for it in a public header, and its types in one that it does not install
 * (src/core/lib/iomgr/socket_mutator.h). */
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

struct watched {
    int fd; /* the library's: it may be closed, and another's, at any time */
    uint64_t cookie;
    unsigned looks;
    unsigned silent; /* looks in which nothing has moved */
    uint64_t received;
    uint64_t acked;
    bool is_behind; /* there was more to send than the network took */
};

struct rpc_alive {
    struct mutator mutator; /* the library holds it as long as it may connect */
    pthread_mutex_t lock;   /* sockets are made on its threads */
    uint32_t keepalive_ms;
    struct watched sockets[SOCKETS_MAX];
    unsigned next;
};

/* --- what the library calls --- */

/* The library orders what its threads do with the object, but with locks that a race detector does
 * not see. What lies between two touches comes after all that lay before them. */
static atomic_size_t touches;

static void touch(void)
{
    (void)atomic_fetch_add_explicit(&touches, 1, memory_order_acq_rel);
}

/* In turn, but attempts that fail must not push out a connection that is in use: after a reload of
 * certificates a client has both. */
static struct watched *choose_slot(struct rpc_alive *a)
{
    for (unsigned tries = 1;; tries++) {
        struct watched *w = &a->sockets[a->next++ % SOCKETS_MAX];
        if (w->fd < 0 || w->received == 0 || tries == SOCKETS_MAX) {
            return w;
        }
    }
}

static bool on_socket(int fd, struct mutator *m)
{
    touch();
    struct rpc_alive *a = CB_CONTAINER(m, struct rpc_alive, mutator);
    struct watched w = {.fd = fd};
    rpc_tcp_set_user_timeout(fd, RPC_USER_TIMEOUT_MS);
    if (rpc_tcp_cookie(fd, &w.cookie)) {
        (void)pthread_mutex_lock(&a->lock);
        *choose_slot(a) = w;
        (void)pthread_mutex_unlock(&a->lock);
    }
    touch();
    return true;
}

static int compare(struct mutator *a, struct mutator *b)
{
    return a == b ? 0 : (uintptr_t)a < (uintptr_t)b ? -1 : 1;
}

static void destroy(struct mutator *m)
{
    struct rpc_alive *a = CB_CONTAINER(m, struct rpc_alive, mutator);
    (void)pthread_mutex_destroy(&a->lock);
    cb_free(a);
}

static const struct mutator_vtable vtable = {
    .mutate = on_socket, .compare = compare, .destroy = destroy};

static void *arg_copy(void *p)
{
    struct mutator *m = p;
    touch();
    gpr_ref(&m->refs);
    return m;
}

static void arg_destroy(void *p)
{
    struct mutator *m = p;
    touch();
    if (gpr_unref(&m->refs) != 0) {
        m->vtable->destroy(m);
    }
}

static int arg_compare(void *a, void *b)
{
    return compare(a, b);
}

static const grpc_arg_pointer_vtable arg_vtable = {
    .copy = arg_copy, .destroy = arg_destroy, .cmp = arg_compare};

struct rpc_alive *rpc_alive_create(uint32_t keepalive_ms)
{
    struct rpc_alive *a = cb_calloc(1, sizeof *a);
    a->keepalive_ms = keepalive_ms;
    a->mutator.vtable = &vtable;
    gpr_ref_init(&a->mutator.refs, 1);
    for (unsigned i = 0; i < SOCKETS_MAX; i++) {
        a->sockets[i].fd = -1;
    }
    int e = pthread_mutex_init(&a->lock, NULL);
    CB_ASSERT(e == 0);
    touch();
    return a;
}

void rpc_alive_unref(struct rpc_alive *a)
{
    arg_destroy(&a->mutator);
}

grpc_arg rpc_alive_arg(struct rpc_alive *a)
{
    static char key[] = GRPC_ARG_SOCKET_MUTATOR;
    grpc_arg arg = {.type = GRPC_ARG_POINTER, .key = key};
    arg.value.pointer.p = &a->mutator;
    arg.value.pointer.vtable = &arg_vtable;
    return arg;
}

/* --- looking --- */

/* The library then ends what runs on it. Its descriptor is held meanwhile, so that this can't be
 * another socket. */
static void cut(const struct watched *w)
{
    uint64_t cookie;
    int held = fcntl(w->fd, F_DUPFD_CLOEXEC, 0);
    if (held < 0) {
        return; /* closed already, or there is none left: then at the next look */
    }
    if (rpc_tcp_cookie(held, &cookie) && cookie == w->cookie) {
        (void)shutdown(held, SHUT_RDWR);
    }
    (void)close(held);
}

/* Looks that may pass in silence. */
static unsigned patience(const struct rpc_alive *a, const struct rpc_tcp_info *info)
{
    uint64_t network_us = 2 * info->rtt_us + 4 * info->rttvar_us;
    uint32_t ping_ms = a->keepalive_ms > PING_MS ? a->keepalive_ms : PING_MS;
    return (unsigned)((ping_ms + PATIENCE_MS + network_us / 1000) / RPC_TICK_MS);
}

/* Bytes that have moved since the last look. What the kernel of the other end acknowledges counts
 * as long as there is more to send: the answer comes behind it. */
static uint64_t moved(struct watched *w, const struct rpc_tcp_info *info)
{
    bool is_behind = info->unsent > 0;
    uint64_t bytes = info->received - w->received;
    if (is_behind || w->is_behind) {
        bytes += info->acked - w->acked;
    }
    w->received = info->received;
    w->acked = info->acked;
    w->is_behind = is_behind;
    return bytes;
}

static uint64_t look_at(const struct rpc_alive *a, struct watched *w)
{
    struct rpc_tcp_info info;
    w->looks++;
    bool is_open = rpc_tcp_read(w->fd, w->cookie, &info);
    if (!is_open || !info.is_connected) {
        if (!is_open || w->looks > LOOKS_TO_CONNECT) {
            w->fd = -1;
        }
        return 0;
    }
    uint64_t bytes = moved(w, &info);
    /* Until it speaks for the first time the time for connecting counts. */
    w->silent = bytes > 0 || info.received == 0 ? 0 : w->silent + 1;
    if (w->silent >= patience(a, &info)) {
        cut(w);
    }
    return bytes;
}

bool rpc_alive_look(struct rpc_alive *a)
{
    uint64_t bytes = 0;
    (void)pthread_mutex_lock(&a->lock);
    for (unsigned i = 0; i < SOCKETS_MAX; i++) {
        bytes += a->sockets[i].fd < 0 ? 0 : look_at(a, &a->sockets[i]);
    }
    (void)pthread_mutex_unlock(&a->lock);
    return bytes >= DATA_MIN;
}

void rpc_alive_begin(struct rpc_alive *a)
{
    (void)pthread_mutex_lock(&a->lock);
    for (unsigned i = 0; i < SOCKETS_MAX; i++) {
        a->sockets[i].silent = 0;
    }
    (void)pthread_mutex_unlock(&a->lock);
}
