/* Snapshots are markers (design D7): what a snapshot holds, on disk and on its way to a member that
 * is too far behind for the log, says only up to which index the owner's state goes; the state
 * itself is the owner's. A marker is stored once that state is durable; one of another member, once
 * the owner has fetched a state that goes as far. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_bytes.h"
#include "common/sys/cb_log.h"
#include "node/replica/replica_frame.h"
#include "node/replica/replica_internal.h"
#include "node/replica/replica_wire.h"

/* --- taking and storing --- */

static void *make_marker(struct replica *r, uint64_t index)
{
    uint8_t *p = raft_malloc(REPLICA_MARKER_SIZE);
    if (p == NULL) {
        replica_die(r, "out of memory for a snapshot marker");
    }
    replica_marker_write(p, index);
    return p;
}

/* The last entries up to `index` may be libraft's own, which never reach the owner. */
static uint64_t state_index_at(const struct replica *r, uint64_t index)
{
    return cb_min(replica_has_deferred(r) ? r->delivered : r->applied.index, index);
}

int replica_fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct replica *r = fsm->data;
    *bufs = raft_malloc(sizeof **bufs);
    if (*bufs == NULL) {
        replica_die(r, "out of memory for a snapshot marker");
    }
    (*bufs)[0].base = make_marker(r, state_index_at(r, raft_last_applied(&r->raft)));
    (*bufs)[0].len = REPLICA_MARKER_SIZE;
    *n_bufs = 1;
    raft_set_snapshot_trailing(&r->raft, replica_choose_trailing(r, raft_last_applied(&r->raft)));
    return 0;
}

/* g16: libraft applies what was committed, then commits the changes of the members among it one by
 * one, and may take a snapshot in between: with the members of before a change that it has applied.
 * A restart from that would go on with them, or find the change in the log and never commit it. */
static void mend_members(struct replica *r)
{
    struct replica_put *p = &r->put;
    const struct raft_configuration *c = replica_peek(r).configuration;
    uint64_t change = replica_peek(r).configuration_index.uncommitted;
    if (change == 0 || change > p->snapshot->index) {
        return;
    }
    p->mended = *p->snapshot;
    p->mended.configuration_index = change;
    raft_configuration_init(&p->mended.configuration);
    for (unsigned i = 0; i < c->n; i++) {
        const struct raft_server *s = &c->servers[i];
        if (raft_configuration_add(&p->mended.configuration, s->id, s->address, s->role) != 0) {
            replica_die(r, "out of memory for the members in a snapshot");
        }
    }
    p->snapshot = &p->mended;
    r->counters.g16_members_of_snapshot++;
}

/* What the log keeps with it: u64 index of the members, u32 length of the marker, the marker, the
 * members as libraft writes them. Since 0.4.0 the timeline and the highest number of voters
 * (a varint) follow, which libraft does not read. */
static void encode_base(struct replica *r, const struct raft_snapshot *s, struct cb_buf *out)
{
    struct raft_buffer conf;
    if (raft_configuration_encode(&s->configuration, &conf) != 0) {
        replica_die(r, "out of memory for the members in a snapshot");
    }
    cb_buf_clear(out);
    cb_put_u64(out, s->configuration_index);
    cb_put_u32(out, (uint32_t)s->bufs[0].len);
    cb_buf_append(out, s->bufs[0].base, s->bufs[0].len);
    cb_buf_append(out, conf.base, conf.len);
    raft_free(conf.base);
    replica_history_store(r, (struct replica_mark){s->index, s->term}, out);
}

struct cb_span replica_snapshot_timeline(const struct replica *r, const struct raft_snapshot *s)
{
    struct cb_span all = cb_buf_span(&r->snapshot_bytes);
    struct raft_buffer conf;
    if (s == NULL || raft_configuration_encode(&s->configuration, &conf) != 0) {
        return CB_SPAN_NULL;
    }
    size_t at = sizeof(uint64_t) + sizeof(uint32_t) + s->bufs[0].len + conf.len;
    raft_free(conf.base);
    return at < all.len ? cb_span(all.ptr + at, all.len - at) : CB_SPAN_NULL;
}

void replica_snapshot_note(struct replica *r, const struct log_base *base)
{
    r->snapshot = (struct replica_mark){base->index, base->term};
    cb_buf_clear(&r->snapshot_bytes);
    cb_buf_append(&r->snapshot_bytes, base->bytes.ptr, base->bytes.len);
}

static void on_put_done(struct log_op *op)
{
    struct replica_put done = *CB_CONTAINER(op, struct replica_put, write.op);
    struct replica *r = done.r;
    replica_disk_end(&r->put.write);
    replica_disk_report(r); /* while libraft still has the entries: see is_held */
    replica_snapshot_note(r, &op->record.base);
    r->put.active = r->put.submitted = false;
    cb_buf_fini(&r->put.bytes);
    raft_configuration_close(&done.mended.configuration); /* empty unless it was needed */
    if (done.install) {
        r->counters.installs++;
        r->is_extended = false;
        r->next_index = done.mark.index + 1;
        r->last_term = done.mark.term;
    } else {
        r->counters.snapshots++;
    }
    replica_enter(r);
    done.cb(done.req, 0);
    replica_threshold_set(r);
    replica_leave(r);
}

void replica_put_continue(struct replica *r)
{
    struct replica_put *p = &r->put;
    if (!p->active || p->submitted || !(p->install ? p->state_ready : r->durable >= p->needs)) {
        return;
    }
    uint64_t index = p->mark.index;
    uint64_t keep = p->install ? index + 1 : index > p->trailing ? index - p->trailing + 1 : 1;
    encode_base(r, p->snapshot, &p->bytes);
    const struct log_base base = {index, p->mark.term, cb_buf_span(&p->bytes)};
    p->submitted = true;
    replica_disk_begin(r, &p->write);
    log_set_base(r->log, &p->write.op, &base, keep, p->install, on_put_done);
}

