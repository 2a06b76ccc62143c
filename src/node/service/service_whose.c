/* Whose nodes and proxies are answered: those of this cluster. An address can come to belong to
 * another one, whose members have the same names and ids. */
#include <inttypes.h>
#include <stdio.h>

#include "common/sys/cb_log.h"
#include "node/service/service_internal.h"

void service_set_cluster(struct service *s, uint64_t cluster, uint64_t own_id)
{
    s->leadership.sender_id = own_id;
    s->leadership.cluster = cluster;
}

const char *service_refuses(struct service *s,
                            const char *who,
                            uint64_t cluster,
                            char text[static CB_WAITS_TEXT_MAX])
{
    uint64_t own = s->leadership.cluster;
    if (cluster == 0 || own == 0 || cluster == own) {
        return NULL;
    }
    (void)snprintf(text, CB_WAITS_TEXT_MAX,
                   "this node belongs to the cluster %016" PRIx64 ", not to %016" PRIx64, own,
                   cluster);
    if (cluster != s->stranger) { /* it comes again and again */
        s->stranger = cluster;
        cb_log(CB_LOG_WARN, "service.stranger",
               "from=\"%s\" cluster=%016" PRIx64 " own=%016" PRIx64
               " effect=\"it is refused\" todo=\"remove this node's address from its options\"",
               who, cluster, own);
    }
    return text;
}

bool service_takes_call(struct service *s, struct rpc_call *call, uint64_t cluster)
{
    char text[CB_WAITS_TEXT_MAX];
    const char *why = service_refuses(s, "a node", cluster, text);
    if (why != NULL) {
        rpc_call_fail(call, RPC_PERMISSION_DENIED, why);
    }
    return why == NULL;
}
