#include "ctl/cmd/setup/install_units.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/pki/files.h"

static bool systemctl(const char *verb, enum tls_role role, bool is_silent)
{
    struct path unit = files_path("coolbeans-%s.service", tls_role_name(role));
    int status;
    (void)fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        int null = is_silent ? open("/dev/null", O_WRONLY | O_CLOEXEC) : -1;
        if (null >= 0) {
            (void)dup2(null, STDOUT_FILENO);
            (void)dup2(null, STDERR_FILENO);
        }
        execlp("systemctl", "systemctl", verb, unit.text, (char *)NULL);
        _exit(127);
    }
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

bool install_units_have(enum tls_role role)
{
    return files_exist("/run/systemd/system") && systemctl("cat", role, true);
}

bool install_units_do(const char *verb, enum tls_role role, struct cb_buf *error)
{
    printf("systemctl %s coolbeans-%s\n", verb, tls_role_name(role));
    if (!systemctl(verb, role, false)) {
        cb_buf_printf(error, "systemctl %s has failed: see 'journalctl -u coolbeans-%s'", verb,
                      tls_role_name(role));
        return false;
    }
    return true;
}
