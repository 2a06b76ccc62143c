/* Proves that a pipe, socket or terminal that nobody reads blocks neither the log nor a fatal exit,
 * that its flags stay unchanged, and that the reader later learns how many lines it lost. */
#include <fcntl.h>
#include <poll.h>
#include <pty.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/sys/cb_log.h"

#define DEADLINE_S 60 /* SIGALRM ends a process that blocks */
#define LINES 5000

static int ends[2]; /* the reader's and the writer's */
static int real_stderr;

static int redirect(int rc)
{
    real_stderr = dup(STDERR_FILENO);
    (void)alarm(DEADLINE_S);
    cb_log_set_level(CB_LOG_DEBUG);
    return rc == 0 && dup2(ends[1], STDERR_FILENO) >= 0 ? 0 : -1;
}

static int to_pipe(void **state)
{
    (void)state;
    return redirect(pipe(ends));
}

static int to_socket(void **state)
{
    (void)state;
    return redirect(socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
}

static int to_terminal(void **state)
{
    (void)state;
    return redirect(openpty(&ends[0], &ends[1], NULL, NULL, NULL));
}

static int restore(void **state)
{
    (void)state;
    (void)dup2(real_stderr, STDERR_FILENO);
    return close(real_stderr) | close(ends[0]) | close(ends[1]);
}

static void overflow(void)
{
    uint64_t before = cb_log_dropped();
    for (int i = 0; i < LINES; i++) {
        cb_log(CB_LOG_DEBUG, "test.line", "number=%0900d", i);
    }
    assert_in_range(cb_log_dropped() - before, 1, LINES - 1);
}

/* Returns the text up to and with `last`. Between reads it calls `again`, unless that is NULL. */
static const char *read_until(const char *last, void (*again)(void))
{
    static char text[1 << 23];
    size_t len = 0;
    text[0] = '\0';
    while (strstr(text, last) == NULL) {
        struct pollfd fd = {.fd = ends[0], .events = POLLIN};
        if (poll(&fd, 1, 10) == 1) {
            ssize_t n = read(ends[0], text + len, sizeof(text) - len - 1);
            assert_true(n > 0);
            len += (size_t)n;
            text[len] = '\0';
        } else if (again != NULL) {
            again();
        }
    }
    return text;
}

static void log_end(void)
{
    cb_log(CB_LOG_DEBUG, "test.end", "done=yes");
}

static void lines_are_dropped_and_counted(void **state)
{
    (void)state;
    uint64_t before = cb_log_dropped();
    overflow();
    assert_int_equal(fcntl(ends[1], F_GETFL) & O_NONBLOCK, 0);
    const char *at = read_until("done=yes", log_end);
    uint64_t reported = 0;
    while ((at = strstr(at, "\nlog.dropped ")) != NULL) {
        at = strstr(at, "count=");
        reported += strtoull(at + strlen("count="), NULL, 10);
    }
    assert_int_equal(reported, cb_log_dropped() - before);
}

static pid_t die_in_child(void)
{
    pid_t child = fork();
    if (child == 0) {
        (void)alarm(DEADLINE_S);
        cb_die_for_good("the last words");
    }
    return child;
}

static void assert_exit(pid_t child)
{
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == CB_EXIT_FOR_GOOD);
}

static void a_fatal_message_waits_for_a_limited_time(void **state)
{
    (void)state;
    overflow();
    assert_exit(die_in_child());
    pid_t child = die_in_child();
    (void)read_until("fatal: the last words\n", NULL);
    assert_exit(child);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(lines_are_dropped_and_counted, to_pipe, restore),
        cmocka_unit_test_setup_teardown(lines_are_dropped_and_counted, to_socket, restore),
        cmocka_unit_test_setup_teardown(lines_are_dropped_and_counted, to_terminal, restore),
        cmocka_unit_test_setup_teardown(a_fatal_message_waits_for_a_limited_time, to_pipe, restore),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
