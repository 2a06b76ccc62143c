#include "ctl/cmd/setup/install_units.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/sys/cb_file.h"
#include "ctl/pki/files.h"

/* `second` may be NULL. */
static bool run(const char *program, const char *first, const char *second, bool is_silent)
{
    int status;
    (void)fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        int null = is_silent ? open("/dev/null", O_WRONLY | O_CLOEXEC) : -1;
        if (null >= 0) {
            (void)dup2(null, STDOUT_FILENO);
            (void)dup2(null, STDERR_FILENO);
        }
        execlp(program, program, first, second, (char *)NULL);
        _exit(127);
    }
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static bool systemctl(const char *verb, const char *unit, bool is_silent)
{
    return run("systemctl", verb, unit, is_silent);
}

static struct path unit_of(enum tls_role role)
{
    return files_path("coolbeans-%s.service", tls_role_name(role));
}

bool install_units_test(const char *verb, enum tls_role role)
{
    return systemctl(verb, unit_of(role).text, true);
}

bool install_units_is_systemd_running(void)
{
    return cb_file_is_reachable("/run/systemd/system");
}

bool install_units_have(enum tls_role role)
{
    return install_units_is_systemd_running() && install_units_test("cat", role);
}

bool install_units_have_beanstalkd(void)
{
    return systemctl("is-enabled", "beanstalkd.service", true) ||
           systemctl("is-enabled", "beanstalkd.socket", true);
}

bool install_units_do(const char *verb, enum tls_role role, struct cb_buf *error)
{
    printf("systemctl %s coolbeans-%s\n", verb, tls_role_name(role));
    if (!systemctl(verb, unit_of(role).text, false)) {
        return CB_FAIL(error,
                       "systemctl %s failed; see 'journalctl -u coolbeans-%s', then run this "
                       "command again",
                       verb, tls_role_name(role));
    }
    if (strcmp(verb, "enable") == 0) { /* systemctl does not sync its link */
        (void)!cb_file_sync("/etc/systemd/system/multi-user.target.wants");
    }
    return true;
}

bool install_units_reload_files(struct cb_buf *error)
{
    if (!systemctl("daemon-reload", NULL, false)) {
        return CB_FAIL(error, "systemctl daemon-reload failed");
    }
    return true;
}

bool install_units_create_user(const char *sysusers_path)
{
    return run("systemd-sysusers", sysusers_path, NULL, false);
}
