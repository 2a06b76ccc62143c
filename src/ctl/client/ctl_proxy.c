#include "ctl/client/ctl_proxy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_namespace.h"
#include "common/sys/cb_listen.h"

static bool dial(struct beanstalk *p, const struct ctl_targets *t)
{
    const char *failure = beanstalk_connect(p, t->proxy, t->timeout_ns);
    if (failure != NULL) {
        cb_buf_printf(p->error, "cannot connect to the proxy at %s: %s", t->proxy, failure);
    }
    return failure == NULL;
}

/* A namespace's listener counts as a proxy without nodes, if the command is in that namespace. */
static enum ctl_server request_cluster(struct beanstalk *p, const char *ns, uint64_t *cluster)
{
    char id[24];
    char of_listener[CB_NAMESPACE_NAME_MAX + 1];
    if (!beanstalk_ask(p, "coolbeans-cluster") ||
        (ns != NULL && beanstalk_said(p, "UNKNOWN_COMMAND") &&
         !beanstalk_ask(p, "coolbeans-namespace"))) {
        return CTL_SERVER_FAILED;
    }
    if (beanstalk_said(p, "UNKNOWN_COMMAND")) {
        cb_buf_printf(p->error,
                      ns != NULL
                          ? "the server at %s is a plain beanstalkd, which has no namespaces"
                          : "the server at %s is a plain beanstalkd, or a namespace's listener",
                      p->address);
        return ns != NULL ? CTL_SERVER_FAILED : CTL_SERVER_BEANSTALKD;
    }
    beanstalk_stat(p, "namespace", of_listener, sizeof(of_listener));
    if (ns != NULL && of_listener[0] != '\0' && strcmp(of_listener, ns) != 0) {
        cb_buf_printf(p->error, "the listener at %s is not for the namespace %s", p->address, ns);
        return CTL_SERVER_FAILED;
    }
    beanstalk_stat(p, "cluster", id, sizeof(id));
    *cluster = strtoull(id, NULL, 16);
    return beanstalk_expect(p, "OK") ? CTL_SERVER_PROXY : CTL_SERVER_FAILED;
}

static bool is_on_another_host(const struct beanstalk *p)
{
    char peer[CB_ADDRESS_MAX];
    return p->fd >= 0 && cb_listen_peer(p->fd, peer) && !cb_listen_peer_is_local(p->fd);
}

static bool has_only_loopback_nodes(const struct ctl_targets *t)
{
    struct cb_addr a;
    unsigned i = 0;
    while (i < t->n && cb_addr_parse(&a, t->v[i]) == CB_ADDR_OK && cb_addr_is_loopback(&a)) {
        i++;
    }
    return i > 0 && i == t->n;
}

enum ctl_server ctl_proxy_identify(struct ctl_targets *t, struct cb_buf *error)
{
    char nodes[CB_CLUSTER_NODES_MAX * CB_ADDRESS_MAX];
    struct beanstalk p = {.fd = -1, .error = error};
    enum ctl_server server =
        dial(&p, t) ? request_cluster(&p, t->ns, &t->cluster) : CTL_SERVER_FAILED;
    beanstalk_stat(&p, "nodes", nodes, sizeof(nodes));
    bool is_remote = is_on_another_host(&p);
    beanstalk_close(&p);
    bool lists_nodes = server == CTL_SERVER_PROXY && (t->ns == NULL || nodes[0] != '\0');
    if (lists_nodes && !ctl_targets_add(t, nodes, error)) {
        return CTL_SERVER_FAILED;
    }
    /* On this host, these addresses lead nowhere or to another cluster. */
    t->has_hidden_nodes = is_remote && has_only_loopback_nodes(t);
    t->n = t->has_hidden_nodes ? 0 : t->n;
    return server;
}

static bool belongs_to(struct beanstalk *p, const char *ns, uint64_t expected)
{
    uint64_t cluster;
    if (request_cluster(p, ns, &cluster) != CTL_SERVER_PROXY) {
        return false;
    }
    /* A proxy that has just started learns its cluster's id before it replies to a read. */
    if (cluster == 0 && (!beanstalk_ask(p, "peek-buried") ||
                         request_cluster(p, ns, &cluster) != CTL_SERVER_PROXY)) {
        return false;
    }
    if (cluster != expected) {
        cb_buf_printf(p->error, "the proxy at %s belongs to another cluster (%016" PRIx64 ")",
                      p->address, cluster);
    }
    return cluster == expected;
}

bool ctl_proxy_connect(struct beanstalk *p, const struct ctl_targets *t)
{
    return p->fd >= 0 || (dial(p, t) && (t->cluster == 0 || belongs_to(p, t->ns, t->cluster))) ||
           beanstalk_close(p);
}

bool ctl_proxy_name_tube(struct beanstalk *p,
                         const char *ns,
                         const char *tube,
                         char out[static CB_TUBE_NAME_MAX + 1])
{
    uint64_t cluster;
    char of_listener[CB_NAMESPACE_NAME_MAX + 1];
    (void)snprintf(out, CB_TUBE_NAME_MAX + 1, "%s", tube);
    if (ns == NULL) {
        return true;
    }
    if (request_cluster(p, ns, &cluster) != CTL_SERVER_PROXY) {
        return false;
    }
    beanstalk_stat(p, "namespace", of_listener, sizeof(of_listener));
    if (of_listener[0] == '\0' && !cb_namespace_enter(cb_span_str(ns), out)) {
        return CB_FAIL(p->error,
                       "the tube's name has more than %d bytes together with its namespace",
                       CB_TUBE_NAME_MAX);
    }
    return true;
}
