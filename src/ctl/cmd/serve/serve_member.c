/* The proxy of a `coolbeans serve` that is one of several members. */
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <unistd.h>

#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"
#include "ctl/client/ctl_proxy.h"
#include "ctl/cmd/serve/serve.h"
#include "ctl/offline/census.h"

/* Limits the time for which the supervisor handles no signals. */
#define IDENTIFY_TIMEOUT_NS (500 * CB_NS_PER_MS)

/* Returns 0 if the proxy does not reply, or has not chosen a cluster yet. */
static uint64_t cluster_of_proxy(const struct serve *s)
{
    struct ctl_targets t = {.timeout_ns = IDENTIFY_TIMEOUT_NS};
    struct cb_buf ignored = CB_BUF_NULL;
    memcpy(t.proxy, s->served.proxy, sizeof(t.proxy));
    bool is_known = ctl_proxy_identify(&t, &ignored) == CTL_SERVER_PROXY;
    cb_buf_fini(&ignored);
    return is_known ? t.cluster : 0;
}

/* After a recovery, most addresses in --cluster can still lead to the old cluster. */
bool serve_member_bind_proxy(struct serve *s)
{
    struct supervisor_child *proxy = &s->supervisor.proxy;
    if (s->served.cluster == 0 || s->n_members == 1) {
        return s->served.cluster != 0;
    }
    if (!s->has_cluster_option) {
        ctl_args_add_pair(&proxy->args, "--cluster-id",
                          files_path("%016" PRIx64, s->served.cluster).text);
        s->has_cluster_option = true;
        s->is_proxy_unchecked = proxy->pid != 0;
    }
    uint64_t chosen = s->is_proxy_unchecked && proxy->is_ready ? cluster_of_proxy(s) : 0;
    if (chosen != 0 && chosen != s->served.cluster) {
        cb_log(CB_LOG_WARN, "serve.other_cluster",
               "node=%016" PRIx64 " proxy=%016" PRIx64 " effect=\"the proxy is restarted\"",
               s->served.cluster, chosen);
        (void)kill(proxy->pid, SIGTERM);
    }
    s->is_proxy_unchecked = s->is_proxy_unchecked && chosen == 0;
    return !s->is_proxy_unchecked;
}

/* Runs in a child process, because a corrupt directory is fatal. The node has logged that. */
static int check_for_divergence(void *data)
{
    const struct serve *s = data;
    (void)dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
    return census_has_diverged(s->node_dir.text) ? 0 : 1;
}

/* After any other fatal error the proxy stops too. That of a cloned host, for example, has the same
 * name as the original's and would take over its session. */
bool serve_member_outlives_node(struct serve *s)
{
    if (s->n_members == 1 || supervisor_run_task(&s->supervisor, check_for_divergence, s) != 0) {
        return false;
    }
    cb_log(CB_LOG_ERROR, "serve.node_stopped",
           "why=\"its data differs from the other members'; see the lines above\" "
           "effect=\"the proxy serves through the other members\"");
    cb_service_notify("STATUS=the node has stopped: its data differs from the other members'");
    return true;
}
