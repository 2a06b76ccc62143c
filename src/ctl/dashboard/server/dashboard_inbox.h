/* Passes calls from the HTTP server's thread to the thread that waits for the cluster, and back.
 * Logins, probes and refusals therefore never wait for a slow cluster.
 *
 * Owns:     copies of the calls, until their replies are sent.
 * Threads:  _take and _finish run in the cluster's thread, the others in the loop's. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_INBOX_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_INBOX_H

#include "ctl/dashboard/server/dashboard_api.h"

/* Limits the calls that wait, so that they cannot occupy all connections. */
#define DASHBOARD_INBOX_MAX (CB_HTTP_CONNECTIONS_MAX / 2)

struct dashboard_inbox {
    struct dashboard_call ring[DASHBOARD_INBOX_MAX];
    uint64_t n_added, n_finished, n_sent;
    uv_mutex_t lock;
    uv_cond_t added;
    uv_async_t finished; /* keeps the loop alive */
};

void dashboard_inbox_init(struct dashboard_inbox *in, uv_loop_t *loop);
/* Replies with 503 if the inbox is full. */
void dashboard_inbox_add(struct dashboard_inbox *in, const struct dashboard_call *call);
/* Returns the oldest unfinished call, or NULL after at most the timeout. */
struct dashboard_call *dashboard_inbox_take(struct dashboard_inbox *in, uint64_t timeout_ns);
/* Sends the reply of that call. */
void dashboard_inbox_finish(struct dashboard_inbox *in);

#endif
