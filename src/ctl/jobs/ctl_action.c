#include "ctl/jobs/ctl_action.h"

#include <inttypes.h>

#include "common/base/cb_extras.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_sort.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/client/ctl_policies.h"

_Static_assert(CTL_BATCH_MAX <= CB_OPERATIONS_MAX, "a batch is one call");
_Static_assert(CTL_BATCH_MAX + 2 <= CB_CLIENT_PIPELINE_MAX,
               "a batch is sent before a reply is read");

#define BIT(state) (1U << (state))

struct entry {
    uint64_t id, place;
    uint64_t revision; /* that it must still have, or a delete would take a newer put's work */
    uint32_t kicks;
    uint32_t tube; /* the offset of its name in `tubes` */
    uint8_t state; /* that it must still have; 0: any that the operation can change */
    bool is_dead_letter;
};

/* ---- the list ---- */

static uint32_t changeable_states(enum cb_op op)
{
    return BIT(CB_STATE_DELAYED) | (op != CB_OP_JOB_KICK ? BIT(CB_STATE_READY) : 0) |
           (op != CB_OP_JOB_BURY ? BIT(CB_STATE_BURIED) : 0);
}

bool ctl_action_can_redrive(const struct wire_job_row *job)
{
    return job->state == CB_STATE_BURIED ||
           (job->origin.len > 0 && job->state != CB_STATE_RESERVED);
}

static bool can_change(enum cb_op op, const struct wire_job_row *job)
{
    return op == CB_OP_REDRIVE
               ? ctl_action_can_redrive(job)
               : job->state <= CB_STATE_BURIED && (changeable_states(op) & BIT(job->state)) != 0;
}

static const char *tube_of(const struct ctl_action *a, const struct entry *e)
{
    return (const char *)a->tubes.base + e->tube;
}

/* A list has few tubes: the selected one, and those that hold its dead letters. */
static uint32_t add_tube(struct ctl_action *a, struct cb_span name)
{
    size_t at = 0;
    while (at < cb_buf_len(&a->tubes) &&
           !cb_span_eq(cb_span_str((const char *)a->tubes.base + at), name)) {
        at += strlen((const char *)a->tubes.base + at) + 1;
    }
    if (at == cb_buf_len(&a->tubes)) {
        cb_buf_append(&a->tubes, name.ptr, name.len);
        cb_buf_append(&a->tubes, "", 1);
    }
    return (uint32_t)at;
}

static void
add(struct ctl_action *a, const struct wire_job_row *job, const char *tube, bool keeps_state)
{
    /* A waiting worker gets the first job of a group that becomes ready, and also the next one when
     * the first is deleted. So a group is deleted from its end. */
    bool is_reversed = a->op == CB_OP_JOB_DELETE && job->place != 0;
    const struct entry e = {.id = job->id,
                            .place = is_reversed ? UINT64_MAX - job->place : job->place,
                            .kicks = (uint32_t)job->kicks,
                            .revision =
                                a->op == CB_OP_JOB_DELETE ? job->revision : CB_REVISION_FINAL,
                            .tube = add_tube(a, job->tube.len > 0 ? job->tube : cb_span_str(tube)),
                            .state = keeps_state ? (uint8_t)job->state : 0,
                            .is_dead_letter = job->origin.len > 0};
    cb_buf_append(&a->jobs, &e, sizeof(e));
    a->count++;
    a->dead_letters += job->condition == CB_CONDITION_FAILED && job->state == CB_STATE_READY;
    a->retrying += job->condition == CB_CONDITION_RETRYING;
}

struct listing {
    struct ctl_action *action;
    const struct ctl_selection *selection;
    bool is_in_namespace;
};

