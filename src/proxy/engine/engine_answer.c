/* Answers in the order of their commands: each has a slot, and is written when all before it
 * are. */
#include "common/base/cb_mem.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

/* While clients have not read this much, a peek of a large job and a list of tubes that takes more
 * than a message are refused. Each connection can ask for its own copy of them. */
#define UNREAD_MAX (256 * CB_MIB)
#define LIST_HEAD 32 /* of the line in front of a list, at most */
/* What a node says of a list's size is believed up to here; what is longer still grows. */
#define LIST_ROOM_MAX (64 * CB_MIB)

struct engine_slot *
engine_slot_add(struct engine_client *c, enum engine_slot_kind kind, enum bs_op op)
{
    struct engine_slot *s = cb_malloc(sizeof *s);
    *s = (struct engine_slot){.kind = kind, .op = op, .taken_ns = c->engine->now_ns};
    cb_list_push_back(&c->slots, &s->link);
    c->n_slots++;
    return s;
}

static void slot_remove(struct engine_client *c, struct engine_slot *s)
{
    if (s->read != NULL) {
        engine_read_remove(c->engine, s->read);
    }
    cb_list_remove(&s->link);
    c->n_slots--;
    cb_buf_fini(&s->text);
    cb_free(s);
}

void engine_slots_drop(struct engine_client *c)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &c->slots)
    {
        slot_remove(c, CB_CONTAINER(it, struct engine_slot, link));
    }
    c->n_reads = 0;
    c->overtaking.n_deferred = 0;
}

static struct engine_slot *first_slot(const struct engine_client *c)
{
    struct cb_list *first = cb_list_first(&c->slots);
    return first == NULL ? NULL : CB_CONTAINER(first, struct engine_slot, link);
}

/* Where the answer of `s` is to be written: to the client when it is the next in order. */
static struct cb_buf *begin(struct engine_client *c, struct engine_slot *s)
{
    return first_slot(c) == s ? &c->out : &s->text;
}

/* What is answered at the front of the order goes out. */
static void emit(struct engine_client *c, size_t out_before)
{
    struct engine_slot *s;
    while ((s = first_slot(c)) != NULL && s->kind == ENGINE_SLOT_ANSWERED) {
        struct cb_span text = cb_buf_span(&s->text);
        if (cb_buf_len(&c->out) == 0 && text.len > 0) { /* it may be megabytes */
            cb_buf_fini(&c->out);
            c->out = cb_buf_take(&s->text);
        } else {
            cb_buf_append(&c->out, text.ptr, text.len);
        }
        engine_receipt_expect(c, s, cb_buf_len(&c->out) - out_before);
        slot_remove(c, s);
    }
}

static void
end(struct engine_client *c, struct engine_slot *s, enum bs_reply word, size_t out_before)
{
    struct engine_tally *tally = &c->engine->commands[s->op];
    tally->answers[word] += word != BS_REPLY_NONE;
    histogram_add(&tally->times, c->engine->now_ns - s->taken_ns);
    if (s->kind == ENGINE_SLOT_READ) {
        c->n_reads--;
        engine_read_remove(c->engine, s->read);
        s->read = NULL;
    }
    if (s->big) {
        c->big = false;
    }
    if (s->op == BS_OP_RESERVE || s->op == BS_OP_RESERVE_WITH_TIMEOUT) {
        c->waits = false;
    }
    s->kind = ENGINE_SLOT_ANSWERED;
    emit(c, out_before);
    size_t written = cb_buf_len(&c->out) - out_before;
    if (written > 0) {
        c->out_pending += written;
        c->receipts.output_end += written;
        c->engine->ops.client_output(c->engine->ops.ctx, c->user);
    }
}

void engine_answer_nothing(struct engine_client *c, struct engine_slot *s)
{
    end(c, s, BS_REPLY_NONE, cb_buf_len(&c->out));
}

void engine_answer_word(struct engine_client *c, struct engine_slot *s, enum bs_reply word)
{
    size_t before = cb_buf_len(&c->out);
    bs_reply_word(begin(c, s), word);
    end(c, s, word, before);
}

static bool is_own_node(const struct engine *e, const struct engine_node *n)
{
    return engine_node_is_tried(n) && !engine_cluster_is_other(e, n->cluster);
}

/* The tool sends its requests to these nodes, so those of another cluster are listed only if no
 * other is left. */
static void list_nodes(const struct engine *e, struct cb_buf *out)
{
    bool has_own = false;
    for (uint32_t i = 0; i < e->n_nodes; i++) {
        has_own |= is_own_node(e, &e->nodes[i]);
    }
    for (uint32_t i = 0, told = 0; i < e->n_nodes && told < CB_CLUSTER_NODES_MAX; i++) {
        const struct engine_node *n = &e->nodes[(e->link.node + i) % e->n_nodes];
        if (has_own ? is_own_node(e, n) : engine_node_is_tried(n)) {
            cb_buf_printf(out, "%s%s", told++ > 0 ? "," : "", n->address);
        }
    }
}

