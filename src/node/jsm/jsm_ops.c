/* The commands (protocol, one function each). Each runs at the machine's time, after what was due.
 */
#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "node/jsm/jsm_group_internal.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_window.h"

static void count(struct jsm *m, enum jsm_counter counter)
{
    jsm_count(m, counter, 1);
}

static void answer(struct jsm_conn *c, uint64_t request, enum jsm_outcome outcome)
{
    jsm_result(c, request, outcome, 0, 0, NULL);
}

static void watch(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    const struct jsm_tube *t = jsm_tube_find(m, cmd->tube);
    if ((t == NULL || jsm_conn_find_watch(c, t) == NULL) && !jsm_conn_may_watch_more(c)) {
        answer(c, request, JSM_OUT_OF_MEMORY);
        return;
    }
    jsm_conn_watch(c, jsm_tube_get_or_make(m, cmd->tube));
    jsm_result(c, request, JSM_WATCHING, 0, c->n_watches, NULL);
}

static void ignore(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    const struct jsm_tube *t = jsm_tube_find(c->session->machine, cmd->tube);
    struct jsm_watch *w = t != NULL ? jsm_conn_find_watch(c, t) : NULL;
    if (w != NULL && c->n_watches == 1) {
        answer(c, request, JSM_NOT_IGNORED);
        return;
    }
    if (w != NULL) {
        jsm_conn_ignore(c, w);
    }
    jsm_result(c, request, JSM_WATCHING, 0, c->n_watches, NULL);
}

/* Returns the command's job; NULL if there is none, or if it is outside the command's namespace. */
static struct jsm_job *named_job(const struct jsm_conn *c, const struct cb_command *cmd)
{
    struct jsm_job *j = jsm_job_get(c->session->machine, cmd->id);
    return j != NULL && cb_namespace_contains(cmd->tube, cb_span(j->tube->name, j->tube->name_len))
               ? jsm_job_settled(c->session->machine, cmd->id)
               : NULL;
}

static void reserve_job(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = named_job(c, cmd);
    if (j == NULL || j->state == JSM_JOB_RESERVED) {
        answer(c, request, JSM_NOT_FOUND);
        return;
    }
    jsm_conn_set_worker(c);
    jsm_grant(c, request, j);
}

/* Returns the command's job; NULL if there is none, or if the command names another state. */
static struct jsm_job *job_in_state(const struct jsm_conn *c, const struct cb_command *cmd)
{
    struct jsm_job *j = named_job(c, cmd);
    return j != NULL && (cmd->state == 0 || cmd->state == j->state) ? j : NULL;
}

static void delete_job(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = job_in_state(c, cmd);
    bool is_limited = cmd->op == CB_OP_DELETE_HERE || cmd->op == CB_OP_DELETE_HERE_IF;
    if (j == NULL || (j->state == JSM_JOB_RESERVED && j->holder != c) ||
        (is_limited && j->tube != c->used)) {
        answer(c, request, JSM_NOT_FOUND);
        return;
    }
    if (is_limited) { /* `coolbeans clear` */
        jsm_windows_forget_job(c->session->machine, j->id);
    }
    j->tube->cmd_delete++;
    jsm_mark(c->session->machine, &j->tube->stored);
    jsm_job_delete(j);
    answer(c, request, JSM_DELETED);
}

/* The job if this connection holds it, else NULL. */
static struct jsm_job *held_job(const struct jsm_conn *c, uint64_t id)
{
    struct jsm_job *j = jsm_job_get(c->session->machine, id);
    return j != NULL && j->holder == c ? j : NULL;
}

static void release(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = held_job(c, cmd->id);
    if (j == NULL) {
        answer(c, request, JSM_NOT_FOUND);
        return;
    }
    if (cmd->delay != j->delay && jsm_has(c->session->machine, JSM_RULE_RELEASE_KEEPS_DUE_TIME)) {
        /* The delay tells when the job was first due, which `expire` may ask later. */
        struct cb_extras x = jsm_extras_get(j);
        x.due_age_ns = cb_max(jsm_extras_due_age_ns(j), 1);
        jsm_extras_set(j, &x);
    }
    j->pri = cmd->pri;
    j->delay = cmd->delay;
    j->releases++;
    answer(c, request, JSM_RELEASED);
    jsm_requeue(j, JSM_REQUEUE_RELEASE);
}

static void bury(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = held_job(c, cmd->id);
    if (j == NULL) {
        answer(c, request, JSM_NOT_FOUND);
        return;
    }
    j->pri = cmd->pri;
    j->buries++;
    jsm_requeue(j, JSM_REQUEUE_BURY);
    answer(c, request, JSM_BURIED);
}

static void bury_if(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = job_in_state(c, cmd);
    if (j != NULL && j->state != JSM_JOB_BURIED) {
        j->buries++;
        jsm_failure_record(j, CB_CAUSE_BURY);
        jsm_job_to_buried(j);
    }
    answer(c, request, j != NULL ? JSM_BURIED : JSM_NOT_FOUND);
}

