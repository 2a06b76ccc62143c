#include "ctl/cmd/work/work_child.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_step.h"
#include "ctl/cmd/work/work_output.h"

#define STOP_MS 2000
#define STOP_POLL_MS 10
#define READ_SIZE (64 * CB_KIB)
/* Limits one poll, so that a command which floods its standard error still has its job touched. */
#define READS_MAX 16
#define VARIABLE_PREFIX "COOLBEANS_JOB_"

/* Nothing is written to it. The guards see its end when this process is gone. */
static int life_line[2];

/* Process 1 of a container inherits every orphan. It stays behind to reap them, and passes on
 * stops. */
static int leave_reaper(void)
{
    sigset_t handled, before;
    CB_ASSERT(sigemptyset(&handled) == 0 && sigaddset(&handled, SIGCHLD) == 0 &&
              sigaddset(&handled, SIGTERM) == 0 && sigaddset(&handled, SIGINT) == 0 &&
              sigprocmask(SIG_BLOCK, &handled, &before) == 0);
    pid_t worker = fork();
    if (worker <= 0) {
        int error = worker < 0 ? errno : 0;
        CB_ASSERT(sigprocmask(SIG_SETMASK, &before, NULL) == 0);
        return error;
    }
    for (;;) {
        siginfo_t info;
        int status;
        int number = sigwaitinfo(&handled, &info);
        if (number > 0 && number != SIGCHLD &&
            info.si_code != SI_KERNEL) { /* a terminal signals both */
            (void)kill(worker, number);
        }
        for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
            if (pid == worker) {
                _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
            }
        }
    }
}

bool work_child_can_run(const char *program)
{
    const char *path = getenv("PATH");
    if (strchr(program, '/') != NULL || path == NULL) {
        return path == NULL || access(program, X_OK) == 0;
    }
    for (size_t len;; path += len + 1) {
        char file[PATH_MAX];
        len = strcspn(path, ":");
        (void)snprintf(file, sizeof(file), "%.*s%s%s", (int)len, path, len > 0 ? "/" : "", program);
        bool is_found = access(file, X_OK) == 0;
        if (is_found || path[len] == '\0') {
            return is_found;
        }
    }
}

int work_children_init(void)
{
    (void)signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would discard the exit statuses */
    int error = getpid() == 1 ? leave_reaper() : 0;
    if (error != 0) {
        return error;
    }
    return pipe2(life_line, O_CLOEXEC) == 0 ? 0 : errno;
}

/* It must hold no other descriptor, or a connection would outlive its worker. */
static _Noreturn void guard(long fds_max)
{
    sigset_t all;
    char byte;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, NULL);
    if (setpgid(0, 0) == 0 && dup2(life_line[0], STDIN_FILENO) == STDIN_FILENO) {
        bool are_closed = close_range(STDIN_FILENO + 1, ~0U, 0) == 0;
        for (int fd = STDIN_FILENO + 1; !are_closed && fd < fds_max; fd++) {
            (void)close(fd);
        }
        (void)!read(STDIN_FILENO, &byte, 1);
        (void)kill(0, SIGKILL);
    }
    _exit(1);
}

static int start_guard(struct work_child *c)
{
    long fds_max = sysconf(_SC_OPEN_MAX);
    c->guard = fork();
    if (c->guard == 0) {
        guard(fds_max);
    }
    /* The command joins the group, perhaps before the guard has run. */
    return c->guard > 0 && setpgid(c->guard, c->guard) == 0 ? 0 : errno;
}

/* A file, unlike a pipe, does not need the command to read it. Returns -1 and sets errno. */
static int open_body(struct cb_span body)
{
    int fd = memfd_create("job", MFD_CLOEXEC);
    for (size_t at = 0; fd >= 0 && at < body.len;) {
        ssize_t n = pwrite(fd, body.ptr + at, body.len - at, (off_t)at);
        if (n < 0) {
            int error = errno;
            (void)close(fd);
            errno = error;
            return -1;
        }
        at += (size_t)n;
    }
    return fd;
}

struct environment {
    char id[64], attempt[64], tube[64 + CB_TUBE_NAME_MAX];
    char **all;
};

static void make_environment(struct environment *e, const struct work_input *in)
{
    size_t n = 0;
    while (environ[n] != NULL) {
        n++;
    }
    (void)snprintf(e->id, sizeof(e->id), VARIABLE_PREFIX "ID=%" PRIu64, in->id);
    (void)snprintf(e->attempt, sizeof(e->attempt), VARIABLE_PREFIX "ATTEMPT=%" PRIu64, in->attempt);
    (void)snprintf(e->tube, sizeof(e->tube), VARIABLE_PREFIX "TUBE=%s", in->tube);
    char **next = e->all = cb_calloc(n + 4, sizeof(*e->all));
    for (size_t i = 0; i < n; i++) {
        if (strncmp(environ[i], VARIABLE_PREFIX, strlen(VARIABLE_PREFIX)) != 0) {
            *next++ = environ[i];
        }
    }
    next[0] = e->id;
    next[1] = e->attempt;
    next[2] = e->tube;
}

