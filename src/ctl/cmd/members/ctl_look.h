/* What is looked at before the members of a cluster are changed.
 *
 * Owns:     nothing.
 * Threads:  one; calls block.
 * Errors:   a sentence, and nothing has changed. */
#ifndef CB_CTL_CMD_MEMBERS_CTL_LOOK_H
#define CB_CTL_CMD_MEMBERS_CTL_LOOK_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/wire/wire_change.h"
#include "ctl/client/ctl_status.h"

enum ctl_look {
    CTL_LOOK_WAITS,     /* a node of that name waits there to join this cluster */
    CTL_LOOK_IS_MEMBER, /* the node there is a member already, of that name and at that address */
    CTL_LOOK_NO,        /* `error` says what is there */
};

/* Who is at the address of `q`? A node that was started just now is waited for. */
CB_MUST_USE enum ctl_look
ctl_look_at(const struct ctl_status *s, const struct wire_change_request *q, struct cb_buf *error);

/* May that member go? Not when the cluster would survive less without it. */
CB_MUST_USE bool
ctl_look_removal(const struct ctl_status *s, const char *name, struct cb_buf *error);
/* The same of one that another takes the place of at once: the others must be able to serve
 * meanwhile. */
CB_MUST_USE bool
ctl_look_replaced(const struct ctl_status *s, const char *name, struct cb_buf *error);

#endif
