/* A parsed command becomes a numbered request, a read beside the numbers, or an answer of our
 * own. */
#include "proxy/engine/engine_error.h"
#include "proxy/engine/engine_handover.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

/* What a command is to the cluster. */
struct route {
    enum cb_op op;            /* not 0: a numbered request */
    enum cb_op op_in;         /* not 0: replaces `op` in a namespace, as it takes any job's id */
    enum wire_read_kind read; /* not 0: a read */
    enum cb_op level_of;      /* not 0: the read needs the feature level of this operation */
    bool big;                 /* its answer may be large: one at a time */
};

static const struct route routes[BS_OP_COUNT] = {
    [BS_OP_PUT] = {.op = CB_OP_PUT},
    [BS_OP_PEEK] = {.read = WIRE_READ_PEEK, .big = true},
    [BS_OP_PEEK_READY] = {.read = WIRE_READ_PEEK_READY, .big = true},
    [BS_OP_PEEK_DELAYED] = {.read = WIRE_READ_PEEK_DELAYED, .big = true},
    [BS_OP_PEEK_BURIED] = {.read = WIRE_READ_PEEK_BURIED, .big = true},
    [BS_OP_RESERVE_WITH_TIMEOUT] = {.op = CB_OP_RESERVE_WITH_TIMEOUT, .big = true},
    [BS_OP_RESERVE_JOB] = {.op = CB_OP_RESERVE_JOB, .op_in = CB_OP_RESERVE_JOB_IN, .big = true},
    [BS_OP_RESERVE] = {.op = CB_OP_RESERVE, .big = true},
    [BS_OP_DELETE] = {.op = CB_OP_DELETE, .op_in = CB_OP_DELETE_IN},
    [BS_OP_RELEASE] = {.op = CB_OP_RELEASE},
    [BS_OP_BURY] = {.op = CB_OP_BURY},
    [BS_OP_KICK] = {.op = CB_OP_KICK},
    [BS_OP_KICK_JOB] = {.op = CB_OP_KICK_JOB, .op_in = CB_OP_KICK_JOB_IN},
    [BS_OP_TOUCH] = {.op = CB_OP_TOUCH},
    [BS_OP_STATS_JOB] = {.read = WIRE_READ_STATS_JOB},
    [BS_OP_STATS_TUBE] = {.read = WIRE_READ_STATS_TUBE},
    [BS_OP_STATS] = {.read = WIRE_READ_STATS},
    [BS_OP_USE] = {.op = CB_OP_USE},
    [BS_OP_WATCH] = {.op = CB_OP_WATCH},
    [BS_OP_IGNORE] = {.op = CB_OP_IGNORE},
    [BS_OP_LIST_TUBES_WATCHED] = {.read = WIRE_READ_LIST_TUBES_WATCHED, .big = true},
    [BS_OP_LIST_TUBE_USED] = {.read = WIRE_READ_LIST_TUBE_USED},
    [BS_OP_LIST_TUBES] = {.read = WIRE_READ_LIST_TUBES, .big = true},
    [BS_OP_SOURCE] = {.read = WIRE_READ_SOURCE, .level_of = CB_OP_LOAD_BEGIN},
    [BS_OP_PAUSE_TUBE] = {.op = CB_OP_PAUSE_TUBE},
    [BS_OP_PAUSE_KEPT] = {.op = CB_OP_PAUSE_KEPT},
    [BS_OP_DELETE_IF] = {.op = CB_OP_DELETE_IF},
    [BS_OP_KICK_IF] = {.op = CB_OP_KICK_IF},
    [BS_OP_BURY_IF] = {.op = CB_OP_BURY_IF},
    [BS_OP_DELETE_HERE] = {.op = CB_OP_DELETE_HERE},
    [BS_OP_DELETE_HERE_IF] = {.op = CB_OP_DELETE_HERE_IF},
};

enum cb_op engine_command_op(enum bs_op op)
{
    return routes[op].op;
}

