#include "ctl/doctor/doctor.h"

#include "common/sys/cb_options.h"
#include "ctl/doctor/doctor_print.h"
#include "ctl/doctor/doctor_rolling.h"
#include "ctl/doctor/doctor_stop.h"

#define EXIT_USAGE 2
#define EXIT_GRAVE 3

struct invocation {
    const char *nodes;
    const char *dir;
    const char *version;
    bool json;
    bool restart;
    bool force;
    uint64_t timeout_ns;
    char **operands; /* ended by NULL */
    struct ctl_targets targets;
};

struct command {
    struct cb_options spec;
    bool takes_command; /* after its first operand */
    int (*run)(const struct invocation *in, struct cb_buf *error);
};

#define AT(member) offsetof(struct invocation, member)
#define ROWS(table) .options = (table), .count = sizeof(table) / sizeof((table)[0])

/* clang-format off */
#define SHARED_OPTIONS \
    {.long_name = "nodes", .kind = CB_OPTION_STRING, .arg = "HOST:PORT,...", .offset = AT(nodes), \
     .help = "gRPC addresses of members; one that is up tells of the others"}, \
    {.long_name = "dir", .kind = CB_OPTION_STRING, .arg = "DIR", .offset = AT(dir), \
     .help = "the cluster that 'coolbeans dev' keeps in DIR"}, \
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"}
/* clang-format on */

static void print_and_free(struct cb_buf *text)
{
    fwrite(cb_buf_span(text).ptr, 1, cb_buf_len(text), stdout);
    cb_buf_fini(text);
}

static int parse_and_run(const struct command *c, int argc, char **argv, struct cb_buf *error)
{
    struct invocation in = {.nodes = NULL};
    int first = argc;
    enum cb_options_result r = cb_options_parse(&c->spec, argc, argv, &in, &first, error);
    if (r == CB_OPTIONS_HELP) {
        struct cb_buf help = CB_BUF_NULL;
        cb_options_help(&c->spec, &help);
        print_and_free(&help);
        return 0;
    }
    if (r != CB_OPTIONS_OK) {
        return EXIT_USAGE;
    }
    if (c->spec.operands != NULL && (first == argc || (first + 1 < argc && !c->takes_command))) {
        cb_buf_printf(error, "usage: %s [OPTIONS] %s", c->spec.program, c->spec.operands);
        return EXIT_USAGE;
    }
    int status = ctl_targets_find(&in.targets, in.dir, in.nodes, error);
    in.targets.patience_ns = in.timeout_ns;
    in.operands = argv + first;
    return status != 0 ? status : c->run(&in, error);
}

static int main_of(const struct command *c, int argc, char **argv)
{
    struct cb_buf error = CB_BUF_NULL;
    int status = parse_and_run(c, argc, argv, &error);
    if (cb_buf_len(&error) > 0) {
        fprintf(stderr, "%s: %.*s\n", c->spec.program, (int)cb_buf_len(&error),
                (const char *)cb_buf_span(&error).ptr);
    }
    cb_buf_fini(&error);
    return status;
}

/* ---- doctor ---- */

static int run_doctor(const struct invocation *in, struct cb_buf *error)
{
    static const int statuses[] = {
        [DOCTOR_NOTE] = 0, [DOCTOR_WARNING] = 1, [DOCTOR_ERROR] = EXIT_GRAVE};
    struct doctor_facts facts;
    struct doctor_report report;
    (void)error;
    doctor_facts_gather(&facts, &in->targets);
    doctor_judge(&facts, &report);
    (in->json ? doctor_print_json : doctor_print_text)(&facts, &report, stdout);
    int status = report.n > 0 ? statuses[report.findings[0].check->severity] : 0;
    doctor_report_fini(&report);
    doctor_facts_fini(&facts);
    return status;
}

int doctor_main(int argc, char **argv)
{
    static const struct cb_option options[] = {
        {.long_name = "json", .kind = CB_OPTION_FLAG, .offset = AT(json), .help = "print JSON"},
        SHARED_OPTIONS,
    };
    static const struct command c = {
        .spec =
            {.program = "coolbeans doctor",
             .summary =
                 "Looks at every member and proxy: what is wrong, why it matters, what mends it.\n"
                 "Exit status: 0 nothing but notes, 1 warnings, 3 errors.",
             ROWS(options)},
        .run = run_doctor,
    };
    return main_of(&c, argc, argv);
}

