/* A list of the members of a cluster: who they are and where they are reached.
 *
 * Owns:     nothing; a roster is a value.
 * Does not: know which list is the cluster's present one: node/members does.
 * Threads:  any.
 * Errors:   false for a text that is no member or no list of them. */
#ifndef CB_NODE_ROSTER_ROSTER_H
#define CB_NODE_ROSTER_ROSTER_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

struct roster_member {
    uint64_t id; /* in --cluster: the place among the sorted names, from 1 */
    char name[CB_NODE_NAME_MAX + 1];
    char grpc[CB_ADDRESS_MAX];
    char raft[CB_ADDRESS_MAX]; /* the next port */
    uint64_t move;             /* how often its address was changed since it was added */
};

struct roster {
    struct roster_member members[CB_CLUSTER_NODES_MAX];
    size_t n;
};

/* The gRPC address of a member in its canonical form, and its Raft address, which is at the next
 * port. False: `text` is not HOST:PORT with a port from 1 to 65534. */
CB_MUST_USE bool roster_addresses(const char *text,
                                  char grpc[static CB_ADDRESS_MAX],
                                  char raft[static CB_ADDRESS_MAX]);
/* The other way. False: no member can have that Raft address. */
CB_MUST_USE bool roster_grpc_of_raft(const char *raft, char grpc[static CB_ADDRESS_MAX]);

/* False, and `r` stays as it is: the list is full, or these are no id, name and address. */
CB_MUST_USE bool
roster_add(struct roster *r, uint64_t id, struct cb_span name, struct cb_span grpc);
/* Takes another address of a member if it is the newer one; true when it did. Of two with the same
 * number all nodes take the same. */
bool roster_move(struct roster *r, uint64_t id, const char *grpc, uint64_t move);
/* NULL: there is no such member. */
const struct roster_member *roster_find(const struct roster *r, uint64_t id);
const struct roster_member *roster_find_name(const struct roster *r, const char *name);
/* "" when there is no such member. */
const char *roster_grpc_of(const struct roster *r, uint64_t id);
bool roster_equal(const struct roster *a, const struct roster *b);

/* The stored form: "ID NAME HOST:PORT", a line for each member, at least one; "ID+MOVE" for one
 * that has moved. */
void roster_format(const struct roster *r, struct cb_buf *out);
CB_MUST_USE bool roster_parse(struct roster *r, struct cb_span text);

#endif
