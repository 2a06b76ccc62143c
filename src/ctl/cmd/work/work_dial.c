#include "ctl/cmd/work/work_dial.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"

/* Limits the wait for one address. */
#define CONNECT_NS (2 * CB_NS_PER_S)
/* No event shows that the queue of a Unix socket has space again. */
#define QUEUE_POLL_NS (5 * CB_NS_PER_MS)

static_assert(sizeof(struct work_dial_addresses) <= PIPE_BUF, "the write must be atomic");

/* ---- names ---- */

struct lookup {
    struct cb_addr address;
    int fd;
};

static void look_up(const struct cb_addr *a, struct work_dial_addresses *out)
{
    char port[8];
    struct addrinfo *found;
    (void)snprintf(port, sizeof(port), "%u", a->port);
    int error = getaddrinfo(a->host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    memset(out, 0, sizeof(*out));
    if (error != 0) {
        out->failure = gai_strerror(error);
        return;
    }
    out->failure = "the name has no address";
    for (const struct addrinfo *i = found; i != NULL; i = i->ai_next) {
        if (out->count < WORK_DIAL_ADDRESSES_MAX && i->ai_addrlen <= sizeof(out->at[0])) {
            memcpy(&out->at[out->count++], i->ai_addr, i->ai_addrlen);
        }
    }
    freeaddrinfo(found);
}

static void *run_lookup(void *data)
{
    struct lookup *l = data;
    struct work_dial_addresses found;
    look_up(&l->address, &found);
    (void)!write(l->fd, &found, sizeof(found)); /* the slot may have stopped waiting */
    (void)close(l->fd);
    cb_free(l);
    return NULL;
}

/* Returns false if it lacks a thread or descriptors. */
static bool start_lookup(struct work_dial *d)
{
    int ends[2];
    pthread_t thread;
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) {
        return false;
    }
    struct lookup *l = cb_malloc(sizeof(*l));
    *l = (struct lookup){d->address, ends[1]};
    if (pthread_create(&thread, NULL, run_lookup, l) != 0) {
        (void)close(ends[0]);
        (void)close(ends[1]);
        cb_free(l);
        return false;
    }
    CB_ASSERT(pthread_detach(thread) == 0);
    d->fd = ends[0];
    d->state = WORK_DIAL_RESOLVING;
    return true;
}

/* ---- addresses ---- */

void work_dial_close(struct work_dial *d)
{
    if (d->state != WORK_DIAL_CLOSED) {
        (void)close(d->fd);
    }
    d->state = WORK_DIAL_CLOSED;
}

/* Returns an errno. */
static int call_connect(const struct work_dial *d)
{
    const union cb_endpoint *at = &d->found.at[d->n_tried - 1];
    if (d->address.kind != CB_ADDR_UNIX) {
        return connect(d->fd, &at->any, sizeof(*at)) == 0 ? 0 : errno;
    }
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    memcpy(to.sun_path, d->address.host, strnlen(d->address.host, sizeof(to.sun_path) - 1));
    return connect(d->fd, (const struct sockaddr *)&to, sizeof(to)) == 0 ? 0 : errno;
}

static void take_result(struct work_dial *d, int error, uint64_t now_ns)
{
    bool is_full = error == EAGAIN && d->address.kind == CB_ADDR_UNIX;
    if (error == 0) {
        d->state = WORK_DIAL_OPEN;
    } else if ((error == EINPROGRESS || is_full) && now_ns < d->limit_ns) {
        d->state = is_full ? WORK_DIAL_QUEUE_FULL : WORK_DIAL_CONNECTING;
    } else {
        d->found.failure = strerror(error == EINPROGRESS ? ETIMEDOUT : error);
        work_dial_close(d);
    }
}

static void try_next_addresses(struct work_dial *d, uint64_t now_ns)
{
    while (d->state == WORK_DIAL_CLOSED && d->n_tried < d->found.count) {
        int family = d->found.at[d->n_tried++].any.sa_family;
        d->fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (d->fd < 0) {
            d->found.failure = strerror(errno);
            continue;
        }
        d->state = WORK_DIAL_CONNECTING;
        d->limit_ns = now_ns + CONNECT_NS;
        take_result(d, call_connect(d), now_ns);
    }
}

void work_dial_start(struct work_dial *d, const char *address, uint64_t now_ns)
{
    CB_ASSERT(d->state == WORK_DIAL_CLOSED);
    enum cb_addr_result parsed = cb_addr_parse(&d->address, address);
    d->n_tried = d->found.count = 0;
    if (parsed != CB_ADDR_OK) {
        d->found.failure = cb_addr_strerror(parsed);
    } else if (d->address.kind == CB_ADDR_UNIX) {
        d->found.at[d->found.count++].any.sa_family = AF_UNIX;
    } else if (d->address.kind != CB_ADDR_NAME || !start_lookup(d)) {
        /* A number needs no wait. Without a thread, a wait is better than no connection. */
        look_up(&d->address, &d->found);
    }
    try_next_addresses(d, now_ns);
}

struct pollfd work_dial_poll(const struct work_dial *d, uint64_t now_ns, uint64_t *wait_ns)
{
    if (d->state == WORK_DIAL_CONNECTING) {
        *wait_ns = cb_min(*wait_ns, cb_excess(d->limit_ns, now_ns));
        return (struct pollfd){.fd = d->fd, .events = POLLOUT};
    }
    if (d->state == WORK_DIAL_QUEUE_FULL) {
        *wait_ns = cb_min(*wait_ns, QUEUE_POLL_NS);
    }
    bool can_read = d->state == WORK_DIAL_RESOLVING || d->state == WORK_DIAL_OPEN;
    return (struct pollfd){.fd = can_read ? d->fd : -1, .events = POLLIN};
}

void work_dial_advance(struct work_dial *d, bool has_event, uint64_t now_ns)
{
    if (d->state == WORK_DIAL_RESOLVING && has_event) {
        CB_ASSERT(read(d->fd, &d->found, sizeof(d->found)) == sizeof(d->found));
        work_dial_close(d);
    } else if (d->state == WORK_DIAL_CONNECTING) {
        int error = EINPROGRESS;
        socklen_t len = sizeof(error);
        CB_ASSERT(!has_event || getsockopt(d->fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0);
        take_result(d, error, now_ns);
    } else if (d->state == WORK_DIAL_QUEUE_FULL) {
        take_result(d, call_connect(d), now_ns);
    }
    try_next_addresses(d, now_ns);
}
