/* The proposer's own fields. All that only a leader needs is in its term. */
#ifndef CB_NODE_PROPOSER_PROPOSER_INTERNAL_H
#define CB_NODE_PROPOSER_PROPOSER_INTERNAL_H

#include "node/proposer/term/term.h"

struct proposer {
    struct prop_context ctx;
    struct term *term; /* NULL unless this node leads */
    char leader[CB_ADDRESS_MAX];
    struct cb_list streams;
    uint64_t session_memory;
    uint64_t timer_ns; /* as last set */
};

#endif
