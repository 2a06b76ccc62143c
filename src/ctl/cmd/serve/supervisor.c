#include "ctl/cmd/serve/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "common/base/cb_stderr.h"
#include "common/sys/cb_advice.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"
#include "ctl/cli/cli.h"

/* The delay before a restart. It doubles with each consecutive short run. */
#define RESTART_DELAY_NS (50 * CB_NS_PER_MS)
#define DOUBLINGS_MAX 9
/* A run is short unless the daemon was ready for this long. */
#define STABLE_NS (10 * CB_NS_PER_S)
/* Limits the restarts after consecutive short runs. */
#define RESTARTS_MAX 5
/* Limits the time from SIGTERM to SIGKILL, unless the daemon requests more. */
#define STOP_TIMEOUT_NS (30 * CB_NS_PER_S)
#define TICK_NS CB_NS_PER_S
/* The daemons have about 30 threads on two cores, and gRPC adds some for each further core. */
#define THREADS_MIN 64

#define STATUS_CANNOT_RUN 127
#define STATUS_SIGNALED 128 /* plus the signal's number */
#define EXTEND_TIMEOUT "EXTEND_TIMEOUT_USEC="

static uint64_t now_ns(void)
{
    return cb_clock_monotonic_ns(cb_clock_system());
}

/* ---- opening ---- */

/* Process 1 discards signals with the default action, but not blocked ones. */
static int open_signals(void)
{
    static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT,  SIGQUIT,
                                  SIGHUP,  SIGUSR1, SIGUSR2, SIGPIPE};
    sigset_t set;
    (void)sigemptyset(&set);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        (void)sigaddset(&set, numbers[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    /* SIG_IGN is inherited. It would hide exit statuses, and keep a child from being stopped. */
    (void)signal(SIGCHLD, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* The kernel chooses an abstract name, so no file is needed. */
static bool open_notifications(struct supervisor *s)
{
    const int on = 1;
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    socklen_t len = sizeof(at);
    int fd = s->notifications = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) != 0 ||
        bind(fd, (struct sockaddr *)&at, sizeof(at.sun_family)) != 0 ||
        getsockname(fd, (struct sockaddr *)&at, &len) != 0) {
        return false;
    }
    (void)snprintf(s->notify_socket, sizeof(s->notify_socket), "@%.30s", at.sun_path + 1);
    return true;
}

bool supervisor_open(struct supervisor *s, struct cb_buf *error)
{
    *s = (struct supervisor){.node.name = "node",
                             .proxy.name = "proxy",
                             .dashboard.name = "dashboard",
                             .lock = -1,
                             .notifications = -1};
    s->signals = open_signals();
    if (s->signals < 0 || !open_notifications(s)) {
        return CB_FAIL(error, "cannot prepare to supervise the daemons: %s", strerror(errno));
    }
    return true;
}

static void close_feeds(struct supervisor *s)
{
    for (; s->n_feeds > 0; s->n_feeds--) {
        (void)close(s->feeds[s->n_feeds - 1].parent_end);
        (void)close(s->feeds[s->n_feeds - 1].child_end);
    }
}

/* Each proxy process needs new ones. */
static bool open_feeds(struct supervisor *s)
{
    for (close_feeds(s); s->n_feeds < s->listeners.count; s->n_feeds++) {
        if (!cb_feed_open(&s->feeds[s->n_feeds], s->listeners.fds[s->n_feeds])) {
            cb_log(CB_LOG_ERROR, "serve.fork_failed", "err=\"%s\"", strerror(errno));
            return false;
        }
    }
    return true;
}

void supervisor_close(struct supervisor *s)
{
    const int fds[] = {s->signals, s->notifications, s->lock};
    close_feeds(s);
    cb_listen_close(&s->listeners);
    for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++) {
        if (fds[i] >= 0) {
            (void)close(fds[i]);
        }
    }
    ctl_args_fini(&s->node.args);
    ctl_args_fini(&s->proxy.args);
    ctl_args_fini(&s->dashboard.args);
}

