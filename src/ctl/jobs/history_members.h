/* Sends a query of the history to all members at once.
 *
 * Owns:     a connection to each member, until history_members_close.
 * Threads:  one; calls block.
 * Errors:   a member that fails gets a `failure`, and is not asked again until the next search. */
#ifndef CB_CTL_JOBS_HISTORY_MEMBERS_H
#define CB_CTL_JOBS_HISTORY_MEMBERS_H

#include "common/wire/wire_history.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/client/ctl_targets.h"

/* It must not move while it is open. */
struct history_members {
    struct history_member {
        char name[CB_ADDRESS_MAX];
        char failure[CB_WAITS_TEXT_MAX + 1]; /* empty: it can be asked */
        bool may_be_slow;                    /* so another search may reach it */
        struct ctl_rpc rpc;
    } v[CB_CLUSTER_NODES_MAX];
    unsigned n;
};

/* Replaces the members by those of the cluster. A silent member is given up within a second. With
 * `is_patient` it gets that whole second, and once it has replied, the targets' timeout. */
void history_members_search(struct history_members *m,
                            const struct ctl_targets *t,
                            bool is_patient);
/* Replaces each member's page. That of a member with a failure is empty. */
void history_members_ask(struct history_members *m,
                         const struct wire_history_query *query,
                         struct wire_history_page pages[static CB_CLUSTER_NODES_MAX]);
void history_members_close(struct history_members *m);

#endif
