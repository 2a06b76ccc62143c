/* After a gap in its service, the proxy must not replay the past (ADR 26).
 *
 * A gap is a stall of this process, a restart, or a time without a working leader. Meanwhile a
 * producer may have resent its put through another proxy, and a reservation may have ended. The
 * proxy cannot know either, so it marks such a put, and has such a reservation confirmed before it
 * delivers the job. */
#include "common/base/cb_math.h"
#include "proxy/engine/engine_internal.h"

/* A proxy with clients wakes this often. A longer pause than STALL_NS is therefore a stall, and
 * the shortest TTR outlasts any other. */
#define WAKE_NS (500 * CB_NS_PER_MS)
#define STALL_NS (900 * CB_NS_PER_MS)
/* How long it may take after a gap to send what the clients wrote during it. */
#define BACKLOG_NS (5 * CB_NS_PER_S)
/* How long a put may wait at the leader. */
#define LEADER_QUEUE_NS CB_NS_PER_S

/* Returns the time up to which the leader has served this proxy. A leader whose disk hangs still
 * renews the lease, while puts wait here behind their clients' unanswered commands. */
static uint64_t served_ns(const struct engine *e)
{
    uint64_t ns = e->link.lease_ns;
    const struct cb_list *read = cb_list_first(&e->reads_sent);
    if (read != NULL) {
        ns = cb_min(ns, CB_CONTAINER(read, struct engine_read, link)->taken_ns);
    }
    uint64_t request_ns =
        e->queue.len > 0 ? engine_queue_get(&e->queue, e->queue.first)->taken_ns : 0;
    return request_ns != 0 ? cb_min(ns, request_ns) : ns;
}

void engine_gap_check(struct engine *e)
{
    struct engine_gap *gap = &e->gap;
    if (e->now_ns > e->ticked_ns + STALL_NS) {
        gap->stale_request = e->last_sent;
    }
    uint64_t since_ns = served_ns(e);
    if (e->link.state != ENGINE_LINK_ATTACHED || e->now_ns > since_ns + CB_SESSION_GAP_NS) {
        gap->began_ns =
            e->now_ns > gap->backlog_until_ns ? since_ns : cb_min(gap->began_ns, since_ns);
        gap->backlog_until_ns = e->now_ns + BACKLOG_NS;
    }
}

uint64_t engine_gap_wake_ns(const struct engine *e)
{
    return e->has_level_7 && e->n_clients > 0 ? e->ticked_ns + WAKE_NS : ENGINE_NEVER;
}

/* ---- puts ---- */

void engine_gap_mark_put(struct engine *e, struct cb_command *command)
{
    if (command->op != CB_OP_PUT_TRACKED || !e->has_level_7 ||
        e->now_ns > e->gap.backlog_until_ns) {
        return;
    }
    struct engine_client *c = cb_map_get(&e->by_conn, command->conn);
    /* The end of the input can be behind bytes that the engine has not read yet. */
    if (c != NULL && !c->eof &&
        (e->ops.client_has_ended == NULL || !e->ops.client_has_ended(e->ops.ctx, c->user))) {
        return;
    }
    command->op = CB_OP_PUT_LATE;
    command->left_ns = e->now_ns - e->gap.began_ns + LEADER_QUEUE_NS;
    if (c != NULL) {
        c->receipts.has_late_put = true;
    }
}

/* ---- reservations ---- */

/* A client's jobs keep their order, so once one of them is held back, the later ones are too. */
static bool is_stale(const struct engine_client *c, const struct wire_result *r)
{
    const struct engine *e = c->engine;
    return e->has_level_7 && (r->number <= e->gap.stale_result ||
                              r->request <= e->gap.stale_request || r->request < c->again_from);
}

static uint64_t reserve_again(struct engine_client *c, const struct wire_result *r)
{
    const struct cb_command again = {
        .op = CB_OP_RESERVE_AGAIN, .id = r->id, .position = r->request};
    uint64_t request = engine_request(c, &again, NULL);
    c->again_from = r->request >= c->again_from ? request : c->again_from;
    return request;
}

bool engine_gap_holds_back(struct engine_client *c,
                           struct engine_slot *s,
                           const struct wire_result *r)
{
    /* Commands on its job may have followed a reserve-job. */
    bool is_reserve = s != NULL ? s->op == BS_OP_RESERVE || s->op == BS_OP_RESERVE_WITH_TIMEOUT
                                : c->ahead.left > 0;
    if (is_reserve && s != NULL && r->outcome == WIRE_NO_JOB) {
        engine_overtake_repeat(c, s);
        return true;
    }
    if (!is_reserve || r->outcome != WIRE_RESERVED || !is_stale(c, r)) {
        return false;
    }
    if (s != NULL) {
        s->request = reserve_again(c, r);
    } else {
        c->ahead.next = r->request + 1;
        (void)reserve_again(c, r);
    }
    return true;
}