/* ---- starting ---- */

/* Returns as fork does. The child has its own session, so that Ctrl-C reaches only the supervisor,
 * which then stops the daemons in order. */
static pid_t fork_child(const struct supervisor *s, bool is_held)
{
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid < 0) {
        cb_log(CB_LOG_ERROR, "serve.fork_failed", "err=\"%s\"", strerror(errno));
    }
    if (pid != 0) {
        return pid;
    }
    sigset_t blocked;
    (void)sigemptyset(&blocked);
    if (is_held) {
        (void)sigaddset(&blocked, CB_SERVICE_RELEASE_SIGNAL);
    }
    /* The copy of the lock survives exec, above the numbers that the listeners get. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent || setsid() < 0 ||
        fcntl(s->lock, F_DUPFD, CB_SERVICE_FIRST_FD + CB_LINK_LISTENERS_MAX) < 0 ||
        (is_held && setenv(CB_SERVICE_HELD_VARIABLE, "1", 1) != 0) ||
        sigprocmask(SIG_SETMASK, &blocked, NULL) != 0) {
        _exit(STATUS_CANNOT_RUN);
    }
    return 0;
}

static bool set_number(const char *variable, int number)
{
    char text[16];
    (void)snprintf(text, sizeof(text), "%d", number);
    return setenv(variable, text, 1) == 0;
}

static bool pass_listeners(const struct supervisor *s)
{
    struct cb_listen l = s->listeners;
    int count = (int)l.count;
    bool ok = true;
    for (int i = 0; i < count; i++) { /* one may have the number that another one needs */
        int fd = s->n_feeds > 0 ? s->feeds[i].child_end : l.fds[i];
        l.fds[i] = fcntl(fd, F_DUPFD_CLOEXEC, CB_SERVICE_FIRST_FD + count);
    }
    for (int i = 0; i < count; i++) {
        ok = ok && dup2(l.fds[i], CB_SERVICE_FIRST_FD + i) >= 0;
    }
    return ok && set_number("LISTEN_FDS", count) && set_number("LISTEN_PID", getpid());
}

static bool name_listeners(const struct supervisor *s)
{
    struct cb_buf names = CB_BUF_NULL;
    for (size_t i = 0; s->are_listeners_chosen && i < s->listeners.count; i++) {
        cb_buf_printf(&names, "%s" CB_SERVICE_ORDINARY_FD, i > 0 ? ":" : "");
    }
    cb_buf_append(&names, "", 1);
    bool ok = setenv("LISTEN_FDNAMES", (const char *)names.base, 1) == 0;
    cb_buf_fini(&names);
    return ok;
}

/* Replaces the variables that a service manager has set for the supervisor. */
[[noreturn]] static void become_daemon(const struct supervisor *s, const struct supervisor_child *c)
{
    if (setenv("NOTIFY_SOCKET", s->notify_socket, 1) == 0 &&
        setenv(CB_INSTALLATION_VARIABLE, cb_installation_name(CB_INSTALLATION_SERVE), 1) == 0 &&
        setenv("CONFIGURATION_DIRECTORY", s->config_dir, 1) == 0 && unsetenv("FDSTORE") == 0 &&
        unsetenv("LISTEN_FDNAMES") == 0 && unsetenv("STATE_DIRECTORY") == 0 &&
        (c != &s->proxy || (pass_listeners(s) && name_listeners(s)))) {
        execv(c->args.v[0], c->args.v);
    }
    cb_stderr_fatal("cannot run %s: %s", c->args.v[0], strerror(errno));
    _exit(STATUS_CANNOT_RUN);
}

static void fail(struct supervisor *s, int status)
{
    s->is_stopping = true;
    s->exit_status = s->exit_status != 0 ? s->exit_status : status;
}

