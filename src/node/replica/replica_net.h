/* libraft's messages over the links between members, and its time: what a raft_io has beside a
 * disk. Not libraft's own transport, which believes whatever a frame says (ADR 7).
 *
 *     libraft -> guards -> io.send -> replica_wire -> link
 *     link -> replica_wire -> recv -> guards -> libraft
 *
 * Owns:     the raft_io and, with its sockets, the link.
 * Threads:  the loop's only.
 * Errors:   a message that can't be sent is a lost one. */
#ifndef CB_NODE_REPLICA_REPLICA_NET_H
#define CB_NODE_REPLICA_REPLICA_NET_H

#include <raft.h>
#include <uv.h>

#include "common/base/cb_limits.h"
#include "node/link/link.h"
#include "node/link/link_frame.h"
#include "node/replica/replica.h"

/* The one type of frames, see replica_wire.h. */
#define REPLICA_NET_MESSAGE LINK_FRAME_USER

/* Entries that a member was sent. */
struct replica_net_sent {
    uint64_t member;     /* 0: the place is free */
    uint64_t connection; /* on which */
    raft_term term;      /* in which */
    raft_index last;
    uint64_t answer_by_ms; /* they were slow to arrive: until then they are not sent again */
};

struct replica_net {
    struct raft_io io;
    struct uv_loop_s *loop;
    uv_timer_t timer;
    raft_io_tick_cb tick;
    struct link *link;
    struct replica *replica; /* says who is a member; NULL: everybody may be */
    raft_io_recv_cb recv;    /* the guards; NULL until the start */
    struct replica_net_sent sent[CB_RAFT_CONF_MAX];
    size_t arriving; /* bytes of the leader's next message that were here at the last tick */
};

void replica_net_init(struct replica_net *n,
                      struct uv_loop_s *loop,
                      const struct link_config *config);

#endif
