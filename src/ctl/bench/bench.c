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

static void print(FILE *to, const struct cb_buf *text)
{
    fwrite(cb_buf_span(text).ptr, 1, cb_buf_len(text), to);
    fflush(to);
}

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

/* A tube without jobs does not exist once nobody uses it. */
static bool clean(const struct bench_dialect *d, const struct bench_plan *plan)
{
    for (unsigned i = 0; i < CLEAN_ROUNDS; i++) {
        uint64_t found = 0;
        if (!run_beside(d, bench_plan_clean(plan), &found) ||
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
            cb_buf_printf(&text, "\nWhat was not consumed is kept in %s\n", r->plan->tube);
        }
    }
    print(stdout, &text);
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
        fprintf(stderr, "%s: ended before anything counted\n", d->program);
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
        fprintf(stderr, "making %" PRIu64 " jobs\n", plan->deletes);
        is_good = run_beside(d, bench_plan_fill(plan), &found);
        if (!is_good) {
            fprintf(stderr, "%s: not all jobs could be made\n", d->program);
        }
    }
    is_good = is_good && measure(d, &r, cpu, o);
    (void)bench_was_stopped(); /* a second signal ends the cleaning too */
    return (o->keeps || clean(d, plan)) && is_good ? 0 : 1;
}

static int refuse(const struct bench_dialect *d, const struct cb_buf *why)
{
    fprintf(stderr, "%s: %.*s; see '%s --help'\n", d->program, (int)cb_buf_len(why),
            (const char *)cb_buf_span(why).ptr, d->program);
    return 2;
}

static int plan_and_run(const struct bench_dialect *d,
                        const char *command,
                        const struct bench_options *o,
                        struct cb_buf *error)
{
    struct bench_plan plan;
    struct bench_cpu cpu = {.n = 0};
    if (!bench_plan_make(&plan, command, o, cb_random(), error)) {
        return refuse(d, error);
    }
    if (o->servers != NULL && !bench_cpu_parse(&cpu, o->servers)) {
        cb_buf_printf(error,
                      "--server takes the ids of running processes, with commas between them");
        return refuse(d, error);
    }
    plan.is_quiet = isatty(STDERR_FILENO) == 0;
    return run(d, command, o, &plan, &cpu);
}

int bench_main(int argc, char **argv, const struct bench_dialect *d)
{
    const struct cb_options spec = {.program = d->program,
                                    .summary = d->summary,
                                    .operands = "put|consume|cycle",
                                    .options = bench_option_table,
                                    .count = bench_option_count};
    struct bench_options o = {.address = NULL};
    struct cb_buf text = CB_BUF_NULL;
    int first = argc;
    int status = 0;
    switch (cb_options_parse(&spec, argc, argv, &o, &first, &text)) {
    case CB_OPTIONS_HELP:
    case CB_OPTIONS_VERSION:
        cb_options_help(&spec, &text);
        print(stdout, &text);
        break;
    case CB_OPTIONS_ERROR:
        status = refuse(d, &text);
        break;
    case CB_OPTIONS_OK:
        status = plan_and_run(d, argc - first == 1 ? argv[first] : "", &o, &text);
        break;
    }
    cb_buf_fini(&text);
    return status;
}

int ctl_bench_main(int argc, char **argv)
{
    static const struct bench_dialect dialect = {
        .program = "coolbeans bench",
        .summary =
            "Loads a server that speaks beanstalkd's protocol, and shows what that took.\n"
            "\n"
            "  put       jobs are put, and removed at the end\n"
            "  consume   jobs that were made before are reserved and deleted\n"
            "  cycle     jobs are put, reserved and deleted\n"
            "\n"
            "It has tubes of its own, and leaves no jobs there. Ctrl-C shows the figures so far.",
        .init = bench_beanstalk_init,
    };
    return bench_main(argc, argv, &dialect);
}
