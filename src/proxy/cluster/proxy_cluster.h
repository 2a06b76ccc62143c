/* Carries out the engine's actions on the upstream streams, and passes their events back.
 *
 * Owns:     nothing; the caller destroys `upstream` and then `engine`.
 * Threads:  the loop's.
 * Errors:   a newer proxy with the same name is fatal. */
#ifndef CB_PROXY_CLUSTER_PROXY_CLUSTER_H
#define CB_PROXY_CLUSTER_PROXY_CLUSTER_H

#include "proxy/cluster/proxy_log.h"
#include "proxy/identity/proxy_identity.h"
#include "proxy/process/proxy_facts.h"
#include "proxy/upstream/upstream.h"

struct proxy_cluster {
    /* Set by the owner. */
    const struct cb_clock *clock;
    struct proxy_identity *identity;
    const struct proxy_facts *facts;
    bool may_rename;            /* if another proxy appears with this name */
    void (*changed)(void *ctx); /* called when previous_cluster has changed */
    void *ctx;
    /* Zero at first. */
    struct engine *engine;
    struct upstream *upstream;
    struct proxy_log log;
    bool has_attached;         /* only then is it certain which cluster this proxy belongs to */
    uint64_t served_cluster;   /* of the last attach, or the remembered one; 0: none */
    uint64_t previous_cluster; /* the one that this process has left; 0: none */
};

/* Creates `upstream` and `engine`. */
void proxy_cluster_open(struct proxy_cluster *p, struct rpc *rpc, uint32_t job_size_max);

#endif
