#include "node/jsm/queue/command.h"

#include "common/base/cb_namespace.h"
#include "node/jsm/queue/queue.h"
#include "node/jsm/seam/seam.h"

/* ---- tubes ---- */

static void use(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    jsm_conn_use(c, jsm_tube_get_or_make(c->session->machine, cmd->tube));
    jsm_reply(c, request, JSM_USING);
}

static void watch(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    const struct jsm_tube *t = jsm_tube_find(m, cmd->tube);
    if ((t == NULL || jsm_conn_find_watch(c, t) == NULL) && !jsm_conn_may_watch_more(c)) {
        jsm_reply(c, request, JSM_OUT_OF_MEMORY);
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
        jsm_reply(c, request, JSM_NOT_IGNORED);
        return;
    }
    if (w != NULL) {
        jsm_conn_ignore(c, w);
    }
    jsm_result(c, request, JSM_WATCHING, 0, c->n_watches, NULL);
}

static void pause_tube(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_tube *t = jsm_tube_find(c->session->machine, cmd->tube);
    jsm_reply(c, request, t != NULL ? JSM_PAUSED : JSM_NOT_FOUND);
    if (t != NULL) {
        jsm_tube_pause(t, cmd->delay);
    }
}

/* ---- any job ---- */

/* Returns the command's job, or NULL if there is none in the namespace that it may name. */
static struct jsm_job *named_job(const struct jsm_conn *c, const struct cb_command *cmd)
{
    struct jsm_job *j = jsm_job_get(c->session->machine, cmd->id);
    if (j == NULL || !cb_namespace_contains(cmd->tube, jsm_tube_name(j->tube))) {
        return NULL;
    }
    jsm_job_materialize(j);
    return j;
}

/* Does the same, but also returns NULL if the command names another state. */
static struct jsm_job *job_in_state(const struct jsm_conn *c, const struct cb_command *cmd)
{
    struct jsm_job *j = named_job(c, cmd);
    return j != NULL && (cmd->state == 0 || cmd->state == jsm_job_state(j)) ? j : NULL;
}

static void reserve_job(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = named_job(c, cmd);
    if (j == NULL || jsm_job_state(j) == CB_STATE_RESERVED) {
        jsm_reply(c, request, JSM_NOT_FOUND);
        return;
    }
    jsm_conn_set_worker(c);
    jsm_grant(j, JSM_BY_RESERVE_JOB, c, request);
}

static void delete_job(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = job_in_state(c, cmd);
    bool is_clear = cmd->op == CB_OP_DELETE_HERE || cmd->op == CB_OP_DELETE_HERE_IF;
    bool is_held = j != NULL && j->holder != NULL && j->holder != c;
    if (j == NULL || (is_held && (is_clear || !jsm_ask_may_others_delete(j))) ||
        (is_clear && j->tube != c->used)) {
        jsm_reply(c, request, JSM_NOT_FOUND);
        return;
    }
    jsm_on_conn_deleting(c, j);
    j->tube->cmd_delete++;
    jsm_mark(c->session->machine, &j->tube->stored);
    jsm_job_delete(j, is_clear ? JSM_BY_CLEAR : JSM_BY_DELETE);
    jsm_reply(c, request, JSM_DELETED);
}

static void bury_if(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = job_in_state(c, cmd);
    if (j != NULL && jsm_job_state(j) != CB_STATE_BURIED) {
        j->buries++;
        jsm_job_bury(j, JSM_BY_OPERATOR_BURY);
    }
    jsm_reply(c, request, j != NULL ? JSM_BURIED : JSM_NOT_FOUND);
}

/* ---- a job that the connection holds ---- */

/* Returns NULL unless the connection holds the job. */
static struct jsm_job *held_job(const struct jsm_conn *c, uint64_t id)
{
    struct jsm_job *j = jsm_job_get(c->session->machine, id);
    return j != NULL && j->holder == c ? j : NULL;
}

