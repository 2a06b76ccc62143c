#include "ctl/cmd/work/work_child.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_step.h"
#include "ctl/cmd/work/work_output.h"

#define READ_SIZE (64 * CB_KIB)
#define VARIABLE_PREFIX "COOLBEANS_JOB_"

/* A script's interpreter is often missing, as when its #! line ends with CR LF. */
static bool is_runnable(const char *file)
{
    char head[256] = "";
    int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    (void)!read(fd, head, sizeof(head) - 1);
    (void)close(fd);
    char *interpreter = head + 2 + strspn(head + 2, " \t");
    interpreter[strcspn(interpreter, " \t\n")] = '\0';
    bool is_script = strncmp(head, "#!", 2) == 0 && interpreter[0] != '\0';
    return access(file, X_OK) == 0 && (!is_script || access(interpreter, X_OK) == 0);
}

bool work_child_can_run(const char *program)
{
    const char *path = getenv("PATH");
    if (strchr(program, '/') != NULL || path == NULL) {
        return path == NULL || is_runnable(program);
    }
    for (size_t len;; path += len + 1) {
        char file[PATH_MAX];
        len = strcspn(path, ":");
        (void)snprintf(file, sizeof(file), "%.*s%s%s", (int)len, path, len > 0 ? "/" : "", program);
        bool is_found = is_runnable(file);
        if (is_found || path[len] == '\0') {
            return is_found;
        }
    }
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

static size_t count_variables(char *const *all)
{
    size_t n = 0;
    while (all[n] != NULL) {
        n++;
    }
    return n;
}

char **work_child_copy_environment(void)
{
    char **all = cb_calloc(count_variables(environ) + 1, sizeof(*all));
    for (size_t i = 0, n = 0; environ[i] != NULL; i++) {
        if (strncmp(environ[i], VARIABLE_PREFIX, strlen(VARIABLE_PREFIX)) != 0) {
            all[n++] = environ[i];
        }
    }
    return all;
}

static void make_environment(struct environment *e, const struct work_input *in)
{
    size_t n = count_variables(in->environment);
    (void)snprintf(e->id, sizeof(e->id), VARIABLE_PREFIX "ID=%" PRIu64, in->id);
    (void)snprintf(e->attempt, sizeof(e->attempt), VARIABLE_PREFIX "ATTEMPT=%" PRIu64, in->attempt);
    (void)snprintf(e->tube, sizeof(e->tube), VARIABLE_PREFIX "TUBE=%s", in->tube);
    e->all = cb_calloc(n + 4, sizeof(*e->all));
    memcpy(e->all, in->environment, n * sizeof(*e->all));
    e->all[n] = e->id;
    e->all[n + 1] = e->attempt;
    e->all[n + 2] = e->tube;
}

static void close_fd(int *fd)
{
    if (*fd >= 0) {
        (void)close(*fd);
    }
    *fd = -1;
}

static void finish(struct work_child *c)
{
    for (int i = 0; i < WORK_CHILD_FDS; i++) {
        close_fd(&c->fds[i]);
    }
    if (c->guard > 0) {
        (void)TEMP_FAILURE_RETRY(waitpid(c->guard, NULL, 0));
    }
}

static bool open_pipe(int ends[2])
{
    return pipe2(ends, O_CLOEXEC) == 0 && fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0;
}

bool work_child_start(struct work_child *c,
                      const struct work_input *in,
                      struct work_deadline deadline)
{
    /* A start needs four more descriptors, which not all slots can have at once. */
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    struct environment environment;
    int sockets[2] = {-1, -1};
    make_environment(&environment, in);
    pthread_mutex_lock(&lock);
    struct work_guard g = {.argv = in->argv,
                           .environment = environment.all,
                           .parent = getpid(),
                           .body_fd = open_body(in->body),
                           .pipes = {{-1, -1}, {-1, -1}},
                           .deadline = deadline};
    bool is_open = g.body_fd >= 0 && open_pipe(g.pipes[0]) && open_pipe(g.pipes[1]) &&
                   socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) == 0;
    g.socket = sockets[1];
    pid_t guard = is_open ? fork() : -1;
    if (guard == 0) {
        work_guard_run(&g);
    }
    *c = (struct work_child){.guard = guard,
                             .fds = {g.pipes[0][0], g.pipes[1][0], sockets[0]},
                             .deadline = deadline,
                             .report = {.how = WORK_NOT_STARTED, .status = errno}};
    close_fd(&g.body_fd);
    close_fd(&g.pipes[0][1]);
    close_fd(&g.pipes[1][1]);
    close_fd(&g.socket);
    pthread_mutex_unlock(&lock);
    cb_free(environment.all);
    if (guard < 0) {
        finish(c);
    }
    return guard > 0;
}

void work_child_set_deadline(struct work_child *c, struct work_deadline deadline)
{
    if (memcmp(&deadline, &c->deadline, sizeof(deadline)) != 0 &&
        send(c->fds[WORK_CHILD_GUARD], &deadline, sizeof(deadline), MSG_DONTWAIT) > 0) {
        c->deadline = deadline;
    }
}

/* Reads once, or after the exit all that the pipe holds. It cannot read to the pipe's end, since a
 * background process may go on writing. */
static void copy_output(struct work_child *c, int stream)
{
    struct cb_buf *tail = &c->tails[stream];
    int left = c->fds[stream] >= 0 ? 1 : 0;
    if (left > 0 && c->report.is_final) {
        CB_ASSERT(ioctl(c->fds[stream], FIONREAD, &left) == 0);
    }
    while (left > 0) {
        uint8_t *bytes = cb_buf_reserve(tail, READ_SIZE);
        ssize_t n = read(c->fds[stream], bytes, READ_SIZE);
        if (n == 0) {
            close_fd(&c->fds[stream]);
        }
        if (n <= 0) {
            return;
        }
        left -= (int)n;
        c->ends[stream] = work_output_write(STDOUT_FILENO + stream, cb_span(bytes, (size_t)n));
        cb_buf_commit(tail, (size_t)n);
        cb_buf_consume(tail, cb_excess(cb_buf_len(tail), CB_HISTORY_TEXT_MAX));
    }
}

bool work_child_poll(struct work_child *c, bool is_full)
{
    /* ECONNRESET only means that the guard has left a deadline unread. Its report follows. */
    ssize_t n = recv(c->fds[WORK_CHILD_GUARD], &c->report, sizeof(c->report), MSG_DONTWAIT);
    if (n == 0) { /* the guard was killed */
        if (c->report.group > 0) {
            (void)kill(-c->report.group, SIGKILL);
        }
        c->report = (struct work_report){
            .is_final = true, .how = WORK_FAILED, .status = W_EXITCODE(0, SIGKILL)};
    }
    if (!is_full || c->report.is_final) {
        copy_output(c, WORK_CHILD_STDOUT);
    }
    copy_output(c, WORK_CHILD_STDERR);
    if (c->report.is_final) {
        finish(c);
    }
    return c->report.is_final;
}
