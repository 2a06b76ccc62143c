#include "unit/proxy/engine/engine_rig.h"

#include "common/version/cb_version.h"
#include "proxy/engine/engine_handover.h"

#include <stdio.h>

static const char *const op_names[CB_OP_END] = {
#define CB_OP(sym, num, ...) [num] = #sym,
#include "common/base/cb_op.def"
};

static int index_of(const struct rig *r, const void *user)
{
    return (int)((const struct rig_client *)user - r->clients);
}

static void take_output(struct rig *r, struct rig_client *c)
{
    struct cb_buf *out = engine_client_output(c->engine_client);
    struct cb_span s = cb_buf_span(out);
    cb_buf_append(&c->got, s.ptr, s.len);
    cb_buf_consume(out, s.len);
    if (s.len > 0) {
        engine_client_wrote(c->engine_client, s.len, r->now_ns);
    }
}

static void client_output(void *ctx, void *user)
{
    (void)ctx; /* taken at the end of the turn */
    (void)user;
}

static void client_reading(void *ctx, void *user, bool on)
{
    struct rig *r = ctx;
    ((struct rig_client *)user)->reading = on;
    cb_buf_printf(&r->trace, "client %d reading %s\n", index_of(r, user), on ? "on" : "off");
}

static void client_close(void *ctx, void *user, bool flush)
{
    struct rig *r = ctx;
    struct rig_client *c = user;
    assert_false(c->close_asked);
    c->close_asked = true;
    cb_buf_printf(&r->trace, "client %d close%s\n", index_of(r, user), flush ? " flush" : "");
}

static bool client_has_ended(void *ctx, void *user)
{
    (void)ctx;
    return ((const struct rig_client *)user)->has_ended;
}

static struct engine_delivery client_delivery(void *ctx, void *user)
{
    (void)ctx;
    return ((struct rig_client *)user)->delivery;
}

static void stream_open(void *ctx, uint32_t node)
{
    struct rig *r = ctx;
    assert_false(r->is_open);
    r->is_open = true;
    r->node = node;
    cb_buf_printf(&r->trace, "open %u\n", node);
}

static void stream_close(void *ctx, uint32_t node)
{
    struct rig *r = ctx;
    assert_true(r->is_open && r->node == node);
    r->is_open = false;
    cb_buf_printf(&r->trace, "close %u\n", node);
}

static void watch_open(void *ctx, uint32_t node)
{
    struct rig *r = ctx;
    assert_false(r->is_watched[node]);
    r->is_watched[node] = true;
}

static void reach_send(void *ctx, uint32_t node, const struct wire_reach *m)
{
    struct rig_reach *reach = &((struct rig *)ctx)->reach[node];
    assert_false(reach->is_awaited);
    *reach = (struct rig_reach){reach->count + 1, true, *m};
}

static bool node_found(void *ctx, uint32_t node, const char *address)
{
    struct rig *r = ctx;
    cb_buf_printf(&r->trace, "found %u %s\n", node, address);
    return strchr(address, '!') == NULL;
}

static void trace_request(struct cb_buf *b, const struct wire_request *q)
{
    cb_buf_printf(b, "#%ju c%ju %s", (uintmax_t)q->number, (uintmax_t)q->command.conn,
                  op_names[q->command.op]);
    if (q->command.id != 0) {
        cb_buf_printf(b, " id=%ju", (uintmax_t)q->command.id);
    }
    if (q->command.position != 0 && q->command.op >= CB_OP_PUT_TRACKED) {
        cb_buf_printf(b, " below=%ju", (uintmax_t)q->command.position);
    }
    if (q->command.count != 0) {
        cb_buf_printf(b, " count=%u", q->command.count);
    }
    if (q->command.tube.len != 0) {
        cb_buf_printf(b, " tube=%.*s", (int)q->command.tube.len, (const char *)q->command.tube.ptr);
    }
    if (q->command.body.len != 0 && q->command.body.len < 50) {
        cb_buf_printf(b, " body=%.*s", (int)q->command.body.len, (const char *)q->command.body.ptr);
    }
    if (q->command.ttr != 0) {
        cb_buf_printf(b, " %u %u %u", q->command.pri, q->command.delay, q->command.ttr);
    }
    if (q->command.age_ns != 0) {
        cb_buf_printf(b, " age=%jums", (uintmax_t)(q->command.age_ns / CB_NS_PER_MS));
    }
    cb_buf_append_str(b, "; ");
}

