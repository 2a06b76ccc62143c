#include "common/sys/cb_resolve.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/sys/cb_clock.h"

struct name {
    char host[CB_ADDRESS_MAX];
    struct cb_resolved known; /* without ports */
    bool is_running;          /* a thread uses this entry, so it cannot be evicted */
    uint64_t next_lookup_ns;
    uint64_t used_ns;
};

static void system_lookup(const char *host, struct cb_resolved *out)
{
    struct addrinfo *found;
    int error = getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
    if (error != 0) {
        out->error = gai_strerror(error);
        return;
    }
    for (const struct addrinfo *i = found; i != NULL; i = i->ai_next) {
        if (out->count < CB_RESOLVE_ADDRESSES_MAX && i->ai_addrlen <= sizeof out->at[0]) {
            memcpy(&out->at[out->count++], i->ai_addr, i->ai_addrlen);
        }
    }
    freeaddrinfo(found);
}

/* Static storage, because a lookup cannot be cancelled and may outlive its caller. */
static struct name names[CB_RESOLVE_NAMES_MAX];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static void (*_Atomic lookup_host)(const char *host, struct cb_resolved *out) = system_lookup;

void cb_resolve_set_lookup(void (*lookup)(const char *host, struct cb_resolved *out))
{
    lookup_host = lookup;
}

static void *run_lookup(void *arg)
{
    struct name *n = arg;
    struct cb_resolved found = {0};
    lookup_host(n->host, &found);
    (void)pthread_mutex_lock(&lock);
    if (found.count > 0) {
        n->known = found;
    } else {
        n->known.error = found.error != NULL ? found.error : "the name has no address";
    }
    n->is_running = false;
    (void)pthread_mutex_unlock(&lock);
    return NULL;
}

static void start_lookup(struct name *n)
{
    pthread_t thread;
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all); /* signals are for the thread that waits for them */
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    n->is_running = pthread_create(&thread, NULL, run_lookup, n) == 0;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (n->is_running) {
        (void)pthread_detach(thread);
    } else {
        n->known.error = "cannot start a thread for the DNS lookup";
    }
}

/* Returns NULL if `host` is new and every entry has a running lookup. */
static struct name *find_or_add(const char *host)
{
    struct name *oldest = NULL;
    for (struct name *n = names; n < names + CB_RESOLVE_NAMES_MAX; n++) {
        if (strcmp(n->host, host) == 0) {
            return n;
        }
        if (!n->is_running && (oldest == NULL || n->used_ns < oldest->used_ns)) {
            oldest = n;
        }
    }
    if (oldest != NULL) {
        *oldest = (struct name){0};
        (void)snprintf(oldest->host, sizeof oldest->host, "%s", host);
    }
    return oldest;
}

static void read_cache(const char *host, struct cb_resolved *out)
{
    uint64_t now = cb_clock_monotonic_ns(cb_clock_system());
    (void)pthread_mutex_lock(&lock);
    struct name *n = find_or_add(host);
    if (n == NULL) {
        out->error = "too many DNS lookups are running";
    } else {
        if (!n->is_running && now >= n->next_lookup_ns) {
            n->next_lookup_ns = now + CB_RESOLVE_INTERVAL_NS;
            start_lookup(n);
        }
        n->used_ns = now;
        *out = n->known;
    }
    (void)pthread_mutex_unlock(&lock);
}

enum cb_resolve_result cb_resolve(const struct cb_addr *a, struct cb_resolved *out)
{
    memset(out, 0, sizeof *out);
    if (a->kind == CB_ADDR_NAME) {
        read_cache(a->host, out);
    } else if (inet_pton(AF_INET, a->host, &out->at[0].v4.sin_addr) == 1) {
        out->at[out->count++].any.sa_family = AF_INET;
    } else if (inet_pton(AF_INET6, a->host, &out->at[0].v6.sin6_addr) == 1) {
        out->at[out->count++].any.sa_family = AF_INET6;
    } else {
        out->error = "not a TCP address";
    }
    for (union cb_endpoint *at = out->at; at < out->at + out->count; at++) {
        *(at->any.sa_family == AF_INET ? &at->v4.sin_port : &at->v6.sin6_port) = htons(a->port);
    }
    if (out->count == 0 && out->error == NULL) {
        out->error = "the DNS lookup has not finished";
        return CB_RESOLVE_PENDING;
    }
    return out->count > 0 ? CB_RESOLVE_OK : CB_RESOLVE_FAILED;
}

static bool is_same_host(const union cb_endpoint *a, const union cb_endpoint *b)
{
    if (a->any.sa_family != b->any.sa_family) {
        return false;
    }
    return a->any.sa_family == AF_INET ? a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr
                                       : IN6_ARE_ADDR_EQUAL(&a->v6.sin6_addr, &b->v6.sin6_addr);
}

bool cb_resolve_has_moved(const struct cb_addr *a, const union cb_endpoint *at)
{
    struct cb_resolved now;
    bool has_moved = cb_resolve(a, &now) == CB_RESOLVE_OK;
    for (unsigned i = 0; i < now.count && has_moved; i++) {
        has_moved = !is_same_host(&now.at[i], at);
    }
    return has_moved;
}
