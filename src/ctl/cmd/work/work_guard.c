#include "ctl/cmd/work/work_guard.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"
#include "ctl/cmd/work/work_output.h"

/* `killall coolbeans` and `pkill -f coolbeans` must not match it. */
#define NAME "job-guard"
/* After a failure, helpers such as tee get this long before SIGTERM, and again before SIGKILL. */
#define FLUSH_NS CB_NS_PER_S
/* Limits the wait for descendants that survive SIGKILL, such as those of another user. */
#define KILLING_NS (2 * CB_NS_PER_S)
#define KILL_AGAIN_NS (10 * CB_NS_PER_MS)
/* Limits one poll, whose timeout does not count the time of a suspend. */
#define POLL_MAX_MS 1000
/* Limits one list of descendants. SIGKILL is repeated, and so reaches the rest. */
#define TREE_MAX 4096

struct attempt {
    pid_t pid;
    int signals_fd;
    bool has_exited, is_stopping;
    struct work_deadline limit; /* a later deadline of the slot cannot postpone this one */
    struct work_report report;
};

struct tree {
    pid_t pids[TREE_MAX]; /* parents come first */
    size_t n;
};

static void add_listed(struct tree *t, int list_fd)
{
    char text[256];
    pid_t pid = 0;
    for (ssize_t n; (n = read(list_fd, text, sizeof(text))) > 0;) {
        for (ssize_t i = 0; i < n && t->n < TREE_MAX; i++) {
            if (text[i] == ' ') {
                t->pids[t->n++] = pid;
            }
            pid = text[i] == ' ' ? 0 : pid * 10 + (text[i] - '0');
        }
    }
    (void)close(list_fd);
}

/* Each thread lists its own children. opendir would allocate. */
static void add_children(struct tree *t, pid_t parent)
{
    alignas(struct dirent64) char entries[1024];
    char path[64];
    (void)snprintf(path, sizeof(path), "/proc/%d/task", parent);
    int tasks = open(path, O_RDONLY | O_DIRECTORY);
    for (ssize_t n; (n = getdents64(tasks, entries, sizeof(entries))) > 0;) {
        for (ssize_t at = 0; at < n;) {
            const struct dirent64 *task = (const void *)(entries + at);
            (void)snprintf(path, sizeof(path), "%.20s/children", task->d_name);
            add_listed(t, openat(tasks, path, O_RDONLY));
            at += task->d_reclen;
        }
    }
    (void)close(tasks);
}

/* Signals a parent before its children, and the command's process group at once, or a shell would
 * go on to its next command. Without /proc, that group is all that it can reach. */
static void signal_descendants(pid_t group, int number)
{
    struct tree t = {.n = 0};
    char self[24] = "";
    /* The /proc of another PID namespace would name other processes. */
    if (readlink("/proc/self", self, sizeof(self) - 1) > 0 && strtol(self, NULL, 10) == getpid()) {
        add_children(&t, getpid());
    }
    for (size_t i = 0; i < t.n; i++) {
        add_children(&t, t.pids[i]);
    }
    bool has_signaled_group = false;
    for (size_t i = 0; i < t.n; i++) {
        if (getpgid(t.pids[i]) != group) {
            (void)kill(t.pids[i], number);
        } else if (!has_signaled_group) {
            has_signaled_group = kill(-group, number) == 0;
        }
    }
    if (t.n == 0) {
        (void)kill(-group, number);
    }
}

[[noreturn]] static void fail_to_start(const struct work_guard *g)
{
    const struct work_report report = {.how = WORK_NOT_STARTED, .status = errno, .is_final = true};
    (void)send(g->socket, &report, sizeof(report), MSG_NOSIGNAL);
    _exit(1);
}

/* Like a shell, execvpe runs a script without #! by sh. */
[[noreturn]] static void run_command(const struct work_guard *g, pid_t group)
{
    sigset_t none;
    for (int number = 1; number < NSIG; number++) {
        if (signal(number, SIG_DFL) == SIG_IGN && number != SIGPIPE) {
            (void)signal(number, SIG_IGN);
        }
    }
    if (setpgid(0, group) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 &&
        dup2(g->body_fd, STDIN_FILENO) >= 0 && dup2(g->pipes[0][1], STDOUT_FILENO) >= 0 &&
        dup2(g->pipes[1][1], STDERR_FILENO) >= 0 && sigemptyset(&none) == 0 &&
        sigprocmask(SIG_SETMASK, &none, NULL) == 0) {
        (void)execvpe(g->argv[0], g->argv, g->environment);
    }
    fail_to_start(g);
}

/* A second fork would nearly double the cost of a short job, and posix_spawn cannot tie the command
 * to the guard's life. vfork is safe here: there is one thread, and all signals are blocked. */
static bool start_command(const struct work_guard *g, struct attempt *a)
{
    /* NOLINTBEGIN(*vfork,*Vfork,bugprone-unsafe-functions) */
    pid_t leader = vfork(); /* as its group's leader, `setsid PROGRAM` would exit at once */
    if (leader == 0) {
        _exit(setpgid(0, 0));
    }
    a->report.group = leader;
    if (leader < 0 || send(g->socket, &a->report, sizeof(a->report), MSG_NOSIGNAL) < 0) {
        return false;
    }
    pid_t pid = vfork();
    if (pid == 0) {
        run_command(g, a->report.group);
    }
    /* NOLINTEND(*vfork,*Vfork,bugprone-unsafe-functions) */
    a->pid = pid;
    if (pid < 0) { /* as an orphan, the leader would count against the limit at the next start */
        int error = errno;
        (void)waitpid(leader, NULL, 0);
        errno = error;
    }
    return pid > 0;
}