static void choose(void *data, const struct wire_job_row *job)
{
    const struct listing *l = data;
    const struct ctl_selection *s = l->selection;
    struct ctl_action *a = l->action;
    /* A team sees a dead letter that has left its namespace in its origin, and cannot bury it. */
    bool has_left = l->is_in_namespace && job->origin.len > 0 && cb_span_eq(job->origin, job->tube);
    if ((a->origin != NULL && !cb_span_eq(job->origin, cb_span_str(a->origin))) ||
        (has_left && a->op == CB_OP_JOB_BURY)) {
        return;
    }
    if (can_change(a->op, job)) {
        add(a, job, s->tube, s->state != 0 || s->condition != CB_CONDITION_NONE);
    } else if (a->op == CB_OP_REDRIVE && job->condition == CB_CONDITION_FAILED &&
               job->origin.len == 0) {
        bool is_outside = l->is_in_namespace && job->cause != CB_CAUSE_EXCEPTION;
        *(is_outside ? &a->from_outside : &a->of_symfony) += 1;
    }
}

static int by_place(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    return x->place != y->place ? (x->place > y->place) - (x->place < y->place)
                                : (x->id > y->id) - (x->id < y->id);
}

static int by_tube(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    return x->tube != y->tube ? (x->tube > y->tube) - (x->tube < y->tube) : by_place(a, b);
}

static const struct entry *first_entry(const struct ctl_action *a)
{
    return (const void *)cb_buf_span(&a->jobs).ptr;
}

/* Checks the next `n` jobs. An older cluster has no revisions, so there the policies must rule out
 * an update. If one would take a job out of the selection, no job may have a key, because a policy
 * can change right after this check, and a key outlasts its policy. */
static bool check_revisions(struct ctl_action *a, struct ctl_queue *q, size_t n)
{
    while (n > 0 && first_entry(a)[n - 1].revision != CB_REVISION_UNKNOWN) {
        n--;
    }
    struct ctl_policies all = {0};
    if (n == 0 || !ctl_policies_read(q->leader, &all)) {
        return n == 0;
    }
    /* A change can hide an update that has happened since the first check. */
    bool has_changed = a->is_checked && all.version != a->policies_version;
    const char *why = has_changed ? "the policies have changed meanwhile"
                      : all.version != 0 && a->depends_on_updates
                          ? "jobs are selected by body or as retrying, and a policy was once set"
                          : NULL;
    a->policies_version = a->is_checked ? a->policies_version : all.version;
    a->is_checked = true;
    const char *tube = ""; /* the last one that was looked up */
    for (const struct entry *e = first_entry(a); why == NULL && e < first_entry(a) + n; e++) {
        if (e->revision != CB_REVISION_UNKNOWN || e->state == CB_STATE_BURIED ||
            strcmp(tube, tube_of(a, e)) == 0) {
            continue;
        }
        tube = tube_of(a, e);
        if (ctl_policies_have(&all, cb_span_str(tube), CB_POLICY_UNIQUE)) {
            why = "the tube has the policy key unique, and not only buried jobs are selected";
        }
    }
    ctl_policies_fini(&all);
    return why == NULL ||
           CB_FAIL(q->error,
                   "%s, so this cluster could delete the work of a new put; upgrade all "
                   "members to 0.6.0 or later",
                   why);
}

static bool prepare(struct ctl_action *a, struct ctl_queue *q, const struct ctl_selection *s)
{
    if (a->op == CB_OP_JOB_DELETE) {
        a->depends_on_updates =
            ctl_filter_needs_bodies(&s->filter) || s->condition == CB_CONDITION_RETRYING;
        return s->state != CB_STATE_RESERVED ||
               CB_FAIL(q->error, "cannot clear reserved jobs; 'coolbeans delete ID --force' takes "
                                 "one from its worker");
    }
    return a->op == CB_OP_REDRIVE
               ? ctl_admin_check_release(q->leader, q->targets, a->op, "redriving jobs")
               : ctl_admin_check_level(q->leader, q->targets, cb_op_specs[a->op].level,
                                       "burying or kicking a selection");
}

