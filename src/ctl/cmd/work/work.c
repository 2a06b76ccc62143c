/* coolbeans work: runs a command for each job of a tube. */
#include <errno.h>
#include <pthread.h>
#include <sys/eventfd.h>

#include "common/base/cb_mem.h"
#include "ctl/cli/cli.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_resolve.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/cmd/work/work_child.h"
#include "ctl/cmd/work/work_loop.h"
#include "ctl/cmd/work/work_output.h"
#include "ctl/cmd/work/work_signals.h"

/* Each needs four descriptors, and a process has 1,024 by default. */
#define PARALLEL_MAX 128
#define DEFAULT_TRIES 3
#define FAILURE_WAIT_MAX_NS (CB_NS_PER_S * 3600 * 24)

struct work_options {
    uint64_t parallel, tries, timeout_ns, failure_wait_ns, bury_status;
};

static int run_slots(struct work *w)
{
    pthread_t slots[PARALLEL_MAX];
    uint64_t n_started = 0;
    int error = work_output_start();
    while (error == 0 && n_started < w->parallel &&
           (error = pthread_create(&slots[n_started], NULL, work_loop_run, w)) == 0) {
        n_started++;
    }
    if (error != 0) {
        work_give_up(w);
    }
    while (n_started > 0) {
        CB_ASSERT(pthread_join(slots[--n_started], NULL) == 0);
    }
    work_output_finish();
    return error;
}

/* Runs jobs until the stop. Returns an errno if it cannot start. */
static int serve(struct work *w)
{
    w->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (w->stop_fd < 0) {
        return errno;
    }
    work_signals_init(w->stop_fd);
    ctl_rpc_shutdown(); /* its threads would not survive a fork */
    int error = work_signals_leave_reaper();
    return error != 0 ? error : run_slots(w);
}

static void free_environment(void *environment)
{
    cb_free(*(char ***)environment);
}

static enum cli_exit run(struct cli *cli)
{
    const struct work_options *o = cli->options;
    bool has_tries = cli_has_flag(cli, "tries");
    struct work w = {.tube = cli->operands[0],
                     .argv = cli->operands + 1,
                     .parallel = o->parallel,
                     .tries = has_tries ? o->tries : DEFAULT_TRIES,
                     .follows_policy = !has_tries,
                     .timeout_ns = o->timeout_ns,
                     .bury_status = (int)o->bury_status,
                     .streak_lock = PTHREAD_MUTEX_INITIALIZER,
                     .streak.wait_max_ns = o->failure_wait_ns};
    if (!ctl_text_check_tube(w.tube, &cli->error)) {
        return CLI_USAGE;
    }
    if (!work_child_can_run(w.argv[0])) {
        cb_buf_append_str(&cli->error, "cannot run ");
        ctl_text_preview(&cli->error, cb_span_str(w.argv[0]), 0, SIZE_MAX);
        cb_buf_append_str(&cli->error,
                          ": it is missing or not executable, or so is its #! interpreter");
        return CLI_FAILED;
    }
    work_output_prepare();
    char ***environment = cli_own(cli, sizeof(*environment), free_environment);
    w.environment = *environment = work_child_copy_environment();
    /* A worker that has only an address waits for that server, so that it can start first. */
    w.address = cli->proxy;
    if (cli->proxy == NULL || cli->nodes != NULL || cli->dir != NULL) {
        const struct ctl_targets *cluster = ctl_resolve(cli);
        if (cluster == NULL) {
            return CLI_FAILED;
        }
        w.address = cluster->proxy;
    }
    w.ns = cli->ns;
    int error = serve(&w);
    if (error != 0) {
        cb_buf_printf(&cli->error, "cannot start: %s", strerror(error));
    }
    return error != 0 || atomic_load(&w.has_failed) ? CLI_FAILED : CLI_DONE;
}

static const struct cb_option flags[] = {
    {CLI_OPTION(work_options, parallel, "parallel", NUMBER, "N"), .def = "1", .min = 1,
     .max = PARALLEL_MAX, .help = "run up to N jobs at once"},
    {CLI_OPTION(work_options, tries, "tries", NUMBER, "N"), .max = UINT32_MAX,
     .help = "bury a job at its Nth failure; 0: never (default: leave that to the tube's "
             "max-attempts, or else 3)"},
    {CLI_OPTION(work_options, bury_status, "bury-status", NUMBER, "N"), .min = 1, .max = 255,
     .help = "bury a job at once if its command exits with status N"},
    {CLI_OPTION(work_options, timeout_ns, "timeout", DURATION, "TIME"), .max = INT64_MAX,
     .help = "kill a command after TIME, which is a failure (default: no limit)"},
    {CLI_OPTION(work_options, failure_wait_ns, "failure-wait", DURATION, "TIME"), .def = "2s",
     .max = FAILURE_WAIT_MAX_NS,
     .help = "while all jobs fail, wait up to TIME after a failure; 0 never waits"},
};

const struct cli_command cmd_work = {
    .name = "work",
    .operands = "TUBE -- COMMAND [ARGUMENT...]",
    .least = 2,
    .most = INT_MAX,
    .summary = "run a command for each job of a tube",
    .description =
        "Runs COMMAND for each job, with the body on standard input, and with "
        "COOLBEANS_JOB_ID, COOLBEANS_JOB_TUBE and COOLBEANS_JOB_ATTEMPT in the "
        "environment. Exit status 0 deletes the job, once its standard output is written. "
        "Otherwise the end of its output becomes its error text, and it is released or buried. "
        "A job stays reserved while its command runs. "
        "SIGTERM lets the running jobs finish, and a later one kills them. "
        "With --proxy, it waits for that proxy, namespace's listener or beanstalkd to start.",
    .examples = "coolbeans work reports --parallel 4 -- ./make-report\n"
                "coolbeans work nightly --timeout 2h --tries 1 -- ./clean-up --old",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    CLI_OPTIONS(work_options, flags),
    .run = run,
};
