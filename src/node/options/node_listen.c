#include "node/options/node_listen.h"

#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>

#include "common/sys/cb_log.h"

enum node_host node_listen_lookup(const struct cb_addr *a, char first[static CB_ADDRESS_MAX])
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    enum node_host kind = NODE_HOST_UNKNOWN;
    if (getaddrinfo(a->host, NULL, &hints, &found) != 0) {
        return kind;
    }
    for (const struct addrinfo *ai = found; ai != NULL && kind != NODE_HOST_OUTSIDE;
         ai = ai->ai_next) {
        struct cb_addr at;
        char host[CB_ADDRESS_MAX];
        if (getnameinfo(ai->ai_addr, ai->ai_addrlen, host, sizeof(host), NULL, 0, NI_NUMERICHOST) !=
            0) {
            continue;
        }
        if (kind == NODE_HOST_UNKNOWN) {
            (void)snprintf(first, CB_ADDRESS_MAX, "%s", host);
        }
        bool is_loopback =
            cb_addr_from_host(&at, host, 0) == CB_ADDR_OK && cb_addr_is_loopback(&at);
        kind = is_loopback ? NODE_HOST_LOOPBACK : NODE_HOST_OUTSIDE;
    }
    freeaddrinfo(found);
    return kind;
}

/* One whose name says nothing here is on another host. To a member that is alone others may be
 * added, if they may reach it at all. */
static bool has_others_elsewhere(const struct node_options *o, node_lookup_fn lookup)
{
    if (o->n_members == 1) {
        return node_options_may_listen_outside(o);
    }
    for (size_t i = 0; i < o->n_members; i++) {
        struct cb_addr a;
        char first[CB_ADDRESS_MAX];
        CB_ASSERT(cb_addr_parse(&a, o->members[i].grpc) == CB_ADDR_OK);
        if (i != o->self && !cb_addr_is_loopback(&a) &&
            (a.kind != CB_ADDR_NAME || lookup(&a, first) != NODE_HOST_LOOPBACK)) {
            return true;
        }
    }
    return false;
}

static void listen_everywhere(struct node_options *o, const struct cb_addr *own, const char *first)
{
    struct cb_addr all = {.kind = CB_ADDR_IPV6, .host = "::", .port = own->port};
    cb_log(CB_LOG_INFO, "listen.all",
           "msg=\"%s resolves to %s here (see /etc/hosts), which no other host reaches: this node "
           "listens on all addresses\"",
           own->host, first);
    cb_addr_format(&all, o->listen_grpc);
    all.port++;
    cb_addr_format(&all, o->listen_raft);
}

static void explain(const struct cb_addr *own, const char *first, struct cb_buf *error)
{
    cb_buf_printf(error,
                  "--cluster: %s resolves to %s on this host, where the other members cannot reach "
                  "it: see the line \"%s %s\" in /etc/hosts. Give --insecure if only trusted hosts "
                  "reach this host: then the node listens on all its addresses",
                  own->host, first, first, own->host);
}

bool node_listen_choose(struct node_options *o, node_lookup_fn lookup, struct cb_buf *error)
{
    struct cb_addr own;
    char first[CB_ADDRESS_MAX] = "";
    CB_ASSERT(cb_addr_parse(&own, o->listen_grpc) == CB_ADDR_OK);
    if (own.kind != CB_ADDR_NAME || cb_addr_is_loopback(&own)) {
        return true; /* the options were checked for that */
    }
    bool is_loopback = lookup(&own, first) == NODE_HOST_LOOPBACK;
    bool is_out_of_reach = is_loopback && has_others_elsewhere(o, lookup);
    if (is_out_of_reach && node_options_may_listen_outside(o)) {
        listen_everywhere(o, &own, first);
    } else if (is_out_of_reach) {
        explain(&own, first, error);
        return false;
    } else if (!is_loopback && !node_options_may_listen_outside(o)) {
        node_options_explain_insecure(o->listen_grpc, error);
        return false;
    }
    return true;
}