static void trace_read(struct cb_buf *b, const struct wire_read *q)
{
    cb_buf_printf(b, "?%ju c%ju kind=%u after=%ju; ", (uintmax_t)q->read, (uintmax_t)q->conn,
                  q->kind, (uintmax_t)q->after);
}

static void stream_send(void *ctx, uint32_t node, const struct wire_to_node *m)
{
    struct rig *r = ctx;
    struct cb_buf *b = &r->trace;
    assert_true(r->is_open && r->node == node);
    r->last_seq = m->seq;
    r->backlog = m->backlog;
    r->last_tag = m->n_requests > 0 ? m->tag : r->last_tag;
    cb_buf_printf(b, "send %ju ", (uintmax_t)m->seq);
    if (m->has_attach) {
        assert_true(cb_span_eq(m->attach.name, cb_span_str("proxy")));
        cb_buf_printf(b, "attach=%ju session=%ju seen=%ju random=%ju; ",
                      (uintmax_t)m->attach.number, (uintmax_t)m->attach.session,
                      (uintmax_t)m->attach.seen_result, (uintmax_t)m->attach.random);
    }
    for (uint32_t i = 0; i < m->n_requests; i++) {
        trace_request(b, &m->requests[i]);
        r->last_position = m->requests[i].command.position;
        if (m->requests[i].command.op == CB_OP_PUT_LATE) {
            r->last_left_ns = m->requests[i].command.left_ns;
        }
    }
    for (uint32_t i = 0; i < m->n_closed; i++) {
        cb_buf_printf(b, "closed c%ju; ", (uintmax_t)m->closed[i]);
    }
    for (uint32_t i = 0; i < m->n_reads; i++) {
        trace_read(b, &m->reads[i]);
        r->last_read = m->reads[i].read;
    }
    for (uint32_t i = 0; i < m->n_counts; i++) {
        cb_buf_printf(b, "+%u=%ju; ", m->counts[i].counter, (uintmax_t)m->counts[i].increment);
    }
    if (m->has_conns) {
        cb_buf_printf(b, "conns=%ju/%ju/%ju after=%ju; ", (uintmax_t)m->conns.unopened,
                      (uintmax_t)m->conns.passed, (uintmax_t)m->conns.workers,
                      (uintmax_t)m->conns.after);
    }
    if (m->acked_result != 0) {
        cb_buf_printf(b, "ack=%ju; ", (uintmax_t)m->acked_result);
    }
    cb_buf_append_str(b, m->leaves ? "leaves" : "");
    cb_buf_append_str(b, m->resent ? "resent\n" : "\n");
}

static void other_cluster(void *ctx, uint32_t node, uint64_t cluster, uint64_t own)
{
    struct rig *r = ctx;
    cb_buf_printf(&r->trace, "other %u cluster=%ju own=%ju\n", node, (uintmax_t)cluster,
                  (uintmax_t)own);
}

static void superseded(void *ctx, struct cb_span address)
{
    struct rig *r = ctx;
    cb_buf_printf(&r->trace, "superseded %.*s\n", (int)address.len, (const char *)address.ptr);
}

static void facts(void *ctx, struct bs_stats *out)
{
    (void)ctx;
    out->pid = 42;
    out->id = "0123456789abcdef";
    out->hostname = "host";
    out->os = "#1";
    out->platform = "x86_64";
}

static void note(void *ctx, enum engine_note what, uint32_t node, uint64_t number, const char *text)
{
    struct rig *r = ctx;
    (void)text;
    /* Otherwise a test with a wrong number would pass, because the engine ignores its message. */
    assert_true(what != ENGINE_NOTE_BAD_MESSAGE || r->may_reject);
    if (what != ENGINE_NOTE_STREAM_ENDED && what != ENGINE_NOTE_ATTACHED) {
        cb_buf_printf(&r->trace, "note %d node=%u number=%ju\n", what, node, (uintmax_t)number);
    }
}

void rig_init(struct rig *r)
{
    rig_init_of(r, RIG_CLUSTER);
}

void rig_init_of(struct rig *r, uint64_t cluster)
{
    rig_init_with(r, (struct engine_config){.cluster = cluster});
}

