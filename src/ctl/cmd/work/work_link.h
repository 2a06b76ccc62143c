/* The beanstalkd protocol of one slot (work_slot.h): it turns the slot's requests into bytes, and
 * the server's bytes into the slot's events. It has no socket or clock; see work_loop.h.
 *
 * Owns:     its buffers, until work_link_fini.
 * Threads:  one for each slot. */
#ifndef CB_CTL_CMD_WORK_WORK_LINK_H
#define CB_CTL_CMD_WORK_WORK_LINK_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "ctl/cmd/work/work_slot.h"

/* A release with an error text has the most commands. */
#define WORK_LINK_REPLIES_MAX 4

/* After any status but the first, the caller must close the connection. */
enum work_link_status {
    WORK_LINK_OK,
    WORK_LINK_INVALID, /* a reply; another connection may work */
    /* No other connection would work: */
    WORK_LINK_NO_NAMESPACES,
    WORK_LINK_OTHER_NAMESPACE,
    WORK_LINK_NAME_TOO_LONG,
    WORK_LINK_CANNOT_RESERVE,
};

/* The requests of the handshake, in their order. */
enum work_link_step {
    WORK_STEP_CLUSTER,
    WORK_STEP_NAMESPACE,
    WORK_STEP_USE_ERRORS,
    WORK_STEP_PROBE,
    WORK_STEP_DELETE_PROBE,
    WORK_STEP_USE,
    WORK_STEP_WATCH,
    WORK_STEP_IGNORE,
    WORK_STEP_DONE,
};

struct work_link_expected {
    enum work_action request;
    enum work_link_role {
        WORK_ROLE_RESULT,  /* of the request */
        WORK_ROLE_PART,    /* the result does not depend on it */
        WORK_ROLE_WORKERS, /* the reply to stats-tube */
    } role;
};

/* Set the first two fields, and zero the others. */
struct work_link {
    const char *tube, *ns; /* ns NULL: whatever the listener shows */

    struct cb_buf in;    /* the caller appends what it receives */
    struct cb_buf out;   /* the caller consumes what it has sent */
    bool counts_workers; /* set by the caller: WORK_STATS also updates `n_workers` */
    uint64_t n_workers;  /* that watch the tube; UINT64_MAX: the server refused to count them */

    /* The slot's job. The caller fills `error` before a release or a bury. */
    uint64_t id;
    struct cb_buf body, error;

    char name[CB_TUBE_NAME_MAX + 1]; /* of the tube, on this connection */
    enum work_link_step step;
    uint64_t probe_id;
    bool takes_errors;
    struct work_link_expected expected[WORK_LINK_REPLIES_MAX]; /* the oldest is first */
    unsigned n_expected;
    bool has_reply_begun;
};

/* Forgets the connection, but not the job. Call it for WORK_CONNECT. */
void work_link_reset(struct work_link *l);
/* Appends the commands of the request that `s` has just made. It must not be WORK_CONNECT. */
void work_link_send(struct work_link *l, const struct work_slot *s);
/* Passes the replies in `in` to `s`. Call it after each append. */
CB_MUST_USE enum work_link_status
work_link_receive(struct work_link *l, struct work_slot *s, uint64_t now_ns);
/* Frees the job's body and error text. Call it for WORK_FINISH. */
void work_link_drop_job(struct work_link *l);
void work_link_fini(struct work_link *l);

#endif