/* A connection or another guard's socket would otherwise outlive `work`. */
static void close_others(const struct work_guard *g, int signals_fd)
{
    long end = sysconf(_SC_OPEN_MAX);
    for (int fd = STDERR_FILENO + 1, n_kept = 0; fd < end; fd++) {
        if (fd == g->socket || fd == signals_fd || fd == g->pipes[0][0] || fd == g->pipes[1][0]) {
            n_kept++;
        } else if (n_kept == 4 && close_range((unsigned)fd, ~0U, 0) == 0) {
            return;
        } else {
            (void)close(fd);
        }
    }
}

static struct work_deadline earlier(struct work_deadline a, struct work_deadline b)
{
    return (struct work_deadline){cb_min(a.term_ns, b.term_ns), cb_min(a.kill_ns, b.kill_ns)};
}

/* A command can stop `work` by `kill $PPID`. */
static void forward_signals(const struct work_guard *g, const struct attempt *a)
{
    struct signalfd_siginfo info;
    while (read(a->signals_fd, &info, sizeof(info)) > 0) {
        if (info.ssi_code == SI_USER && getppid() == g->parent) {
            (void)kill(g->parent, (int)info.ssi_signo);
        }
    }
}

/* Returns true if a descendant is left. */
static bool reap(struct attempt *a, uint64_t now_ns)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        a->has_exited = a->has_exited || pid == a->pid;
        if (pid == a->pid && !a->is_stopping) {
            a->report.how = status == 0 ? WORK_SUCCEEDED : WORK_FAILED;
            a->report.status = status;
            a->limit =
                earlier(a->limit, (struct work_deadline){now_ns + FLUSH_NS, now_ns + 2 * FLUSH_NS});
        }
    }
    return pid == 0;
}

static void wait_for_event(struct work_guard *g, struct attempt *a, uint64_t wait_ns)
{
    struct pollfd fds[] = {{.fd = a->limit.kill_ns != 0 ? g->socket : -1, .events = POLLIN},
                           {.fd = a->signals_fd, .events = POLLIN}};
    (void)poll(fds, 2, (int)cb_min(wait_ns / CB_NS_PER_MS + 1, POLL_MAX_MS));
    forward_signals(g, a);
    if (fds[0].revents != 0 && recv(g->socket, &g->deadline, sizeof(g->deadline), 0) <= 0) {
        a->limit = (struct work_deadline){0, 0}; /* `work` has died, and its job is ready again */
    }
}

/* Returns when the command has succeeded, or when no descendant is left. */
static void supervise(struct work_guard *g, struct attempt *a)
{
    for (uint64_t give_up_ns = UINT64_MAX;;) {
        uint64_t now_ns = cb_clock_boottime_ns(cb_clock_system());
        if (!reap(a, now_ns) || a->report.how == WORK_SUCCEEDED ||
            (a->has_exited && now_ns >= give_up_ns)) {
            return;
        }
        struct work_deadline d = earlier(g->deadline, a->limit);
        if (now_ns >= d.term_ns && !a->is_stopping) {
            a->is_stopping = true;
            a->limit = d;
            a->report.term_ns = d.term_ns;
            signal_descendants(a->report.group, SIGTERM);
        }
        if (now_ns >= d.kill_ns) {
            give_up_ns = cb_min(give_up_ns, now_ns + KILLING_NS);
            signal_descendants(a->report.group, SIGKILL);
        }
        uint64_t next_ns = a->is_stopping ? d.kill_ns : d.term_ns;
        wait_for_event(g, a, now_ns < next_ns ? next_ns - now_ns : KILL_AGAIN_NS);
    }
}

/* Background processes would die of SIGPIPE without a reader. The reader is a process of its own,
 * so that it outlives `work` as they do. */
static void relay_background_output(const struct work_guard *g)
{
    struct pollfd fds[] = {{.fd = g->pipes[0][0], .events = POLLIN},
                           {.fd = g->pipes[1][0], .events = POLLIN}};
    char bytes[4096];
    while (recv(g->socket, bytes, sizeof(bytes), 0) > 0) { /* the slot reads the pipes until then */
    }
    (void)poll(fds, 2, 0);
    if ((fds[0].revents == POLLHUP && fds[1].revents == POLLHUP) || fork() != 0) {
        return;
    }
    while ((fds[0].fd >= 0 || fds[1].fd >= 0) && poll(fds, 2, -1) > 0) {
        for (int i = 0; i < 2; i++) {
            ssize_t n = fds[i].revents != 0 ? read(fds[i].fd, bytes, sizeof(bytes)) : -1;
            fds[i].fd = n == 0 ? -1 : fds[i].fd;
            work_output_write_now(STDOUT_FILENO + i, cb_span(bytes, n > 0 ? (size_t)n : 0));
        }
    }
}

/* The new session has no terminal, so a command that prompts on /dev/tty fails, as under cron. */
void work_guard_run(struct work_guard *g)
{
    struct attempt a = {.limit = {UINT64_MAX, UINT64_MAX}, .report.how = WORK_STOPPED};
    sigset_t all;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, NULL);
    (void)prctl(PR_SET_NAME, NAME);
    (void)strncpy(program_invocation_name, NAME, strlen(program_invocation_name));
    a.signals_fd = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    if (a.signals_fd < 0 || setsid() < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 ||
        !start_command(g, &a)) {
        fail_to_start(g);
    }
    close_others(g, a.signals_fd);
    supervise(g, &a);
    forward_signals(g, &a);
    a.report.is_final = true;
    (void)send(g->socket, &a.report, sizeof(a.report), MSG_NOSIGNAL);
    if (a.report.how == WORK_SUCCEEDED) {
        relay_background_output(g);
    }
    _exit(0);
}