static int spawn(struct work_child *c, const struct work_input *in, int body_fd, int errors_fd)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    struct environment environment;
    sigset_t none, broken_pipe;
    CB_ASSERT(sigemptyset(&none) == 0 && sigemptyset(&broken_pipe) == 0 &&
              sigaddset(&broken_pipe, SIGPIPE) == 0);
    CB_ASSERT(posix_spawn_file_actions_init(&files) == 0 &&
              posix_spawn_file_actions_adddup2(&files, body_fd, STDIN_FILENO) == 0 &&
              posix_spawn_file_actions_adddup2(&files, errors_fd, STDERR_FILENO) == 0);
    CB_ASSERT(posix_spawnattr_init(&attributes) == 0 &&
              posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                                        POSIX_SPAWN_SETSIGDEF) == 0 &&
              posix_spawnattr_setpgroup(&attributes, c->guard) == 0 &&
              posix_spawnattr_setsigmask(&attributes, &none) == 0 &&
              posix_spawnattr_setsigdefault(&attributes, &broken_pipe) == 0);
    make_environment(&environment, in);
    int error = posix_spawnp(&c->pid, in->argv[0], &files, &attributes, in->argv, environment.all);
    cb_free(environment.all);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    return error;
}

static void close_fd(int *fd)
{
    if (*fd >= 0) {
        (void)close(*fd);
    }
    *fd = -1;
}

int work_child_start(struct work_child *c, const struct work_input *in)
{
    int errors[2] = {-1, -1};
    *c = (struct work_child){.exit_fd = -1};
    int body_fd = open_body(in->body);
    int error =
        body_fd >= 0 && pipe2(errors, O_CLOEXEC) == 0 && fcntl(errors[0], F_SETFL, O_NONBLOCK) == 0
            ? start_guard(c)
            : errno;
    error = error != 0 ? error : spawn(c, in, body_fd, errors[1]);
    c->errors_fd = errors[0];
    close_fd(&errors[1]);
    close_fd(&body_fd);
    if (error != 0) {
        work_child_finish(c);
    } else {
        c->exit_fd = (int)syscall(SYS_pidfd_open, c->pid, 0);
    }
    return error;
}

static void read_errors(struct work_child *c)
{
    for (unsigned i = 0; i < READS_MAX && c->errors_fd >= 0; i++) {
        uint8_t *bytes = cb_buf_reserve(&c->errors, READ_SIZE);
        ssize_t n = TEMP_FAILURE_RETRY(read(c->errors_fd, bytes, READ_SIZE));
        if (n < 0 && errno == EAGAIN) {
            return;
        }
        if (n <= 0) {
            close_fd(&c->errors_fd);
            return;
        }
        work_output_write(cb_span(bytes, (size_t)n));
        cb_buf_commit(&c->errors, (size_t)n);
        cb_buf_consume(&c->errors, cb_excess(cb_buf_len(&c->errors), CB_HISTORY_TEXT_MAX));
    }
}

void work_child_poll(struct work_child *c)
{
    if (!c->has_exited && waitpid(c->pid, &c->status, WNOHANG) == c->pid) {
        c->has_exited = true;
        close_fd(&c->exit_fd);
    }
    if (c->has_exited || c->is_stopped || !work_output_is_full()) {
        read_errors(c);
    }
}

/* The guard is not reaped before work_child_finish, so the group's id cannot be another's. A
 * wrapper can exit before its program has cleaned up, but that still has the standard error
 * open. */
void work_child_stop(struct work_child *c)
{
    c->is_stopped = true;
    (void)kill(-c->guard, SIGTERM);
    for (unsigned waited_ms = 0; !c->has_exited || (c->errors_fd >= 0 && waited_ms < STOP_MS);
         waited_ms += STOP_POLL_MS) {
        if (waited_ms == STOP_MS && !c->has_exited) {
            (void)kill(c->pid, SIGKILL); /* it may have left the group */
        }
        (void)poll(NULL, 0, STOP_POLL_MS);
        work_child_poll(c);
    }
    (void)kill(-c->guard, SIGKILL);
}

void work_child_kill_rest(const struct work_child *c)
{
    (void)kill(-c->guard, SIGKILL);
}

void work_child_finish(struct work_child *c)
{
    if (c->guard > 0) {
        (void)kill(c->guard, SIGKILL);
        (void)TEMP_FAILURE_RETRY(waitpid(c->guard, NULL, 0));
    }
    close_fd(&c->errors_fd);
    close_fd(&c->exit_fd);
    cb_buf_fini(&c->errors);
}
