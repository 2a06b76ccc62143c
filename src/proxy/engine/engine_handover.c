#include "proxy/engine/engine_handover.h"

#include "common/base/cb_tube_list.h"
#include "proxy/engine/engine_error.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"
#include "proxy/protocol/bs_save.h"

/* Rises with any change to what is saved: here, in bs_save.c or in server_handover.c. An upgrade
 * from a layout that the new program does not read costs the clients their connections. */
#define LAYOUT 1
/* Adds each client's tubes. Written only in a cluster to which 0.2.0 cannot return. */
#define LAYOUT_TUBES 2
/* Adds unconfirmed replies and overtaken reserves. Written from feature level 6 on. */
#define LAYOUT_RECEIPTS 3
/* Adds when a reserve times out, and whether a put was late. Written from feature level 7 on. */
#define LAYOUT_GAPS 4
/* Added to the layout if each client ends with its namespace. A program that would ignore
 * namespaces then takes over no client. */
#define SCOPES UINT32_C(0x40000000)
/* Added to the layout while puts are refused. 0.2.0 then takes over no client. */
#define DRAINING UINT32_C(0x80000000)

/* ---- draining ---- */

bool engine_client_is_idle(const struct engine_client *c)
{
    return !engine_client_has_job(c) && engine_client_is_between_commands(c);
}

bool engine_client_is_between_commands(const struct engine_client *c)
{
    if (c->gets_no_jobs && c->held != NULL && c->n_slots == 0 && c->out_pending == 0) {
        return true; /* its reserve will never run */
    }
    /* A client that is finishing closes by itself, once the fate of its replies is known. */
    bool awaits =
        c->n_slots > 0 || c->held != NULL || c->out_pending > 0 || (c->finishing && !c->closing);
    bool speaks = cb_buf_len(&c->in) > 0 || c->parser.state != BS_AT_LINE || c->parser.line_len > 0;
    return !awaits && !speaks;
}

bool engine_client_only_waits(const struct engine_client *c)
{
    return c->waits && c->n_slots == 1 && c->ahead.left == 0 && c->out_pending == 0 &&
           !engine_client_has_job(c);
}

void engine_client_withhold_jobs(struct engine_client *c, uint64_t now_ns)
{
    c->gets_no_jobs = true;
    engine_client_watch_jobs(c, now_ns);
}

void engine_client_drain(struct engine_client *c, uint64_t now_ns)
{
    engine_client_unlimit(c); /* its replacement must be able to connect */
    engine_client_withhold_jobs(c, now_ns);
}

bool engine_has_jobs(const struct engine *e)
{
    CB_LIST_FOREACH(it, &e->clients)
    {
        const struct engine_client *c = CB_CONTAINER(it, struct engine_client, link);
        if (!c->closing && engine_client_has_job(c)) {
            return true;
        }
    }
    return false;
}

/* ---- quiescing ---- */

void engine_quiesce(struct engine *e, uint64_t now_ns)
{
    e->now_ns = now_ns;
    e->quiescing = true;
    engine_conns_tell_closed(e);
    CB_LIST_FOREACH(it, &e->clients)
    {
        struct engine_client *c = CB_CONTAINER(it, struct engine_client, link);
        if (cb_list_is_linked(&c->scope.waiting) || c->scope.is_refused) {
            engine_client_abort(c, true); /* it is not in its namespace yet */
        }
        engine_client_run(c);
    }
}

/* Returns true if a result is outstanding, other than that of a waiting reserve. */
static bool awaits_result(const struct engine_client *c)
{
    CB_LIST_FOREACH(it, &c->slots)
    {
        bool is_waiting_reserve = c->waits && it == c->slots.next;
        if (CB_CONTAINER(it, struct engine_slot, link)->kind == ENGINE_SLOT_REQUEST &&
            !is_waiting_reserve) {
            return true;
        }
    }
    return false;
}

bool engine_is_quiescent(const struct engine *e)
{
    if (!e->quiescing || e->queue.len > 0 || e->n_reads > 0) {
        return false;
    }
    CB_LIST_FOREACH(it, &e->clients)
    {
        const struct engine_client *c = CB_CONTAINER(it, struct engine_client, link);
        if (c->held != NULL || c->ahead.left > 0 || awaits_result(c)) {
            return false;
        }
    }
    return true;
}

/* ---- the session ---- */

