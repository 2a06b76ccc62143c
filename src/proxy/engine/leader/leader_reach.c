/* Reports which members this proxy can use, while those are not all (ADR 39).
 *
 * A proxy whose session has stalled reports to the followers, so that one of them can take over. A
 * proxy that is served reports to the leader, so that no member out of its reach does. */
#include "common/wire/wire_cluster.h"
#include "proxy/engine/leader/leader_internal.h"

/* A session has stalled once its streams have kept failing for this time, under one leader. */
#define STALLED_NS (3 * CB_NS_PER_S)
/* A stream of this age carries data, because the session abandons a silent one sooner. */
#define STEADY_NS (6 * CB_NS_PER_S)
/* An attach is small, and can succeed where a job cannot. A message that is sent this much later
 * follows the resent jobs, so its confirmation proves more. */
#define RESENT_NS (900 * CB_NS_PER_MS)
/* More than a jumbo frame, so that a full packet travels in each direction. */
#define PADDING_BYTES 9500

/* ---- whether the session has stalled ---- */

void leader_track_outage(struct leader *l)
{
    struct leader_outage *o = &l->outage;
    uint64_t now_ns = l->env->now_ns;
    if (o->term != l->led_term || now_ns - cb_max(o->last_ns, o->waited_ns) >= STEADY_NS) {
        *o = (struct leader_outage){.term = l->led_term};
    }
    if (l->stream != LEADER_ACCEPTED) {
        o->first_ns = o->first_ns != 0 ? o->first_ns : now_ns;
        o->last_ns = now_ns;
    }
}

void leader_note_confirmed(struct leader *l, uint64_t sent_ns, bool is_waiting)
{
    if (is_waiting) {
        l->outage.waited_ns = l->env->now_ns;
    } else if (sent_ns >= l->outage.last_ns + RESENT_NS) {
        l->outage = (struct leader_outage){.term = l->led_term};
    }
}

static bool is_stalled(const struct leader *l)
{
    return l->outage.last_ns - l->outage.first_ns >= STALLED_NS;
}

/* ---- what to report ---- */

/* Returns 0 unless the node is a member of this cluster that replies, and accepts reports. */
static uint64_t id_of(const struct leader_node *n)
{
    return n->report != NULL ? n->report->sender_id : 0;
}

/* The leader's watch shares the stream's connection. If it has stayed open during a stall, the
 * network is not the cause: the leader is busy, or waits for disks. The leader gets no padding,
 * which could break a connection that carries this proxy's jobs well. */
static bool can_use(const struct leader *l, const struct leader_node *n)
{
    if (id_of(n) == 0 || !is_stalled(l)) {
        return id_of(n) != 0;
    }
    return id_of(n) == l->leader_id ? n->failing_ns <= l->outage.first_ns
                                    : n->reach.proof == LEADER_PROOF_LARGE;
}

/* Returns false if there is nothing to report. A member can be known under two addresses. */
static bool fill(const struct leader *l, struct wire_reach *out)
{
    *out = (struct wire_reach){.stalled_on = is_stalled(l) ? l->leader_id : 0};
    for (const struct leader_node *n = l->nodes; n < l->nodes + l->n_nodes; n++) {
        if (can_use(l, n) && !wire_reach_has(out, id_of(n)) &&
            out->n_usable < CB_CLUSTER_NODES_MAX) {
            out->usable[out->n_usable++] = id_of(n);
        }
    }
    return out->stalled_on != 0 ? !wire_reach_has(out, l->leader_id)
                                : l->outage.first_ns == 0 && out->n_usable < l->members.n_members;
}

static bool is_recipient(const struct leader *l, uint32_t node)
{
    uint64_t id = id_of(&l->nodes[node]);
    return id != 0 && (is_stalled(l) ? id != l->leader_id : leader_has_stream(l, node));
}

/* ---- sending ---- */

static void send_reports(struct leader *l)
{
    static const uint8_t padding[PADDING_BYTES];
    struct wire_reach m;
    bool has_report = fill(l, &m);
    for (uint32_t i = 0; i < l->n_nodes; i++) {
        struct leader_reach *r = &l->nodes[i].reach;
        r->proof = m.stalled_on != 0 ? r->proof : LEADER_PROOF_NONE;
        if (has_report && is_recipient(l, i) && r->awaited == LEADER_PROOF_NONE) {
            r->awaited = r->proof == LEADER_PROOF_NONE ? LEADER_PROOF_SMALL : LEADER_PROOF_LARGE;
            m.padding = cb_span(padding, r->proof == LEADER_PROOF_SMALL ? sizeof padding : 0);
            l->env->ops.reach_send(l->env->ops.ctx, i, &m);
        }
    }
}

static uint64_t due_ns(const struct leader *l)
{
    return l->reported_ns + wire_reach_interval_ns(is_stalled(l));
}

void leader_reach_tick(struct leader *l)
{
    leader_track_outage(l);
    if (l->env->now_ns >= due_ns(l)) {
        l->reported_ns = l->env->now_ns;
        send_reports(l);
    }
}

/* A session that is served wakes for its heartbeats anyway. */
uint64_t leader_reach_wake_ns(const struct leader *l)
{
    return is_stalled(l) ? due_ns(l) : ENGINE_NEVER;
}

void leader_reach_done(struct leader *l, uint32_t node, bool has_reply)
{
    struct leader_reach *r = &l->nodes[node].reach;
    *r = (struct leader_reach){.proof = has_reply ? r->awaited : LEADER_PROOF_NONE};
}
