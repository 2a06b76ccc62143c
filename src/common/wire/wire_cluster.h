/* The messages of Cluster.Status and Cluster.State.
 *
 * Owns:     a decoded message owns its arrays and what its spans borrow from, until the next decode
 *           into it, its _clear or its _fini; not the bytes that were decoded. A name that a peer
 *           sends ends at its first NUL.
 * Threads:  one per message.
 * Errors:   enum wire_error. Lengths and numbers of elements are checked, texts are printable.
 * Source:   proto/cluster.proto; the meaning of a field stands there. */
#ifndef CB_COMMON_WIRE_WIRE_CLUSTER_H
#define CB_COMMON_WIRE_WIRE_CLUSTER_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_span.h"
#include "common/base/cb_trust.h"
#include "common/sys/cb_advice.h"
#include "common/sys/cb_pending.h"
#include "common/wire/wire_error.h"

struct wire_arena;

struct wire_member {
    uint64_t id;
    struct cb_span name;
    struct cb_span grpc;
    struct cb_span raft;
    struct cb_span role;
    struct cb_span trouble; /* at most CB_WAITS_TEXT_MAX */
};

struct wire_status_counter {
    struct cb_span name;
    uint64_t value;
};

#define WIRE_TLS_MODE_MAX 16
#define WIRE_DATA_DIR_MAX 256

/* WatchRequest of proto/queue.proto, and LockedOut. */
struct wire_watch {
    char name[CB_PROXY_NAME_MAX + 1];
    char address[CB_ADDRESS_MAX + 1];
    char host[CB_NODE_NAME_MAX + 1];
    uint64_t cluster;
    char installation[CB_INSTALLATION_MAX];
};

/* Reach of proto/queue.proto. */
struct wire_reach {
    struct wire_watch proxy;
    uint64_t stalled_on;
    uint64_t usable[CB_CLUSTER_NODES_MAX];
    uint32_t n_usable;
    struct cb_span padding; /* decoding drops it */
};

/* Returns the time between two reports of a proxy. */
static inline uint64_t wire_reach_interval_ns(bool is_stalled)
{
    return (is_stalled ? 1 : 3) * CB_NS_PER_S;
}

/* Returns true if the proxy can use that member. */
bool wire_reach_has(const struct wire_reach *m, uint64_t id);
void wire_reach_encode(const struct wire_reach *m, struct cb_buf *out);
CB_MUST_USE enum wire_error wire_reach_decode(struct wire_reach *m, struct cb_span bytes);

struct wire_proxy {
    char name[CB_PROXY_NAME_MAX + 1];
    char address[CB_ADDRESS_MAX + 1];
    bool is_attached;
    char version[CB_NODE_NAME_MAX + 1];
    bool is_draining;
    uint32_t clients, clients_limit;
    uint64_t memory_bytes, memory_limit_bytes;
    uint64_t certificate_expires_s, certificate_renew_by_s;
    char stale[CB_CLUSTER_NODES_MAX][CB_ADDRESS_MAX];
    uint32_t n_stale;
    char host[CB_NODE_NAME_MAX + 1];
    struct cb_pending pending;
    char tls_mode[WIRE_TLS_MODE_MAX];
    uint64_t max_job_size;
    char migrate_from[CB_ADDRESS_MAX];
    uint64_t migrate_source, migrate_total_jobs, migrate_quiet_s;
    char installation[CB_INSTALLATION_MAX];
    uint64_t previous_cluster;
    struct cb_trust trust;
};

