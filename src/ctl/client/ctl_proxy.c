#include "ctl/client/ctl_proxy.h"

#include <inttypes.h>
#include <stdlib.h>

static bool dial(struct beanstalk *p, const struct ctl_targets *t)
{
    const char *failure = beanstalk_connect(p, t->proxy, t->timeout_ns);
    if (failure != NULL) {
        cb_buf_printf(p->error, "cannot connect to the proxy at %s: %s", t->proxy, failure);
    }
    return failure == NULL;
}

static enum ctl_server request_cluster(struct beanstalk *p, uint64_t *cluster)
{
    char id[24];
    if (!beanstalk_ask(p, "coolbeans-cluster")) {
        return CTL_SERVER_FAILED;
    }
    if (beanstalk_said(p, "UNKNOWN_COMMAND")) {
        cb_buf_printf(p->error,
                      "the server at %s is a plain beanstalkd, a namespace's listener, or a proxy "
                      "older than 0.2.0",
                      p->address);
        return CTL_SERVER_BEANSTALKD;
    }
    beanstalk_stat(p, "cluster", id, sizeof(id));
    *cluster = strtoull(id, NULL, 16);
    return beanstalk_expect(p, "OK") ? CTL_SERVER_PROXY : CTL_SERVER_FAILED;
}

enum ctl_server ctl_proxy_identify(struct ctl_targets *t, struct cb_buf *error)
{
    char nodes[CB_CLUSTER_NODES_MAX * CB_ADDRESS_MAX];
    struct beanstalk p = {.fd = -1, .error = error};
    enum ctl_server server = dial(&p, t) ? request_cluster(&p, &t->cluster) : CTL_SERVER_FAILED;
    beanstalk_stat(&p, "nodes", nodes, sizeof(nodes));
    beanstalk_close(&p);
    return server != CTL_SERVER_PROXY || ctl_targets_add(t, nodes, error) ? server
                                                                          : CTL_SERVER_FAILED;
}

static bool belongs_to(struct beanstalk *p, uint64_t expected)
{
    uint64_t cluster;
    if (request_cluster(p, &cluster) != CTL_SERVER_PROXY) {
        return false;
    }
    /* A proxy that has just started learns its cluster's id before it replies to a read. */
    if (cluster == 0 &&
        (!beanstalk_ask(p, "peek-buried") || request_cluster(p, &cluster) != CTL_SERVER_PROXY)) {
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
    return p->fd >= 0 || (dial(p, t) && (t->cluster == 0 || belongs_to(p, t->cluster))) ||
           beanstalk_close(p);
}
