/* An operator who lists jobs, and later deletes, buries, kicks or moves them through the leader.
 *
 * D14: such a change applies only to the job as listed. At feature level 7 the leader compares
 * revisions, so the oracle cannot see a mistake there. This file therefore compares each
 * listed job with the model's job at the operation's place in the log. */
#include <inttypes.h>

#include "common/base/cb_map.h"
#include "common/base/cb_mem.h"
#include "model/lockstep_policy.h"
#include "sim/sim_client_internal.h"
#include "sim/sim_faults_internal.h"

#define CALL_MAX 4
#define MOVE_TUBES 4

struct change {
    struct cb_command command;
    uint8_t tube[CB_TUBE_NAME_MAX];
    uint64_t revision;       /* 0: none is sent */
    struct model_job listed; /* its pointers may dangle */
    uint64_t matches;        /* count_matches when it was listed */
    bool had_standbys;       /* at that time */
    bool is_logged;
    struct cb_reply log_reply; /* if it is logged */
};

struct call {
    struct sim *sim;
    struct sim_node *node;
    enum cb_op op;
    bool has_revisions;
    uint32_t n;
    struct change changes[CALL_MAX];
};

[[noreturn]] static void fail(struct sim *s, const struct cb_command *q, const char *what)
{
    sim_fail(s, "D14", "%s of job %" PRIu64 " %s", cb_op_specs[q->op].name, q->id, what);
}

/* ---- the log ---- */

/* Counts the puts that have matched any job, or that a timer may still apply. */
static uint64_t count_matches(const struct model *m)
{
    return m->n_actions[CB_ACTION_DUPLICATE] + m->n_standbys_kept + m->n_late_puts;
}

static bool has_newer_put(const struct change *c, const struct model_job *j)
{
    return j->matches != c->listed.matches || j->body_order != c->listed.body_order ||
           (c->listed.reserves > 0 && j->reserves == 0);
}

static bool is_as_listed(const struct change *c, const struct model_job *j)
{
    return j != NULL && j->state == c->listed.state && j->kicks == c->listed.kicks &&
           (j->state != CB_STATE_RESERVED || j->reserves == c->listed.reserves);
}

/* A waiting worker may have reserved the job since. */
static void check_move(struct sim *s, const struct change *c, const struct model_job *before)
{
    const struct cb_command *q = &c->command;
    const struct model *m = sim_oracle_model(s->oracle);
    const struct model_job *after = model_job(m, q->id);
    if (before->reserves != c->listed.reserves) {
        fail(s, q, "was applied, although the job had run");
    }
    if (after == NULL) {
        fail(s, q, "deleted it");
    }
    bool is_later = (q->count & CB_MOVE_TIME) != 0 && q->position > m->now;
    if ((q->note.len > 0 && !cb_span_eq(model_span(after->tube->name), q->note)) ||
        after->pri != ((q->count & CB_MOVE_PRIORITY) != 0 ? q->pri : before->pri) ||
        (is_later && (after->state != CB_STATE_DELAYED || after->deadline != q->position))) {
        fail(s, q, "succeeded, but the job has other values");
    }
    if (after->reserves != before->reserves + (after->state == CB_STATE_RESERVED) ||
        after->releases != before->releases || after->attempts != before->attempts ||
        after->kicks != before->kicks) {
        fail(s, q, "changed its counts");
    }
}

static void check_done(struct sim *s, const struct change *c, const struct model_job *before)
{
    const struct cb_command *q = &c->command;
    const struct model_job *after = model_job(sim_oracle_model(s->oracle), q->id);
    if (!is_as_listed(c, before)) {
        fail(s, q, "was applied, although the job had changed");
    }
    if (q->op == CB_OP_JOB_MOVE) {
        check_move(s, c, before);
        return;
    }
    if (c->revision != 0 && has_newer_put(c, before)) {
        fail(s, q, "took the work of a put that came after its revision");
    }
    bool has_effect = q->op == CB_OP_JOB_DELETE ? after == NULL
                      : q->op == CB_OP_JOB_BURY ? after != NULL && after->state == CB_STATE_BURIED
                                                : after != NULL && after->kicks == q->kicks + 1;
    if (!has_effect) {
        fail(s, q, "succeeded, but had no effect");
    }
    s->counters.operator_deletes += q->op == CB_OP_JOB_DELETE;
    s->counters.operator_buries += q->op == CB_OP_JOB_BURY;
    s->counters.operator_kicks += q->op == CB_OP_JOB_KICK;
    if (before->state == CB_STATE_RESERVED) {
        s->counters.operator_forced++;
        sim_answers_forced(s->answers, q->id);
    }
    s->counters.revisions_matched += c->revision != 0;
}