/* Returns true if the command lists the client's tubes, and the proxy's copy of them is current. */
static bool lists_own_tubes(const struct engine_client *c, const struct bs_command *command)
{
    return (command->op == BS_OP_LIST_TUBES_WATCHED || command->op == BS_OP_LIST_TUBE_USED) &&
           engine_tubes_may_note(c, command);
}

static bool is_withheld(const struct engine_client *c, enum bs_op op)
{
    return c->gets_no_jobs &&
           (op == BS_OP_RESERVE || op == BS_OP_RESERVE_WITH_TIMEOUT || op == BS_OP_RESERVE_JOB);
}

/* A reply would make an idle worker ask again in a loop. */
static bool stays_unanswered(const struct engine_client *c, const struct bs_command *command)
{
    bool is_poll = command->op == BS_OP_RESERVE_WITH_TIMEOUT && command->timeout_s == 0;
    return is_withheld(c, command->op) && !is_poll && !c->eof && !engine_client_has_job(c);
}

bool engine_command_may_go(const struct engine_client *c,
                           enum bs_parse_result what,
                           const struct bs_command *command)
{
    if (what == BS_PARSE_ERROR) {
        /* A rejected put is told to the machine, so it keeps its place like a write. */
        return command->error != BS_REPLY_EXPECTED_CRLF || c->n_reads == 0;
    }
    if (what != BS_PARSE_COMMAND) {
        return true;
    }
    if (stays_unanswered(c, command)) {
        return false;
    }
    const struct route *r = &routes[command->op];
    if ((r->op != 0 || lists_own_tubes(c, command)) && c->n_reads > 0) {
        return false; /* the read must see the state before it */
    }
    return !(r->big && c->big);
}

static void answer_word(struct engine_client *c, enum bs_op op, enum bs_reply word)
{
    engine_answer_word(c, engine_slot_add(c, ENGINE_SLOT_ANSWERED, op), word);
}

static void reject_put(struct engine_client *c, enum bs_reply word)
{
    c->scope.is_producer = true;
    (void)engine_request_op(c, CB_OP_PUT_REJECTED);
    answer_word(c, BS_OP_PUT, word);
}

static void take_put_line(struct engine_client *c, const struct bs_command *command)
{
    c->put_line_ns = c->engine->now_ns;
    if (command->too_big) {
        engine_count(c->engine, WIRE_CMD_PUT);
    } else {
        c->put_open = true; /* counted with its request, or when the client goes before */
    }
}

static void take_error(struct engine_client *c, const struct bs_command *command)
{
    if (command->error == BS_REPLY_EXPECTED_CRLF) {
        c->put_open = false;
        reject_put(c, command->error);
        return;
    }
    /* Numbered alike: both come from cb_counter.def. */
    enum bs_counter counter = bs_word_counter(command->counted);
    if (counter != BS_COUNTER_NONE) {
        engine_count(c->engine, (enum wire_counter)counter);
    }
    answer_word(c, command->op, command->error);
}

static uint32_t count_of(const struct bs_command *command)
{
    return command->op == BS_OP_RESERVE_WITH_TIMEOUT ? command->timeout_s : command->count;
}

static struct cb_command request_of(const struct engine_client *c, const struct bs_command *command)
{
    bool is_put = command->op == BS_OP_PUT;
    struct cb_command request = {
        .op = routes[command->op].op,
        .id = command->id,
        .pri = command->pri,
        .delay = command->delay_s,
        .ttr = command->ttr_s,
        .count = count_of(command),
        .age_ns = is_put ? c->engine->now_ns - c->put_line_ns : 0,
        .tube = command->tube,
        .state = command->state,
        .position = is_put ? c->receipts.received_below : 0,
    };
    if (c->scope.ns != NULL && routes[command->op].op_in != 0) {
        request.op = routes[command->op].op_in;
        request.tube = engine_namespace_name(c);
    }
    return request;
}