static void touch(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = held_job(c, cmd->id);
    if (j != NULL) {
        jsm_job_touch(j);
    }
    answer(c, request, j != NULL ? JSM_TOUCHED : JSM_NOT_FOUND);
}

static void kick_one(struct jsm_job *j)
{
    jsm_extras_kick(j, jsm_kick_restart_ns(j->tube, (enum jsm_job_state)j->state));
    jsm_job_to_ready(j);
    jsm_offer(j);
}

/* Kicks jobs of the command's state. Without one it kicks buried jobs if there are any, else
 * delayed ones, never both (protocol, "kick"). More jobs than the entry has steps for become ready
 * at once all the same, and are handed out later. */
static void kick(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_tube *t = c->used;
    struct jsm *m = t->machine;
    bool takes_buried = cmd->state != 0 ? cmd->state == JSM_JOB_BURIED : t->buried.len > 0;
    enum jsm_job_state from = takes_buried ? JSM_JOB_BURIED : JSM_JOB_DELAYED;
    struct jsm_row *row = takes_buried ? &t->buried : &t->delayed;
    uint64_t n = cmd->state == JSM_JOB_READY ? 0 : cb_min(cmd->count, row->len);
    uint64_t steps = jsm_first_waiter(t) != NULL ? n * JSM_MATCH_STEPS : n;
    if (steps > m->steps && jsm_has(m, JSM_RULE_BULK_KICK_LIMIT) &&
        jsm_exceeds(m, JSM_LIMIT_BULK_KICKS, t->n_splices + 1)) {
        jsm_splice_settle_smallest(t);
    }
    if (steps > m->steps && t->n_splices < CB_BULK_KICKS_MAX) {
        jsm_splice_make(t, from, n);
        jsm_match(m);
    } else {
        n = steps > m->steps ? 1 : n;
        m->steps -= steps < m->steps ? (uint32_t)steps : m->steps;
        for (uint64_t i = 0; i < n; i++) {
            kick_one(jsm_row_first(row));
        }
    }
    jsm_result(c, request, JSM_KICKED, 0, (uint32_t)n, NULL);
}

static void kick_job(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = named_job(c, cmd);
    if (j == NULL || (j->state != JSM_JOB_BURIED && j->state != JSM_JOB_DELAYED)) {
        answer(c, request, JSM_NOT_FOUND);
        return;
    }
    kick_one(j);
    answer(c, request, JSM_KICKED_JOB);
}

static void pause_tube(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_tube *t = jsm_tube_find(c->session->machine, cmd->tube);
    answer(c, request, t != NULL ? JSM_PAUSED : JSM_NOT_FOUND);
    if (t != NULL) {
        jsm_tube_pause(t, cmd->delay);
    }
}

static void open_conn(struct jsm_session *s, uint64_t number)
{
    struct jsm *m = s->machine;
    if (jsm_conn_get(s, number) != NULL || s->n_conns >= CB_CONNS_PER_SESSION_MAX) {
        return;
    }
    struct jsm_conn *c = jsm_conn_create(s, number, m->next_seq++);
    jsm_conn_use(c, m->tubes[0]);
    jsm_conn_watch(c, m->tubes[0]);
    m->total_connections++;
}

static void set_conn(struct jsm_session *s, const struct cb_command *cmd)
{
    struct cb_tube_list tubes;
    CB_ASSERT(cb_tube_list_parse(cmd->body, &tubes));
    open_conn(s, cmd->conn);
    struct jsm_conn *c = jsm_conn_get(s, cmd->conn);
    if (c != NULL && !c->is_hidden && !c->wait.active) {
        jsm_conn_set_tubes(c, &tubes);
        jsm_conn_set_peer(c, cmd->note);
    }
}

static void half_close(struct jsm_conn *c)
{
    c->is_half_closed = true;
    jsm_mark(c->session->machine, &c->stored);
    jsm_resend_review(c);
    if (!c->wait.active) {
        return;
    }
    if (!jsm_must_queue(c) && !c->session->is_detached) {
        jsm_wait_end(c, JSM_TIMED_OUT);
        return;
    }
    /* There may be a job for it when those ahead are served: its time is over, but it goes last. */
    c->wait.has_deadline = true;
    c->wait.deadline_ns = c->session->machine->now_ns;
    jsm_conn_update_timer(c);
}

/* Frameworks read `reserves` as the number of attempts, and fail a job that has too many. The run
 * stays open for `unique`: a worker can have read a job that its host never acknowledged. */
static void uncount_undelivered(struct jsm_conn *c, uint64_t first_request)
{
    c->undelivered_from = cb_max(first_request, 1);
    for (uint32_t i = 0; i < c->held.len; i++) {
        struct jsm_job *j = jsm_job_of(c->held.nodes[i]);
        if (j->request >= c->undelivered_from) {
            j->reserves--;
            if (jsm_member_of(j) != NULL) {
                jsm_group_rank(jsm_member_of(j)->group); /* it may no longer be a retry */
            }
            jsm_mark(c->session->machine, &j->stored);
        }
    }
}