static void start_install(struct replica *r)
{
    const struct raft_buffer *buf = &r->put.snapshot->bufs[0];
    uint64_t index;
    bool sound = replica_marker_read(cb_span(buf->base, buf->len), &index);
    CB_ASSERT(sound); /* guard_install has seen it */
    r->put.needs = index < r->put.mark.index ? index : r->put.mark.index;
    cb_log(CB_LOG_INFO, "raft.install", "index=%" PRIu64, r->put.mark.index);
    replica_disk_report(r);
    replica_drop_deferred(r); /* the new state has them */
    replica_history_install(r, r->put.mark);
    r->events.install_state(r->events.data, r->put.mark, r->put.needs);
}

int replica_io_snapshot_put(struct raft_io *io,
                            unsigned trailing,
                            struct raft_io_snapshot_put *req,
                            const struct raft_snapshot *snapshot,
                            raft_io_snapshot_put_cb cb)
{
    struct replica *r = replica_of_io(io);
    CB_ASSERT(!r->put.active);
    r->put = (struct replica_put){
        .r = r,
        .active = true,
        .install = trailing == 0,
        .trailing = trailing,
        .mark = {.index = snapshot->index, .term = snapshot->term},
        .needs = state_index_at(r, snapshot->index),
        .req = req,
        .snapshot = snapshot,
        .cb = cb,
    };
    if (r->put.install) {
        start_install(r);
        return 0;
    }
    replica_threshold_snapshot_begins(r);
    mend_members(r);
    if (r->durable < r->put.needs) {
        r->counters.puts_held_for_store++;
        r->events.want_durable(r->events.data, r->put.needs);
    }
    replica_put_continue(r);
    return 0;
}

void replica_durable(struct replica *r, uint64_t index)
{
    if (index > r->durable) {
        r->durable = index;
        replica_put_continue(r);
    }
}

void replica_install_done(struct replica *r, struct timeline_entry applied)
{
    struct replica_put *p = &r->put;
    CB_ASSERT(p->active && p->install && !p->state_ready);
    CB_ASSERT(applied.index >= p->needs);
    r->install_applied = applied;
    /* libraft keeps this buffer and hands it to replica_fsm_restore. */
    struct raft_buffer *buf = &p->snapshot->bufs[0];
    raft_free(buf->base);
    buf->base = make_marker(r, p->needs);
    buf->len = REPLICA_MARKER_SIZE;
    p->state_ready = true;
    replica_put_continue(r);
}

static int restore_at_start(struct replica *r, uint64_t index)
{
    if (r->applied.index < index) {
        snprintf(r->message, sizeof r->message,
                 "the stored state ends at entry %" PRIu64
                 ", but the raft log begins after %" PRIu64 ": the entries between are missing. %s",
                 r->applied.index, index, cb_recovery_advice());
        r->refusal = REPLICA_STATE_BEHIND;
        return RAFT_CORRUPT;
    }
    return 0;
}

int replica_fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    struct replica *r = fsm->data;
    uint64_t index;
    if (!replica_marker_read(cb_span(buf->base, buf->len), &index)) {
        snprintf(r->message, sizeof r->message, "the Raft snapshot is corrupt (wrong checksum). %s",
                 cb_recovery_advice());
        r->refusal = REPLICA_LOG_UNREADABLE;
        return RAFT_CORRUPT;
    }
    if (!r->started) {
        if (restore_at_start(r, index) != 0) {
            return RAFT_CORRUPT;
        }
    } else {
        r->applied = r->install_applied;
        r->durable = r->install_applied.index;
        r->events.installed(r->events.data, r->put.mark);
    }
    r->delivered = index;
    raft_free(buf->base); /* ours on success */
    return 0;
}

/* --- loading --- */

/* NULL: there is none. */
struct raft_snapshot *replica_snapshot_make(struct replica *r)
{
    if (r->snapshot.index == 0) {
        return NULL;
    }
    struct raft_snapshot *s = replica_wire_alloc(sizeof *s);
    struct cb_reader in;
    cb_reader_init(&in, cb_buf_span(&r->snapshot_bytes));
    *s = (struct raft_snapshot){.index = r->snapshot.index, .term = r->snapshot.term};
    s->configuration_index = cb_get_u64(&in);
    uint32_t len = cb_get_u32(&in);
    if (in.failed || len > (size_t)(in.end - in.p)) {
        replica_die(r, "the Raft snapshot is corrupt (truncated). %s", cb_recovery_advice());
    }
    s->bufs = replica_wire_alloc(sizeof *s->bufs);
    s->bufs[0] = (struct raft_buffer){replica_wire_alloc(len), len};
    s->n_bufs = 1;
    memcpy(s->bufs[0].base, in.p, len);
    /* It only reads. */
    const struct raft_buffer conf = {(void *)(uintptr_t)(in.p + len),
                                     (size_t)(in.end - in.p) - len};
    if (raft_configuration_decode(&conf, &s->configuration) != 0) {
        replica_die(r, "out of memory for the members in a snapshot");
    }
    return s;
}

int replica_io_snapshot_get(struct raft_io *io,
                            struct raft_io_snapshot_get *req,
                            raft_io_snapshot_get_cb cb)
{
    cb(req, replica_snapshot_make(replica_of_io(io)), 0); /* sends it at once */
    return 0;
}
