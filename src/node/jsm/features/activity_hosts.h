/* Counts the recent runs and failures of each worker host. jsm_workers.h has the read.
 *
 * A run is counted in one row, that of its host and tube. When there are too many of these, the
 * oldest is added to the row of its host and namespace, and that in turn to the row of its host.
 * Many tubes therefore cost a tube's figures, but not a host's.
 * Owns:     the rows.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_ACTIVITY_HOSTS_H
#define CB_NODE_JSM_FEATURES_ACTIVITY_HOSTS_H

#include "node/jsm/features/extras.h"
#include "node/jsm/jsm_workers.h"

#define JSM_HOST_SLICE_S 20
#define JSM_HOST_SLICES (JSM_HOST_WINDOW_S / JSM_HOST_SLICE_S)

enum jsm_host_scope { JSM_HOST_IN_TUBE, JSM_HOST_IN_NAMESPACE, JSM_HOST_ANYWHERE, JSM_HOST_SCOPES };

struct jsm_host_slice {
    uint32_t runs, failures;
};

/* The hashes of a row's names. Those that its scope does not tell apart are 0. */
struct jsm_host_key {
    uint64_t host, ns_name, tube;
};

struct jsm_host_row {
    struct cb_list link;
    struct jsm_host_key key;
    uint32_t last_slice;                           /* slices are numbered by the cluster clock */
    struct jsm_host_slice slices[JSM_HOST_SLICES]; /* a ring */
    uint8_t name_len;
    uint8_t name[CB_PEER_MAX];
};

struct jsm_host_table {
    struct cb_list rows; /* the least recently used first */
    struct cb_map by_key;
    uint32_t incomplete_until; /* the slice in which the last evicted counts would have expired */
};

struct jsm_hosts {
    struct jsm_host_table of[JSM_HOST_SCOPES];
};

void jsm_hosts_init(struct jsm *m);
void jsm_hosts_fini(struct jsm *m);
/* Adds `counts` to the worker's host. */
void jsm_hosts_count(struct jsm_conn *worker,
                     const struct jsm_tube *t,
                     struct jsm_host_slice counts);

#endif
