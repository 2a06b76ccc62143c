/* What members tell each other: Cluster.Exchange, and its parts Identify, Clock and Digests.
 *
 * Owns:     nothing: a decoded message is a value that borrows from nothing.
 * Threads:  any.
 * Errors:   enum wire_error. Texts are printable and fit; what else holds stands at the fields.
 * Source:   proto/cluster.proto; the meaning of a field stands there. */
#ifndef CB_COMMON_WIRE_WIRE_EXCHANGE_H
#define CB_COMMON_WIRE_WIRE_EXCHANGE_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_span.h"
#include "common/wire/wire_error.h"

enum wire_identify_state {
    WIRE_IDENTIFY_EMPTY = 1,
    WIRE_IDENTIFY_PREPARED,
    WIRE_IDENTIFY_BOOTSTRAPPED,
    WIRE_IDENTIFY_JOINING,
    WIRE_IDENTIFY_STATE_END
};

struct wire_identify_request {
    uint64_t cluster;
    uint64_t id;
    uint64_t incarnation;
    bool is_starting;
};

struct wire_identify_reply {
    uint32_t state; /* enum wire_identify_state */
    uint64_t cluster;
    uint64_t id; /* not 0 */
    bool is_gone;
    bool free_known;
    uint64_t free;
    uint32_t level_max;
    uint64_t founding;
    uint64_t incarnation;
    char other[CB_ADDRESS_MAX]; /* "": there is none */
    bool other_was_reached;
    char name[CB_NODE_NAME_MAX + 1];
};

struct wire_clock_reply {
    uint64_t cluster;
    uint64_t id;
    bool knows;
    uint64_t now_ns; /* at most CB_CLUSTER_CLOCK_MAX */
    uint64_t index;
    uint64_t term;  /* not 0 if it knows, nor is the index; else 0 */
    uint64_t begun; /* at most the index; 0 unless it knows */
};

struct wire_digests_reply {
    uint64_t cluster;
    uint64_t id;
    uint32_t n;
    uint64_t index[CB_DIGESTS_TOLD]; /* rising, from 1 */
    uint64_t digest[CB_DIGESTS_TOLD];
};

/* More moves than anybody makes, and few enough to be added to a log index. */
#define WIRE_MOVE_MAX UINT32_MAX

struct wire_place {
    uint64_t id; /* not 0 */
    char name[CB_NODE_NAME_MAX + 1];
    char grpc[CB_ADDRESS_MAX];
    uint64_t move; /* at most WIRE_MOVE_MAX */
};

struct wire_exchange_request {
    struct wire_identify_request who;
    struct wire_place members[CB_CLUSTER_NODES_MAX];
    uint32_t n_members;
};

struct wire_exchange_reply {
    struct wire_identify_reply who;
    struct wire_clock_reply clock;
    struct wire_digests_reply digests;
    struct wire_place members[CB_CLUSTER_NODES_MAX];
    uint32_t n_members;
    uint64_t term;
    bool is_serving;
    char trouble[CB_WAITS_TEXT_MAX + 1];
    bool is_ready;
    uint64_t disk_delay_ms;
    uint64_t job_memory;
    bool keeps_bodies;
    bool is_compacting;
    bool is_certificate_expired;
    bool has_deleted_files;
    uint64_t unreached[CB_CLUSTER_NODES_MAX];
    uint32_t n_unreached;
    uint64_t wall_ns;
    uint64_t members_index;
    uint32_t proxies_gained;
    uint64_t shunned_ms;
    bool has_short_touches;
};

/* Append the message. */
void wire_exchange_request_encode(const struct wire_exchange_request *m, struct cb_buf *out);
void wire_exchange_reply_encode(const struct wire_exchange_reply *m, struct cb_buf *out);
void wire_identify_request_encode(const struct wire_identify_request *m, struct cb_buf *out);
void wire_identify_reply_encode(const struct wire_identify_reply *m, struct cb_buf *out);

/* On an error `m` holds nothing to be used. */
CB_MUST_USE enum wire_error wire_exchange_request_decode(struct wire_exchange_request *m,
                                                         struct cb_span bytes);
CB_MUST_USE enum wire_error wire_exchange_reply_decode(struct wire_exchange_reply *m,
                                                       struct cb_span bytes);
CB_MUST_USE enum wire_error wire_identify_request_decode(struct wire_identify_request *m,
                                                         struct cb_span bytes);
CB_MUST_USE enum wire_error wire_identify_reply_decode(struct wire_identify_reply *m,
                                                       struct cb_span bytes);

#endif