bool ctl_action_list(struct ctl_action *a,
                     struct ctl_queue *q,
                     const struct ctl_selection *selection)
{
    struct ctl_selection s = *selection;
    if (a->op == CB_OP_JOB_KICK && s.state == 0 && s.condition == CB_CONDITION_NONE) {
        s.state = CB_STATE_BURIED;
    }
    struct wire_tube_row row;
    struct wire_job_query query = ctl_selection_query(&s);
    query.from = a->from;
    query.body_bytes = ctl_filter_needs_bodies(&s.filter) ? CB_JOB_SIZE_MAX : 0;
    s.filter.needs_errors = true;
    bool ok =
        a->from != 0 || (prepare(a, q, &s) && ctl_queue_check_selection(q, &s, &row, &a->below_id));
    s.filter.below_id = a->below_id;
    ok = ok && ctl_queue_grep(q, &query, &s.filter, UINT64_MAX, choose,
                              &(struct listing){a, &s, q->targets->ns != NULL});
    a->from = query.from;
    if (a->from == 0 && a->limit != 0 && a->count > a->limit) {
        cb_sort(a->jobs.base, a->count, sizeof(struct entry), by_place);
        a->count = a->limit;
        a->jobs.end = a->count * sizeof(struct entry);
    }
    if (a->from == 0) {
        cb_sort(a->jobs.base, a->count, sizeof(struct entry), by_tube);
    }
    return ok && (a->from != 0 || check_revisions(a, q, a->count));
}

uint64_t ctl_action_next(const struct ctl_action *a)
{
    return cb_buf_len(&a->jobs) > 0 ? first_entry(a)->id : 0;
}

void ctl_action_fini(struct ctl_action *a)
{
    cb_buf_fini(&a->jobs);
    cb_buf_fini(&a->tubes);
}

/* ---- deleting through a proxy ---- */

static bool count_reply(struct ctl_action *a, struct beanstalk *p)
{
    a->done += beanstalk_said(p, "DELETED");
    return beanstalk_said(p, "NOT_FOUND") || beanstalk_expect(p, "DELETED");
}

/* For a cluster without delete-here: a job can still change between its check and its delete. */
static bool
check_then_delete(struct ctl_action *a, struct beanstalk *p, const struct entry *jobs, size_t n)
{
    struct cb_buf commands = CB_BUF_NULL;
    for (size_t i = 0; i < n; i++) {
        cb_buf_printf(&commands, "stats-job %" PRIu64 "\r\n", jobs[i].id);
    }
    bool ok = beanstalk_send(p, cb_buf_span(&commands));
    size_t n_deletes = 0;
    cb_buf_clear(&commands);
    for (const struct entry *e = jobs; ok && e < jobs + n && (ok = beanstalk_read(p)); e++) {
        char tube[CB_TUBE_NAME_MAX + 1];
        char state[16];
        beanstalk_stat(p, "tube", tube, sizeof(tube));
        beanstalk_stat(p, "state", state, sizeof(state));
        ok = beanstalk_said(p, "NOT_FOUND") || beanstalk_expect(p, "OK");
        if (strcmp(tube, tube_of(a, e)) == 0 &&
            (e->state == 0 || strcmp(state, ctl_text_state(e->state)) == 0)) {
            cb_buf_printf(&commands, "delete %" PRIu64 "\r\n", e->id);
            n_deletes++;
        }
    }
    ok = ok && beanstalk_send(p, cb_buf_span(&commands));
    cb_buf_fini(&commands);
    for (; ok && n_deletes > 0; n_deletes--) {
        ok = beanstalk_read(p) && count_reply(a, p);
    }
    return ok;
}