void rig_init_with(struct rig *r, struct engine_config own)
{
    static const char *const nodes[RIG_NODES] = {"n1:1", "n2:1", "n3:1"};
    const struct engine_config config = {
        .name = "proxy",
        .address = "here:11300",
        .started_ns = 1,
        .random = 5,
        .nodes = nodes,
        .n_nodes = RIG_NODES,
        .cluster = own.cluster,
        .is_cluster_fixed = own.is_cluster_fixed,
        .members = own.members,
        .job_size_max = 65535,
        .seed = 3, /* starts at node 0: rig_start relies on it */
    };
    const struct engine_ops ops = {
        .ctx = r,
        .client_output = client_output,
        .client_reading = client_reading,
        .client_close = client_close,
        .client_delivery = client_delivery,
        .client_has_ended = client_has_ended,
        .stream_open = stream_open,
        .stream_close = stream_close,
        .stream_send = stream_send,
        .watch_open = watch_open,
        .reach_send = reach_send,
        .node_found = node_found,
        .other_cluster = other_cluster,
        .superseded = superseded,
        .facts = facts,
        .note = note,
    };
    *r = (struct rig){.now_ns = 100 * CB_NS_PER_S};
    r->engine = engine_create(&config, &ops, r->now_ns);
}

void rig_gone(struct rig *r, int i)
{
    engine_client_gone(r->clients[i].engine_client, r->now_ns);
    r->clients[i].engine_client = NULL;
}

void rig_fini(struct rig *r)
{
    for (int i = 0; i < RIG_CLIENTS_MAX; i++) {
        if (r->clients[i].engine_client != NULL) {
            rig_gone(r, i);
        }
        cb_buf_fini(&r->clients[i].got);
    }
    engine_destroy(r->engine);
    wire_to_proxy_fini(&r->reply);
    cb_buf_fini(&r->trace);
}

void rig_connect(struct rig *r, int i)
{
    struct rig_client *c = &r->clients[i];
    assert_null(c->engine_client);
    c->close_asked = c->has_ended = false;
    c->reading = true;
    c->delivery = (struct engine_delivery){0};
    cb_buf_clear(&c->got);
    c->engine_client = engine_client_connected(r->engine, c, r->now_ns);
}

void rig_write(struct rig *r, int i, const char *text)
{
    engine_client_read(r->clients[i].engine_client, cb_span_str(text), r->now_ns);
}

void rig_eof(struct rig *r, int i)
{
    engine_client_eof(r->clients[i].engine_client, r->now_ns);
}

const char *rig_take(struct rig *r, int i)
{
    struct rig_client *c = &r->clients[i];
    if (c->engine_client != NULL) {
        take_output(r, c);
    }
    cb_buf_append(&c->got, "", 1);
    const char *text = (const char *)cb_buf_span(&c->got).ptr;
    cb_buf_clear(&c->got);
    return text;
}

void rig_got(struct rig *r, int i, const char *expected)
{
    assert_string_equal(rig_take(r, i), expected);
}

void rig_flush(struct rig *r)
{
    for (int i = 0; i < RIG_CLIENTS_MAX && !r->hold_output; i++) {
        if (r->clients[i].engine_client != NULL) {
            take_output(r, &r->clients[i]);
        }
    }
    engine_flush(r->engine, r->now_ns);
}

void rig_writable(struct rig *r)
{
    engine_stream_writable(r->engine, r->node, r->now_ns);
    rig_flush(r);
}

void rig_sleep(struct rig *r, uint64_t ms)
{
    uint64_t end = r->now_ns + ms * CB_NS_PER_MS;
    uint64_t wake;
    while ((wake = engine_wake_ns(r->engine)) <= end) {
        r->now_ns = wake > r->now_ns ? wake : r->now_ns;
        uint64_t before = r->now_ns;
        rig_flush(r);
        /* A wake-up that moves nothing would spin. */
        assert_true(engine_wake_ns(r->engine) > before);
    }
    r->now_ns = end;
}

const char *rig_trace(struct rig *r)
{
    cb_buf_append(&r->trace, "", 1);
    const char *text = (const char *)cb_buf_span(&r->trace).ptr;
    cb_buf_clear(&r->trace);
    return text;
}

void rig_traced(struct rig *r, const char *expected)
{
    assert_string_equal(rig_trace(r), expected);
}

