/* What a proxy remembers from one start to the next, in one small file: a name of its own, and
 * where the cluster's nodes were last.
 *
 * Owns:     the file `proxy.state` in a directory of the operator's.
 * Does not: need it: a proxy without one serves the same.
 * Threads:  one.
 * Errors:   reading and writing append a message to `error`. */
#ifndef CB_PROXY_IDENTITY_PROXY_STATE_H
#define CB_PROXY_IDENTITY_PROXY_STATE_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

struct proxy_state {
    uint64_t name; /* random; 0: none yet */
    /* Digest of --nodes when the members were heard of: with another list the operator may mean
     * another cluster. */
    uint64_t nodes;
    uint64_t cluster;       /* that they belong to; 0: not known */
    uint64_t members_index; /* as in wire_leadership; 0: written by 0.3.0 or earlier */
    char members[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX];
    uint32_t n_members;
};

void proxy_state_format(const struct proxy_state *s, struct cb_buf *out);
/* False, and `*s` is empty: that is damaged, or of another program. */
CB_MUST_USE bool proxy_state_parse(struct proxy_state *s, struct cb_span text);

/* Returns false if the file may be valid but cannot be read; it must not be replaced then. A file
 * that is missing or corrupt, or that was set aside for lack of permission, gives an empty state.
 * The last two also set `error`. */
CB_MUST_USE bool
proxy_state_read(struct proxy_state *s, const char *directory, struct cb_buf *error);
CB_MUST_USE bool
proxy_state_write(const struct proxy_state *s, const char *directory, struct cb_buf *error);

/* The same for the same addresses in any order. */
uint64_t proxy_state_digest(const char *const *addresses, uint32_t count);

#endif