/* StatusRequest has no fields: its bytes are none, and whatever comes is accepted. */
struct wire_status {
    struct cb_span name;
    uint64_t id;
    struct cb_span role;
    uint64_t term;
    uint64_t leader;
    uint64_t commit;
    uint64_t applied;
    struct cb_span version;
    uint32_t protocol;
    uint32_t entry_format;
    uint32_t record_format;
    struct wire_member *members;
    uint32_t n_members, cap_members;
    bool serving;
    uint64_t durable;
    bool free_known;
    uint64_t free;
    uint64_t reserve;
    bool puts_refused;
    struct cb_span waits; /* at most CB_WAITS_TEXT_MAX */
    uint64_t cluster;
    uint64_t wall_ms;
    uint32_t level, level_max;
    bool is_judged;
    uint32_t survives;
    struct cb_span problem, trouble; /* each at most CB_WAITS_TEXT_MAX */
    struct wire_status_counter *counters;
    uint32_t n_counters, cap_counters;
    struct wire_proxy *proxies;
    uint32_t n_proxies, cap_proxies;
    struct cb_pending pending;
    char tls_mode[WIRE_TLS_MODE_MAX];
    struct wire_watch *locked_out;
    uint32_t n_locked_out, cap_locked_out;
    struct wire_watch *stranded;
    uint32_t n_stranded, cap_stranded;
    char installation[CB_INSTALLATION_MAX];
    char data_dir[WIRE_DATA_DIR_MAX];
    struct cb_trust trust;
    struct wire_arena *arena; /* decode only */
};

/* A node sets this bit in a backup's id. No member's id has it. */
#define WIRE_BACKUP_ID_FIRST (UINT64_C(1) << 63)
/* Limits the backups that read from one node at once, since each holds an LMDB reader. */
#define WIRE_BACKUPS_MAX 16

struct wire_state_request {
    uint64_t cluster;
    uint64_t id;
    uint64_t copy;
    uint64_t part; /* 0 while `copy` is */
    uint64_t at_least;
};

enum wire_state_result {
    WIRE_STATE_PART = 1,
    WIRE_STATE_BEHIND,
    WIRE_STATE_UNKNOWN,
    WIRE_STATE_FAILED,
    WIRE_STATE_RESULT_END
};

struct wire_state_reply {
    uint64_t cluster;
    uint64_t id;
    uint32_t result; /* enum wire_state_result */
    uint64_t copy;   /* the rest is 0 or none unless that is WIRE_STATE_PART; this then is not */
    uint64_t part;
    bool is_last;
    struct cb_span bytes;     /* 1 to CB_STATE_PART_MAX */
    struct wire_arena *arena; /* decode only: where `bytes` are */
};

/* A zeroed message is an empty one. _clear empties it and keeps the memory. */
void wire_status_clear(struct wire_status *m);
void wire_status_fini(struct wire_status *m);
/* Sets `value` to a counter. Returns false if the node does not report it. */
bool wire_status_find(const struct wire_status *s, const char *name, uint64_t *value);
void wire_state_reply_fini(struct wire_state_reply *m);
/* A zeroed element at the end of the array; its memory moves with the next. */
struct wire_member *wire_status_add_member(struct wire_status *m);
struct wire_status_counter *wire_status_add_counter(struct wire_status *m);
struct wire_proxy *wire_status_add_proxy(struct wire_status *m);
struct wire_watch *wire_status_add_locked_out(struct wire_status *m);
struct wire_watch *wire_status_add_stranded(struct wire_status *m);

/* Append the message. */
void wire_watch_encode(const struct wire_watch *m, struct cb_buf *out);
void wire_proxy_encode(const struct wire_proxy *m, struct cb_buf *out);
void wire_status_encode(const struct wire_status *m, struct cb_buf *out);
void wire_state_request_encode(const struct wire_state_request *m, struct cb_buf *out);
void wire_state_reply_encode(const struct wire_state_reply *m, struct cb_buf *out);

/* `m` of a status is zeroed or was decoded into before; of the others it is overwritten, so that a
 * state reply needs its _fini first. On an error it holds nothing to be used, or to be freed. */
CB_MUST_USE enum wire_error wire_watch_decode(struct wire_watch *m, struct cb_span bytes);
CB_MUST_USE enum wire_error wire_proxy_decode(struct wire_proxy *m, struct cb_span bytes);
CB_MUST_USE enum wire_error wire_status_decode(struct wire_status *m, struct cb_span bytes);
CB_MUST_USE enum wire_error wire_state_request_decode(struct wire_state_request *m,
                                                      struct cb_span bytes);
CB_MUST_USE enum wire_error wire_state_reply_decode(struct wire_state_reply *m,
                                                    struct cb_span bytes);

#endif