static void check_leader_refusal(struct sim *s, const struct change *c, const struct model_job *j)
{
    if (c->revision == 0) {
        fail(s, &c->command, "has no revision, but the leader refused it");
    }
    if (!is_as_listed(c, j)) {
        return;
    }
    s->counters.revisions_outdated += has_newer_put(c, j);
    if (j->reserves == c->listed.reserves && j->key.ptr != NULL && !c->had_standbys &&
        c->matches == count_matches(sim_oracle_model(s->oracle))) {
        fail(s, &c->command, "was refused, although nothing can have changed its revision");
    }
}

void sim_job_changes_applied(void *data,
                             const struct cb_command *q,
                             const struct model_job *before,
                             const struct cb_reply *reply)
{
    struct sim *s = data;
    struct change *c = cb_map_remove(&s->job_changes, q->id);
    if (c == NULL ||
        c->command.op != (q->op == CB_OP_JOB_DELETE_REVISION ? CB_OP_JOB_DELETE : q->op)) {
        fail(s, q, "is in the log more often than a leader accepted it");
    }
    c->is_logged = true;
    c->log_reply = *reply;
    s->counters.operator_refused += reply->code != CB_REPLY_DONE;
    if (reply->code == CB_REPLY_DONE) {
        check_done(s, c, before);
    } else if (q->op == CB_OP_JOB_MOVE) {
        s->counters.moves_refused += reply->count != CB_MOVE_CHANGED;
    } else if (q->count != c->command.count) {
        check_leader_refusal(s, c, before);
    } else if (q->op == CB_OP_JOB_DELETE_REVISION && is_as_listed(c, before)) {
        s->counters.revisions_outdated += has_newer_put(c, before);
    }
}

/* ---- calls ---- */

static void call_destroy(void *arg)
{
    struct call *c = arg;
    for (uint32_t i = 0; i < c->n; i++) {
        if (!c->changes[i].is_logged) {
            (void)cb_map_remove(&c->sim->job_changes, c->changes[i].command.id);
        }
    }
    cb_free(c);
}

static void on_replies(void *owner, const struct cb_reply *replies, uint32_t n)
{
    struct call *c = owner;
    struct sim *s = c->sim;
    if (replies == NULL) {
        s->counters.operator_lost++;
        return; /* the call stays, because the next leader may commit its entry */
    }
    CB_ASSERT(n == c->n);
    for (uint32_t i = 0; i < n; i++) {
        const struct change *change = &c->changes[i];
        sim_note(s, replies[i].code, replies[i].id);
        if (!change->is_logged || replies[i].code != change->log_reply.code ||
            replies[i].id != change->log_reply.id) {
            fail(s, &change->command, "got a reply that differs from the log");
        }
    }
    call_destroy(c);
}

static void on_arrival(void *arg)
{
    struct call *c = arg;
    struct proposer *p = core_proposer(c->node->core);
    struct cb_command commands[CALL_MAX];
    uint64_t revisions[CALL_MAX] = {0};
    for (uint32_t i = 0; i < c->n; i++) {
        commands[i] = c->changes[i].command;
        revisions[i] = c->changes[i].revision;
    }
    struct cb_buf why = CB_BUF_NULL;
    if (proposer_call(p, commands, c->has_revisions ? revisions : NULL, c->n, on_replies, c,
                      &why) == PROPOSER_CALL_TAKEN) {
        c->sim->counters.revisions_waited += revisions[0] != 0 && proposer_bytes_in_flight(p) > 0;
    } else {
        call_destroy(c);
    }
    cb_buf_fini(&why);
}

static void send_call(void *arg)
{
    struct call *c = arg;
    struct sim *s = c->sim;
    c->node = sim_leader(s);
    if (c->node != NULL && c->n > 0 && sim_is_safety(s)) {
        fake_at(&c->node->fake->process, sim_now(s), on_arrival, call_destroy, c);
    } else {
        call_destroy(c);
    }
}

/* ---- listing jobs ---- */

/* Returns NULL unless the leader has the model's state, so that a job can be read from both. */
static struct call *call_create(struct sim *s, enum cb_op op, bool has_revisions)
{
    struct sim_node *leader = sim_leader(s);
    if (leader == NULL || core_applied(leader->core)->index != sim_oracle_index(s->oracle)) {
        return NULL;
    }
    const struct call c = {.sim = s, .node = leader, .op = op, .has_revisions = has_revisions};
    return cb_memdup(&c, sizeof(c));
}

/* A job has one change at a time, so its id identifies the change in the log. */
static void add_job(struct call *c, const struct model_job *j)
{
    struct sim *s = c->sim;
    const struct model *m = sim_oracle_model(s->oracle);
    struct jsm_job_view view;
    if (j == NULL || c->n == CALL_MAX || cb_map_get(&s->job_changes, j->id) != NULL ||
        (c->op == CB_OP_JOB_KICK && j->state == CB_STATE_READY) ||
        (c->has_revisions && j->state == CB_STATE_RESERVED) ||
        !jsm_read_job(core_machine(c->node->core), j->id, &view)) {
        return;
    }
    struct model_job *listed = model_job(m, j->id);
    listed->listed_revision = view.revision;
    listed->listed_order = j->body_order;
    listed->was_listed_unreserved = j->reserves == 0;
    struct change *change = &c->changes[c->n++];
    *change = (struct change){
        .command = {.op = c->op,
                    .id = j->id,
                    .tube = cb_span(change->tube, view.tube.len),
                    .count = 1U << view.state,
                    .reserves = view.reserves,
                    .kicks = view.kicks},
        .revision = c->has_revisions && view.revision != CB_REVISION_FINAL ? view.revision : 0,
        .listed = *j,
        .matches = count_matches(m),
        .had_standbys = m->n_standbys > 0};
    memcpy(change->tube, view.tube.ptr, view.tube.len);
    cb_map_put(&s->job_changes, j->id, change);
}

