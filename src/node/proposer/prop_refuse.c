/* Keeps the bodies of refused puts out of the log.
 *
 * A refused put still needs a log item, because it has a request number and a result. The state
 * machine refuses every put while JSM_ITEM_SPACE is set, so at such a position the body can be left
 * out. Members of every feature level apply these items alike. Error texts are left out too. */
#include "node/proposer/prop_internal.h"

/* Smallest body that is worth two more items. */
#define WRAPPED_BODY_MIN CB_KIB
#define WRAPPED_ITEMS 3

bool prop_refuse_is_on(const struct proposer *p)
{
    return p->short_proposed ? p->short_told : jsm_is_short_of_space(p->machine);
}

/* The applied state decides only if no item in flight can make the put fit. */
static bool exceeds_limits(const struct proposer *p, uint64_t body_len)
{
    return p->freeing_batch <= p->applied_batch && !jsm_is_within_capacity(p->machine, body_len);
}

static void add_space_item(struct proposer *p, bool is_short)
{
    entry_builder_add(&p->builder, &(struct jsm_item){.kind = JSM_ITEM_SPACE, .number = is_short});
}

static bool is_delete(uint32_t op)
{
    return op == CB_OP_DELETE || op == CB_OP_DELETE_IF || op == CB_OP_DELETE_HERE ||
           op == CB_OP_DELETE_HERE_IF || op == CB_OP_DELETE_IN || op == CB_OP_JOB_DELETE;
}

bool prop_refuse_add(struct proposer *p, const struct jsm_item *request)
{
    bool is_short = prop_refuse_is_on(p);
    if (!is_short && p->config.limits.jobs == 0 && p->config.limits.bytes == 0) {
        return false;
    }
    if (is_delete(request->command.op)) {
        p->freeing_batch = p->batch + 1;
    }
    if (!cb_op_is_put(request->command.op) &&
        !(is_short && request->command.op == CB_OP_JOB_ERROR)) {
        return false;
    }
    struct jsm_item item = *request;
    size_t body_len = item.command.body.len;
    item.command.body = CB_SPAN_NULL;
    if (is_short) {
        entry_builder_add(&p->builder, &item);
        return true;
    }
    if (body_len < WRAPPED_BODY_MIN || !exceeds_limits(p, body_len) ||
        entry_builder_count(&p->builder) + WRAPPED_ITEMS > CB_ENTRY_COMMANDS_MAX) {
        return false;
    }
    /* Without its body the put might be within the limits. */
    add_space_item(p, true);
    entry_builder_add(&p->builder, &item);
    add_space_item(p, false);
    return true;
}
