/* Finds a connection to one target: resolves the name, tries each address, and replaces connections
 * that are lost or outdated. Not for other folders.
 *
 * Owns:     the connections. A replaced connection stays open until its last call has finished.
 * Threads:  the loop's.
 * Errors:   a message in `error`. */
#ifndef CB_COMMON_RPC_RPC_DIALER_H
#define CB_COMMON_RPC_RPC_DIALER_H

#include "common/rpc/rpc_conn.h"

enum rpc_dialer_state {
    RPC_DIALER_IDLE,
    RPC_DIALER_RESOLVING, /* no event follows: call rpc_dialer_advance again */
    RPC_DIALER_CONNECTING,
    RPC_DIALER_READY, /* calls can start on `current` */
    RPC_DIALER_FAILED,
};

struct rpc_dialer {
    struct rpc_conn_config config;
    struct cb_addr address;
    struct cb_list conns;
    struct rpc_conn *current;
    struct cb_resolved candidates; /* for the current round of attempts */
    unsigned untried;
    unsigned position; /* in `candidates`, modulo their number */
    uint64_t opened_ns;
    uint64_t retry_ns;   /* earliest time for the next round */
    uint64_t generation; /* of the credentials */
    bool has_failed;     /* the last round did, and nothing has been established since */
    bool has_timed_out;
    bool was_slow; /* a TLS handshake timed out in this round */
    char error[RPC_ERROR_MAX];
};

void rpc_dialer_init(struct rpc_dialer *d, const struct rpc_conn_config *config);
void rpc_dialer_fini(struct rpc_dialer *d);
/* Takes the next steps and returns the state. Starts a round of attempts only if `is_needed`. */
enum rpc_dialer_state rpc_dialer_advance(struct rpc_dialer *d, bool is_needed);
/* Calls rpc_conn_tick for each connection. Returns true if data has moved. */
bool rpc_dialer_tick(struct rpc_dialer *d);
/* Implements rpc_client_reconnect. */
bool rpc_dialer_reconnect(struct rpc_dialer *d);

#endif
