/* coolbeans: the command-line tool. Its commands are listed in cmd/commands.def. */
#include "common/version/cb_version.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/cmd/commands.h"

int main(int argc, char **argv)
{
    if (argc > 1 && (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "version") == 0)) {
        cb_version_print(CLI_TOOL);
        return CLI_DONE;
    }
    int status = ctl_commands_run(argc, argv);
    ctl_rpc_shutdown();
    return status;
}
