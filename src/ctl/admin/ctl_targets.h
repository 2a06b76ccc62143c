/* Which nodes a command asks, as whom, and how patiently: --nodes HOST:PORT,..., the cluster of
 * 'coolbeans dev' in --dir, or the nodes that came with the operator's certificate.
 *
 * Owns:     the operator's credentials, until the process ends.
 * Threads:  one.
 * Errors:   an exit status and one line in `error`. */
#ifndef CB_CTL_ADMIN_CTL_TARGETS_H
#define CB_CTL_ADMIN_CTL_TARGETS_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

struct ctl_targets {
    char text[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX];
    const char *v[CB_CLUSTER_NODES_MAX]; /* into `text` */
    unsigned n;
    /* So long a command that changes something looks for a leader, or waits for one that is busy;
     * and then as long for what became of its request. */
    uint64_t patience_ns;
};

/* From now on every gRPC client shows the operator's certificate, if there is one: that in
 * $COOLBEANS_IDENTITY, the user's, or the host's. */
CB_MUST_USE bool ctl_targets_use_identity(struct cb_buf *error);

/* Either may be NULL. Without both: the nodes of $COOLBEANS_IDENTITY, of the default --dir, or of
 * the installed certificate. Uses the identity, except for a --dir. 0: there are some. */
CB_MUST_USE int
ctl_targets_find(struct ctl_targets *t, const char *dir, const char *nodes, struct cb_buf *error);

#endif
