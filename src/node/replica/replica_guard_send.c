/* What leaves: guards g13 and g17, addresses by id. libraft learns nothing from a send that
 * fails (it is a lost message), so none is ever reported as an error. */
#include "node/replica/replica_internal.h"
#include "node/replica/replica_wire.h"

/* g13: a refused pre-vote of an older term would let two candidates stay in pre-vote for ever. */
static void mend_vote_result(struct replica *r, struct raft_request_vote_result *v)
{
    if (v->pre_vote && !v->vote_granted && v->term < raft_current_term(&r->raft)) {
        v->term = raft_current_term(&r->raft);
        r->counters.g13_prevote_term++;
    }
}

static void on_sent(struct raft_io_send *req, int status)
{
    (void)status; /* whoever waits for a reply asks again */
    raft_free(req);
}

void replica_send_own(struct replica *r, struct raft_message m, struct cb_span bytes)
{
    m.server_address = replica_address_of(r, m.server_id);
    if (m.server_address == NULL) {
        return;
    }
    struct raft_io_send *req = replica_wire_alloc(sizeof *req + bytes.len);
    if (bytes.len > 0) {
        m.install_snapshot.data =
            (struct raft_buffer){memcpy(req + 1, bytes.ptr, bytes.len), bytes.len};
    }
    if (r->io.send(r->raft_io, req, &m, on_sent) != 0) {
        raft_free(req);
    }
}

int replica_io_send(struct raft_io *io,
                    struct raft_io_send *req,
                    const struct raft_message *message,
                    raft_io_send_cb cb)
{
    struct replica *r = replica_of_io(io);
    struct raft_message m = *message;
    if (replica_alone_must_wait(r)) {
        cb(req, RAFT_NOCONNECTION);
        return 0;
    }
    /* The pointer in libraft's message may be of a configuration that is freed already. */
    m.server_address = replica_address_of(r, message->server_id);
    if (m.server_address == NULL) {
        r->counters.sends_to_unknown++;
        cb(req, RAFT_NOCONNECTION);
        return 0;
    }
    if (m.type == RAFT_REQUEST_VOTE_RESULT) {
        mend_vote_result(r, &m.request_vote_result);
        replica_confirm_announce(r, &m.request_vote_result.features);
    } else if (m.type == RAFT_APPEND_ENTRIES_RESULT) {
        replica_confirm_announce(r, &m.append_entries_result.features);
    }
    if (!replica_vote_may_send(r, &m) || !replica_history_may_send(r, m.server_id)) {
        cb(req, RAFT_NOCONNECTION);
        return 0;
    }
    if (m.type == RAFT_INSTALL_SNAPSHOT) {
        CB_ASSERT(r->snapshot.index == m.install_snapshot.last_index &&
                  r->snapshot.term == m.install_snapshot.last_term);
        replica_send_install(r, req, &m, cb);
        return 0;
    }
    if (r->io.send(io, req, &m, cb) != 0) {
        cb(req, RAFT_NOCONNECTION);
    }
    return 0;
}
