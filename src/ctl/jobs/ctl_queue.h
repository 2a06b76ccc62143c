/* What the command line and the dashboard do to a cluster's jobs.
 *
 * Lists come from the leader's Jobs service. Every change is an ordinary command to a proxy, so it
 * is replicated, bounded for each log entry and carried through a failover like any client's.
 * Owns:     both connections, each opened when it is first needed.
 * Threads:  one; calls block.
 * Errors:   false with one line in `error`. Names of tubes were checked by the caller. */
#ifndef CB_CTL_JOBS_CTL_QUEUE_H
#define CB_CTL_JOBS_CTL_QUEUE_H

#include "common/wire/wire_jobs.h"
#include "ctl/jobs/ctl_leader.h"
#include "ctl/jobs/ctl_proxy.h"
#include "ctl/jobs/ctl_tubes.h"

#define CTL_DEFAULT_PROXY "127.0.0.1:11300"
#define CTL_NO_TUBE "there is no tube %s; 'coolbeans tubes' shows those that are"

/* The options that say where the cluster is; NULL: not given. */
struct ctl_where {
    const char *proxy, *dir, *nodes;
    const char *backup; /* a file to list instead */
    uint64_t patience_ns;
};

struct ctl_queue {
    struct ctl_where where;
    struct ctl_proxy proxy;
    struct ctl_leader *leader;
    struct pages *backup; /* NULL: the leader answers */
    uint64_t
        cluster; /* the proxy's; nodes of another one refuse, since ids mean other jobs there */
    struct cb_buf error;
};

/* `q` is zeroed, and does not move afterwards. It is closed also after a failure. */
CB_MUST_USE bool ctl_queue_open(struct ctl_queue *q, const struct ctl_where *where);
void ctl_queue_close(struct ctl_queue *q);
/* Sets `leader` and `cluster`. The reads below do so by themselves. */
CB_MUST_USE bool ctl_queue_find_nodes(struct ctl_queue *q);

/* ---- reading ---- */

/* Replaces `*out` by all tubes in the order of their names, or by the one that `only` names. */
CB_MUST_USE bool ctl_queue_tubes(struct ctl_queue *q, const char *only, struct ctl_tubes *out);
/* A tube that is not there is a failure. `out->name` is `tube`. */
CB_MUST_USE bool
ctl_queue_tube(struct ctl_queue *q, const char *tube, struct wire_tube_row *out, uint64_t *next_id);

typedef void (*ctl_job_fn)(void *data, const struct wire_job_row *job);
struct wire_job_query ctl_queue_query(const char *tube);
/* Visits up to `limit` jobs, over as many pages as that takes. `query->from` then says where to go
 * on; 0: there are no more. */
CB_MUST_USE bool ctl_queue_jobs(struct ctl_queue *q,
                                struct wire_job_query *query,
                                uint64_t limit,
                                ctl_job_fn visit,
                                void *data);

/* False: enough. */
typedef bool (*ctl_page_fn)(void *data, const struct wire_job_page *page);
/* Hands over jobs as they are put, beginning with an empty page. */
CB_MUST_USE bool ctl_queue_tail(struct ctl_queue *q,
                                const struct wire_job_query *query,
                                ctl_page_fn take,
                                void *data);

struct ctl_job {
    struct wire_job_row row; /* its body is borrowed until the next call */
    char tube[CB_TUBE_NAME_MAX + 1];
};

/* With its whole body; times are whole seconds. */
CB_MUST_USE bool ctl_queue_job(struct ctl_queue *q, uint64_t id, struct ctl_job *out);

/* ---- changing ---- */

/* Takes priority, delay, ttr and body from `job`, and sets its id. */
CB_MUST_USE bool ctl_queue_put(struct ctl_queue *q, const char *tube, struct wire_job_row *job);
CB_MUST_USE bool ctl_queue_delete(struct ctl_queue *q, uint64_t id);
CB_MUST_USE bool ctl_queue_kick(struct ctl_queue *q, uint64_t id);
CB_MUST_USE bool ctl_queue_bury(struct ctl_queue *q, uint64_t id);
/* `state` is buried or delayed; `*n` says how many at most, and then how many it were. */
CB_MUST_USE bool
ctl_queue_kick_tube(struct ctl_queue *q, const char *tube, uint32_t state, uint64_t *n);
CB_MUST_USE bool ctl_queue_pause(struct ctl_queue *q, const char *tube, uint32_t seconds);

/* Clearing a tube. Jobs that are reserved, or put after the count, stay. */
struct ctl_clear {
    const char *tube;
    uint32_t state;    /* 0: any */
    uint64_t count;    /* how many there were */
    uint64_t below_id; /* all of those have a lower id */
    uint64_t from;     /* where the next batch begins; 0 at the start and at the end */
    uint64_t deleted;
};

/* Sets `count` and `below_id`, and changes nothing. */
CB_MUST_USE bool ctl_queue_clear_count(struct ctl_queue *q, struct ctl_clear *c);
CB_MUST_USE bool ctl_queue_clear_batch(struct ctl_queue *q, struct ctl_clear *c);

#endif
