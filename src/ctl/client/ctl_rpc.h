/* The tool's blocking gRPC client. ctl_leader.h adds retries across a failover.
 *
 * Owns:     the process's event loop for gRPC, from the first connection until ctl_rpc_shutdown.
 * Threads:  one.
 * Errors:   the status of the last call. */
#ifndef CB_CTL_CLIENT_CTL_RPC_H
#define CB_CTL_CLIENT_CTL_RPC_H

#include "common/base/cb_limits.h"
#include "common/rpc/rpc_client.h"

#define CTL_RPC_STATUS "/coolbeans.v1.Cluster/Status"

enum ctl_rpc_limit {
    CTL_RPC_DEADLINE, /* the timeout limits a call's duration */
    CTL_RPC_SILENCE,  /* it limits the time without progress, for large replies and far nodes */
    CTL_RPC_PROBE,    /* the same without the user's timeout, while another node may do as well */
    CTL_RPC_PATIENT,  /* as the first, but a silent node is not given up before then */
};

/* Returns false to end the stream. */
typedef bool (*ctl_rpc_message_fn)(void *data, struct cb_span message);

/* A connection to one node, with one call at a time. It must not move while it is open. */
struct ctl_rpc {
    struct rpc_client *client;
    enum ctl_rpc_limit limit;
    uint64_t timeout_ns;
    bool is_done;
    ctl_rpc_message_fn take;
    void *data;
    struct rpc_stream *held; /* NULL: none is open */

    /* The last call. */
    enum rpc_code code;
    struct cb_buf reply;
    char message[CB_WAITS_TEXT_MAX + 1]; /* of a failure; printable ASCII */
    uint64_t started_ns, ended_ns;       /* by uv_hrtime */
};

/* Sets the --timeout that the user gave, or 0. It raises the limits of later connections. */
void ctl_rpc_set_given_timeout(uint64_t ns);
uint64_t ctl_rpc_given_timeout(void);

/* `address` is a valid HOST:PORT. The first call connects. */
void ctl_rpc_open(struct ctl_rpc *c,
                  const char *address,
                  enum ctl_rpc_limit limit,
                  uint64_t timeout_ns);
void ctl_rpc_close(struct ctl_rpc *c);

/* Returns whether the call succeeded. */
bool ctl_rpc_call(struct ctl_rpc *c, const char *path, struct cb_span request);
/* The two halves of ctl_rpc_call, for calling several nodes at once. */
void ctl_rpc_start(struct ctl_rpc *c, const char *path, struct cb_span request);
bool ctl_rpc_wait(struct ctl_rpc *c);
/* Waits for the next event of any connection, or until `until_ns` by uv_hrtime. */
void ctl_rpc_poll(uint64_t until_ns);
/* Passes a stream's messages to `take`. Returns true if `take` ended the stream. */
bool ctl_rpc_follow(struct ctl_rpc *c,
                    const char *path,
                    struct cb_span request,
                    ctl_rpc_message_fn take,
                    void *data);
/* Sends `message` on a stream that stays open beside the calls until ctl_rpc_close. Opens the
 * stream if necessary. Replies and failures are ignored. */
void ctl_rpc_hold(struct ctl_rpc *c, const char *path, struct cb_span message);
/* Runs `work` on another thread, and keeps open connections alive until it returns. */
void ctl_rpc_work(void (*work)(void *data), void *data);
/* Sleeps, and keeps open connections alive meanwhile. */
void ctl_rpc_sleep(uint64_t ms);

/* Call before the process exits, with all connections closed. */
void ctl_rpc_shutdown(void);

#endif
