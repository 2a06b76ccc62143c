/* Selects the cluster for a command. docs/reference/cli.md lists the order of precedence.
 *
 * The selection does not depend on the command. Only afterwards does the resolver look for what the
 * command needs, and a selected cluster that is down is never replaced by another one.
 * Owns:     nothing; the result lives until the command ends.
 * Threads:  one; it blocks.
 * Errors:   NULL, with cli->error. */
#ifndef CB_CTL_CLIENT_CTL_RESOLVE_H
#define CB_CTL_CLIENT_CTL_RESOLVE_H

#include "ctl/cli/cli.h"
#include "ctl/client/ctl_leader.h"
#include "ctl/client/ctl_proxy.h"

/* Also sets up TLS, and names the cluster on stderr unless the command only reads. */
const struct ctl_targets *ctl_resolve(struct cli *cli);
/* Returns the route, and opens `*leader` or connects `proxy` if it needs that. If the route depends
 * on the leader, this waits for one, and notes it in `facts`. CTL_ROUTE_WAIT is a failure. */
enum ctl_route ctl_resolve_route(const struct ctl_targets *t,
                                 struct ctl_route_facts *facts,
                                 struct ctl_leader **leader,
                                 struct beanstalk *proxy);

#endif