/* Members of struct engine that are saved as they are; each is a uint64_t. */
static const size_t session_numbers[] = {
    offsetof(struct engine, config.started_ns), offsetof(struct engine, config.random),
    offsetof(struct engine, cluster),           offsetof(struct engine, led_term),
    offsetof(struct engine, session),           offsetof(struct engine, queue.first),
    offsetof(struct engine, seen_result),       offsetof(struct engine, last_conn),
    offsetof(struct engine, last_read),         offsetof(struct engine, conns.passed),
    offsetof(struct engine, passed_conn),       offsetof(struct engine, link.attach_number),
    offsetof(struct engine, link.lease_ns), /* the lease runs on while there is no process */
    offsetof(struct engine, link.timeout_ns),
};
#define N_NUMBERS (sizeof session_numbers / sizeof session_numbers[0])

/* Below that feature level no client has entered a namespace, and a rollback keeps the others. */
static bool saves_scopes(const struct engine *e)
{
    const struct engine_namespace *used = e->namespaces;
    while (used != NULL && used->accepted == 0) {
        used = used->next;
    }
    return e->has_receipts && used != NULL;
}

void engine_save(const struct engine *e, struct cb_buf *out)
{
    CB_ASSERT(engine_is_quiescent(e));
    uint32_t layout = e->has_level_7    ? LAYOUT_GAPS
                      : e->has_receipts ? LAYOUT_RECEIPTS
                      : e->has_notes    ? LAYOUT_TUBES
                                        : LAYOUT;
    cb_put_u32(out, layout | (e->draining ? DRAINING : 0) | (saves_scopes(e) ? SCOPES : 0));
    cb_put_bytes(out, cb_span_str(e->config.name));
    cb_put_u32(out, e->revision);
    for (size_t i = 0; i < N_NUMBERS; i++) {
        uint64_t number;
        memcpy(&number, (const char *)e + session_numbers[i], sizeof number);
        cb_put_u64(out, number);
    }
}

bool engine_save_draining(const struct engine *e, struct cb_buf *out)
{
    if (e->draining) {
        cb_put_u32(out, DRAINING);
    }
    return e->draining;
}

struct cb_span engine_saved_name(struct cb_span saved)
{
    struct cb_reader in;
    cb_reader_init(&in, saved);
    (void)cb_get_u32(&in);
    return cb_get_bytes(&in, CB_PROXY_NAME_MAX);
}

bool engine_restore(struct engine *e, struct cb_reader *in)
{
    CB_ASSERT(e->last_conn == 0 && e->link.attach_number == 0);
    uint32_t layout = cb_get_u32(in);
    e->draining = (layout & DRAINING) != 0;
    e->restores_scopes = (layout & SCOPES) != 0;
    layout &= ~(DRAINING | SCOPES);
    struct cb_span name = cb_get_bytes(in, CB_PROXY_NAME_MAX);
    uint32_t revision = cb_get_u32(in);
    uint64_t numbers[N_NUMBERS];
    for (size_t i = 0; i < N_NUMBERS; i++) {
        numbers[i] = cb_get_u64(in);
    }
    if (in->failed || layout < LAYOUT || layout > LAYOUT_GAPS ||
        !cb_span_eq(name, cb_span_str(e->config.name))) {
        return false;
    }
    for (size_t i = 0; i < N_NUMBERS; i++) {
        memcpy((char *)e + session_numbers[i], &numbers[i], sizeof numbers[i]);
    }
    e->attached_term = e->session != 0 ? e->led_term : 0;
    e->revision = revision;
    e->has_notes = layout >= LAYOUT_TUBES;
    e->has_receipts = layout >= LAYOUT_RECEIPTS;
    e->has_level_7 = layout >= LAYOUT_GAPS;
    e->level = e->has_level_7 ? 7 : e->has_receipts ? 6 : e->has_notes ? 3 : 0;
    return true;
}

/* ---- a client ---- */

/* The same for struct engine_client; each is a bool. */
static const size_t client_flags[] = {
    offsetof(struct engine_client, eof),       offsetof(struct engine_client, half_closed),
    offsetof(struct engine_client, finishing), offsetof(struct engine_client, closing),
    offsetof(struct engine_client, put_open),  offsetof(struct engine_client, is_known),
    offsetof(struct engine_client, is_worker), offsetof(struct engine_client, looks_for_jobs),
    offsetof(struct engine_client, is_unused),
};
#define N_FLAGS (sizeof client_flags / sizeof client_flags[0])

