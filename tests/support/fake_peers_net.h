/* A peers_net that is moved by hand: calls wait until the test ends them, and time is a number. */
#ifndef CB_TESTS_SUPPORT_FAKE_PEERS_NET_H
#define CB_TESTS_SUPPORT_FAKE_PEERS_NET_H

#include "node/peers/peers.h"

struct fake_peers_net {
    struct peers_net net;
    struct cb_clock clock;
    uint64_t now_ns, timer_ns;
    struct peers_call calls[PEERS_MAX]; /* under way; without their requests */
    size_t n_calls;
};

void fake_peers_net_init(struct fake_peers_net *f);
/* NULL: none is under way. */
struct peers_call *fake_peers_net_call(struct fake_peers_net *f, const char *address);
/* Ends the call to that address, which must be under way. */
void fake_peers_net_end(struct fake_peers_net *f, const char *address, struct peers_result result);
/* The same with as much of `reply` as was asked for; NULL: nobody answers. */
void fake_peers_net_answer(struct fake_peers_net *f,
                           const char *address,
                           const struct wire_exchange_reply *reply);

#endif
