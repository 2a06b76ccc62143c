/* The fate of the bytes that a proxy sends on one connection, as offsets in their stream.
 *
 * Owns:     its arrays. It outlives the socket, until the run ends.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_DELIVERY_H
#define CB_TESTS_SIM_SIM_DELIVERY_H

#include "common/base/cb_buf.h"

#define SIM_NO_RESET UINT64_MAX

struct sim_ack {
    uint64_t at_ns, offset;
};

struct sim_delivery {
    uint64_t written;
    uint64_t arrived; /* at the client's host, while the client's end was open */
    uint64_t read;    /* by the client */
    /* The proxy's kernel also works while the proxy is paused, so these go by time. */
    struct sim_ack *acks;
    size_t n_acks;
    uint64_t acknowledged; /* as of the last sim_delivery_update */
    uint64_t reset_ns;
    bool was_dismissed;  /* the proxy closed the connection without waiting for its output */
    bool follows_an_end; /* it was reset just after another client of the proxy had left */

    uint64_t *grant_ends; /* of the RESERVED replies */
    size_t n_grants;
    struct cb_buf line; /* the incomplete first line of a reply */
    uint64_t line_at;
};

void sim_delivery_write(struct sim_delivery *d, struct cb_span bytes);
/* Acknowledges all that has arrived. The proxy's host learns that at `at_ns`. */
void sim_delivery_acknowledge(struct sim_delivery *d, uint64_t at_ns);
void sim_delivery_update(struct sim_delivery *d, uint64_t now_ns);

/* P21, for the connection's grant with that index. Between the two, the proxy may choose. */
bool sim_delivery_may_count(const struct sim_delivery *d, size_t grant);
bool sim_delivery_must_count(const struct sim_delivery *d, size_t grant);

#endif
