/* Feeds a state machine large amounts of commands as a leader would: it cuts them into entries by
 * size and steps, acknowledges results, expires jobs, and drains the changed records.
 *
 * Owns:     the machine.
 * Threads:  one. */
#ifndef CB_TESTS_SUPPORT_JSM_DRIVER_H
#define CB_TESTS_SUPPORT_JSM_DRIVER_H

#include "node/jsm/jsm.h"

#define JSM_DRIVER_SESSIONS 2
/* About so many small commands fill an entry. */
#define JSM_DRIVER_ITEMS 1000

struct jsm_driver {
    struct jsm *machine;
    uint64_t stamp_ns;
    uint64_t sessions[JSM_DRIVER_SESSIONS];
    bool holds_acks;

    /* CPU time of all entries, of the longest one, and of the longest drain. */
    uint64_t total_ns, apply_ns, drain_ns;
    uint64_t peak_bytes; /* as the machine counts them */

    uint64_t requests[JSM_DRIVER_SESSIONS];
    struct jsm_item items[JSM_DRIVER_ITEMS + JSM_DRIVER_SESSIONS];
    char names[JSM_DRIVER_ITEMS][CB_TUBE_NAME_MAX];
    uint32_t n_items, steps;
    size_t bytes;
};

/* Starts a machine of the newest feature level, with connection 1 open in each session. */
void jsm_driver_init(struct jsm_driver *d, uint64_t body_cache);
void jsm_driver_fini(struct jsm_driver *d);

/* These add to the next entry. A tube's name is copied; a body must last until the flush. */
void jsm_driver_add(struct jsm_driver *d, struct jsm_item item);
void jsm_driver_request(struct jsm_driver *d, unsigned session, struct cb_command command);
/* Sends `use`, `watch` or `ignore` for the tube "tube-NUMBER". */
void jsm_driver_tube(
    struct jsm_driver *d, unsigned session, uint64_t conn, enum cb_op op, unsigned number);
/* Replaces all policies with an encoded set, and flushes. */
void jsm_driver_set_policies(struct jsm_driver *d, struct cb_span set);

/* Applies the next entry, if it has items. */
void jsm_driver_flush(struct jsm_driver *d);
/* Flushes, lets that time pass, and applies entries until nothing is due. Then it drains. */
void jsm_driver_wait(struct jsm_driver *d, uint64_t seconds);

#endif
