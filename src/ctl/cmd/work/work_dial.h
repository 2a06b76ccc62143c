/* Connects to the server of `coolbeans work` without blocking. It looks a name up for each
 * connection, and tries its addresses in their order.
 *
 * Owns:     its descriptor, which becomes the connection, until work_dial_close. A lookup's thread
 *           owns its own data, since it cannot be cancelled.
 * Threads:  one for each slot. */
#ifndef CB_CTL_CMD_WORK_WORK_DIAL_H
#define CB_CTL_CMD_WORK_WORK_DIAL_H

#include <poll.h>
#include <stdint.h>

#include "common/sys/cb_resolve.h"

/* Limits the addresses of a name, so that they pass through a pipe in one write. */
#define WORK_DIAL_ADDRESSES_MAX 128

struct work_dial_addresses {
    union cb_endpoint at[WORK_DIAL_ADDRESSES_MAX];
    unsigned count;
    const char *failure; /* a static string: why the last step failed */
};

/* Zero it before the first use. */
struct work_dial {
    enum work_dial_state {
        WORK_DIAL_CLOSED, /* after a failure, found.failure has the cause */
        WORK_DIAL_RESOLVING,
        WORK_DIAL_CONNECTING,
        WORK_DIAL_QUEUE_FULL, /* of a Unix socket */
        WORK_DIAL_OPEN,
    } state;
    int fd; /* it never blocks */
    struct cb_addr address;
    struct work_dial_addresses found;
    unsigned n_tried;
    uint64_t limit_ns; /* of the current address */
};

/* `address` is as in cb_addr.h. It can reach any state at once. */
void work_dial_start(struct work_dial *d, const char *address, uint64_t now_ns);
/* Returns what to poll for, and lowers `*wait_ns` to the time of the next step. */
struct pollfd work_dial_poll(const struct work_dial *d, uint64_t now_ns, uint64_t *wait_ns);
/* Call it after each poll, until it is open or closed. */
void work_dial_advance(struct work_dial *d, bool has_event, uint64_t now_ns);
void work_dial_close(struct work_dial *d);

#endif
