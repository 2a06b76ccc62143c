/* A put, from its command to its job (protocol, "put"). jsm_on_put decides whether it gets one.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_PUT_H
#define CB_NODE_JSM_QUEUE_PUT_H

#include "node/jsm/queue/machine.h"

enum jsm_put_source {
    JSM_PUT_BY_CLIENT,
    JSM_PUT_ACKNOWLEDGED, /* a client's put that had its reply earlier */
    JSM_PUT_BY_CLUSTER,
};

struct jsm_put {
    enum jsm_put_source source;
    struct jsm_conn *conn; /* NULL unless it is by a client; only then may it be refused */
    uint64_t request;
    const struct cb_command *command;
    uint64_t seq; /* ACKNOWLEDGED: when it had its reply; else 0 */

    /* The job to create. */
    struct jsm_tube *tube;
    struct cb_span body;
    uint32_t pri, ttr;
    uint64_t delay_ns, created_ns;

    /* The reply. */
    uint64_t id;         /* 0 while it has none, and if it is refused */
    bool awaits_receipt; /* INSERTED's count: the proxy must report whether the reply arrived */

#define JSM_PUT_FIELD(feature, type, name) type name;
#include "node/jsm/seam/fields.def"
};

/* Applies a client's put to the tube that it uses. */
void jsm_put(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd);
/* Applies a put to `cmd->tube` that needs no reply. Returns its id. */
uint64_t jsm_put_without_client(struct jsm *m,
                                const struct cb_command *cmd,
                                enum jsm_put_source source,
                                uint64_t seq);
/* Creates the put's job, and replies. */
void jsm_put_create(struct jsm_put *p);
/* Replies INSERTED. */
void jsm_put_reply(struct jsm_put *p, uint64_t id);

#endif