void engine_answer_cluster(struct engine_client *c, struct engine_slot *s)
{
    struct cb_buf yaml = CB_BUF_NULL;
    cb_buf_printf(&yaml, "---\ncluster: \"%016llx\"\n", (unsigned long long)c->engine->cluster);
    if (s->op == BS_OP_NAMESPACE) {
        cb_buf_printf(&yaml, "namespace: \"%s", c->scope.ns != NULL ? c->scope.ns->name : "");
    } else {
        cb_buf_append_str(&yaml, "nodes: \"");
        list_nodes(c->engine, &yaml);
    }
    cb_buf_append_str(&yaml, "\"\n");
    size_t before = cb_buf_len(&c->out);
    bs_reply_ok(begin(c, s), cb_buf_span(&yaml));
    end(c, s, BS_REPLY_OK, before);
    cb_buf_fini(&yaml);
}

void engine_answer_unsupported(struct engine_client *c, struct engine_slot *s, enum cb_op op)
{
    const struct engine *e = c->engine;
    const struct cb_op_spec *spec = &cb_op_specs[op];
    size_t before = cb_buf_len(&c->out);
    struct cb_buf *out = begin(c, s);
    cb_buf_append_str(out, "UNSUPPORTED ");
    if (e->link.state != ENGINE_LINK_ATTACHED) {
        cb_buf_printf(out,
                      "needs feature level %u, but the proxy has no leader to confirm it; retry",
                      spec->level);
    } else if (e->levels.cluster == 0) {
        cb_buf_printf(out,
                      "needs feature level %u; upgrade %s and the other members that 'coolbeans "
                      "upgrade-plan' lists",
                      spec->level, e->nodes[e->link.node].address);
    } else {
        wire_levels_explain(&e->levels, spec->level, out);
    }
    cb_buf_append_str(out, "\r\n");
    end(c, s, BS_REPLY_UNSUPPORTED, before);
}

static enum bs_reply word_of(enum wire_outcome outcome)
{
    switch (outcome) {
    case WIRE_NOT_IGNORED:
        return BS_REPLY_NOT_IGNORED;
    case WIRE_DEADLINE_SOON:
        return BS_REPLY_DEADLINE_SOON;
    case WIRE_TIMED_OUT:
        return BS_REPLY_TIMED_OUT;
    case WIRE_DELETED:
        return BS_REPLY_DELETED;
    case WIRE_NOT_FOUND:
    case WIRE_NO_JOB: /* only from a faulty node */
        return BS_REPLY_NOT_FOUND;
    case WIRE_RELEASED:
        return BS_REPLY_RELEASED;
    case WIRE_BURIED:
        return BS_REPLY_BURIED;
    case WIRE_TOUCHED:
        return BS_REPLY_TOUCHED;
    case WIRE_KICKED:
    case WIRE_KICKED_JOB:
        return BS_REPLY_KICKED;
    case WIRE_PAUSED:
        return BS_REPLY_PAUSED;
    case WIRE_OUT_OF_MEMORY:
        return BS_REPLY_OUT_OF_MEMORY;
    case WIRE_INSERTED:
        return BS_REPLY_INSERTED;
    case WIRE_USING:
        return BS_REPLY_USING;
    case WIRE_WATCHING:
        return BS_REPLY_WATCHING;
    case WIRE_RESERVED:
        return BS_REPLY_RESERVED;
    case WIRE_OUTCOME_END:
        break;
    }
    CB_UNREACHABLE("outcome");
}

void engine_answer_result(struct engine_client *c,
                          struct engine_slot *s,
                          const struct wire_result *r)
{
    size_t before = cb_buf_len(&c->out);
    struct cb_buf tube = cb_buf_take(&s->text);
    struct cb_buf *out = begin(c, s);
    enum bs_reply word = word_of((enum wire_outcome)engine_overtake_result(c, s, r));
    s->request = r->request;
    s->job = r->id;
    s->reply = r->outcome == WIRE_RESERVED                    ? ENGINE_REPLY_GRANT
               : r->outcome == WIRE_INSERTED && r->count != 0 ? ENGINE_REPLY_PUT
                                                              : ENGINE_REPLY_OTHER;
    switch (r->outcome) {
    case WIRE_INSERTED:
        bs_reply_number(out, BS_REPLY_INSERTED, r->id);
        break;
    case WIRE_USING:
        bs_reply_using(out, engine_namespace_show(c, cb_buf_span(&tube)));
        break;
    case WIRE_WATCHING:
        bs_reply_number(out, BS_REPLY_WATCHING, r->count);
        break;
    case WIRE_RESERVED:
        bs_reply_job(out, BS_REPLY_RESERVED, r->id, r->body);
        break;
    case WIRE_KICKED:
        bs_reply_number(out, BS_REPLY_KICKED, r->count);
        break;
    default:
        bs_reply_word(out, word);
        break;
    }
    cb_buf_fini(&tube);
    if (r->outcome == WIRE_RESERVED) {
        engine_conn_reserves(c); /* by its id, too */
        engine_jobs_add(c, r->id);
        engine_grant_keep(c, r);
    }
    if (s->op == BS_OP_RESERVE || s->op == BS_OP_RESERVE_WITH_TIMEOUT) {
        engine_tubes_set_busy(c, r->outcome == WIRE_RESERVED);
    }
    end(c, s, word, before);
}