/* Returns the time until the start is due, or TICK_NS. */
static uint64_t start_if_due(struct supervisor *s, struct supervisor_child *c)
{
    uint64_t now = now_ns();
    if (c->pid != 0 || s->is_stopping) {
        return TICK_NS;
    }
    if (now < c->restart_ns) {
        return c->restart_ns - now;
    }
    bool needs_feeds = c == &s->proxy && s->is_temporary;
    pid_t pid = !needs_feeds || open_feeds(s) ? fork_child(s, c->is_held) : -1;
    if (pid == 0) {
        become_daemon(s, c);
    }
    if (pid < 0 && c == &s->dashboard) {
        return TICK_NS;
    }
    if (pid < 0) {
        fail(s, CLI_FAILED);
        return 0;
    }
    c->pid = pid;
    cb_log(CB_LOG_INFO, "serve.started", "daemon=%s pid=%d", c->name, (int)pid);
    return TICK_NS;
}

/* ---- events ---- */

/* Returns why the daemon must not be restarted, or NULL. */
static const char *why_fatal(const struct supervisor_child *c)
{
    if (c->status == CLI_USAGE || c->status == CB_EXIT_FOR_GOOD) {
        return "a restart cannot fix its error";
    }
    if (!c->was_ever_ready && c->status != 0 && c->status < STATUS_SIGNALED) {
        return "it could not start";
    }
    return c->failures > RESTARTS_MAX ? "it keeps exiting" : NULL;
}

static void give_up(struct supervisor *s, const struct supervisor_child *c)
{
    cb_log(CB_LOG_ERROR, "serve.failed", "daemon=%s status=%d why=\"%s; see the lines above\"",
           c->name, c->status, why_fatal(c));
    fail(s, c->status == CLI_USAGE || c->status == CB_EXIT_FOR_GOOD ? c->status : CLI_FAILED);
}

static int stop_signal(const struct supervisor *s)
{
    return s->is_temporary ? SIGKILL : SIGTERM;
}

static void on_daemon_exit(struct supervisor *s, struct supervisor_child *c)
{
    bool was_stable = c->is_ready && now_ns() - c->ready_ns >= STABLE_NS;
    c->is_ready = false;
    if (s->is_stopping) {
        /* A daemon that is still starting has no handler for SIGTERM. */
        if (c != &s->dashboard && c->status != 0 && c->status != STATUS_SIGNALED + stop_signal(s)) {
            cb_log(CB_LOG_ERROR, "serve.failed",
                   "daemon=%s status=%d why=\"it did not stop cleanly\"", c->name, c->status);
            fail(s, CLI_FAILED);
        }
        return;
    }
    c->failures = was_stable ? 1 : c->failures + 1;
    if (c == &s->node && c->status == CB_EXIT_FOR_GOOD) {
        s->is_node_gone = true; /* outlives_node may run a task, which needs this event loop */
        return;
    }
    if (c != &s->dashboard && why_fatal(c) != NULL) {
        give_up(s, c);
        return;
    }
    uint64_t delay_ns = RESTART_DELAY_NS << cb_min(c->failures - 1, DOUBLINGS_MAX);
    c->restart_ns = now_ns() + delay_ns;
    cb_log(CB_LOG_WARN, "serve.restarting", "daemon=%s status=%d delay_ms=%" PRIu64, c->name,
           c->status, delay_ns / CB_NS_PER_MS);
}

static struct supervisor_child *find_child(struct supervisor *s, pid_t pid)
{
    struct supervisor_child *const children[] = {&s->node, &s->proxy, &s->dashboard, &s->task};
    for (size_t i = 0; i < sizeof(children) / sizeof(children[0]); i++) {
        if (pid > 0 && children[i]->pid == pid) {
            return children[i];
        }
    }
    return NULL;
}

