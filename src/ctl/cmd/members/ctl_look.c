#include "ctl/cmd/members/ctl_look.h"

#include <string.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_addr.h"
#include "common/wire/wire_exchange.h"
#include "ctl/client/ctl_change.h"
#include "ctl/client/ctl_repair.h"

#define PATIENCE_NS (3 * CB_NS_PER_S)
#define PAUSE_MS 200

/* ---- who is there? ---- */

/* A node that has just started is empty until it has found the cluster, and only then joins. */
static enum rpc_code identify_patiently(const char *address, struct wire_identify_reply *out)
{
    uint64_t until_ns = uv_hrtime() + PATIENCE_NS;
    enum rpc_code code = ctl_identify(address, out);
    while ((code != RPC_OK || out->state == WIRE_IDENTIFY_EMPTY) && uv_hrtime() < until_ns) {
        uv_sleep(PAUSE_MS);
        code = ctl_identify(address, out);
    }
    return code;
}

static bool is_member(const struct ctl_status *s, const struct wire_change_request *q, uint64_t id)
{
    for (unsigned i = 0; i < s->n; i++) {
        const struct ctl_member *m = &s->members[i];
        if (m->is_member && m->id == id && strcmp(m->name, q->name) == 0 &&
            strcmp(m->grpc, q->grpc) == 0) {
            return true;
        }
    }
    return false;
}

/* Identify reports the cluster in the same way in all releases. The leader may have failed since
 * the status was read, so a follower that it had then can reply too. */
static bool is_of_cluster(const struct ctl_status *s, uint64_t cluster)
{
    struct wire_identify_reply r;
    const struct ctl_member *leader = ctl_status_leader(s);
    if (leader == NULL || ctl_identify(leader->dialed, &r) == RPC_OK) {
        return leader != NULL && r.cluster == cluster;
    }
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (m != leader && m->alive && m->leader == leader->id &&
            ctl_identify(m->dialed, &r) == RPC_OK && r.id == m->id) {
            return r.cluster == cluster;
        }
    }
    return false;
}

/* Returns the feature level after the removal of the member that `q` replaces. The leader raises it
 * as soon as all others allow, which is before the new node can be added. */
static uint32_t level_without(const struct ctl_status *s, const struct wire_change_request *q)
{
    uint32_t common = UINT32_MAX, current = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (m->is_member && strcmp(m->name, q->name) != 0 && strcmp(m->grpc, q->grpc) != 0) {
            common = (uint32_t)cb_min(common, m->level_max);
            current = (uint32_t)cb_max(current, m->level);
        }
    }
    return common == UINT32_MAX ? 0 : (uint32_t)cb_max(common, current);
}

enum ctl_look
ctl_look_at(const struct ctl_status *s, const struct wire_change_request *q, struct cb_buf *error)
{
    struct cb_addr a;
    struct wire_identify_reply r;
    enum cb_addr_result parsed = cb_addr_parse(&a, q->grpc);
    if (parsed != CB_ADDR_OK || a.port == 0) {
        cb_buf_printf(error, "'%s': %s", q->grpc,
                      parsed != CB_ADDR_OK ? cb_addr_strerror(parsed) : "a port is needed");
        return CTL_LOOK_NO;
    }
    enum rpc_code code = identify_patiently(q->grpc, &r);
    if (code != RPC_OK) {
        cb_buf_printf(
            error,
            "no node replies at %s (%s), so nothing was changed: check the address, or start %s "
            "there first, with a running member in its 'join'",
            q->grpc, rpc_code_name(code), q->name);
    } else if (strcmp(r.name, q->name) != 0) {
        cb_buf_printf(error, "the node at %s is %s, not %s, so nothing was changed", q->grpc,
                      r.name, q->name);
    } else if (is_member(s, q, r.id) && r.state != WIRE_IDENTIFY_EMPTY &&
               is_of_cluster(s, r.cluster)) {
        /* An empty node that finds no cluster takes a founder's id from its --cluster. */
        return CTL_LOOK_IS_MEMBER;
    } else if (r.state != WIRE_IDENTIFY_JOINING || !is_of_cluster(s, r.cluster)) {
        struct cb_advice node = ctl_repair_subject(s, NULL);
        node.name = q->name;
        node.address = q->grpc;
        cb_advice_append(error, &node,
                         "{name} at {address} is not waiting to join this cluster, so nothing was "
                         "changed. It must start empty, with a running member in its --cluster or "
                         "--join. If it has data, which may hold jobs that exist nowhere else, "
                         "{start empty}");
    } else if (cb_max(r.level_max, 1) < level_without(s, q)) {
        cb_buf_printf(
            error,
            "%s at %s runs an older release than the members that would remain, and could "
            "not join them, so nothing was changed: upgrade it or, while an old member is "
            "left, give it a new name and address",
            q->name, q->grpc);
    } else {
        return CTL_LOOK_WAITS;
    }
    return CTL_LOOK_NO;
}

/* ---- may it go? ---- */

static bool may_go(const struct ctl_status *s, const char *name, int least, struct cb_buf *error)
{
    const struct ctl_member *m = ctl_find_member(s, name);
    int then = ctl_status_margin_without(s, m);
    const struct ctl_member *other = NULL; /* an unhealthy voter that stays */
    bool has_other_voter = false;
    for (const struct ctl_member *o = s->members; o < s->members + s->n; o++) {
        bool stays = o != m && o->voter;
        has_other_voter |= stays;
        other = other == NULL && stays && !ctl_status_is_healthy(o) ? o : other;
    }
    if (m == NULL || !has_other_voter || then >= least) {
        return true; /* the leader says that there is no such member, or no other */
    }
    if (then < 0) {
        cb_buf_printf(error, "without %s the cluster would lose quorum", name);
    } else {
        cb_buf_printf(
            error, "without %s the cluster's fault tolerance would be %d failure%s instead of %d",
            name, then, then == 1 ? "" : "s", ctl_status_margin(s));
    }
    if (other != NULL) {
        cb_buf_printf(error, ", since %s is unhealthy (%s): repair or remove that member first",
                      other->name, other->trouble);
        cb_buf_append_str(error, "; use --force to proceed anyway");
    } else {
        cb_buf_append_str(error,
                          ": use --force to shrink the cluster, or add another member first");
    }
    return false;
}

bool ctl_look_removal(const struct ctl_status *s, const char *name, struct cb_buf *error)
{
    return may_go(s, name, ctl_status_margin(s), error);
}

bool ctl_look_replaced(const struct ctl_status *s, const char *name, struct cb_buf *error)
{
    int now = ctl_status_margin(s);
    return may_go(s, name, now > 0 ? 0 : now, error);
}