static void run_command(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    switch ((int)cmd->op) {
    case CB_OP_PUT:
    case CB_OP_PUT_TRACKED:
        count(m, JSM_CMD_PUT);
        jsm_put(c, request, cmd);
        return;
    case CB_OP_PUT_REJECTED:
        count(m, JSM_CMD_PUT);
        jsm_conn_set_producer(c);
        return;
    case CB_OP_USE:
        count(m, JSM_CMD_USE);
        jsm_conn_use(c, jsm_tube_get_or_make(m, cmd->tube));
        answer(c, request, JSM_USING);
        return;
    case CB_OP_WATCH:
        count(m, JSM_CMD_WATCH);
        watch(c, request, cmd);
        return;
    case CB_OP_IGNORE:
        count(m, JSM_CMD_IGNORE);
        ignore(c, request, cmd);
        return;
    case CB_OP_RESERVE:
        count(m, JSM_CMD_RESERVE);
        jsm_reserve(c, request, false, 0);
        return;
    case CB_OP_RESERVE_WITH_TIMEOUT:
        count(m, JSM_CMD_RESERVE_WITH_TIMEOUT);
        jsm_reserve(c, request, true, cmd->count);
        return;
    case CB_OP_NAMESPACE_OPEN:
        jsm_namespace_open(m, cmd->tube);
        return;
    case CB_OP_RESERVE_JOB:
    case CB_OP_RESERVE_JOB_IN:
        reserve_job(c, request, cmd);
        return;
    case CB_OP_DELETE:
    case CB_OP_DELETE_IN:
    case CB_OP_DELETE_IF:
    case CB_OP_DELETE_HERE:
    case CB_OP_DELETE_HERE_IF:
        count(m, JSM_CMD_DELETE);
        delete_job(c, request, cmd);
        return;
    case CB_OP_RELEASE:
        count(m, JSM_CMD_RELEASE);
        release(c, request, cmd);
        return;
    case CB_OP_BURY:
        count(m, JSM_CMD_BURY);
        bury(c, request, cmd);
        return;
    case CB_OP_BURY_IF:
        count(m, JSM_CMD_BURY);
        bury_if(c, request, cmd);
        return;
    case CB_OP_TOUCH:
        count(m, JSM_CMD_TOUCH);
        touch(c, request, cmd);
        return;
    case CB_OP_KICK:
    case CB_OP_KICK_IF:
        count(m, JSM_CMD_KICK);
        kick(c, request, cmd);
        return;
    case CB_OP_KICK_JOB:
    case CB_OP_KICK_JOB_IN:
        kick_job(c, request, cmd);
        return;
    case CB_OP_PAUSE_TUBE:
        count(m, JSM_CMD_PAUSE_TUBE);
        pause_tube(c, request, cmd);
        return;
    default:
        CB_UNREACHABLE("op of request");
    }
}

/* Under `concurrency` a reserve can wait for the end of the worker's own jobs. */
static bool may_run_while_waiting(const struct jsm *m, enum cb_op op)
{
    return jsm_has(m, JSM_RULE_OVERTAKE_RESERVE) &&
           (op == CB_OP_DELETE || op == CB_OP_DELETE_IN || op == CB_OP_RELEASE ||
            op == CB_OP_BURY || op == CB_OP_TOUCH);
}

/* A proxy sends no other command on a connection that waits, and nothing on an unknown one; if one
 * does, the request takes its number and has no effect. */
void jsm_request(struct jsm_session *s, uint64_t number, const struct cb_command *cmd)
{
    if (cmd->op == CB_OP_CONN_OPEN) {
        open_conn(s, cmd->conn);
        return;
    }
    if (cmd->op == CB_OP_CONN_SET) {
        set_conn(s, cmd);
        return;
    }
    if (cmd->op == CB_OP_PUT_RECEIVED) {
        jsm_windows_forget_resends(s->machine, cmd->id);
        return;
    }
    struct jsm_conn *c = jsm_conn_get(s, cmd->conn);
    if (c == NULL || c->is_hidden) {
        return;
    }
    if (cmd->op == CB_OP_CONN_CLOSE) {
        jsm_conn_close(c, JSM_REQUEUE_CONN_CLOSED);
    } else if (cmd->op == CB_OP_CONN_ABORT || cmd->op == CB_OP_CONN_DROP) {
        uncount_undelivered(c, cmd->position);
        jsm_conn_close(c, cmd->op == CB_OP_CONN_DROP ? JSM_REQUEUE_PROXY : JSM_REQUEUE_CONN_CLOSED);
    } else if (cmd->op == CB_OP_RESERVE_AHEAD) {
        jsm_reserve_ahead(c, number, cmd->count);
    } else if (cmd->op == CB_OP_CONN_HALF_CLOSE) {
        half_close(c);
    } else if (cmd->op == CB_OP_CONN_RECEIVED || cmd->op == CB_OP_CONN_DOUBT) {
        jsm_resend_received(c, cmd->position);
        if (cmd->op == CB_OP_CONN_DOUBT) {
            jsm_resend_doubt(c);
        }
    } else if (!c->wait.active) {
        run_command(c, number, cmd);
    } else if (may_run_while_waiting(s->machine, cmd->op)) {
        jsm_wait_overtake(c);
        run_command(c, number, cmd);
    }
}
