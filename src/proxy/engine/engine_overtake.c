/* Workers that run several jobs on one connection.
 *
 * Under `concurrency` such a worker's reserve can wait for the worker's own jobs, whose deletes
 * would wait behind that reserve. A command on a held job therefore runs at once if only reserves
 * precede it. Those reserves keep their slots, so the replies stay in order.
 *
 * Other connections do not overtake, because a released job could then answer an earlier reserve,
 * which beanstalkd never does. */
#include "common/base/cb_math.h"
#include "proxy/engine/engine_handover.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

static bool is_reserve(enum bs_op op)
{
    return op == BS_OP_RESERVE || op == BS_OP_RESERVE_WITH_TIMEOUT;
}

static bool is_on_held_job(const struct engine_client *c, const struct bs_command *command)
{
    return (command->op == BS_OP_DELETE || command->op == BS_OP_RELEASE ||
            command->op == BS_OP_BURY || command->op == BS_OP_TOUCH) &&
           engine_jobs_may_contain(c, command->id);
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

static void defer(struct engine_client *c, enum bs_op op, uint32_t timeout_s)
{
    engine_slot_add(c, ENGINE_SLOT_DEFERRED, op)->timeout_s = timeout_s;
    c->overtaking.n_deferred++;
}

bool engine_overtake(struct engine_client *c, struct cb_span *in)
{
    struct bs_command command;
    struct cb_span rest = *in;
    uint32_t n_reserves = 0;
    bool is_command;
    while ((is_command = take_line(&rest, &command)) && is_reserve(command.op)) {
        n_reserves++;
    }
    /* One slot stays free, because a full pipeline would not send the deferred reserves. */
    if (!is_command || !is_on_held_job(c, &command) ||
        c->n_slots + n_reserves + 1 >= CB_CLIENT_PIPELINE_MAX) {
        return false;
    }
    for (struct bs_command reserve; n_reserves > 0 && take_line(in, &reserve); n_reserves--) {
        engine_namespace_count(c, reserve.op);
        defer(c, reserve.op, reserve.timeout_s);
    }
    *in = rest;
    engine_namespace_count(c, command.op);
    engine_command_take(c, BS_PARSE_COMMAND, &command);
    return true;
}

void engine_overtake_repeat(struct engine_client *c, struct engine_slot *s)
{
    uint64_t left_ns = cb_excess(c->wait_until_ns, c->engine->now_ns);
    s->kind = ENGINE_SLOT_DEFERRED;
    s->op = c->wait_until_ns != 0 ? BS_OP_RESERVE_WITH_TIMEOUT : BS_OP_RESERVE;
    s->timeout_s = (uint32_t)((left_ns + CB_NS_PER_S - 1) / CB_NS_PER_S);
    s->request = 0;
    s->big = c->big = c->waits = false;
    c->overtaking.n_deferred++;
    c->overtaking.is_deadline_soon = c->overtaking.polls;
}

struct engine_slot *engine_overtake_take_deferred(struct engine_client *c)
{
    struct cb_list *at = c->slots.next;
    while (CB_CONTAINER(at, struct engine_slot, link)->kind != ENGINE_SLOT_DEFERRED) {
        at = at->next;
    }
    struct engine_slot *s = CB_CONTAINER(at, struct engine_slot, link);
    c->overtaking.n_deferred--;
    s->kind = ENGINE_SLOT_REQUEST;
    return s;
}

void engine_overtake_resume(struct engine_client *c)
{
    struct engine_overtaking *o = &c->overtaking;
    struct engine_slot *s = engine_overtake_take_deferred(c);
    if (c->gets_no_jobs) {
        engine_answer_word(c, s, BS_REPLY_TIMED_OUT);
        return;
    }
    /* In beanstalkd the job would still be held, so this reserve would not wait either. */
    o->polls = o->is_deadline_soon;
    const struct cb_command command = {.op = o->polls ? CB_OP_RESERVE_WITH_TIMEOUT
                                                      : engine_command_op(s->op),
                                       .count = o->polls ? 0 : s->timeout_s};
    s->request = engine_request(c, &command, NULL);
    s->big = c->big = c->waits = true;
}

uint32_t engine_overtake_result(struct engine_client *c,
                                const struct engine_slot *s,
                                const struct wire_result *r)
{
    struct engine_overtaking *o = &c->overtaking;
    if (r->outcome == WIRE_RESERVED) {
        o->is_allowed = r->count != 0 || (o->is_allowed && engine_client_has_job(c));
    }
    if (!is_reserve(s->op)) {
        return r->outcome;
    }
    o->is_deadline_soon =
        r->outcome == WIRE_DEADLINE_SOON || (o->polls && r->outcome == WIRE_TIMED_OUT);
    o->polls = false;
    return o->is_deadline_soon ? WIRE_DEADLINE_SOON : r->outcome;
}

/* ---- handover ---- */

enum saved_slot { SAVED_END, SAVED_REPLY, SAVED_RESERVE, SAVED_RESERVE_WITH_TIMEOUT };

void engine_overtaking_save(const struct engine_client *c, struct cb_buf *out)
{
    cb_put_u8(out, c->overtaking.is_allowed);
    cb_put_u8(out, c->overtaking.is_deadline_soon);
    cb_put_u8(out, c->overtaking.polls);
    CB_LIST_FOREACH(it, &c->slots)
    {
        const struct engine_slot *s = CB_CONTAINER(it, struct engine_slot, link);
        if (s->kind == ENGINE_SLOT_ANSWERED) {
            cb_put_u8(out, SAVED_REPLY);
            cb_put_bytes(out, cb_buf_span(&s->text));
        } else if (s->kind == ENGINE_SLOT_DEFERRED) {
            cb_put_u8(out, s->op == BS_OP_RESERVE ? SAVED_RESERVE : SAVED_RESERVE_WITH_TIMEOUT);
            cb_put_varint(out, s->timeout_s);
        }
    }
    cb_put_u8(out, SAVED_END);
}

void engine_overtaking_restore(struct engine_client *c, struct cb_reader *in)
{
    c->overtaking.is_allowed = cb_get_u8(in) != 0;
    c->overtaking.is_deadline_soon = cb_get_u8(in) != 0;
    c->overtaking.polls = cb_get_u8(in) != 0;
    uint64_t kind;
    while ((kind = cb_get_varint_max(in, SAVED_RESERVE_WITH_TIMEOUT)) != SAVED_END) {
        /* A reply waits only behind a reserve. */
        in->failed |= c->closing || c->n_slots + 1 >= CB_CLIENT_PIPELINE_MAX ||
                      (kind == SAVED_REPLY && c->n_slots == 0);
        if (in->failed) {
            return;
        }
        if (kind == SAVED_REPLY) {
            struct cb_span text = cb_get_bytes(in, CB_LINE_MAX);
            cb_buf_append(&engine_slot_add(c, ENGINE_SLOT_ANSWERED, BS_OP_NONE)->text, text.ptr,
                          text.len);
        } else {
            uint64_t max = kind == SAVED_RESERVE ? 0 : CB_RESERVE_TIMEOUT_MAX;
            defer(c, kind == SAVED_RESERVE ? BS_OP_RESERVE : BS_OP_RESERVE_WITH_TIMEOUT,
                  (uint32_t)cb_get_varint_max(in, max));
        }
    }
}
