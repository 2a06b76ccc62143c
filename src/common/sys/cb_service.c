#include "common/sys/cb_service.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_clock.h"
#include "common/sys/cb_parcel.h"

/* From one step to the next; sd_notify(3). */
#define MORE_TIME_NS (60 * CB_NS_PER_S)
#define TELL_EACH_NS CB_NS_PER_S
#define WAIT_MS 5000

static atomic_bool is_ready;
static _Atomic uint64_t told_ns;

/* 0, or the error. */
static int tell(const char *state, const int *fds, size_t count)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    if (path == NULL || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof to.sun_path) {
        return ENOTCONN;
    }
    size_t len = strlen(path);
    memcpy(to.sun_path, path, len);
    if (path[0] == '@') {
        to.sun_path[0] = '\0'; /* abstract */
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    socklen_t to_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    bool is_connected = connect(fd, (const struct sockaddr *)&to, to_len) == 0;
    int err = is_connected ? cb_parcel_send(fd, state, fds, count) : errno;
    (void)close(fd);
    return err;
}

void cb_service_wait_for_release(void)
{
    sigset_t set;
    int number;
    if (getenv(CB_SERVICE_HELD_VARIABLE) == NULL) {
        return;
    }
    (void)sigemptyset(&set);
    (void)sigaddset(&set, CB_SERVICE_RELEASE_SIGNAL);
    (void)sigwait(&set, &number);
    (void)sigprocmask(SIG_UNBLOCK, &set, NULL);
}

void cb_service_notify(const char *state)
{
    if (strcmp(state, "READY=1") == 0) {
        atomic_store_explicit(&is_ready, true, memory_order_relaxed);
    }
    (void)tell(state, NULL, 0);
}

void cb_service_ask_for_time(uint64_t ns)
{
    char state[64];
    (void)snprintf(state, sizeof state, "EXTEND_TIMEOUT_USEC=%" PRIu64, ns / 1000);
    cb_service_notify(state);
}

void cb_service_progress(void)
{
    uint64_t now = cb_clock_monotonic_ns(cb_clock_system());
    uint64_t last = atomic_load_explicit(&told_ns, memory_order_relaxed);
    if (atomic_load_explicit(&is_ready, memory_order_relaxed) || now - last < TELL_EACH_NS) {
        return;
    }
    atomic_store_explicit(&told_ns, now, memory_order_relaxed);
    cb_service_ask_for_time(MORE_TIME_NS);
}

/* -1 for anything but a number. */
static long number_in(const char *variable)
{
    const char *text = getenv(variable);
    char *end;
    if (text == NULL || text[0] < '0' || text[0] > '9') {
        return -1;
    }
    long v = strtol(text, &end, 10);
    return *end == '\0' ? v : -1;
}

int cb_service_listen_fds(void)
{
    long count = number_in("LISTEN_FDS");
    if (number_in("LISTEN_PID") != (long)getpid() || count <= 0 || count > 1024) {
        return 0;
    }
    for (int fd = CB_SERVICE_FIRST_FD; fd < CB_SERVICE_FIRST_FD + (int)count; fd++) {
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    }
    return (int)count;
}

void cb_service_fd_name(int fd, char out[static CB_SERVICE_NAME_MAX])
{
    const char *names = getenv("LISTEN_FDNAMES");
    const char *at = names != NULL ? names : "";
    for (int i = CB_SERVICE_FIRST_FD; i < fd; i++) {
        at += strcspn(at, ":");
        at += *at == ':';
    }
    (void)snprintf(out, CB_SERVICE_NAME_MAX, "%.*s", (int)strcspn(at, ":"), at);
}

bool cb_service_has_store(void)
{
    return number_in("FDSTORE") > 0;
}

int cb_service_store(const char *name, int fd)
{
    char state[2 * CB_SERVICE_NAME_MAX];
    /* Without FDPOLL=0 a socket whose other end is closed would be thrown away. */
    (void)snprintf(state, sizeof state, "FDSTORE=1\nFDPOLL=0\nFDNAME=%s", name);
    return cb_service_has_store() ? tell(state, &fd, 1) : ENOTSUP;
}

void cb_service_unstore(const char *name)
{
    char state[2 * CB_SERVICE_NAME_MAX];
    (void)snprintf(state, sizeof state, "FDSTOREREMOVE=1\nFDNAME=%s", name);
    if (cb_service_has_store()) {
        cb_service_notify(state);
    }
}

/* It closes the end of the pipe that it is sent once it has come to that message. */
void cb_service_wait(void)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return;
    }
    (void)tell("BARRIER=1", &ends[1], 1);
    (void)close(ends[1]);
    (void)poll(&(struct pollfd){.fd = ends[0]}, 1, WAIT_MS);
    (void)close(ends[0]);
}

uint64_t cb_service_raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return 1024; /* what every system gives */
    }
    if (limit.rlim_cur < limit.rlim_max) {
        struct rlimit raised = {.rlim_cur = limit.rlim_max, .rlim_max = limit.rlim_max};
        if (setrlimit(RLIMIT_NOFILE, &raised) == 0) {
            limit = raised;
        }
    }
    return limit.rlim_cur;
}
