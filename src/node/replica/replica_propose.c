/* Entries on their way in (raft_apply). */
#include <inttypes.h>

#include "common/base/cb_mem.h"
#include "node/replica/replica_frame.h"
#include "node/replica/replica_internal.h"

/* libraft keeps a pointer to `apply` until the entry is applied or leadership is lost. Its callback
 * is NULL (the owner learns from its own apply), so that it is found out here when that is over. */
struct request {
    struct cb_list link;
    struct raft_apply apply;
};

void replica_free_requests(struct replica *r, bool all)
{
    uint64_t applied = raft_last_applied(&r->raft);
    struct cb_list *l;
    while ((l = cb_list_first(&r->requests)) != NULL) {
        struct request *q = CB_CONTAINER(l, struct request, link);
        if (!all && q->apply.index > applied) {
            return;
        }
        cb_list_remove(l);
        cb_free(q);
    }
}

uint64_t replica_backlog(struct replica *r)
{
    return raft_last_index(&r->raft) - raft_commit_index(&r->raft);
}

uint64_t replica_unstored(const struct replica *r)
{
    return cb_excess(r->next_index - 1, replica_peek(r).last_stored);
}

/* libraft may refuse before it takes the buffer; any other error may have left the entry in its log
 * and the buffer freed. */
static enum replica_propose_result refused(struct replica *r, int rv, struct raft_buffer *buf)
{
    if (rv != RAFT_NOTLEADER) {
        replica_die(r, "libraft failed to append an entry: %s (%s); restart this node",
                    raft_errmsg(&r->raft), raft_strerror(rv));
    }
    raft_free(buf->base);
    return REPLICA_NOT_LEADER;
}

/* A follower that has missed one heartbeat is sent one message a heartbeat, until it confirms an
 * entry: in a quiet group it is so however long it has been back. So the first entry after a pause
 * goes to everybody at once. Not each entry: one that is really away would be sent all it lacks. */
static int submit(struct replica *r, struct request *q, const struct raft_buffer *buf)
{
    uint64_t now_ms = replica_now_ms(r);
    if (now_ms - r->proposed_ms >= r->config.heartbeat_ms) {
        raft_set_heartbeat_timeout(&r->raft, 0);
    }
    r->proposed_ms = now_ms;
    int rv = raft_apply(&r->raft, &q->apply, buf, 1, NULL);
    raft_set_heartbeat_timeout(&r->raft, r->config.heartbeat_ms);
    return rv;
}

enum replica_propose_result replica_propose(struct replica *r, struct cb_span bytes)
{
    CB_ASSERT(r->started && r->depth == 0);
    CB_ASSERT(bytes.len > 0 && bytes.len <= CB_ENTRY_SIZE_MAX);
    if (raft_state(&r->raft) != RAFT_LEADER) {
        return REPLICA_NOT_LEADER;
    }
    uint64_t index = raft_last_index(&r->raft) + 1;
    if (replica_backlog(r) >= CB_RAFT_BACKLOG_MAX || replica_log_is_over_limit(r) ||
        replica_is_disputed(r)) {
        return REPLICA_BUSY;
    }
    if (!replica_has_room(r)) {
        return REPLICA_NO_SPACE;
    }
    if (index <= r->applied.index) {
        /* Such an entry would be taken for one that the state holds already. */
        replica_die(r,
                    "this leader's log ends at index %" PRIu64 ", its state at %" PRIu64
                    ": committed entries are lost on a majority; restore from a backup",
                    index - 1, r->applied.index);
    }
    struct raft_buffer buf = {.len = replica_entry_frame_size(bytes.len)};
    buf.base = raft_malloc(buf.len);
    if (buf.base == NULL) {
        replica_die(r, "out of memory for an entry of %zu bytes", buf.len);
    }
    replica_entry_frame_write(buf.base, bytes, index);
    struct request *q = cb_calloc(1, sizeof *q);
    enum replica_propose_result result = REPLICA_PROPOSED;
    replica_enter(r);
    int rv = submit(r, q, &buf);
    if (rv == 0) {
        /* Else libraft would keep `q` beyond the moment at which it is freed here. */
        CB_ASSERT(raft_state(&r->raft) == RAFT_LEADER && raft_last_applied(&r->raft) < index);
        CB_ASSERT(q->apply.index == index);
        cb_list_push_back(&r->requests, &q->link);
    } else {
        cb_free(q);
        result = refused(r, rv, &buf);
    }
    replica_leave(r);
    return result;
}

bool replica_transfer(struct replica *r, uint64_t id)
{
    CB_ASSERT(r->started && r->depth == 0);
    if (raft_state(&r->raft) != RAFT_LEADER || replica_peek(r).is_transferring) {
        return false;
    }
    replica_enter(r);
    int rv = raft_transfer(&r->raft, &r->transfer, id, NULL);
    replica_leave(r);
    return rv == 0;
}
