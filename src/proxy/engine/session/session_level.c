/* What a cluster of an older release understands. The leader closes the stream of all clients over
 * one request that its feature level forbids. */
#include "proxy/engine/session/session_internal.h"

/* Feature level 1 is allowed even before the leader has reported the cluster's. */
bool session_may_request(const struct session *s, enum cb_op op)
{
    return cb_op_specs[op].level <= cb_max(s->level, 1);
}

bool session_may_read(const struct session *s, enum wire_read_kind kind)
{
    return kind == WIRE_READ_RESERVE     ? s->revision > 0
           : kind == WIRE_READ_HELD_JOBS ? s->revision >= WIRE_REVISION_HELD_JOBS
           : kind == WIRE_READ_SET_TUBES ? session_may_request(s, CB_OP_CONN_SET)
                                         : true;
}

void session_adapt(const struct session *s, struct cb_command *command)
{
    enum cb_op op = command->op;
    if (op == CB_OP_PUT && session_may_request(s, CB_OP_PUT_TRACKED)) {
        command->op = CB_OP_PUT_TRACKED;
        session_mark_late(s, command);
    } else if (op == CB_OP_PUT) {
        command->position = 0;
    } else if (session_may_request(s, op)) {
        return;
    } else if (op == CB_OP_CONN_DOUBT) {
        *command = (struct cb_command){.op = CB_OP_CONN_OPEN, .conn = command->conn}; /* a no-op */
    } else if (op == CB_OP_CONN_ABORT || op == CB_OP_CONN_DROP || op == CB_OP_PUT_RECEIVED) {
        /* A receipt belongs to no connection, so its close is a no-op too. */
        *command = (struct cb_command){.op = CB_OP_CONN_CLOSE, .conn = command->conn};
    }
}

void session_take_level(struct session *s, const struct wire_to_proxy *m)
{
    if (m->has_levels || m->has_attached) {
        bool had_notes = session_may_request(s, CB_OP_CONN_SET);
        s->levels = m->has_levels ? m->levels : (struct wire_levels){0};
        s->level = (uint32_t)cb_max(s->level, s->levels.cluster);
        if (!had_notes && session_may_request(s, CB_OP_CONN_SET)) {
            s->events->notes_allowed(s->ctx);
        }
    }
}

void session_explain_level(const struct session *s, enum cb_op op, struct cb_buf *out)
{
    uint32_t level = cb_op_specs[op].level;
    if (!session_is_attached(s)) {
        cb_buf_printf(
            out, "needs feature level %u, but the proxy has no leader to confirm it; retry", level);
    } else if (s->levels.cluster == 0) {
        cb_buf_printf(out,
                      "needs feature level %u; upgrade %s and the other members that 'coolbeans "
                      "upgrade-plan' lists",
                      level, leader_address(s->leader, leader_node(s->leader)));
    } else {
        wire_levels_explain(&s->levels, level, out);
    }
}