static bool has_key(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->key.ptr != NULL;
}

static bool is_waiting(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->state == CB_STATE_READY || j->state == CB_STATE_DELAYED;
}

static bool awaits_worker(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->awaits_worker && j->state == CB_STATE_DELAYED;
}

/* Applications expect each job in the tube of its put. */
static void add_moves(struct call *c)
{
    struct sim *s = c->sim;
    const struct model *m = sim_oracle_model(s->oracle);
    uint32_t flags = CB_SEEN_RESERVES | (uint32_t)sim_between(s, 0, 3) * CB_MOVE_PRIORITY;
    uint64_t due_ns = m->now + sim_between(s, 0, SECONDS(2));
    uint16_t to = (uint16_t)sim_between(s, 0, s->options.has_apps ? 0 : MOVE_TUBES);
    add_job(c, lockstep_pick_job(&s->rng, m, awaits_worker)); /* that wait is rare and short */
    for (uint64_t n = sim_between(s, 0, CALL_MAX - 1); n > 0; n--) {
        add_job(c, lockstep_pick_job(&s->rng, m, sim_one_in(s, 2) ? has_key : is_waiting));
    }
    for (struct change *change = c->changes; change < c->changes + c->n; change++) {
        change->command.count |= flags;
        change->command.pri = (uint32_t)sim_between(s, 0, 9);
        change->command.position = due_ns;
        if (to > 0) {
            (void)sc_tube_number(s->shared, to - 1); /* so that the drain visits it */
            change->command.note = cb_span_str(sc_tube_name(s->shared, to - 1));
        }
    }
}

static void send_later(struct call *c)
{
    struct sim *s = c->sim;
    /* A prompt can outlast the leader that listed the jobs. */
    uint64_t delay_ns = sim_one_in(s, 3) ? sim_between(s, 0, SECONDS(3)) : sim_latency(s);
    sim_at(s, sim_now(s) + delay_ns, send_call, c);
}

static void on_move_tick(void *arg)
{
    struct sim *s = arg;
    if (!sim_is_safety(s)) {
        return;
    }
    struct call *c = call_create(s, CB_OP_JOB_MOVE, false);
    if (c != NULL) {
        add_moves(c);
        send_later(c);
    }
    sim_at(s, sim_now(s) + sim_between(s, 0, SECONDS(1)), on_move_tick, s);
}

static void on_tick(void *arg)
{
    static const enum cb_op ops[] = {CB_OP_JOB_DELETE, CB_OP_JOB_BURY, CB_OP_JOB_KICK};
    struct sim *s = arg;
    if (!sim_is_safety(s)) {
        return;
    }
    enum cb_op op = ops[sim_between(s, 0, 2)];
    struct call *c = call_create(s, op, op == CB_OP_JOB_DELETE && sim_one_in(s, 2));
    if (c != NULL) {
        for (uint64_t n = sim_between(s, 1, CALL_MAX); n > 0; n--) {
            add_job(c, lockstep_pick_job(&s->rng, sim_oracle_model(s->oracle), has_key));
        }
        send_later(c);
    }
    sim_at(s, sim_now(s) + sim_between(s, 0, SECONDS(2)), on_tick, s);
}

void sim_job_changes_race(struct sim *s, struct cb_span body)
{
    const struct model *m = sim_oracle_model(s->oracle);
    struct call *c = sim_one_in(s, 2) ? call_create(s, CB_OP_JOB_DELETE, true) : NULL;
    if (c == NULL) {
        return;
    }
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        if (has_key(m, m->jobs[i]) && cb_span_eq(model_span(m->jobs[i]->body), body)) {
            add_job(c, m->jobs[i]);
        }
    }
    sim_at(s, sim_now(s) + sim_between(s, 0, s->options.disk_ns), send_call, c);
    if (c->n > 0 && sim_one_in(s, 4)) {
        sim_faults_moment(s);
    }
}

/* The history's check cannot explain a change that no client has sent. The applications' checks
 * must hold beside moves. */
void sim_job_changes_start(struct sim *s)
{
    if (s->options.has_policies) {
        sim_at(s, sim_now(s), on_tick, s);
    }
    if (s->options.has_policies || (s->options.has_apps && s->options.seed % 2 == 0)) {
        sim_at(s, sim_now(s), on_move_tick, s);
    }
}
