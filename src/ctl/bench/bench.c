#include "ctl/bench/bench.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/sys/cb_options.h"
#include "common/sys/cb_random.h"
#include "common/sys/cb_service.h"
#include "ctl/bench/bench_cpu.h"
#include "ctl/bench/bench_loop.h"
#include "ctl/bench/bench_options.h"
#include "ctl/bench/bench_report.h"

#define CLEAN_ROUNDS 100
#define CLEAN_PAUSE_NS                                                                             \
    100000000 /* of a connection that was just closed the server may not know yet */

static void look_at_cpu(void *ctx, bool is_end)
{
    (is_end ? bench_cpu_end : bench_cpu_begin)(ctx);
}

/* A run before or after the one that counts; false when it had errors or was stopped. */
static bool run_beside(const struct bench_dialect *d, struct bench_plan plan, uint64_t *found)
{
    struct bench_speech speech;
    struct bench_figures figures;
    d->init(&speech, &plan);
    bench_figures_init(&figures, plan.shown);
    struct bench_run run = {.speech = &speech, .figures = &figures};
    bench_loop_run(&run);
    *found = run.found;
    bool is_good = figures.n_errors == 0 && !bench_was_stopped();
    bench_figures_fini(&figures);
    bench_speech_fini(&speech);
    return is_good;
}

/* A tube without jobs does not exist once nobody uses it. The cleaners use it too, and a busy proxy
 * reports their closes late, so each pass is followed by twice as many looks as the one before. */
static bool clean(const struct bench_dialect *d, const struct bench_plan *plan)
{
    for (unsigned i = 0; i < CLEAN_ROUNDS; i++) {
        uint64_t found = 0;
        bool is_pass_due = (i & (i - 1)) == 0;
        if ((is_pass_due && !run_beside(d, bench_plan_clean(plan), &found)) ||
            !run_beside(d, bench_plan_look(plan), &found)) {
            break;
        }
        if (found == 0) {
            return true;
        }
        struct timespec pause = {.tv_nsec = CLEAN_PAUSE_NS};
        (void)nanosleep(&pause, NULL); /* a signal is blocked here, and seen in the next run */
    }
    fprintf(stderr, "%s: jobs may be left in %s; a run with --tube %s removes them\n", d->program,
            plan->tube, plan->tube);
    return false;
}

static void report(const struct bench_report *r, const struct bench_options *o)
{
    struct cb_buf text = CB_BUF_NULL;
    if (o->is_json) {
        bench_report_json(r, &text);
    } else {
        bench_report_text(r, &text);
        if (o->keeps) {
            cb_buf_printf(&text, "\nThe remaining jobs are kept in %s\n", r->plan->tube);
        }
    }
    fwrite(cb_buf_span(&text).ptr, 1, cb_buf_len(&text), stdout);
    fflush(stdout);
    cb_buf_fini(&text);
}

/* What counts; false when there were errors, or nothing counted. */
static bool measure(const struct bench_dialect *d,
                    struct bench_report *r,
                    struct bench_cpu *cpu,
                    const struct bench_options *o)
{
    struct bench_speech speech;
    struct bench_figures figures;
    d->init(&speech, r->plan);
    bench_figures_init(&figures, r->plan->shown);
    struct bench_run run = {
        .speech = &speech, .figures = &figures, .at_edge = look_at_cpu, .ctx = cpu};
    bench_loop_run(&run);
    r->figures = &figures;
    bool has_figures = figures.begin_ns > 0;
    if (has_figures) {
        report(r, o);
    } else {
        fprintf(stderr, "%s: stopped before the measurement began\n", d->program);
    }
    bool is_good = has_figures && figures.n_errors == 0;
    bench_figures_fini(&figures);
    bench_speech_fini(&speech);
    return is_good;
}

static int run(const struct bench_dialect *d,
               const char *command,
               const struct bench_options *o,
               const struct bench_plan *plan,
               struct bench_cpu *cpu)
{
    struct bench_report r = {.command = command, .plan = plan, .cpu = cpu};
    (void)cb_service_raise_descriptor_limit(); /* bench_socket.c says when it is too low */
    bench_catch_signals();
    bool is_good = true;
    if (strcmp(command, "consume") == 0 && o->tube == NULL) {
        uint64_t found;
        fprintf(stderr, "creating %" PRIu64 " jobs\n", plan->deletes);
        is_good = run_beside(d, bench_plan_fill(plan), &found);
        if (!is_good) {
            fprintf(stderr, "%s: could not put all jobs\n", d->program);
        }
    }
    is_good = is_good && measure(d, &r, cpu, o);
    (void)bench_was_stopped(); /* a second signal ends the cleaning too */
    return (o->keeps || clean(d, plan)) && is_good ? 0 : 1;
}

enum cli_exit bench_command(struct cli *cli,
                            const struct bench_dialect *d,
                            const char *(*find_server)(struct cli *cli))
{
    struct bench_options *o = cli->options;
    struct bench_plan plan;
    struct bench_cpu cpu = {.n = 0};
    if (!bench_plan_make(&plan, cli->operands[0], o, cb_random(), &cli->error)) {
        return cli_usage(cli, "");
    }
    if (o->servers != NULL && !bench_cpu_parse(&cpu, o->servers)) {
        return cli_usage(cli, "--server takes a comma-separated list of running processes' ids");
    }
    o->is_json = cli->json;
    plan.is_quiet = isatty(STDERR_FILENO) == 0;
    plan.address = find_server(cli);
    return plan.address != NULL && run(d, cli->operands[0], o, &plan, &cpu) == 0 ? CLI_DONE
                                                                                 : CLI_FAILED;
}

static const struct bench_dialect *program_dialect;

static const char *given_server(struct cli *cli)
{
    const struct bench_options *o = cli->options;
    if (o->address == NULL) {
        cli_usage(cli, "--address is missing");
    }
    return o->address;
}

static enum cli_exit run_program(struct cli *cli)
{
    return bench_command(cli, program_dialect, given_server);
}

int bench_main(int argc, char **argv, const struct bench_dialect *d)
{
    const struct cli_command command = {
        .name = d->program,
        .operands = "put|consume|cycle",
        .least = 1,
        .most = 1,
        .description = d->summary,
        .effect = CLI_CHANGES,
        .has_json = true,
        CLI_OPTIONS(bench_options, bench_option_table),
        .run = run_program,
    };
    program_dialect = d;
    return cli_run(NULL, &command, argc, argv);
}
