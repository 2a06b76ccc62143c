/* coolbeans: the command-line tool. Its commands are listed in cmd/commands.def. */
#include <fcntl.h>
#include <unistd.h>

#include "common/version/cb_version.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/cmd/commands.h"

/* Otherwise a connection would take the number of a closed stream, and get its output. Reading the
 * input or writing the output still fails, so that no command takes either for done. */
static void fill_closed_streams(void)
{
    /* As it is loaded, gRPC probes for eventfd, and leaks the descriptor if its number is 0. */
    if (fcntl(STDIN_FILENO, F_GETFD) == FD_CLOEXEC) {
        (void)close(STDIN_FILENO);
    }
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0 &&
            open("/dev/null", fd == STDOUT_FILENO ? O_RDONLY : O_WRONLY) < 0) {
            return;
        }
    }
}

int main(int argc, char **argv)
{
    fill_closed_streams();
    if (argc > 1 && (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "version") == 0)) {
        cb_version_print(CLI_TOOL);
        return CLI_DONE;
    }
    int status = ctl_commands_run(argc, argv);
    ctl_rpc_shutdown();
    return status;
}