/* The last `use` lets the emptied tube disappear although the connection stays open. */
static bool
send_deletes(const struct ctl_action *a, struct beanstalk *p, const struct entry *jobs, size_t n)
{
    struct cb_buf commands = CB_BUF_NULL;
    cb_buf_printf(&commands, "use %s\r\n", tube_of(a, jobs));
    for (const struct entry *e = jobs; e < jobs + n; e++) {
        if (e->state == 0) {
            cb_buf_printf(&commands, "delete-here %" PRIu64 "\r\n", e->id);
        } else {
            cb_buf_printf(&commands, "delete-here-if %" PRIu64 " %s\r\n", e->id,
                          ctl_text_state(e->state));
        }
    }
    cb_buf_append_str(&commands, "use default\r\n");
    return beanstalk_send_pipelined(p, &commands);
}

static bool
delete_by_proxy(struct ctl_action *a, struct ctl_queue *q, const struct entry *jobs, size_t n)
{
    struct beanstalk *p = &q->proxy;
    struct entry unsupported[CTL_BATCH_MAX];
    size_t n_unsupported = 0;
    bool ok = send_deletes(a, p, jobs, n) && beanstalk_read(p) && beanstalk_expect(p, "USING");
    for (size_t i = 0; ok && i < n && (ok = beanstalk_read(p)); i++) {
        if (ctl_queue_is_unsupported(q)) {
            unsupported[n_unsupported++] = jobs[i];
        } else {
            ok = count_reply(a, p);
        }
    }
    ok = ok && beanstalk_read(p) && beanstalk_expect(p, "USING");
    /* Workers change states all the time, so a state is checked right before its job's delete. */
    size_t step = jobs->state != 0 ? 1 : n_unsupported;
    for (size_t i = 0; ok && i < n_unsupported; i += step) {
        ok = check_then_delete(a, p, unsupported + i, step);
    }
    return ok;
}

/* ---- through the nodes ---- */

/* A redrive counts as a kick, so the leader refuses to redrive or kick the same entry twice. */
static struct cb_command command_for(const struct ctl_action *a, const struct entry *e)
{
    struct cb_command c = {
        .op = a->op, .id = e->id, .tube = cb_span_str(tube_of(a, e)), .kicks = e->kicks};
    if (a->op != CB_OP_REDRIVE) {
        c.count = e->state != 0 ? BIT(e->state) : changeable_states(a->op);
        c.count |= e->is_dead_letter ? CB_SEEN_AS_DEAD_LETTER : 0;
    } else if (a->to != NULL) {
        c.note = cb_span_str(a->to);
    }
    return c;
}

/* The tool resends an operation after a failover, and another operator may have been faster. A
 * worker may even have finished a job that the first request has made ready. */
static enum ctl_move_result
find_effect(struct ctl_queue *q, enum cb_op op, const struct wire_job_row *was, bool is_resent)
{
    struct ctl_job now;
    if (!ctl_access_by_nodes.read(q, was->id, false, &now)) { /* a redrive has no proxy */
        if (!q->is_missing || !(op == CB_OP_JOB_DELETE || is_resent)) {
            return CTL_MOVE_FAILED;
        }
        cb_buf_clear(q->error);
        return op == CB_OP_JOB_BURY ? CTL_MOVE_OUTDATED : CTL_MOVE_DONE;
    }
    bool is_buried = now.row.state == CB_STATE_BURIED || now.row.buries > was->buries;
    bool is_kicked = op != CB_OP_JOB_DELETE && now.row.kicks != was->kicks;
    return (op == CB_OP_JOB_BURY ? is_buried : is_kicked) ? CTL_MOVE_DONE : CTL_MOVE_OUTDATED;
}

