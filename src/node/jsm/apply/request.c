/* A proxy's requests: those about a connection itself, and its client's commands. */
#include "node/jsm/apply/apply.h"
#include "node/jsm/features/activity.h"
#include "node/jsm/features/event.h"
#include "node/jsm/features/failure.h"
#include "node/jsm/features/move.h"
#include "node/jsm/features/namespace.h"
#include "node/jsm/features/pause.h"
#include "node/jsm/features/window.h"
#include "node/jsm/queue/command.h"

static void set_conn(struct jsm_session *s, const struct cb_command *cmd)
{
    struct cb_tube_list tubes;
    CB_ASSERT(cb_tube_list_parse(cmd->body, &tubes));
    jsm_conn_open(s, cmd->conn);
    struct jsm_conn *c = jsm_conn_get(s, cmd->conn);
    if (c != NULL && !c->is_retired && !c->wait.active) {
        jsm_conn_set_tubes(c, &tubes);
        jsm_conn_set_peer(c, cmd->note);
    }
}

/* Under `concurrency` a reserve can wait for the end of the worker's own jobs. */
static bool may_run_while_waiting(const struct jsm *m, enum cb_op op)
{
    return jsm_has(m, JSM_RULE_OVERTAKE_RESERVE) &&
           (op == CB_OP_DELETE || op == CB_OP_DELETE_IN || op == CB_OP_RELEASE ||
            op == CB_OP_BURY || op == CB_OP_TOUCH);
}

static void run_client_command(struct jsm_conn *c, uint64_t number, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    if (c->wait.active) {
        if (may_run_while_waiting(m, cmd->op)) {
            jsm_wait_overtake(c);
            jsm_run_command(c, number, cmd);
        }
    } else if (cmd->op == CB_OP_NAMESPACE_OPEN) {
        jsm_namespace_open(m, cmd->tube);
    } else if (cmd->op == CB_OP_PAUSE_KEPT) {
        jsm_pause_request(c, number, cmd);
    } else if (cmd->op == CB_OP_MOVE || cmd->op == CB_OP_MOVE_IN) {
        jsm_move_request(c, number, cmd);
    } else {
        jsm_run_command(c, number, cmd);
    }
}

static void apply_to_conn(struct jsm_conn *c, uint64_t number, const struct cb_command *cmd)
{
    switch ((int)cmd->op) {
    case CB_OP_CONN_HALF_CLOSE:
        jsm_conn_half_close(c);
        return;
    case CB_OP_CONN_CLOSE:
        jsm_conn_close(c, JSM_BY_DISCONNECT);
        return;
    case CB_OP_CONN_ABORT:
    case CB_OP_CONN_DROP:
        jsm_conn_note_undelivered(c, cmd->position);
        jsm_conn_close(c, cmd->op == CB_OP_CONN_DROP ? JSM_BY_PROXY_LOST : JSM_BY_DISCONNECT);
        return;
    case CB_OP_CONN_RECEIVED:
        jsm_resend_received(c, cmd->position);
        return;
    case CB_OP_CONN_ARRIVED:
        jsm_resend_arrived(c, cmd->position);
        return;
    case CB_OP_CONN_DOUBT:
        jsm_resend_received(c, cmd->position);
        jsm_resend_doubt(c, JSM_DOUBT_REPORTED);
        return;
    case CB_OP_JOB_ERROR:
        jsm_event_error(c, cmd);
        jsm_failure_note_error(c, cmd->id);
        jsm_activity_note_error(c, cmd->id);
        return;
    case CB_OP_RESERVE_AHEAD:
        jsm_reserve_ahead(c, number, cmd->count);
        return;
    case CB_OP_RESERVE_AGAIN:
        jsm_reserve_again(c, number, cmd);
        return;
    default:
        run_client_command(c, number, cmd);
    }
}

/* A proxy sends no other command on a connection that waits, and nothing on an unknown one. If one
 * does, the request takes its number and has no effect. */
void jsm_apply_request(struct jsm_session *s, uint64_t number, const struct cb_command *cmd)
{
    if (cmd->op == CB_OP_CONN_OPEN) {
        jsm_conn_open(s, cmd->conn);
    } else if (cmd->op == CB_OP_CONN_SET) {
        set_conn(s, cmd);
    } else if (cmd->op == CB_OP_PUT_RECEIVED) {
        jsm_windows_forget_resends(s->machine, cmd->id);
    } else {
        struct jsm_conn *c = jsm_conn_get(s, cmd->conn);
        if (c != NULL && !c->is_retired) {
            apply_to_conn(c, number, cmd);
        }
    }
}
