/* coolbeans bench. The load generator is in ctl/bench, which other benchmarks use too. */
#include "ctl/bench/bench.h"
#include "ctl/bench/bench_options.h"
#include "ctl/client/ctl_resolve.h"
#include "ctl/client/ctl_rpc.h"

static const char *find_server(struct cli *cli)
{
    const struct bench_options *o = cli->options;
    if (o->address != NULL && cli_names_cluster(cli)) {
        cli_usage(cli, "--address cannot be combined with --nodes, --proxy or --dir");
        return NULL;
    }
    if (o->address != NULL) {
        /* Any server may be measured, and some close the connection on an unknown command. */
        fprintf(stderr, "Using the server at %s (from --address)\n", o->address);
        return o->address;
    }
    const struct ctl_targets *t = ctl_resolve(cli);
    ctl_rpc_shutdown(); /* one of gRPC's threads could receive the Ctrl-C that ends the run */
    return t != NULL ? t->proxy : NULL;
}

static enum cli_exit run(struct cli *cli)
{
    static const struct bench_dialect dialect = {.program = "coolbeans bench",
                                                 .init = bench_beanstalk_init};
    return bench_command(cli, &dialect, find_server);
}

const struct cli_command cmd_bench = {
    .name = "bench",
    .operands = "put|consume|cycle",
    .least = 1,
    .most = 1,
    .summary = "measure throughput and latency",
    .description =
        "Measures the throughput and latency of a cluster or, with --address, of any beanstalkd.\n"
        "\n"
        "  put       put jobs\n"
        "  consume   reserve and delete jobs that were put beforehand\n"
        "  cycle     put, reserve and delete jobs\n"
        "\n"
        "It uses its own tubes and empties them afterwards. Ctrl-C prints the results so far.",
    .examples = "coolbeans bench cycle --time 30s\n"
                "coolbeans bench put --address old-host:11300 --body 4k",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "30s",
    .has_json = true,
    CLI_OPTIONS(bench_options, bench_option_table),
    .run = run,
};