/* Bytes of answers that are here and not with their clients. */
static uint64_t count_unread(const struct engine *e)
{
    uint64_t sum = 0;
    CB_LIST_FOREACH(it, &e->clients)
    {
        sum += CB_CONTAINER(it, struct engine_client, link)->out_pending;
    }
    return sum;
}

/* Whether the list is to be kept: decided with its first part, and then told by the text so far. */
static bool has_room(const struct engine_client *c,
                     const struct engine_slot *s,
                     const struct wire_read_result *r)
{
    return r->before > 0 ? cb_buf_len(&s->text) > 0
                         : !r->more || count_unread(c->engine) <= UNREAD_MAX;
}

/* The room for it is taken at once, with some for the line in front: a copy of megabytes would hold
 * up all clients. */
static void begin_list(struct engine_slot *s, const struct wire_read_result *r)
{
    size_t size = r->size < LIST_ROOM_MAX ? (size_t)r->size : LIST_ROOM_MAX;
    (void)cb_buf_reserve(&s->text, LIST_HEAD + size + LIST_HEAD);
    cb_buf_commit(&s->text, LIST_HEAD);
    bs_yaml_list_begin(&s->text);
}

static void end_list(struct engine_slot *s)
{
    struct cb_buf head = CB_BUF_NULL;
    cb_buf_printf(&head, "OK %zu\r\n", cb_buf_len(&s->text) - LIST_HEAD);
    size_t len = cb_buf_len(&head);
    cb_buf_consume(&s->text, LIST_HEAD - len);
    memcpy(s->text.base + s->text.start, cb_buf_span(&head).ptr, len);
    cb_buf_append_str(&s->text, "\r\n");
    cb_buf_fini(&head);
}

/* A list, or a part of it: that gathers in the slot until the last one is here. */
static void
take_list(struct engine_client *c, struct engine_slot *s, const struct wire_read_result *r)
{
    bool is_kept = has_room(c, s, r);
    size_t before = cb_buf_len(&c->out);
    if (r->before == 0) {
        cb_buf_clear(&s->text); /* from a node that was left in the middle */
    }
    if (is_kept && r->before == 0) {
        begin_list(s, r);
    }
    for (uint32_t i = 0; is_kept && i < r->n_tubes; i++) {
        bs_yaml_list_add(&s->text, engine_namespace_show(c, r->tubes[i]));
    }
    if (r->more) {
        return;
    }
    if (is_kept) {
        end_list(s);
    } else {
        bs_reply_word(&s->text, BS_REPLY_OUT_OF_MEMORY);
    }
    end(c, s, is_kept ? BS_REPLY_OK : BS_REPLY_OUT_OF_MEMORY, before);
}

static void write_stats(const struct engine_client *c,
                        struct cb_span commands,
                        struct cb_buf *out,
                        const struct wire_read_result *r)
{
    struct cb_buf yaml = CB_BUF_NULL;
    engine_stats_write(c, commands, &yaml, r);
    bs_reply_ok(out, cb_buf_span(&yaml));
    cb_buf_fini(&yaml);
}

static void write_source(struct cb_buf *out, const struct wire_read_result *r)
{
    struct cb_buf yaml = CB_BUF_NULL;
    cb_buf_printf(&yaml, "---\nids-from: %llu\nids-below: %llu\n", (unsigned long long)r->ids_from,
                  (unsigned long long)r->ids_below);
    bs_reply_ok(out, cb_buf_span(&yaml));
    cb_buf_fini(&yaml);
}

void engine_answer_read(struct engine_client *c,
                        struct engine_slot *s,
                        const struct wire_read_result *r)
{
    if (r->found && (s->op == BS_OP_LIST_TUBES || s->op == BS_OP_LIST_TUBES_WATCHED)) {
        take_list(c, s, r);
        return;
    }
    size_t before = cb_buf_len(&c->out);
    struct cb_buf *out = begin(c, s);
    struct cb_buf commands = cb_buf_take(&s->text);
    enum bs_reply word = BS_REPLY_NOT_FOUND;
    if (!r->found) {
        bs_reply_word(out, word);
    } else if (r->stats_kind != WIRE_STATS_NONE) {
        word = BS_REPLY_OK;
        write_stats(c, cb_buf_span(&commands), out, r);
    } else if (s->op == BS_OP_SOURCE) {
        word = BS_REPLY_OK;
        write_source(out, r);
    } else if (s->op == BS_OP_LIST_TUBE_USED && r->n_tubes > 0) {
        word = BS_REPLY_USING;
        bs_reply_using(out, engine_namespace_show(c, r->tubes[0]));
    } else if (r->body.len > CB_JOB_SIZE_DEFAULT && count_unread(c->engine) > UNREAD_MAX) {
        word = BS_REPLY_OUT_OF_MEMORY;
        bs_reply_word(out, word);
    } else {
        word = BS_REPLY_FOUND;
        bs_reply_job(out, word, r->id, r->body);
    }
    cb_buf_fini(&commands);
    end(c, s, word, before);
}
