#include "node/jsm/jsm_operator.h"

#include "common/base/cb_math.h"
#include "node/jsm/jsm_internal.h"
#include "node/jsm/jsm_schedule_internal.h"

static struct cb_reply raise_next_id(struct jsm *m, const struct cb_command *cmd)
{
    m->n_news += cmd->id > m->next_job_id;
    m->next_job_id = cb_max(m->next_job_id, cmd->id);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = m->next_job_id};
}

/* A duration of 0 releases the lease. */
static struct cb_reply lease(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_lease *l = &m->lease;
    bool is_granted = l->until_ns <= m->now_ns || l->token == cmd->token;
    if (is_granted) {
        *l = (struct jsm_lease){.token = cmd->token,
                                .member = cmd->id,
                                .until_ns = jsm_time_add(m->now_ns, jsm_seconds(cmd->delay))};
    }
    return (struct cb_reply){.code = is_granted ? CB_REPLY_DONE : CB_REPLY_REFUSED,
                             .id = l->member,
                             .count = (l->until_ns - m->now_ns + CB_NS_PER_S - 1) / CB_NS_PER_S};
}

/* A redrive counts as a kick, so the same command cannot apply twice. */
static struct cb_reply redrive(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_job *j = jsm_job_settled(m, cmd->id);
    if (j == NULL || j->tube != jsm_tube_find(m, cmd->tube) || j->kicks != cmd->kicks ||
        j->state == JSM_JOB_RESERVED) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    struct cb_extras x = jsm_extras_get(j);
    if (j->state != JSM_JOB_BURIED && x.origin.len == 0) {
        return (struct cb_reply){.code = CB_REPLY_REFUSED};
    }
    struct cb_span target = cmd->note.len > 0 ? cmd->note : x.origin.len > 0 ? x.origin : cmd->tube;
    if (!jsm_admit_tube(m, target)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    }
    jsm_job_move(j, jsm_tube_get_or_make(m, target));
    x.attempts = x.attempts_before = x.failure = x.cause = 0;
    x.cause_age_ns = 0;
    x.origin = CB_SPAN_NULL;
    jsm_extras_restart(j, m->now_ns, &x);
    jsm_extras_set(j, &x);
    j->reserves = j->releases = 0;
    j->kicks++;
    jsm_job_to_ready(j);
    jsm_offer(j);
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = cmd->id};
}

static struct cb_reply run(struct jsm *m, const struct cb_command *cmd)
{
    switch ((int)cmd->op) {
    case CB_OP_RAISE_NEXT_ID:
        return raise_next_id(m, cmd);
    case CB_OP_LEASE:
        return lease(m, cmd);
    case CB_OP_LOAD_FIND:
        return jsm_source_find(m, cmd);
    case CB_OP_LOAD_BEGIN:
        return jsm_source_begin(m, cmd);
    case CB_OP_LOAD_PAUSE:
    case CB_OP_LOAD_JOB:
        return jsm_source_load(m, cmd);
    case CB_OP_POLICIES_SET:
        return jsm_policies_set(m, cmd);
    case CB_OP_REDRIVE:
        return redrive(m, cmd);
    case CB_OP_SCHEDULES_SET:
        return jsm_schedules_set(m, cmd);
    case CB_OP_SCHEDULE_STEP:
        return jsm_schedule_step(m, cmd);
    default:
        CB_UNREACHABLE("an operator's operation");
    }
}

void jsm_operate(struct jsm *m, const struct cb_command *cmd)
{
    /* No leader logs one earlier, and the records of a lower level could not hold its effect. */
    struct cb_reply reply = m->level >= cb_op_specs[cmd->op].level
                                ? run(m, cmd)
                                : (struct cb_reply){.code = CB_REPLY_REFUSED};
    const uint64_t words[] = {reply.code, reply.id, reply.count};
    jsm_digest_fold(m, words, sizeof(words) / sizeof(words[0]));
    cb_reply_own(&reply); /* a later operation of the entry may replace the source's note */
    cb_buf_append(&m->replies, &reply, sizeof(reply));
}

void jsm_replies_clear(struct jsm *m)
{
    while (cb_buf_len(&m->replies) > 0) {
        struct cb_reply reply;
        memcpy(&reply, cb_buf_span(&m->replies).ptr, sizeof(reply));
        cb_reply_fini(&reply);
        cb_buf_consume(&m->replies, sizeof(reply));
    }
}

uint64_t jsm_read_lease(const struct jsm *m, uint64_t at_ns, uint64_t *member)
{
    *member = m->lease.member;
    return cb_excess(m->lease.until_ns, at_ns);
}

const struct cb_reply *jsm_replies(const struct jsm *m, uint32_t *n)
{
    *n = (uint32_t)(cb_buf_len(&m->replies) / sizeof(struct cb_reply));
    return (const void *)cb_buf_span(&m->replies).ptr;
}
