/* Proposes the operations of operators. They enter the log in the order of their calls, so the
 * replies of this leader's own entries belong to the oldest call that still waits. */
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "node/proposer/prop_internal.h"

struct prop_call {
    struct cb_list link; /* proposer.calls */
    proposer_reply_fn done;
    void *owner;
    uint32_t n, n_replies;
    struct cb_reply replies[];
};

static enum proposer_call
admit(struct proposer *p, const struct cb_command *commands, uint32_t n, struct cb_buf *why)
{
    if (!p->is_serving) {
        return PROPOSER_CALL_NOT_LEADER;
    }
    if (cb_buf_len(&p->operator_queue.items) > p->config.session_queue_bytes) {
        cb_buf_append_str(why, "too many operations wait to be logged");
        return PROPOSER_CALL_LATER;
    }
    uint32_t level = 0;
    for (uint32_t i = 0; i < n; i++) {
        CB_ASSERT(cb_op_specs[commands[i].op].role == CB_ROLE_OPERATOR);
        if (commands[i].op == CB_OP_LOAD_JOB && prop_refuse_is_on(p)) {
            return PROPOSER_CALL_FULL; /* before its body takes space in the log */
        }
        level = (uint32_t)cb_max(level, cb_command_level(&commands[i]));
    }
    return prop_level_check(p, level, why);
}

enum proposer_call proposer_call(struct proposer *p,
                                 const struct cb_command *commands,
                                 const uint64_t *revisions,
                                 uint32_t n,
                                 proposer_reply_fn done,
                                 void *owner,
                                 struct cb_buf *why)
{
    CB_ASSERT(n > 0);
    enum proposer_call result = admit(p, commands, n, why);
    if (result != PROPOSER_CALL_TAKEN) {
        return result;
    }
    struct prop_call *call = cb_malloc(sizeof(*call) + n * sizeof(call->replies[0]));
    *call = (struct prop_call){.done = done, .owner = owner, .n = n};
    cb_list_push_back(&p->calls, &call->link);
    for (uint32_t i = 0; i < n; i++) {
        const struct jsm_item item = {.kind = JSM_ITEM_OPERATION, .command = commands[i]};
        prop_session_push(p, &p->operator_queue, &item);
        cb_put_u64(&p->revisions, revisions != NULL ? revisions[i] : 0);
    }
    return PROPOSER_CALL_TAKEN;
}

/* No operation has a revision, so the leader compares it with the applied state. That is exact only
 * if no put can come between that state and the operation in the log. */
bool prop_call_add(struct proposer *p, const struct jsm_item *operation)
{
    uint64_t revision = cb_load_le(cb_buf_span(&p->revisions).ptr, sizeof(revision));
    struct jsm_item item = *operation;
    if (revision == 0) {
        p->may_update |= item.command.op != CB_OP_JOB_DELETE;
    } else if (p->may_update || p->n_flights > 0) {
        p->is_draining = true;
        return false;
    } else if (!jsm_read_keeps_revision(p->machine, item.command.id, revision)) {
        item.command.count = 0; /* no state fits, so every member refuses it */
    }
    if (!prop_refuse_add(p, &item)) {
        entry_builder_add(&p->builder, &item);
    }
    cb_buf_consume(&p->revisions, sizeof(revision));
    return true;
}

static void finish(struct prop_call *call)
{
    cb_list_remove(&call->link);
    call->done(call->owner, call->n_replies == call->n ? call->replies : NULL, call->n);
    for (uint32_t i = 0; i < call->n_replies; i++) {
        cb_reply_fini(&call->replies[i]);
    }
    cb_free(call);
}

void prop_call_applied(struct proposer *p)
{
    uint32_t n;
    const struct cb_reply *replies = jsm_replies(p->machine, &n);
    CB_LIST_FOREACH_SAFE(it, tmp, &p->calls)
    {
        struct prop_call *call = CB_CONTAINER(it, struct prop_call, link);
        for (; n > 0 && call->n_replies < call->n; n--) {
            call->replies[call->n_replies] = *replies++;
            cb_reply_own(&call->replies[call->n_replies++]);
        }
        if (call->n_replies < call->n) {
            break;
        }
        finish(call);
    }
    CB_ASSERT(n == 0);
}

void prop_call_reset(struct proposer *p)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &p->calls)
    {
        finish(CB_CONTAINER(it, struct prop_call, link));
    }
    cb_list_remove(&p->operator_queue.queued);
    cb_buf_fini(&p->operator_queue.items);
    cb_buf_fini(&p->revisions);
    p->is_draining = false;
}
