/* coolbeans: the command-line tool. */
#include <stdio.h>
#include <string.h>

#include "ctl/admin/ctl_dev.h"
#include "ctl/admin/ctl_members.h"
#include "ctl/admin/ctl_status.h"
#include "ctl/backup/backup.h"
#include "ctl/bench/bench.h"
#include "ctl/cluster/cluster.h"
#include "ctl/dashboard/dashboard.h"
#include "ctl/doctor/doctor.h"
#include "ctl/jobs/ctl_jobs.h"

/* A row without a name is the heading, in --help, of the rows below it. */
static const struct {
    const char *name;
    int (*run)(int argc, char **argv);
    const char *help;
} commands[] = {
    {.help = "Setting up"},
    {"dev", ctl_dev_main, "run a cluster on this machine, for development and trials"},
    {"cluster", cluster_main, "make the certificates and settings of a cluster, as bundles"},
    {"install", cluster_install_main, "put a bundle in place and start the daemons"},
    {"bench", ctl_bench_main, "load a server, and show what that took"},

    {.help = "Seeing jobs"},
    {"tubes", ctl_tubes_main, "show the tubes and how many jobs they hold"},
    {"jobs", ctl_jobs_main, "list the jobs of a tube"},
    {"show", ctl_show_main, "show one job with its body"},
    {"top", ctl_top_main, "watch the busiest tubes"},
    {"tail", ctl_tail_main, "watch jobs as they are put"},
    {"dashboard", ctl_dashboard_main, "see and steer the jobs in a browser"},

    {.help = "Steering jobs"},
    {"put", ctl_put_main, "put a job"},
    {"delete", ctl_delete_main, "delete jobs"},
    {"kick", ctl_kick_main, "make buried or delayed jobs ready"},
    {"bury", ctl_bury_main, "set jobs aside"},
    {"pause", ctl_pause_main, "hold the jobs of a tube back for a while"},
    {"clear", ctl_clear_main, "delete the jobs of a tube"},

    {.help = "Running a cluster"},
    {"status", ctl_status_main, "show the members of a cluster and what it survives"},
    {"doctor", doctor_main, "find what is wrong with members and proxies, and what mends it"},
    {"can-stop", doctor_can_stop_main, "say whether the cluster can do without a member now"},
    {"stop-safely", doctor_stop_main, "stop or restart a member so that clients do not notice"},
    {"compact", ctl_compact_main, "return unused disk space"},
    {"upgrade-plan", doctor_plan_main, "print the steps of an upgrade"},

    {.help = "Keeping and moving jobs"},
    {"backup", ctl_backup_main, "save all jobs to a file"},
    {"verify", ctl_verify_main, "check such a file"},
    {"restore", ctl_restore_main, "bring its jobs back"},
    {"recover", ctl_recover_main, "go on with one node after most members are lost"},
    {"import", ctl_import_main, "take the jobs of a stopped beanstalkd"},
    {"export", ctl_export_main, "write all jobs for a beanstalkd"},

    {.help = "Members"},
    {"members", ctl_members_main, "show who belongs to a cluster"},
    {"add", ctl_add_main, "add a node to a cluster"},
    {"move", ctl_move_main, "tell it that members have other addresses"},
    {"remove", ctl_remove_main, "remove a member from it"},
    {"replace", ctl_replace_main, "put a new node in a member's place"},
    {"transfer-leader", ctl_transfer_main, "let another member lead"},
};

#define N_COMMANDS (sizeof(commands) / sizeof(commands[0]))

static void usage(FILE *out)
{
    fputs("usage: coolbeans COMMAND [OPTIONS]\n", out);
    for (size_t i = 0; i < N_COMMANDS; i++) {
        if (commands[i].name == NULL) {
            fprintf(out, "\n%s:\n", commands[i].help);
        } else {
            fprintf(out, "  %-16s %s\n", commands[i].name, commands[i].help);
        }
    }
    fputs("\n'coolbeans COMMAND --help' says more. 'coolbeans --version' names the version.\n",
          out);
}

int main(int argc, char **argv)
{
    const char *name = argc > 1 ? argv[1] : "";
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) {
        usage(stdout);
        return 0;
    }
    if (strcmp(name, "--version") == 0) {
        puts("coolbeans " CB_VERSION);
        return 0;
    }
    for (size_t i = 0; i < N_COMMANDS; i++) {
        if (commands[i].name != NULL && strcmp(name, commands[i].name) == 0) {
            return commands[i].run(argc - 1, argv + 1);
        }
    }
    if (name[0] != '\0') {
        fprintf(stderr,
                "coolbeans: there is no command '%s'; 'coolbeans --help' shows those that are\n",
                name);
    } else {
        usage(stderr);
    }
    return 2;
}
