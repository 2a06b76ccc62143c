/* The engine's lowest layer: which cluster the proxy belongs to, and which node leads it.
 *
 * It opens the one stream to the node that probably leads, and moves it when that turns out wrong.
 * It does not know what the stream carries.
 *
 * Owns:     the nodes, their watches, and the choice of the stream's node.
 * Threads:  the engine's. */
#ifndef CB_PROXY_ENGINE_LEADER_LEADER_H
#define CB_PROXY_ENGINE_LEADER_LEADER_H

#include "proxy/engine/engine_env.h"

struct leader;

struct leader_events {
    void (*opened)(void *ctx);
    void (*closed)(void *ctx);
    /* The proxy has left its cluster for another one. */
    void (*cluster_changed)(void *ctx);
    /* The cluster has lost committed entries, because its disks were reset. */
    void (*cluster_reset)(void *ctx);
};

struct leader *leader_create(struct engine_env *env, const struct engine_config *config);
void leader_listen(struct leader *l, const struct leader_events *events, void *ctx);
void leader_destroy(struct leader *l);
/* Continues with the cluster and the term of the previous process. */
void leader_restore(struct leader *l, uint64_t cluster, uint64_t term, bool has_session);

/* ---- what is known ---- */

/* Returns 0 if the cluster is not known yet, or has no id. */
uint64_t leader_cluster(const struct leader *l);
uint64_t leader_term(const struct leader *l);
const struct wire_leadership *leader_members(const struct leader *l);
/* Returns the node of the stream, or of the next attempt. */
uint32_t leader_node(const struct leader *l);
const char *leader_address(const struct leader *l, uint32_t node);
bool leader_is_stale_address(const struct leader *l, const char *address);
/* Appends the nodes' addresses with commas, the leader's first. */
void leader_list_nodes(const struct leader *l, struct cb_buf *out);
/* Reports something to the operator, together with the stream's node. */
void leader_log(const struct leader *l, enum engine_note what, uint64_t number, const char *text);

/* ---- the stream ---- */

bool leader_has_stream(const struct leader *l, uint32_t node);
/* Opens the stream, if that is due. */
void leader_connect(struct leader *l);
/* Opens no further stream. */
void leader_stop(struct leader *l);
/* Returns true, and abandons the stream, if its node no longer leads this cluster. */
bool leader_refuse(struct leader *l, const struct wire_attached *a);
void leader_accept(struct leader *l, const struct wire_attached *a);
/* The leader has confirmed a message that was sent at this time. `is_waiting`: jobs from before
 * the attach still wait for the leader's memory, so the stream has not shown it carries them. */
void leader_note_confirmed(struct leader *l, uint64_t sent_ns, bool is_waiting);
/* Closes the stream, logs why, and tries another node. */
void leader_abandon(struct leader *l, enum engine_note why, uint64_t number);
/* Causes the event cluster_reset, and tries the same node again. */
void leader_note_reset(struct leader *l);
/* `hint` is the leader that the node named, or NULL. */
void leader_stream_closed(struct leader *l, const char *text, const char *hint);

/* ---- watches and time ---- */

void leader_watch_report(struct leader *l, uint32_t node, const struct wire_leadership *m);
void leader_watch_closed(struct leader *l, uint32_t node);
void leader_reach_done(struct leader *l, uint32_t node, bool has_reply);
/* While the proxy has a lease, its clients may hold jobs, so it stays with its cluster's state. */
void leader_tick(struct leader *l, bool has_session, bool has_lease);
uint64_t leader_wake_ns(const struct leader *l);

#endif
