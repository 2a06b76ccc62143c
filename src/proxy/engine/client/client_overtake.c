/* Workers that run several jobs on one connection.
 *
 * Under `concurrency` such a worker's reserve can wait for the worker's own jobs, whose deletes
 * would wait behind that reserve. A command on a held job therefore runs at once if only reserves
 * precede it. Those reserves keep their slots, so the replies stay in order.
 *
 * Other connections do not overtake, because a released job could then answer an earlier reserve,
 * which beanstalkd never does.
 *
 * A reserve whose job was lost in a gap (session_gap.c) is deferred too, and sent again. */
#include "proxy/engine/client/client.h"
static bool is_on_held_job(const struct engine_client *c, const struct bs_command *command)
{
    return (command->op == BS_OP_DELETE || command->op == BS_OP_RELEASE ||
            command->op == BS_OP_BURY || command->op == BS_OP_TOUCH) &&
           jobs_may_contain(c, command->id);
}

/* Returns false unless `in` begins with a complete command that has no body. */
static bool take_line(struct cb_span *in, struct bs_command *command)
{
    struct bs_parser parser;
    size_t used = 0;
    bs_parser_init(&parser, 0);
    bool is_command = in->len > 0 && bs_parse(&parser, *in, &used, command) == BS_PARSE_COMMAND;
    bs_parser_fini(&parser);
    *in = cb_span(in->ptr + used, in->len - used);
    return is_command;
}

void overtake_defer(struct engine_client *c, enum bs_op op, uint32_t timeout_s)
{
    struct client_slot *s = slot_add(c, op);
    s->timeout_s = timeout_s;
    slot_set_state(c, s, SLOT_DEFERRED);
}

bool overtake(struct engine_client *c, struct cb_span *in)
{
    struct bs_command command;
    struct cb_span rest = *in;
    uint32_t n_reserves = 0;
    bool is_command;
    while ((is_command = take_line(&rest, &command)) && client_is_reserve(command.op)) {
        n_reserves++;
    }
    /* One slot stays free, because a full pipeline would not send the deferred reserves. */
    if (!is_command || !is_on_held_job(c, &command) ||
        c->n_slots + n_reserves + 1 >= CB_CLIENT_PIPELINE_MAX) {
        return false;
    }
    for (struct bs_command reserve; n_reserves > 0 && take_line(in, &reserve); n_reserves--) {
        scope_count(c, reserve.op);
        overtake_defer(c, reserve.op, reserve.timeout_s);
    }
    *in = rest;
    scope_count(c, command.op);
    command_run(c, BS_PARSE_COMMAND, &command);
    return true;
}

void overtake_repeat(struct engine_client *c, struct client_slot *s)
{
    struct client_reserves *o = &c->reserves;
    uint64_t left_ns = cb_excess(o->until_ns, client_now(c));
    slot_set_state(c, s, SLOT_DEFERRED);
    s->op = o->until_ns != 0 ? BS_OP_RESERVE_WITH_TIMEOUT : BS_OP_RESERVE;
    s->timeout_s = (uint32_t)((left_ns + CB_NS_PER_S - 1) / CB_NS_PER_S);
    o->is_deadline_soon = o->polls;
}

void overtake_resume(struct engine_client *c)
{
    struct client_reserves *o = &c->reserves;
    struct client_slot *s = slot_find(c, SLOT_DEFERRED);
    if (c->gets_no_jobs) {
        reply_word(c, s, BS_REPLY_TIMED_OUT);
        return;
    }
    /* In beanstalkd the job would still be held, so this reserve would not wait either. */
    o->polls = o->is_deadline_soon;
    const struct cb_command request = {.op = o->polls ? CB_OP_RESERVE_WITH_TIMEOUT
                                                      : command_specs[s->op].op,
                                       .count = o->polls ? 0 : s->timeout_s};
    command_send(c, s, &request);
}

uint32_t
overtake_outcome(struct engine_client *c, const struct client_slot *s, const struct wire_result *r)
{
    struct client_reserves *o = &c->reserves;
    if (r->outcome == WIRE_RESERVED) {
        o->may_overtake = r->count != 0 || (o->may_overtake && engine_client_has_job(c));
    }
    if (!client_is_reserve(s->op)) {
        return r->outcome;
    }
    o->is_deadline_soon =
        r->outcome == WIRE_DEADLINE_SOON || (o->polls && r->outcome == WIRE_TIMED_OUT);
    o->polls = false;
    return o->is_deadline_soon ? WIRE_DEADLINE_SOON : r->outcome;
}
