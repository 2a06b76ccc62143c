/* The state of a stream, shared by sim_stream.c and sim_stream_bytes.c. */
#ifndef CB_TESTS_SIM_SIM_STREAM_INTERNAL_H
#define CB_TESTS_SIM_SIM_STREAM_INTERNAL_H

#include "sim/sim.h"

#define TEXT_MAX 400

enum frame_kind { FRAME_OPEN, FRAME_MESSAGE, FRAME_END };

struct frame {
    struct cb_list link;
    enum frame_kind kind;
    uint64_t at_ns; /* when it arrives, if nothing stops it */
    struct cb_buf bytes;
    char text[TEXT_MAX]; /* of an end */
    char leader[32];
};

/* One way. */
struct lane {
    struct cb_list frames;
    unsigned n_messages;
    uint64_t last_ns;
    uint64_t moves_until_ns; /* the proxy can observe data moving until then */
    bool pump_is_due;
    bool sender_waits; /* for the room that flow control gives */
    bool is_writing;   /* a message is in the sender's hands */
    bool is_broken;    /* what is sent from now on goes nowhere */
};

struct sim_stream {
    struct cb_list link;    /* in sim.streams */
    struct cb_list at_node; /* in node.streams, while the node knows it */
    struct sim *sim;
    struct sim_proxy *proxy; /* NULL: it has left */
    struct sim_node *node;
    unsigned proxy_place, node_place;
    struct proposer_stream *st; /* NULL: the proposer does not know it, or not any more */
    bool node_has_it;           /* the process that took it still runs */
    bool node_has_crashed;      /* with this stream open */
    bool node_is_reading;
    bool is_ended; /* by the node: nothing more goes down */
    struct lane up, down;
    struct cb_list lost; /* frames: sent after it broke */
    struct sim_reads reads;
    bool omits_request; /* the next message that has requests loses one */
    unsigned events;    /* that name it */
    bool progress_is_due;
    uint64_t progress_ns;                   /* when the proxy last observed some */
    uint64_t quiet_from_ns, quiet_until_ns; /* not even the proxy's pings reach the node */
};

static inline bool sim_lane_is_cut(const struct sim_stream *st, const struct lane *l)
{
    return l == &st->up ? sim_link_is_cut(st->sim, st->proxy_place, st->node_place)
                        : sim_link_is_cut(st->sim, st->node_place, st->proxy_place);
}

/* Frees the stream if no side and no event knows it any more. */
void sim_stream_release(struct sim_stream *st);
/* Replaces an event of the stream whose process has exited. */
void sim_stream_drop_event(void *arg);

/* Adds the time that the bytes of the lane's newest frame take. */
void sim_lane_transmit(struct sim_stream *st, struct lane *l, struct frame *f);
/* Call it when a link is cut or repaired, or a process is paused. */
void sim_stream_update_silence(struct sim_stream *st);

#endif