static bool apply_by_nodes(struct ctl_action *a,
                           struct ctl_queue *q,
                           const struct entry *jobs,
                           size_t n,
                           bool has_revisions)
{
    struct cb_command *commands = cb_calloc(n, sizeof(*commands));
    struct cb_reply *replies = cb_calloc(n, sizeof(*replies));
    uint64_t revisions[CTL_BATCH_MAX];
    for (size_t i = 0; i < n; i++) {
        commands[i] = command_for(a, &jobs[i]);
        revisions[i] = jobs[i].revision > CB_REVISION_FINAL ? jobs[i].revision : 0;
    }
    bool ok = ctl_admin_apply_to_revisions(q->leader, commands, has_revisions ? revisions : NULL,
                                           (uint32_t)n, replies);
    bool is_full = false;
    /* An older leader cannot read a job by its id. */
    bool is_resent = ok && ctl_leader_has_resent(q->leader) &&
                     ctl_leader_level(q->leader) >= cb_op_specs[CB_OP_JOB_KICK].level;
    for (size_t i = 0; ok && i < n; i++) {
        struct wire_job_row was = {.id = jobs[i].id, .kicks = jobs[i].kicks, .buries = UINT64_MAX};
        enum ctl_move_result result = replies[i].code == CB_REPLY_DONE ? CTL_MOVE_DONE
                                      : is_resent ? find_effect(q, a->op, &was, true)
                                                  : CTL_MOVE_OUTDATED;
        a->done += result == CTL_MOVE_DONE;
        ok = result != CTL_MOVE_FAILED;
        is_full |= replies[i].code == CB_REPLY_FULL;
    }
    if (is_full) {
        cb_buf_append_str(q->error, "the cluster is too full for more tubes; let workers finish "
                                    "the jobs that are ready, or name one tube with --to");
    }
    cb_free(commands);
    cb_free(replies);
    return ok && !is_full;
}

bool ctl_action_apply(struct ctl_action *a, struct ctl_queue *q, uint64_t most)
{
    const struct entry *jobs = first_entry(a);
    size_t n = 0;
    most = cb_min(cb_min(most, CTL_BATCH_MAX), cb_buf_len(&a->jobs) / sizeof(*jobs));
    bool has_revisions = false;
    for (; n < most && jobs[n].tube == jobs->tube; n++) {
        has_revisions |= jobs[n].revision > CB_REVISION_FINAL;
    }
    bool by_nodes = has_revisions || a->op != CB_OP_JOB_DELETE || q->targets->uses_nodes;
    bool ok = n == 0 ||
              (check_revisions(a, q, n) && (by_nodes ? apply_by_nodes(a, q, jobs, n, has_revisions)
                                                     : delete_by_proxy(a, q, jobs, n)));
    cb_buf_consume(&a->jobs, ok ? n * sizeof(*jobs) : 0);
    return ok;
}

/* ---- one job ---- */

bool ctl_action_on_job(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job)
{
    struct ctl_action a = {.op = op};
    if (can_change(op, &job->row)) {
        add(&a, &job->row, job->tube, true);
    }
    bool ok =
        (a.count == 0 || prepare(&a, q, &(struct ctl_selection){0})) && ctl_action_apply(&a, q, 1);
    if (ok && a.done == 0) {
        cb_buf_printf(q->error, "job %" PRIu64 " %s", job->row.id,
                      a.count > 0           ? "has changed meanwhile"
                      : op == CB_OP_REDRIVE ? "is not buried, and is not a waiting dead letter"
                                            : "is reserved");
    }
    ctl_action_fini(&a);
    return ok && a.done > 0;
}

enum ctl_move_result ctl_move_job(struct ctl_queue *q, enum cb_op op, const struct ctl_job *job)
{
    const struct cb_command command = {
        .op = op,
        .id = job->row.id,
        .tube = cb_span_str(job->tube),
        .count = BIT(job->row.state) | (job->row.origin.len > 0 ? CB_SEEN_AS_DEAD_LETTER : 0),
        .reserves = (uint32_t)job->row.reserves,
        .kicks = (uint32_t)job->row.kicks};
    struct cb_reply reply;
    if (!ctl_admin_apply(q->leader, &command, 1, &reply)) {
        q->is_lost = true;
        return CTL_MOVE_FAILED;
    }
    return reply.code == CB_REPLY_DONE ? CTL_MOVE_DONE : find_effect(q, op, &job->row, false);
}
