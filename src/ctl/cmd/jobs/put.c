/* coolbeans put */
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/cmd/jobs/put_lines.h"
#include "ctl/jobs/jobs_change.h"

struct put_options {
    uint64_t priority;
    const char *delay, *ttr;
    bool lines;
};

static bool read_body(struct cb_buf *body, struct cb_buf *error)
{
    if (isatty(STDIN_FILENO)) {
        fputs("Type the body, then press Ctrl-D.\n", stderr);
    }
    const size_t too_much = CB_JOB_SIZE_MAX + 1;
    cb_buf_commit(body, fread(cb_buf_reserve(body, too_much), 1, too_much, stdin));
    if (ferror(stdin)) {
        cb_buf_printf(error, "cannot read the body: %s", strerror(errno));
    } else if (cb_buf_len(body) == too_much) {
        cb_buf_printf(error, "the body has more than %zu bytes, which no job can hold",
                      too_much - 1);
    }
    return cb_buf_len(error) == 0;
}

static enum cli_exit run_put(struct cli *cli)
{
    const struct put_options *o = cli->options;
    uint32_t delay, ttr;
    if (!ctl_text_check_tube(cli->operands[0], &cli->error) ||
        !ctl_text_read_seconds(o->delay, &delay, &cli->error) ||
        !ctl_text_read_seconds(o->ttr, &ttr, &cli->error)) {
        return CLI_USAGE;
    }
    struct cb_buf input = CB_BUF_NULL;
    struct wire_job_row job = {.priority = o->priority, .delay = delay, .ttr = ttr};
    bool is_given = cli->operands[1] != NULL && strcmp(cli->operands[1], "-") != 0;
    if (o->lines && is_given) {
        return cli_usage(cli, "--lines reads standard input and takes no BODY; for a file, write "
                              "'--lines < FILE'");
    }
    if (o->lines) {
        struct ctl_queue *q = ctl_queue_open(cli, NULL);
        return q != NULL && put_lines(cli, q, cli->operands[0], job) ? CLI_DONE : CLI_FAILED;
    }
    bool ok = is_given || read_body(&input, &cli->error);
    job.body = is_given ? cb_span_str(cli->operands[1]) : cb_buf_span(&input);
    struct ctl_queue *q = ok ? ctl_queue_open(cli, NULL) : NULL;
    ok = q != NULL && ctl_queue_put(q, cli->operands[0], &job);
    cb_buf_fini(&input);
    if (ok) {
        cb_buf_printf(&cli->out, cli->json ? "{\"id\":%" PRIu64 "}\n" : "%" PRIu64 "\n", job.id);
    } else if (q != NULL && q->is_lost) {
        cb_buf_append_str(&cli->error, "; the job may exist");
        return CLI_UNKNOWN;
    }
    return ok ? CLI_DONE : CLI_FAILED;
}

static const struct cb_option put_flags[] = {
    {CLI_OPTION(put_options, priority, "priority", NUMBER, "N"), .def = "1024", .max = UINT32_MAX,
     .help = "0 is the most urgent"},
    {CLI_OPTION(put_options, delay, "delay", STRING, "TIME"), .def = "0s",
     .help = "time until the job is ready"},
    {CLI_OPTION(put_options, ttr, "ttr", STRING, "TIME"), .def = "60s",
     .help = "time a worker has to finish it"},
    {CLI_OPTION(put_options, lines, "lines", FLAG, NULL),
     .help = "put a job for each line of standard input that is not blank"},
};

const struct cli_command cmd_put = {
    .name = "put",
    .operands = "TUBE [BODY]",
    .least = 1,
    .most = 2,
    .summary = "put a job",
    .description = "Puts a job and prints its id. If BODY is missing or -, reads the body from "
                   "standard input.\nExit status: 0 done, 1 the job was not put, 4 it may exist. "
                   "With --lines, any failure exits with 1, and prints which lines were stored, "
                   "which are in doubt, and where to continue.",
    .examples = "coolbeans put emails '{\"to\": 7}' --delay 10m\n"
                "coolbeans put images < photo.jpg\n"
                "coolbeans put emails --lines < emails.jsonl",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(put_options, put_flags),
    .run = run_put,
};