static void delete_early(struct engine_client *c, const struct bs_command *command)
{
    const struct cb_command request = request_of(c, command);
    engine_request_early(c, &request);
    engine_jobs_remove(c, command->id);
    answer_word(c, BS_OP_DELETE, BS_REPLY_DELETED);
}

static void take_request(struct engine_client *c, struct bs_command *command)
{
    const struct cb_command request = request_of(c, command);
    bool is_put = command->op == BS_OP_PUT;
    if (is_put) {
        c->scope.is_producer = true;
        c->receipts.reported_below = request.position;
        c->receipts.n_unanswered++;
    }
    uint64_t number = engine_request(c, &request, is_put ? &command->body : NULL);
    struct engine_slot *s = engine_slot_add(c, ENGINE_SLOT_REQUEST, command->op);
    s->request = number;
    s->big = routes[command->op].big;
    if (command->op ==
        BS_OP_USE) { /* the answer names it, and may come long after the request went */
        cb_buf_append(&s->text, command->tube.ptr, command->tube.len);
    }
    if (command->op == BS_OP_DELETE || command->op == BS_OP_DELETE_HERE ||
        command->op == BS_OP_RELEASE || command->op == BS_OP_BURY) {
        engine_jobs_remove(c, command->id);
    }
    if (command->op == BS_OP_RESERVE || command->op == BS_OP_RESERVE_WITH_TIMEOUT) {
        c->waits = true;
        engine_conn_reserves(c);
    }
}

/* A worker that does not wait mostly finds nothing, and that changes nothing: it is asked first
 * whether there is something to reserve. Not if these tubes had a job the last time. */
static bool only_looks(const struct engine_client *c, const struct bs_command *command)
{
    return command->op == BS_OP_RESERVE_WITH_TIMEOUT && command->timeout_s == 0 &&
           c->engine->revision > 0 && !engine_tubes_are_busy(c);
}

static struct engine_slot *
take_read(struct engine_client *c, const struct bs_command *command, enum wire_read_kind kind)
{
    struct wire_read wire = {.kind = kind, .id = command->id, .ns = engine_namespace_name(c)};
    wire.tube = kind != WIRE_READ_SET_TUBES ? command->tube : CB_SPAN_NULL;
    if (kind == WIRE_READ_SET_TUBES || (kind == WIRE_READ_RESERVE && c->tubes.is_dirty)) {
        wire.tubes = engine_tubes_text(c);
    }
    struct engine_slot *s = engine_slot_add(c, ENGINE_SLOT_READ, command->op);
    s->big = routes[command->op].big;
    s->read = engine_read_add(c, &wire);
    s->read->slot = s;
    c->n_reads++;
    if (kind == WIRE_READ_STATS && c->scope.ns != NULL) { /* later commands must not count */
        cb_buf_append(&s->text, c->scope.ns->commands, sizeof c->scope.ns->commands);
    }
    return s;
}

void engine_command_read_unasked(struct engine_client *c, enum wire_read_kind kind)
{
    (void)take_read(c, &(struct bs_command){.op = BS_OP_NONE}, kind);
}

static void take_tube_command(struct engine_client *c, struct bs_command *command)
{
    bool is_recent = engine_note_tube(c->engine, command->tube);
    if (command->op == BS_OP_USE) {
        engine_error_note_use(c, command->tube);
    }
    if (!engine_tubes_may_note(c, command)) {
        take_request(c, command);
        if (!c->tubes.is_untracked) {
            (void)engine_tubes_change(c, command);
        }
        return;
    }
    bool stay = engine_tubes_stay(c, command);
    const struct wire_result result = engine_tubes_change(c, command);
    engine_count(c->engine, (enum wire_counter)bs_word_counter(command->op));
    bool is_early = stay ? engine_may_reply_early(c->engine) : is_recent && engine_note_early(c);
    struct engine_slot *s = is_early ? engine_slot_add(c, ENGINE_SLOT_ANSWERED, command->op)
                                     : take_read(c, command, WIRE_READ_SET_TUBES);
    if (command->op == BS_OP_USE) {
        cb_buf_append(&s->text, command->tube.ptr, command->tube.len);
    }
    if (is_early) {
        engine_answer_result(c, s, &result);
    } else {
        engine_conn_noted(c);
        s->outcome = result.outcome;
        s->count = result.count;
    }
}

