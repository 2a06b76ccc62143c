/* The name of this proxy in the cluster, and the nodes that it contacts at its start.
 *
 * Owns:     the state directory, which a worker thread updates.
 * Threads:  the loop's.
 * Errors:   a failed read or write is logged once, and retried while the proxy serves. */
#ifndef CB_PROXY_IDENTITY_PROXY_IDENTITY_H
#define CB_PROXY_IDENTITY_PROXY_IDENTITY_H

#include "common/wire/wire_queue.h"
#include "proxy/identity/proxy_state.h"
#include <uv.h>

struct proxy_identity {
    char name[CB_PROXY_NAME_MAX + 1];
    char unsaved_name[CB_PROXY_NAME_MAX + 1]; /* the generated name without a saved one */
    char address[CB_ADDRESS_MAX];             /* where operators find this proxy */
    char host[CB_ADDRESS_MAX];
    const char *nodes[CB_CLUSTER_NODES_MAX]; /* valid only during the start */
    uint32_t n_nodes;
    uint64_t fixed_cluster; /* set by the owner; 0: any */
    char *state_dir;        /* NULL: nothing is remembered */
    struct proxy_state state;
    uv_loop_t *loop;
    uv_timer_t retry;
    bool has_saved_name; /* the start has read or written state.name, so `name` is made from it */
    bool is_unread;      /* the start could not read the file */
    bool is_failing;
    bool is_saving;
    bool has_more_to_save;
};

/* Reads the saved state. Call it after dropping privileges. A NULL `state_dir` means systemd's. */
void proxy_identity_init(struct proxy_identity *p, uv_loop_t *loop, const char *state_dir);
/* Ends the retries, so that the loop can stop. */
void proxy_identity_stop(struct proxy_identity *p);
/* Frees the memory of `p`, after the loop has stopped. */
void proxy_identity_fini(struct proxy_identity *p);
/* Sets name and address. `given` may be NULL; `listeners` has one address on each line. */
void proxy_identity_choose_name(struct proxy_identity *p,
                                const char *given,
                                const char *hostname,
                                struct cb_span listeners);
/* Saves a new name for the next start. Returns false if it cannot be saved. */
CB_MUST_USE bool proxy_identity_rename(struct proxy_identity *p);
/* Sets `nodes` to the given and the remembered addresses. */
void proxy_identity_find_nodes(struct proxy_identity *p,
                               const char *const *given,
                               uint32_t n_given);
/* Saves the cluster and its member list, if they have changed. */
void proxy_identity_keep_nodes(struct proxy_identity *p,
                               uint64_t cluster,
                               const struct wire_leadership *members);

#endif
