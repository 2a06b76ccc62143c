#include "ctl/cmd/work/work_policy.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_namespace.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/client/ctl_policies.h"
#include "ctl/client/ctl_proxy.h"
#include "ctl/client/ctl_status.h"

/* Limits how long a silent proxy, or silent nodes, delay the first job. */
#define TIMEOUT_MS 1000
/* Limits the whole read. */
#define READ_MAX_S 4

/* Returns false if the server is no proxy, or the user's certificate is unusable. */
static bool find_nodes(const struct work *w, struct ctl_targets *t, struct cb_buf *error)
{
    const struct ctl_identity identity = ctl_installed_identity();
    *t = (struct ctl_targets){.ns = w->ns, .timeout_ns = TIMEOUT_MS * CB_NS_PER_MS};
    (void)snprintf(t->proxy, sizeof(t->proxy), "%s", w->address);
    return ctl_proxy_identify(t, error) == CTL_SERVER_PROXY && ctl_installed_use(&identity, error);
}

/* The nodes would log each such connection as a warning. */
static bool lacks_certificate(const struct work *w)
{
    struct ctl_services services;
    ctl_installed_services(&services);
    return services.has_tls && strcmp(services.proxy, w->address) == 0 &&
           ctl_installed_cluster() == NULL;
}

/* Writes the tube's name in the policies that the user's certificate shows. Returns false if it is
 * a team's, and the tube is not that team's. */
static bool name_tube(const struct work *w, char out[static CB_TUBE_NAME_MAX + 1])
{
    const char *team = ctl_installed_namespace();
    (void)snprintf(out, CB_TUBE_NAME_MAX + 1, "%s", w->tube);
    if (team != NULL) {
        return w->ns != NULL && strcmp(team, w->ns) == 0;
    }
    return w->ns == NULL || cb_namespace_enter(cb_span_str(w->ns), out);
}

/* Queries all nodes at once. A search for the leader would wait for each silent node in turn. */
static bool
read_policies(const struct ctl_targets *cluster, struct ctl_policies *out, struct cb_buf *error)
{
    struct ctl_status status;
    ctl_status_ask(&status, cluster->v, cluster->n, TIMEOUT_MS);
    const struct ctl_member *member = ctl_status_leader(&status);
    struct ctl_targets leader = {.cluster = cluster->cluster};
    if (member == NULL || !ctl_targets_add(&leader, member->dialed, error)) {
        return false;
    }
    struct ctl_leader *l = ctl_leader_open(&leader, error);
    bool ok = ctl_policies_read(l, out);
    ctl_leader_close(l);
    return ok;
}

static uint64_t max_attempts(const struct ctl_policies *all, struct cb_span tube)
{
    return ctl_policies_source(all, tube, CB_POLICY_MAX_ATTEMPTS)->values[CB_POLICY_MAX_ATTEMPTS].n;
}

static bool limits_attempts(const struct work *w, const struct ctl_targets *cluster)
{
    struct cb_buf ignored = CB_BUF_NULL;
    struct ctl_targets of_proxy;
    struct ctl_policies policies = {0};
    char tube[CB_TUBE_NAME_MAX + 1];
    if (cluster == NULL && find_nodes(w, &of_proxy, &ignored)) {
        cluster = &of_proxy;
    }
    /* With count-releases=no, only --tries stops a job that always fails. */
    bool is_limited = cluster != NULL && cluster->n > 0 && !lacks_certificate(w) &&
                      name_tube(w, tube) && read_policies(cluster, &policies, &ignored) &&
                      ctl_policies_have(&policies, cb_span_str(tube), CB_POLICY_MAX_ATTEMPTS) &&
                      !ctl_policies_have(&policies, cb_span_str(tube), CB_POLICY_COUNT_RELEASES) &&
                      max_attempts(&policies, cb_span_str(tube)) >= w->tries;
    ctl_policies_fini(&policies);
    cb_buf_fini(&ignored);
    return is_limited;
}

/* Makes a failure of this process silent, and ends it if it hangs. */
static void confine_reader(void)
{
    sigset_t none;
    if (freopen("/dev/null", "w", stderr) == NULL) {
        _exit(1);
    }
    (void)prctl(PR_SET_DUMPABLE, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)signal(SIGALRM, SIG_DFL);
    CB_ASSERT(sigemptyset(&none) == 0 && sigprocmask(SIG_SETMASK, &none, NULL) == 0);
    (void)alarm(READ_MAX_S);
}

/* gRPC aborts or hangs if it lacks descriptors, threads or memory, and it changes the environment.
 * A child process keeps all that from the worker and its commands. */
bool work_policy_limits_attempts(const struct work *w, const struct ctl_targets *cluster)
{
    pid_t reader = fork();
    if (reader == 0) {
        confine_reader();
        _exit(limits_attempts(w, cluster) ? 0 : 1);
    }
    int status = -1;
    while (reader > 0 && waitpid(reader, &status, 0) < 0 && errno == EINTR) {
    }
    return status == 0;
}
