/* Checks which cluster a proxy belongs to. The same job id means another job in another cluster.
 *
 * Owns:     nothing.
 * Threads:  one; calls block up to the targets' timeout.
 * Errors:   one line in `error`. */
#ifndef CB_CTL_CLIENT_CTL_PROXY_H
#define CB_CTL_CLIENT_CTL_PROXY_H

#include "common/beanstalk/beanstalk.h"
#include "ctl/client/ctl_targets.h"

enum ctl_server { CTL_SERVER_FAILED, CTL_SERVER_BEANSTALKD, CTL_SERVER_PROXY };

/* Sets the nodes and the cluster id of `t` to those that t->proxy reports. The id is 0 if the proxy
 * has not reached its cluster yet. Sets `error` unless it returns CTL_SERVER_PROXY. */
enum ctl_server ctl_proxy_identify(struct ctl_targets *t, struct cb_buf *error);
/* Connects `p` to t->proxy unless it is connected. Fails, with p->error, if the server there does
 * not belong to t->cluster: it may have been replaced since the cluster was selected. */
CB_MUST_USE bool ctl_proxy_connect(struct beanstalk *p, const struct ctl_targets *t);
/* Writes the name that a tube of the namespace `ns`, which may be NULL, has on this connection.
 * Fails on a listener for another namespace. */
CB_MUST_USE bool ctl_proxy_name_tube(struct beanstalk *p,
                                     const char *ns,
                                     const char *tube,
                                     char out[static CB_TUBE_NAME_MAX + 1]);

#endif
