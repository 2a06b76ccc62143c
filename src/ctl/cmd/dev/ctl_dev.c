#include "ctl/cmd/dev/ctl_dev.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/sys/cb_addr.h"
#include "ctl/cli/cli.h"
#include "ctl/cli/cli_table.h"
#include "ctl/cli/ctl_text.h"

static void print_screen(const struct ctl_cluster *c, const struct ctl_dev_options *o)
{
    struct cli_table table = {.align = "<"};
    char leader[CTL_NAME_MAX];
    ctl_dev_leader(c, leader);
    char dir_option[PATH_MAX + 8] = "";
    if (!o->is_dir_default) {
        (void)snprintf(dir_option, sizeof(dir_option), " --dir %s", o->dir); /* only shown */
    }
    printf("\nA coolbeans cluster of %u node%s runs in %s\n\n", c->n_nodes,
           c->n_nodes == 1 ? "" : "s", c->dir);
    for (unsigned i = 0; i < c->n_nodes; i++) {
        const struct ctl_daemon *d = &c->nodes[i];
        cb_buf_printf(&table.rows, "  node\t%s\tpid %d\tgRPC %s%s\n", d->name, (int)d->pid, d->grpc,
                      strcmp(d->name, leader) == 0 ? "  leader" : "");
    }
    for (unsigned i = 0; i < c->n_proxies; i++) {
        const struct ctl_daemon *d = &c->proxies[i];
        cb_buf_printf(&table.rows, "  proxy\t%s\tpid %d\tclients connect to %s\n", d->name,
                      (int)d->pid, d->listen);
    }
    cli_table_print(&table, stdout);
    printf(
        "\nTry next, in another terminal:\n"
        "  bash -c 'exec 3<>/dev/tcp/%.*s/%s; printf \"put 0 0 60 5\\r\\nhello\\r\\nreserve\\r\\n"
        "quit\\r\\n\" >&3; cat <&3'\n"
        "  coolbeans status%s\n"
        "  coolbeans dev kill leader%s      clients keep working; then: coolbeans dev start n1 "
        "(n2, n3)\n",
        (int)(strrchr(c->proxies[0].listen, ':') - c->proxies[0].listen), c->proxies[0].listen,
        strrchr(c->proxies[0].listen, ':') + 1, dir_option, dir_option);
    if (!o->detach) {
        printf("\nPress Ctrl-C to stop the cluster.\n");
    }
    fflush(stdout);
}

static sigset_t end_signals(void)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGHUP);
    return set;
}

/* Daemons that other commands have killed or started since are in the file, not in our memory. */
static void stop_current(const char *dir)
{
    struct ctl_cluster now;
    struct cb_buf error = CB_BUF_NULL;
    if (ctl_cluster_load(&now, dir, &error)) {
        ctl_dev_stop_all(&now);
    }
    cb_buf_fini(&error);
}

static enum cli_exit start(struct cli *cli, const struct ctl_dev_options *o)
{
    struct cb_buf *error = &cli->error;
    struct ctl_cluster c;
    sigset_t ends = end_signals();
    (void)sigprocmask(SIG_BLOCK, &ends, NULL); /* cannot fail with these arguments */
    if (!ctl_dev_start_all(&c, o, error)) {
        return CLI_FAILED;
    }
    if ((cli_has_flag(cli, "nodes") && o->nodes != c.n_nodes) ||
        (cli_has_flag(cli, "proxies") && o->proxies != c.n_proxies)) {
        fputs("warning: --nodes and --proxies have no effect on an existing cluster; use another "
              "--dir\n",
              stderr);
    }
    if (!ctl_dev_wait_serving(&c, error)) {
        stop_current(c.dir);
        return CLI_FAILED;
    }
    print_screen(&c, o);
    if (o->detach) {
        return CLI_DONE;
    }
    int got;
    (void)sigwait(&ends, &got); /* cannot fail with this set */
    printf("\nStopping the cluster ...\n");
    fflush(stdout);
    stop_current(c.dir);
    return CLI_DONE;
}

static enum cli_exit run(struct cli *cli)
{
    static const char *const verbs[] = {"stop", "kill", "start", "pause", "resume", NULL};
    struct ctl_dev_options o = *(struct ctl_dev_options *)cli->options;
    const char *verb = cli->operands[0];
    char default_dir[PATH_MAX];
    uint32_t index;
    ctl_default_dir(default_dir);
    o.is_dir_default = o.dir == NULL;
    o.dir = o.is_dir_default ? default_dir : o.dir;
    struct cb_addr at;
    if (o.listen != NULL && (cb_addr_parse(&at, o.listen) != CB_ADDR_OK || at.port == 0)) {
        return cli_usage(cli, "--listen needs a TCP port other than 0");
    }
    if (verb == NULL) {
        return o.nodes % 2 == 1
                   ? start(cli, &o)
                   : cli_usage(cli, "--nodes must be odd: an even number adds no fault tolerance");
    }
    if (!ctl_text_read_word(verb, verbs, &index, &cli->error)) {
        return CLI_USAGE;
    }
    bool is_stop = index == 0;
    if (is_stop != (cli->operands[1] == NULL)) {
        return cli_usage(cli,
                         is_stop ? "stop takes no name" : "name one daemon: leader, n1, p1, ...");
    }
    return ctl_dev_control(o.dir, verb, cli->operands[1], &cli->error) ? CLI_DONE : CLI_FAILED;
}

static const struct cb_option dev_flags[] = {
    {CLI_OPTION(ctl_dev_options, dir, "dir", STRING, "DIR"),
     .help = "store the cluster in DIR (default: ~/.local/state/coolbeans-dev)"},
    {CLI_OPTION(ctl_dev_options, listen, "listen", ADDRESS, "ADDR:PORT"),
     .help = "where clients connect (default: 127.0.0.1:11300, or a free port if that is taken)"},
    {CLI_OPTION(ctl_dev_options, nodes, "nodes", NUMBER, "N"), .def = "3", .min = 1,
     .max = CB_CLUSTER_NODES_MAX, .help = "number of nodes: 1, 3 or 5"},
    {CLI_OPTION(ctl_dev_options, proxies, "proxies", NUMBER, "N"), .def = "1", .min = 1,
     .max = CTL_PROXIES_MAX, .help = "number of proxies"},
    {CLI_OPTION(ctl_dev_options, detach, "detach", FLAG, NULL),
     .help = "return once the cluster is ready, and leave it running"},
};

const struct cli_command cmd_dev = {
    .name = "dev",
    .operands = "[kill|start|pause|resume WHO | stop]",
    .most = 2,
    .summary = "run a local cluster for development",
    .description = "Runs a cluster on loopback until Ctrl-C. Its jobs are kept for the next run. "
                   "While it runs, other commands use it by default.\n"
                   "\n"
                   "  kill WHO, start WHO     send SIGKILL to a daemon; start it again\n"
                   "  pause WHO, resume WHO   send SIGSTOP or SIGCONT\n"
                   "  stop                    stop the cluster\n"
                   "\n"
                   "WHO is leader, a node (n1, n2, ...) or a proxy (p1, ...).",
    .examples = "coolbeans dev --detach\n"
                "coolbeans dev kill leader\n"
                "coolbeans dev stop",
    .effect = CLI_CHANGES,
    CLI_OPTIONS(ctl_dev_options, dev_flags),
    .run = run,
};