static void reap(struct supervisor *s)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        struct supervisor_child *c = find_child(s, pid);
        if (c == NULL) {
            continue; /* an orphan */
        }
        c->pid = 0;
        c->status = WIFEXITED(status) ? WEXITSTATUS(status) : STATUS_SIGNALED + WTERMSIG(status);
        if (c != &s->task) {
            on_daemon_exit(s, c);
        }
    }
}

/* Until it is ready, a daemon may have no handler for the signal. */
static void forward(const struct supervisor_child *c, int number)
{
    if (c->is_ready) {
        (void)kill(c->pid, number);
    }
}

static void on_signal(struct supervisor *s, int number)
{
    if (number == SIGHUP) {
        forward(&s->node, number);
        forward(&s->proxy, number);
    } else if (number == SIGUSR1) {
        s->is_draining = true;
        forward(&s->proxy, number);
    } else if (number == SIGTERM || number == SIGINT || number == SIGQUIT) {
        if (!s->is_stopping) {
            cb_log(CB_LOG_INFO, "serve.stopping", "signal=%d", number);
        }
        s->is_hurried = s->is_stopping;
        s->is_stopping = true;
    }
}

static void on_notification(struct supervisor *s, struct supervisor_child *c, const char *text)
{
    if (strncmp(text, EXTEND_TIMEOUT, strlen(EXTEND_TIMEOUT)) == 0) {
        uint64_t ns = strtoull(text + strlen(EXTEND_TIMEOUT), NULL, 10) * 1000;
        c->kill_ns = c->kill_ns != 0 ? cb_max(c->kill_ns, now_ns() + ns) : 0;
        cb_service_ask_for_time(ns);
    } else if (strcmp(text, "READY=1") == 0) {
        if (c == &s->proxy && s->is_draining) {
            (void)kill(c->pid, SIGUSR1);
        }
        if (c == &s->proxy && !c->was_ever_ready) {
            cb_log(CB_LOG_INFO, "serve.ready", "address=\"%s\"", s->address);
            cb_service_notify("READY=1");
        }
        c->is_ready = c->was_ever_ready = true;
        c->ready_ns = now_ns();
    }
}

/* Returns false if there is no message. Those of unknown senders are ignored. */
static bool read_notification(struct supervisor *s)
{
    char text[128];
    struct ucred sender = {0};
    alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(sender))];
    struct iovec data = {.iov_base = text, .iov_len = sizeof(text) - 1};
    struct msghdr message = {.msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = control,
                             .msg_controllen = sizeof(control)};
    ssize_t n = recvmsg(s->notifications, &message, MSG_CMSG_CLOEXEC);
    if (n < 0) {
        return false;
    }
    const struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    if (header != NULL && header->cmsg_type == SCM_CREDENTIALS) {
        memcpy(&sender, control + CMSG_LEN(0), sizeof(sender));
    }
    struct supervisor_child *c = find_child(s, sender.pid);
    text[n] = '\0';
    if (c != NULL) {
        on_notification(s, c, text);
    }
    return true;
}

