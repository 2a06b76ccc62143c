#include "ctl/client/ctl_dial.h"

#include <stdio.h>
#include <string.h>

#include "common/base/cb_mem.h"

#define MEMORY_NS CB_NS_PER_S

static struct silence {
    char address[CB_ADDRESS_MAX];
    uint64_t expires_ns;
} silences[CB_CLUSTER_NODES_MAX];
static unsigned n_recorded;

struct dial {
    const char *const *addresses;
    struct ctl_rpc *nodes[CTL_DIAL_ADDRESSES_MAX];
    unsigned n_addresses, n_dialed;
    struct wire_status status; /* of the node that first_member returned */
};

struct ctl_rpc *ctl_dial_open(const char *address, enum ctl_rpc_limit limit, uint64_t timeout_ns)
{
    struct ctl_rpc *node = cb_malloc(sizeof(*node));
    ctl_rpc_open(node, address, limit, timeout_ns);
    return node;
}

void ctl_dial_close(struct ctl_rpc *node)
{
    ctl_rpc_close(node);
    cb_free(node);
}

bool ctl_dial_was_silent(const char *address)
{
    for (const struct silence *s = silences; s < silences + CB_CLUSTER_NODES_MAX; s++) {
        if (uv_hrtime() < s->expires_ns && strcmp(s->address, address) == 0) {
            return true;
        }
    }
    return false;
}

/* A record is not extended, so a long-running command soon gives the node the whole delay again. */
void ctl_dial_record_silence(const char *address)
{
    if (!ctl_dial_was_silent(address)) {
        struct silence *s = &silences[n_recorded++ % CB_CLUSTER_NODES_MAX];
        (void)snprintf(s->address, sizeof(s->address), "%s", address);
        s->expires_ns = uv_hrtime() + MEMORY_NS;
    }
}

const struct wire_member *ctl_dial_member_at(const struct wire_status *status, const char *address)
{
    for (uint32_t i = 0; i < status->n_members; i++) {
        if (cb_span_eq(status->members[i].grpc, cb_span_str(address))) {
            return &status->members[i];
        }
    }
    return NULL;
}

bool ctl_dial_lists_most(const struct wire_status *status, const char *const *addresses, unsigned n)
{
    unsigned n_listed = 0;
    for (unsigned i = 0; i < n; i++) {
        n_listed += ctl_dial_member_at(status, addresses[i]) != NULL;
    }
    return 2 * n_listed > n;
}

bool ctl_dial_is_leader(const struct wire_status *status, const char *address)
{
    const struct wire_member *m = ctl_dial_member_at(status, address);
    return m != NULL && m->id == status->leader;
}

/* Returns the first further node that has replied as part of a cluster, or 0. */
static unsigned first_member(struct dial *d)
{
    for (unsigned i = 1; i < d->n_dialed; i++) {
        const struct ctl_rpc *node = d->nodes[i];
        if (node->is_done && node->code == RPC_OK &&
            wire_status_decode(&d->status, cb_buf_span(&node->reply)) == WIRE_OK &&
            d->status.cluster != 0) {
            return i;
        }
    }
    return 0;
}

/* Returns true if d->status allows the walk to pass the first `n` nodes. A cluster without a leader
 * may be the rest of one that was replaced. A node that has accepted the connection is running. */
static bool may_pass(const struct dial *d, unsigned n)
{
    bool lists_most = ctl_dial_lists_most(&d->status, d->addresses, d->n_addresses);
    for (unsigned i = 0; i < n; i++) {
        const struct ctl_rpc *node = d->nodes[i];
        bool is_silent_member =
            !rpc_client_is_established(node->client) &&
            (lists_most || ctl_dial_member_at(&d->status, d->addresses[i]) != NULL);
        if (ctl_dial_is_leader(&d->status, d->addresses[i]) ||
            !(node->is_done || is_silent_member)) {
            return false;
        }
    }
    return d->status.leader != 0;
}

/* Returns 0 once the first node's call has ended, or the node that replaces it. */
static unsigned choose(struct dial *d)
{
    const struct ctl_rpc *first = d->nodes[0];
    while (!first->is_done) {
        unsigned member = first_member(d);
        const struct ctl_rpc *last = d->nodes[d->n_dialed - 1];
        uint64_t due_ns = last->started_ns + CTL_DIAL_DELAY_NS;
        if (member != 0 && may_pass(d, member)) {
            return member;
        }
        if (member != 0 || d->n_dialed == d->n_addresses) {
            ctl_rpc_poll(UINT64_MAX);
        } else if (!last->is_done && uv_hrtime() < due_ns) {
            ctl_rpc_poll(due_ns);
        } else {
            struct ctl_rpc *next =
                ctl_dial_open(d->addresses[d->n_dialed], first->limit, first->timeout_ns);
            d->nodes[d->n_dialed++] = next;
            ctl_rpc_start(next, CTL_RPC_STATUS, CB_SPAN_NULL);
        }
    }
    return 0;
}

unsigned ctl_dial_read(struct ctl_rpc **node,
                       const char *const *addresses,
                       unsigned n,
                       const char *path,
                       struct cb_span request)
{
    CB_ASSERT(n > 0 && n <= CTL_DIAL_ADDRESSES_MAX);
    struct dial d = {.addresses = addresses, .nodes = {*node}, .n_addresses = n, .n_dialed = 1};
    ctl_rpc_start(*node, path, request);
    unsigned chosen = choose(&d);
    wire_status_fini(&d.status);
    for (unsigned i = 0; i < d.n_dialed; i++) {
        if (i < chosen && !d.nodes[i]->is_done) {
            ctl_dial_record_silence(addresses[i]);
        }
        if (i != chosen) {
            ctl_dial_close(d.nodes[i]);
        }
    }
    *node = d.nodes[chosen];
    if (chosen != 0 && strcmp(path, CTL_RPC_STATUS) != 0) {
        (void)ctl_rpc_call(*node, path, request);
    }
    CB_ASSERT((*node)->is_done);
    return chosen;
}