static void release(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = held_job(c, cmd->id);
    if (j == NULL) {
        jsm_reply(c, request, JSM_NOT_FOUND);
        return;
    }
    enum jsm_transition why =
        jsm_ask_is_edit(j, cmd->pri, cmd->delay) ? JSM_BY_EDIT : JSM_BY_RELEASE;
    if (cmd->delay != j->delay) {
        jsm_on_delay_changing(j, why);
    }
    j->pri = cmd->pri;
    j->delay = cmd->delay;
    j->releases++;
    jsm_reply(c, request, JSM_RELEASED);
    jsm_requeue(j, why);
}

static void bury(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = held_job(c, cmd->id);
    if (j == NULL) {
        jsm_reply(c, request, JSM_NOT_FOUND);
        return;
    }
    j->pri = cmd->pri;
    j->buries++;
    jsm_requeue(j, JSM_BY_BURY);
    jsm_reply(c, request, JSM_BURIED);
}

static void touch(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = held_job(c, cmd->id);
    if (j != NULL) {
        struct jsm_work *work = &c->session->machine->work;
        if (work->touched_ttr_s == 0 || j->ttr < work->touched_ttr_s) {
            work->touched_ttr_s = j->ttr;
        }
        jsm_job_touch(j);
    }
    jsm_reply(c, request, j != NULL ? JSM_TOUCHED : JSM_NOT_FOUND);
}

/* ---- kicks ---- */

/* Kicks jobs of the command's state. Without one it kicks buried jobs if there are any, and delayed
 * ones otherwise (protocol, "kick"). More jobs than the entry has steps for need a bulk kick. */
static void kick(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_tube *t = c->used;
    struct jsm *m = t->machine;
    bool takes_buried = cmd->state != 0 ? cmd->state == CB_STATE_BURIED : t->buried.len > 0;
    enum cb_state from = takes_buried ? CB_STATE_BURIED : CB_STATE_DELAYED;
    struct jsm_row *row = takes_buried ? &t->buried : &t->delayed;
    uint64_t n = cmd->state == CB_STATE_READY ? 0 : cb_min(cmd->count, row->len);
    uint64_t steps = jsm_first_waiter(t) != NULL ? n * JSM_MATCH_STEPS : n;
    if (steps > m->steps && jsm_has(m, JSM_RULE_BULK_KICK_LIMIT) &&
        jsm_exceeds(m, JSM_LIMIT_BULK_KICKS, t->n_bulk_kicks + 1)) {
        jsm_bulk_kick_finish_smallest(t);
    }
    if (steps > m->steps && t->n_bulk_kicks < CB_BULK_KICKS_MAX) {
        jsm_bulk_kick_start(t, from, n);
        jsm_match(m);
    } else {
        n = steps > m->steps ? 1 : n;
        jsm_take_steps(m, steps);
        for (uint64_t i = 0; i < n; i++) {
            jsm_job_kick(jsm_row_first(row), JSM_BY_KICK);
        }
    }
    jsm_result(c, request, JSM_KICKED, 0, (uint32_t)n, NULL);
}

static void kick_job(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm_job *j = named_job(c, cmd);
    if (j == NULL ||
        (jsm_job_state(j) != CB_STATE_BURIED && jsm_job_state(j) != CB_STATE_DELAYED)) {
        jsm_reply(c, request, JSM_NOT_FOUND);
        return;
    }
    jsm_job_kick(j, JSM_BY_KICK);
    jsm_reply(c, request, JSM_KICKED_JOB);
}

/* ---- dispatch ---- */

static void count(struct jsm *m, enum jsm_counter counter)
{
    jsm_count(m, counter, 1);
}

void jsm_run_command(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    switch ((int)cmd->op) {
    case CB_OP_PUT:
    case CB_OP_PUT_TRACKED:
    case CB_OP_PUT_LATE:
        count(m, JSM_CMD_PUT);
        jsm_put(c, request, cmd);
        return;
    case CB_OP_PUT_REJECTED:
        count(m, JSM_CMD_PUT);
        jsm_conn_set_producer(c);
        return;
    case CB_OP_USE:
        count(m, JSM_CMD_USE);
        use(c, request, cmd);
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
