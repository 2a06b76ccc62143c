#include "ctl/cmd/work/work_policy.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_namespace.h"
#include "common/metrics/process.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/client/ctl_policies.h"
#include "ctl/client/ctl_proxy.h"
#include "ctl/client/ctl_status.h"

/* Limits how long a silent proxy, or silent nodes, delay the warning. */
#define TIMEOUT_MS 1000
/* Limits the whole read. */
#define READ_MAX_S 4
#define POLL_MS 20
/* Under a lower limit on processes, gRPC's threads could make a command's own forks fail. */
#define AMPLE_PROCESSES 256

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pid_t reader; /* 0: none */
static bool has_few_processes, is_limit_found;

/* ---- the reader ---- */

/* Returns false if the server is no proxy, or the user's certificate is unusable. */
static bool
find_nodes(const struct work_policy_query *q, struct ctl_targets *t, struct cb_buf *error)
{
    const struct ctl_identity identity = ctl_installed_identity();
    *t = (struct ctl_targets){.ns = q->ns, .timeout_ns = TIMEOUT_MS * CB_NS_PER_MS};
    (void)snprintf(t->proxy, sizeof(t->proxy), "%s", q->address);
    return ctl_proxy_identify(t, error) == CTL_SERVER_PROXY && ctl_installed_use(&identity, error);
}

/* The nodes would log each such connection as a warning. */
static bool lacks_certificate(const struct work_policy_query *q)
{
    struct ctl_services services;
    ctl_installed_services(&services);
    return services.has_tls && strcmp(services.proxy, q->address) == 0 &&
           ctl_installed_cluster() == NULL;
}

/* Writes the tube's name in the policies that the user's certificate shows. Returns false if it is
 * a team's, and the tube is not that team's. */
static bool name_tube(const struct work_policy_query *q, char out[static CB_TUBE_NAME_MAX + 1])
{
    const char *team = ctl_installed_namespace();
    (void)snprintf(out, CB_TUBE_NAME_MAX + 1, "%s", q->tube);
    if (team != NULL) {
        return q->ns != NULL && strcmp(team, q->ns) == 0;
    }
    return q->ns == NULL || cb_namespace_enter(cb_span_str(q->ns), out);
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

static bool limits_attempts(const struct work_policy_query *q)
{
    const struct ctl_targets *cluster = q->cluster;
    struct cb_buf ignored = CB_BUF_NULL;
    struct ctl_targets of_proxy;
    struct ctl_policies policies = {0};
    char tube[CB_TUBE_NAME_MAX + 1];
    if (cluster == NULL && find_nodes(q, &of_proxy, &ignored)) {
        cluster = &of_proxy;
    }
    /* With count-releases=no, only --tries stops a job that always fails. */
    bool is_limited = cluster != NULL && cluster->n > 0 && !lacks_certificate(q) &&
                      name_tube(q, tube) && read_policies(cluster, &policies, &ignored) &&
                      ctl_policies_have(&policies, cb_span_str(tube), CB_POLICY_MAX_ATTEMPTS) &&
                      !ctl_policies_have(&policies, cb_span_str(tube), CB_POLICY_COUNT_RELEASES) &&
                      max_attempts(&policies, cb_span_str(tube)) >= q->tries;
    ctl_policies_fini(&policies);
    cb_buf_fini(&ignored);
    return is_limited;
}

/* The reader shares a memory limit with the first jobs, and is the only process that they can
 * spare. Once it is not dumpable, only root can open this file. */
static void prefer_for_oom_kill(void)
{
    static const char highest[] = "1000";
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!write(fd, highest, sizeof(highest) - 1);
        (void)close(fd);
    }
}

/* Makes a failure of this process silent, and ends it if it hangs. */
static void confine_reader(pid_t worker)
{
    sigset_t none;
    prefer_for_oom_kill();
    (void)prctl(PR_SET_DUMPABLE, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != worker || freopen("/dev/null", "w", stderr) == NULL) {
        _exit(1);
    }
    (void)signal(SIGALRM, SIG_DFL);
    CB_ASSERT(sigemptyset(&none) == 0 && sigprocmask(SIG_SETMASK, &none, NULL) == 0);
    (void)alarm(READ_MAX_S);
}

/* ---- the worker's side ---- */

/* gRPC aborts or hangs if it lacks descriptors, threads or memory, and it changes the environment.
 * A child process keeps all that from the worker and its commands. */
void work_policy_start(const struct work_policy_query *q)
{
    pid_t worker = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        confine_reader(worker);
        _exit(limits_attempts(q) ? 0 : 1);
    }
    reader = pid > 0 ? pid : 0;
    has_few_processes = process_task_limit("") < AMPLE_PROCESSES;
}

/* Returns true if the reader still exists. */
static bool reap(bool must_end)
{
    int status = -1;
    pthread_mutex_lock(&lock);
    if (reader != 0 && must_end) {
        (void)kill(reader, SIGKILL);
    }
    if (reader != 0 && TEMP_FAILURE_RETRY(waitpid(reader, &status, must_end ? 0 : WNOHANG)) != 0) {
        reader = 0;
        is_limit_found = status == 0;
    }
    bool exists = reader != 0;
    pthread_mutex_unlock(&lock);
    return exists;
}

bool work_policy_wait(int stop_fd)
{
    struct pollfd stop = {.fd = stop_fd, .events = POLLIN};
    while (reap(stop.revents != 0)) {
        (void)poll(&stop, 1, POLL_MS);
    }
    return is_limit_found;
}

bool work_policy_yield(void)
{
    return reap(has_few_processes);
}

void work_policy_end(void)
{
    CB_ASSERT(!reap(true));
}