/* ---- can-stop ---- */

static int run_can_stop(const struct invocation *in, struct cb_buf *error)
{
    struct ctl_status s;
    struct cb_buf why = CB_BUF_NULL;
    (void)error;
    ctl_status_ask(&s, in->targets.v, in->targets.n, CTL_STATUS_TIMEOUT_MS);
    bool is_safe = doctor_can_stop(&s, in->operands[0], &why) == DOCTOR_STOP_SAFE;
    fputs(is_safe ? "yes: " : "no: ", stdout);
    cb_buf_append_str(&why, "\n");
    print_and_free(&why);
    return is_safe ? 0 : 1;
}

int doctor_can_stop_main(int argc, char **argv)
{
    static const struct cb_option options[] = {SHARED_OPTIONS};
    static const struct command c = {
        .spec = {.program = "coolbeans can-stop",
                 .operands = "NAME",
                 .summary =
                     "Says whether the cluster would go on serving if that member stopped now.\n"
                     "Exit status: 0 yes, 1 no.",
                 ROWS(options)},
        .run = run_can_stop,
    };
    return main_of(&c, argc, argv);
}

/* ---- stop-safely ---- */

static int run_stop(const struct invocation *in, struct cb_buf *error)
{
    const struct doctor_stop_request q = {.name = in->operands[0],
                                          .command = in->operands + 1,
                                          .restart = in->restart,
                                          .force = in->force};
    if (!doctor_stop(&in->targets, &q, error)) {
        return 1;
    }
    printf("%s %s\n", q.name, q.restart ? "is back, and counts" : "is stopped");
    return 0;
}

int doctor_stop_main(int argc, char **argv)
{
    static const struct cb_option options[] = {
        {.long_name = "restart",
         .kind = CB_OPTION_FLAG,
         .offset = AT(restart),
         .help = "restart it instead (a COMMAND must do so), and wait until it counts again"},
        {.long_name = "force",
         .kind = CB_OPTION_FLAG,
         .offset = AT(force),
         .help = "go ahead even if clients have to wait while it is down"},
        {.long_name = "timeout",
         .kind = CB_OPTION_DURATION,
         .arg = "TIME",
         .def = "5m",
         .min = CB_NS_PER_S,
         .max = 24 * 3600 * CB_NS_PER_S,
         .offset = AT(timeout_ns),
         .help = "give up when one of the waits takes longer"},
        SHARED_OPTIONS,
    };
    static const struct command c = {
        .spec = {.program = "coolbeans stop-safely",
                 .operands = "NAME [-- COMMAND...]",
                 .summary = "Waits until the cluster can do without that member, hands its "
                            "leadership over, and\n"
                            "runs 'systemctl stop coolbeans-node' or COMMAND. Use it for one "
                            "member at a time.\n"
                            "Exit status: 0 done, 1 not done.",
                 ROWS(options)},
        .takes_command = true,
        .run = run_stop,
    };
    return main_of(&c, argc, argv);
}

/* ---- upgrade-plan ---- */

static int run_plan(const struct invocation *in, struct cb_buf *error)
{
    struct doctor_facts facts;
    int status = EXIT_GRAVE;
    doctor_facts_gather(&facts, &in->targets);
    if (ctl_status_leader(&facts.status) != NULL) {
        struct cb_buf plan = CB_BUF_NULL;
        status = doctor_plan(&facts, in->version, in->nodes, &plan) ? 0 : 1;
        print_and_free(&plan);
    } else {
        cb_buf_append_str(error, "no leader serves: look at 'coolbeans doctor' first");
    }
    doctor_facts_fini(&facts);
    return status;
}

int doctor_plan_main(int argc, char **argv)
{
    static const struct cb_option options[] = {
        {.long_name = "to",
         .kind = CB_OPTION_STRING,
         .arg = "VERSION",
         .offset = AT(version),
         .help = "leave out what runs this version already"},
        SHARED_OPTIONS,
    };
    static const struct command c = {
        .spec = {.program = "coolbeans upgrade-plan",
                 .summary = "Prints the order of an upgrade, with one command for each host. "
                            "Changes nothing.\n"
                            "Exit status: 0, 1 when the first step would have to wait, 3 when no "
                            "leader serves.",
                 ROWS(options)},
        .run = run_plan,
    };
    return main_of(&c, argc, argv);
}