void rig_sends(struct rig *r, const char *wanted, const char *unwanted)
{
    rig_writable(r);
    rig_flush(r);
    const char *trace = rig_trace(r);
    if (strstr(trace, wanted) == NULL || strstr(trace, unwanted) != NULL) {
        fail_msg("wanted '%s' without '%s' in: %s", wanted, unwanted, trace);
    }
}

void rig_hand_over(struct rig *r)
{
    struct cb_buf saved = CB_BUF_NULL;
    struct cb_reader in;
    engine_quiesce(r->engine, r->now_ns);
    engine_save(r->engine, &saved);
    engine_client_save(r->clients[0].engine_client, CB_SPAN_NULL, &saved);
    rig_fini(r);
    rig_init_of(r, RIG_CLUSTER);
    cb_reader_init(&in, cb_buf_span(&saved));
    assert_true(engine_restore(r->engine, &in));
    r->clients[0].engine_client = engine_client_restore(r->engine, &r->clients[0], &in);
    assert_true(r->clients[0].engine_client != NULL && cb_reader_done(&in));
    cb_buf_fini(&saved);
}

void rig_forget_trace(struct rig *r)
{
    cb_buf_clear(&r->trace);
}

void rig_attached(struct rig *r, uint64_t session, uint64_t last_request, uint64_t last_result)
{
    r->reply.has_attached = true;
    r->reply.attached = (struct wire_attached){.session = session,
                                               .last_request = last_request,
                                               .last_result = last_result,
                                               .session_timeout_ms = RIG_TIMEOUT_MS,
                                               .term = r->term,
                                               .revision = WIRE_PROTOCOL_REVISION};
    r->reply.has_levels = true;
    r->reply.levels = (struct wire_levels){.cluster = CB_VERSION_FEATURE_LEVEL};
}

void rig_result(
    struct rig *r, uint64_t number, uint64_t request, uint64_t conn, enum wire_outcome o)
{
    struct wire_result *result = wire_to_proxy_add_result(&r->reply);
    result->number = number;
    result->request = request;
    result->conn = conn;
    result->outcome = o;
    if (o == WIRE_INSERTED || o == WIRE_RESERVED) {
        result->id = 77;
    }
    if (o == WIRE_WATCHING || o == WIRE_KICKED) {
        result->count = 2;
    }
    if (o == WIRE_RESERVED) {
        result->body = cb_span_str("job");
    }
}

struct wire_read_result *rig_read_result(struct rig *r, uint64_t read, bool found)
{
    struct wire_read_result *result = wire_to_proxy_add_read(&r->reply);
    result->read = read;
    result->found = found;
    return result;
}

void rig_deliver(struct rig *r, uint64_t confirmed_seq, uint64_t applied)
{
    r->reply.confirmed_seq = confirmed_seq;
    r->reply.applied_request = applied;
    engine_stream_message(r->engine, r->node, &r->reply, r->now_ns);
    wire_to_proxy_clear(&r->reply);
}

void rig_closed(struct rig *r, const char *text, const char *leader)
{
    r->is_open = false;
    engine_stream_closed(r->engine, r->node, text, leader, r->now_ns);
}

void rig_told(struct rig *r, uint32_t node, uint64_t term, const char *leader)
{
    assert_true(r->is_watched[node]);
    struct wire_leadership m = {.term = term};
    snprintf(m.leader, sizeof m.leader, "%s", leader);
    rig_told_members(r, node, &m);
}

void rig_told_members(struct rig *r, uint32_t node, const struct wire_leadership *m)
{
    assert_true(r->is_watched[node]);
    r->term = m->term > r->term ? m->term : r->term;
    engine_watch_told(r->engine, node, m, r->now_ns);
}

void rig_unwatched(struct rig *r, uint32_t node)
{
    assert_true(r->is_watched[node]);
    r->is_watched[node] = false;
    engine_watch_closed(r->engine, node, r->now_ns);
}

void rig_start(struct rig *r)
{
    rig_init(r);
    rig_flush(r);
    rig_attached(r, 9, 0, 0);
    rig_deliver(r, 1, 0);
    rig_writable(r); /* says that all was resent */
    rig_deliver(r, 2, 0);
    rig_writable(r);
    rig_forget_trace(r);
}
