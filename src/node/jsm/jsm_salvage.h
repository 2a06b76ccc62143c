/* Decodes one stored record on its own, for a state that cannot be loaded because other records are
 * lost. Times are on the cluster's clock.
 *
 * Owns:     nothing; spans borrow from the value.
 * Threads:  any.
 * Errors:   a record that cannot be decoded has the kind JSM_SALVAGED_OTHER. */
#ifndef CB_NODE_JSM_JSM_SALVAGE_H
#define CB_NODE_JSM_JSM_SALVAGE_H

#include "common/base/cb_caps.h"
#include "node/jsm/jsm.h"

enum jsm_salvaged_kind {
    JSM_SALVAGED_OTHER,
    JSM_SALVAGED_TUBE,
    JSM_SALVAGED_GROUP_PAUSE,
    JSM_SALVAGED_PATTERN_PAUSE,
    JSM_SALVAGED_CONN,
    JSM_SALVAGED_JOB,
    JSM_SALVAGED_BODY
};

struct jsm_salvaged {
    enum jsm_salvaged_kind kind;
    uint64_t id;             /* of the tube or job; of a connection's session */
    uint64_t conn;           /* the connection's number */
    uint64_t tube_id;        /* of a job; the tube that a connection uses */
    struct cb_span name;     /* of a tube or a group; a pattern */
    struct cb_caps caps;     /* that a tube stores for its namespace */
    struct jsm_job_view job; /* its state and stored fields */
    uint64_t created_ns;
    uint64_t until_ns; /* the end of a job's delay or a pause */
    uint64_t rank;     /* of a buried job */
};

struct jsm_salvaged jsm_salvage_record(struct cb_span key, struct cb_span value);
/* Returns the id of the job that the key belongs to, or 0. */
uint64_t jsm_salvage_job_id(struct cb_span key);

#endif
