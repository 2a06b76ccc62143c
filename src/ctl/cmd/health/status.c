/* coolbeans status. */
#include "ctl/client/ctl_repair.h"
#include "ctl/client/ctl_resolve.h"
#include "ctl/cmd/health/ctl_status_table.h"
#include "ctl/jobs/ctl_usage.h"

struct status_options {
    bool counters;
    uint64_t survives;
};

static void print_largest_namespace(const struct ctl_status *s)
{
    if (ctl_status_problem(s)[0] == '\0') {
        return;
    }
    const struct ctl_largest largest = ctl_usage_largest(s);
    if (largest.by_jobs[0] != '\0') {
        printf("\nOf all applications, %s; see 'coolbeans namespace list'.\n", largest.by_jobs);
    }
}

static enum cli_exit run(struct cli *cli)
{
    const struct status_options *o = cli->options;
    const struct ctl_targets *t = ctl_resolve(cli);
    if (t == NULL) {
        return CLI_FAILED;
    }
    struct ctl_status s;
    ctl_status_ask_closely(&s, t->v, t->n, ctl_targets_timeout_ms(t));
    s.given_nodes = cli->nodes;
    if (cli->json) {
        ctl_status_print_json(&s, stdout);
    } else if (o->counters) {
        ctl_status_print_counters(&s, stdout);
    } else {
        ctl_repair_find_moved(&s, ctl_targets_timeout_ms(t));
        ctl_status_print_table(&s, stdout);
        print_largest_namespace(&s);
    }
    if (ctl_status_leader(&s) == NULL) {
        return CLI_UNAVAILABLE;
    }
    return s.survives >= o->survives ? CLI_DONE : CLI_FAILED;
}

static const struct cb_option status_flags[] = {
    {CLI_OPTION(status_options, counters, "counters", FLAG, NULL),
     .help = "show the members' counters instead; JSON always includes them"},
    {CLI_OPTION(status_options, survives, "survives", NUMBER, "N"), .def = "0",
     .max = CB_CLUSTER_NODES_MAX / 2, .help = "exit with 1 unless N more members can fail"},
};

const struct cli_command cmd_status = {
    .name = "status",
    .summary = "show the members' health and the fault tolerance",
    .description = "Shows every member, how many failures the cluster can tolerate, and any reason "
                   "why puts are refused.\n"
                   "Exit status: 0 with a leader, 1 if --survives is not met, 3 without a leader.",
    .examples = "coolbeans status\n"
                "coolbeans status --nodes host-a:11301 --survives 1",
    .effect = CLI_READS,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES,
    .timeout = "1s",
    .has_json = true,
    CLI_OPTIONS(status_options, status_flags),
    .run = run,
};