/* The leader closes the stream of all clients over one forbidden request. Feature level 1 is always
 * allowed, even before the leader has reported the cluster's level. */
static bool may_request(const struct engine *e, enum cb_op op)
{
    uint32_t level = cb_op_specs[op].level;
    return level == 1 || level <= e->level;
}

/* A new connection is closed too: after a refused `use`, its next put would go to the wrong tube.
 * Returns false if the cluster has room for the command. */
static bool refuse_for_memory(struct engine_client *c, const struct bs_command *command)
{
    bool opens = !c->is_known && routes[command->op].op != 0;
    if (!engine_namespace_is_refused(c) || !(opens || engine_tubes_may_grow(c, command))) {
        return false;
    }
    answer_word(c, command->op, BS_REPLY_OUT_OF_MEMORY);
    c->finishing = opens;
    return true;
}

static void take_command(struct engine_client *c, struct bs_command *command)
{
    enum engine_grant_use use = engine_grant_take(c, command);
    if (use == ENGINE_GRANT_DELETE_EARLY) {
        delete_early(c, command);
    }
    if (use != ENGINE_GRANT_UNUSED) {
        return;
    }
    if (command->op == BS_OP_QUIT) {
        c->finishing = true;
        return;
    }
    if (command->op == BS_OP_CLUSTER || command->op == BS_OP_NAMESPACE) {
        engine_answer_cluster(c, engine_slot_add(c, ENGINE_SLOT_ANSWERED, command->op));
        return;
    }
    if (command->op == BS_OP_PUT) {
        c->put_open = false;
        if (engine_error_is_text(c, command)) {
            engine_error_take(c, command);
            return;
        }
        if (c->engine->draining) {
            reject_put(c, BS_REPLY_DRAINING);
            return;
        }
    }
    if (command->op == BS_OP_DELETE && engine_late_take_delete(c, command->id)) {
        engine_count(c->engine, WIRE_CMD_DELETE);
        answer_word(c, BS_OP_DELETE, BS_REPLY_NOT_FOUND);
        return;
    }
    if (is_withheld(c, command->op)) {
        answer_word(c, command->op,
                    command->op == BS_OP_RESERVE_JOB ? BS_REPLY_NOT_FOUND : BS_REPLY_TIMED_OUT);
        return;
    }
    if (refuse_for_memory(c, command)) {
        return;
    }
    const struct route *r = &routes[command->op];
    enum cb_op op = r->op != 0 ? r->op : r->level_of;
    if (op != 0 && !may_request(c->engine, op)) {
        engine_answer_unsupported(c, engine_slot_add(c, ENGINE_SLOT_ANSWERED, command->op), op);
        return;
    }
    /* A new connection still waits for the leader, because probes use these commands. */
    if (c->is_known && lists_own_tubes(c, command)) {
        engine_tubes_list(c, command->op);
        return;
    }
    c->big = c->big || r->big;
    if (only_looks(c, command)) {
        (void)take_read(c, command, WIRE_READ_RESERVE);
        c->waits = true;
    } else if (r->op == CB_OP_USE || r->op == CB_OP_WATCH || r->op == CB_OP_IGNORE) {
        take_tube_command(c, command);
    } else if (r->op != 0) {
        take_request(c, command);
    } else {
        (void)take_read(c, command, r->read);
    }
}

void engine_command_take(struct engine_client *c,
                         enum bs_parse_result what,
                         struct bs_command *command)
{
    switch (what) {
    case BS_PARSE_MORE:
        break;
    case BS_PARSE_PUT_LINE:
        take_put_line(c, command);
        break;
    case BS_PARSE_ERROR:
        take_error(c, command);
        break;
    case BS_PARSE_COMMAND:
        take_command(c, command);
        break;
    }
}
