#include "ctl/cmd/work/work_signals.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/sys/cb_clock.h"

/* One request can arrive twice: from a supervisor, and from a wrapper that forwards signals. */
#define REPEAT_NS CB_NS_PER_S

static int stop_fd = -1;
static sigset_t stops;

static void on_signal(int number)
{
    static _Atomic uint64_t requested_ns;
    int saved = errno;
    uint64_t first_ns = 0;
    uint64_t now_ns = cb_clock_boottime_ns(cb_clock_system());
    if (!atomic_compare_exchange_strong(&requested_ns, &first_ns, now_ns) &&
        now_ns > first_ns + REPEAT_NS) {
        (void)signal(number, SIG_DFL);
        (void)raise(number);
    }
    (void)eventfd_write(stop_fd, 1);
    errno = saved;
}

int work_signals_leave_reaper(void)
{
    if (getpid() != 1) {
        return 0;
    }
    sigset_t handled = stops;
    sigset_t before;
    CB_ASSERT(sigaddset(&handled, SIGCHLD) == 0 && sigprocmask(SIG_BLOCK, &handled, &before) == 0);
    pid_t worker = fork();
    if (worker <= 0) {
        int error = worker < 0 ? errno : 0;
        CB_ASSERT(sigprocmask(SIG_SETMASK, &before, NULL) == 0);
        return error;
    }
    for (;;) {
        int status;
        int number = sigwaitinfo(&handled, NULL);
        if (number > 0 && number != SIGCHLD) {
            (void)kill(worker, number);
        }
        for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
            if (pid == worker) {
                _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
            }
        }
    }
}

void work_signals_init(int fd)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP};
    const struct sigaction action = {.sa_handler = on_signal};
    stop_fd = fd;
    CB_ASSERT(sigemptyset(&stops) == 0);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        struct sigaction inherited;
        CB_ASSERT(sigaction(numbers[i], NULL, &inherited) == 0);
        if (inherited.sa_handler != SIG_IGN) {
            CB_ASSERT(sigaddset(&stops, numbers[i]) == 0 &&
                      sigaction(numbers[i], &action, NULL) == 0);
        }
    }
    CB_ASSERT(sigprocmask(SIG_UNBLOCK, &stops, NULL) == 0);
    (void)signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would discard the exit statuses */
}