/* Exits come last, so that a child's earlier messages and a simultaneous stop signal are known. */
static void handle_events(struct supervisor *s, uint64_t timeout_ns)
{
    struct pollfd fds[2 + CB_LINK_LISTENERS_MAX] = {{.fd = s->signals, .events = POLLIN},
                                                    {.fd = s->notifications, .events = POLLIN}};
    struct signalfd_siginfo info;
    nfds_t n = 2;
    for (size_t i = 0; s->proxy.is_ready && i < s->n_feeds; i++) {
        fds[n++] = cb_feed_step(&s->feeds[i]);
    }
    (void)poll(fds, n, (int)((timeout_ns + CB_NS_PER_MS - 1) / CB_NS_PER_MS));
    for (int i = 0; i < 64 && read_notification(s); i++) {
    }
    while (read(s->signals, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
        on_signal(s, (int)info.ssi_signo);
    }
    reap(s);
}

/* ---- running ---- */

int supervisor_run_task(struct supervisor *s, int (*task)(void *data), void *data)
{
    pid_t pid = fork_child(s, false);
    if (pid == 0) {
        _exit(task(data));
    }
    if (pid < 0) {
        return CLI_FAILED;
    }
    for (s->task.pid = pid; s->task.pid != 0; handle_events(s, TICK_NS)) {
        cb_service_progress();
        if (s->is_stopping) {
            (void)kill(pid, SIGKILL);
        }
    }
    return s->task.status;
}

static void stop(struct supervisor *s, struct supervisor_child *c)
{
    if (c->pid == 0) {
        return;
    }
    (void)kill(c->pid, stop_signal(s));
    (void)kill(c->pid, SIGCONT);
    for (c->kill_ns = now_ns() + STOP_TIMEOUT_NS; c->pid != 0; handle_events(s, TICK_NS)) {
        if (now_ns() >= c->kill_ns) {
            (void)kill(c->pid, SIGKILL);
        } else if (s->is_hurried && c == &s->proxy) {
            /* Ends its --drain-timeout. This is repeated, because two signals may merge. */
            forward(c, SIGTERM);
        }
    }
}

static void release(struct supervisor_child *c)
{
    if (c->is_held && c->pid != 0) {
        (void)kill(c->pid, CB_SERVICE_RELEASE_SIGNAL);
    }
    c->is_held = false;
}

/* gRPC aborts or hangs without a message if it cannot start a thread. */
static void warn_of_thread_limit(void)
{
    struct rlimit own;
    struct cb_buf text = CB_BUF_NULL;
    uint64_t limit = getrlimit(RLIMIT_NPROC, &own) == 0 ? own.rlim_cur : UINT64_MAX;
    (void)!cb_file_read("/sys/fs/cgroup/pids.max", 32, &text); /* a container's own */
    cb_buf_append(&text, "", 1);
    uint64_t of_container = strtoull((const char *)text.base, NULL, 10); /* 0 for "max" */
    limit = of_container != 0 ? cb_min(limit, of_container) : limit;
    if (limit < THREADS_MIN) {
        cb_log(CB_LOG_WARN, "serve.thread_limit",
               "limit=%" PRIu64 " advised=%d effect=\"the daemons may abort or hang\"", limit,
               THREADS_MIN);
    }
    cb_buf_fini(&text);
}

int supervisor_run(struct supervisor *s)
{
    bool is_without_node = false;
    warn_of_thread_limit();
    /* Loading libraries is most of a daemon's start, and a test suite starts a server for each
     * test. A durable server's proxy cannot start early: its arguments depend on the node. */
    s->proxy.is_held = s->is_temporary;
    for (uint64_t timeout_ns = 0; !s->is_stopping;) {
        handle_events(s, timeout_ns);
        if (s->is_node_gone && !is_without_node && !(is_without_node = s->outlives_node(s))) {
            give_up(s, &s->node);
            break;
        }
        timeout_ns = is_without_node ? TICK_NS : start_if_due(s, &s->node);
        /* The proxy's first attempt to connect then succeeds, without a backoff. */
        if (s->node.was_ever_ready || is_without_node) {
            if (s->after_ready != NULL && s->after_ready(s)) {
                s->after_ready = NULL;
            }
            release(&s->proxy);
        }
        if (s->node.was_ever_ready || is_without_node || s->proxy.is_held) {
            timeout_ns = cb_min(timeout_ns, start_if_due(s, &s->proxy));
        }
        if (s->dashboard.args.n > 0 && s->proxy.is_ready) {
            timeout_ns = cb_min(timeout_ns, start_if_due(s, &s->dashboard));
        }
    }
    cb_service_notify("STOPPING=1");
    close_feeds(s);
    cb_listen_close(&s->listeners);
    stop(s, &s->dashboard);
    stop(s, &s->proxy); /* it needs the node to release its clients' jobs */
    stop(s, &s->node);
    return s->exit_status;
}