void engine_client_save(const struct engine_client *c, struct cb_span unwritten, struct cb_buf *out)
{
    const struct cb_list *reserve = cb_list_first(&c->slots);
    cb_put_varint(out, c->conn);
    for (size_t i = 0; i < N_FLAGS; i++) {
        cb_put_u8(out, *(const bool *)((const char *)c + client_flags[i]));
    }
    cb_put_u8(out, engine_jobs_has_unsaved(c));
    cb_put_varint(out, c->put_line_ns);
    cb_put_varint(out, c->last_request);
    engine_jobs_save(c, out);
    cb_put_varint(out,
                  reserve != NULL ? CB_CONTAINER(reserve, struct engine_slot, link)->request : 0);
    cb_put_bytes(out, cb_buf_span(&c->in));
    cb_put_bytes(out, unwritten);
    cb_put_bytes(out, cb_buf_span(&c->out));
    bs_save(&c->parser, out);
    if (c->engine->has_notes) {
        cb_put_bytes(out, c->tubes.is_untracked ? CB_SPAN_NULL : engine_tubes_text(c));
        cb_put_u8(out, c->tubes.is_dirty);
        cb_put_bytes(out, cb_span_str(c->peer));
    }
    if (c->engine->has_receipts) {
        engine_receipts_save(c, out);
        engine_overtaking_save(c, out);
    }
    if (c->engine->has_level_7) {
        cb_put_varint(out, c->wait_until_ns);
        cb_put_u8(out, c->receipts.has_late_put);
    }
    if (saves_scopes(c->engine)) {
        engine_scope_save(c, out);
    }
}

static void read_tubes(struct engine_client *c, struct cb_reader *in)
{
    struct cb_tube_list list;
    if (!c->engine->has_notes) {
        c->tubes.is_untracked = c->is_known;
        return;
    }
    struct cb_span text = cb_get_bytes(in, SIZE_MAX);
    c->tubes.is_untracked = !cb_tube_list_parse(text, &list);
    c->tubes.is_dirty = cb_get_varint_max(in, !c->tubes.is_untracked) != 0;
    if (!c->tubes.is_untracked) {
        engine_tubes_set(c, text);
    }
    struct cb_span peer = cb_get_bytes(in, CB_PEER_MAX);
    if (peer.len > 0) {
        memcpy(c->peer, peer.ptr, peer.len);
    }
}

static void append_bytes(struct cb_buf *to, struct cb_reader *in)
{
    struct cb_span bytes = cb_get_bytes(in, SIZE_MAX);
    cb_buf_append(to, bytes.ptr, bytes.len);
}

static void read_client(struct engine_client *c, struct cb_reader *in)
{
    uint64_t last_request = c->engine->queue.first - 1;
    for (size_t i = 0; i < N_FLAGS; i++) {
        *(bool *)((char *)c + client_flags[i]) = cb_get_u8(in) != 0;
    }
    bool has_unknown_jobs = cb_get_u8(in) != 0;
    c->put_line_ns = cb_get_varint(in);
    c->last_request = cb_get_varint(in);
    engine_jobs_restore(c, has_unknown_jobs, in);
    uint64_t reserve = cb_get_varint_max(in, c->closing ? 0 : last_request);
    if (reserve != 0) { /* with or without a timeout: that is the cluster's to keep */
        struct engine_slot *s = engine_slot_add(c, ENGINE_SLOT_REQUEST, BS_OP_RESERVE);
        s->request = reserve;
        s->big = c->big = c->waits = true;
    }
    append_bytes(&c->in, in);
    append_bytes(&c->out, in);
    append_bytes(&c->out, in);
    c->receipts.output_end = c->out_pending = cb_buf_len(&c->out);
    bs_restore(&c->parser, in);
    read_tubes(c, in);
    if (c->engine->has_receipts) {
        engine_receipts_restore(c, in);
        engine_overtaking_restore(c, in);
    }
    if (c->engine->has_level_7) {
        c->wait_until_ns =
            cb_get_varint_max(in, c->engine->now_ns + CB_RESERVE_TIMEOUT_MAX * CB_NS_PER_S);
        c->receipts.has_late_put = cb_get_u8(in) != 0;
    }
    if (c->engine->restores_scopes) {
        engine_scope_restore(c, in);
    }
    struct cb_tube_list tubes;
    if (cb_tube_list_parse(engine_tubes_text(c), &tubes)) {
        engine_error_note_use(c, tubes.used);
    }
}

struct engine_client *engine_client_restore(struct engine *e, void *user, struct cb_reader *in)
{
    uint64_t conn = cb_get_varint_max(in, e->last_conn);
    if (conn == 0 || cb_map_get(&e->by_conn, conn) != NULL) {
        return NULL;
    }
    struct engine_client *c = engine_client_add(e, user, conn);
    read_client(c, in);
    if (c->closing) { /* only its last answers are left */
        cb_buf_fini(&c->in);
        (void)cb_map_remove(&e->by_conn, conn);
        e->ops.client_close(e->ops.ctx, user, true);
    } else {
        e->conns.unopened += !c->is_known;
        e->conns.workers += c->looks_for_jobs;
    }
    if (in->failed) {
        engine_client_gone(c, e->now_ns);
        return NULL;
    }
    if (c->out_pending > 0) {
        e->ops.client_output(e->ops.ctx, user);
    }
    engine_client_run(c);
    return c;
}
