/* The commands that change something: put, delete, kick, bury, pause, clear. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_status.h"
#include "ctl/jobs/ctl_clear.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_queue.h"

/* "kicked 3 jobs" or {"kicked":3}. */
static void print_count(struct cli *cli, const char *verb, uint64_t n)
{
    if (cli->json) {
        cli_print_json(cli, ctl_json_count(verb, n));
    } else {
        cb_buf_printf(&cli->out, "%s %" PRIu64 " job%s\n", verb, n, ctl_text_plural(n));
    }
}

/* ---- put ---- */

struct put_options {
    uint64_t priority;
    const char *delay, *ttr;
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
    bool ok = is_given || read_body(&input, &cli->error);
    job.body = is_given ? cb_span_str(cli->operands[1]) : cb_buf_span(&input);
    struct ctl_queue *q = ok ? ctl_queue_open(cli, NULL) : NULL;
    ok = q != NULL && ctl_queue_put(q, cli->operands[0], &job);
    cb_buf_fini(&input);
    if (ok) {
        cb_buf_printf(&cli->out, cli->json ? "{\"id\":%" PRIu64 "}\n" : "%" PRIu64 "\n", job.id);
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
};

const struct cli_command cmd_put = {
    .name = "put",
    .operands = "TUBE [BODY]",
    .least = 1,
    .most = 2,
    .summary = "put a job",
    .description = "Puts a job and prints its id. If BODY is missing or -, reads the body from "
                   "standard input.",
    .examples = "coolbeans put emails '{\"to\": 7}' --delay 10m\n"
                "coolbeans put images < photo.jpg",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(put_options, put_flags),
    .run = run_put,
};

/* ---- delete, bury, kick ---- */

struct kick_options {
    const char *state, *tube;
    uint64_t limit;
};

/* A mistyped id stops everything before it begins. A job that refuses does not stop the others. */
static enum cli_exit
change_each(struct cli *cli, bool (*change)(struct ctl_queue *, uint64_t), const char *verb)
{
    uint64_t id, n = 0, done = 0;
    for (; cli->operands[n] != NULL; n++) {
        if (!ctl_text_read_number(cli->operands[n], "a job's id", &id, &cli->error)) {
            return CLI_USAGE;
        }
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    if (q == NULL) {
        return CLI_FAILED;
    }
    for (uint64_t i = 0; i < n; i++) {
        done += change(q, strtoull(cli->operands[i], NULL, 10));
        if (q->proxy.fd < 0) {
            return CLI_FAILED; /* without an answer no count would be true */
        }
        cli_print_error(cli);
    }
    print_count(cli, verb, done);
    return done == n ? CLI_DONE : CLI_FAILED;
}

static enum cli_exit run_delete(struct cli *cli)
{
    return change_each(cli, ctl_queue_delete, "deleted");
}

static enum cli_exit run_bury(struct cli *cli)
{
    return change_each(cli, ctl_queue_bury, "buried");
}

static enum cli_exit run_kick(struct cli *cli)
{
    const struct kick_options *o = cli->options;
    static const char *const states[] = {"buried", "delayed", NULL};
    char **rest = cli->operands;
    if (o->tube == NULL && *rest != NULL && (*rest)[strspn(*rest, "0123456789")] == '\0') {
        return change_each(cli, ctl_queue_kick, "kicked");
    }
    const char *tube = o->tube != NULL ? o->tube : *rest++;
    uint32_t is_delayed;
    if (tube == NULL || *rest != NULL) {
        cb_buf_append_str(&cli->error, "expected job ids, or one tube");
        return CLI_USAGE;
    }
    if (!ctl_text_check_tube(tube, &cli->error) ||
        !ctl_text_read_word(o->state, states, &is_delayed, &cli->error)) {
        return CLI_USAGE;
    }
    uint64_t n = o->limit > 0 ? o->limit : UINT32_MAX;
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    if (q == NULL ||
        !ctl_queue_kick_tube(q, tube, is_delayed ? WIRE_JOB_DELAYED : WIRE_JOB_BURIED, &n)) {
        return CLI_FAILED;
    }
    print_count(cli, "kicked", n);
    return CLI_DONE;
}

const struct cli_command cmd_delete = {
    .name = "delete",
    .operands = "ID...",
    .least = 1,
    .most = INT_MAX,
    .summary = "delete jobs",
    .description = "Deletes jobs that are not reserved.",
    .examples = "coolbeans delete 17 18",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "5s",
    .has_json = true,
    .run = run_delete,
};

const struct cli_command cmd_bury = {
    .name = "bury",
    .operands = "ID...",
    .least = 1,
    .most = INT_MAX,
    .summary = "bury jobs until they are kicked",
    .description = "Buries jobs that are not reserved.",
    .examples = "coolbeans bury 17",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "5s",
    .has_json = true,
    .run = run_bury,
};

static const struct cb_option kick_flags[] = {
    {CLI_OPTION(kick_options, state, "state", STRING, "STATE"), .def = "buried",
     .help = "kick the tube's buried or delayed jobs"},
    {CLI_OPTION(kick_options, limit, "limit", NUMBER, "N"), .short_name = 'n', .min = 1,
     .max = UINT32_MAX, .help = "kick at most N jobs of the tube"},
    {CLI_OPTION(kick_options, tube, "tube", STRING, "TUBE"),
     .help = "the tube, if its name looks like an id"},
};

const struct cli_command cmd_kick = {
    .name = "kick",
    .operands = "ID... | TUBE",
    .most = INT_MAX,
    .summary = "make buried or delayed jobs ready",
    .description = "Makes buried or delayed jobs ready, by id or by tube.",
    .examples = "coolbeans kick 17 18\n"
                "coolbeans kick emails --limit 100",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(kick_options, kick_flags),
    .run = run_kick,
};

/* ---- pause ---- */

static enum cli_exit run_pause(struct cli *cli)
{
    const char *tube = cli->operands[0];
    uint32_t seconds;
    if (!ctl_text_check_tube(cli->operands[0], &cli->error) ||
        !ctl_text_read_seconds(cli->operands[1], &seconds, &cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    if (q == NULL || !ctl_queue_pause(q, tube, seconds)) {
        return CLI_FAILED;
    }
    uint64_t ms = (uint64_t)seconds * 1000;
    if (cli->json) {
        cli_print_json(cli, ctl_json_count("pause_left_ms", ms));
    } else if (seconds > 0) {
        cb_buf_printf(&cli->out, "paused %s for %s\n", tube, ctl_text_time(ms).text);
    } else {
        cb_buf_printf(&cli->out, "resumed %s\n", tube);
    }
    return CLI_DONE;
}

const struct cli_command cmd_pause = {
    .name = "pause",
    .operands = "TUBE TIME",
    .least = 2,
    .most = 2,
    .summary = "pause or resume a tube",
    .description = "Stops workers from reserving a tube's jobs for TIME (90s, 15m, 2h, 7d). A TIME "
                   "of 0 resumes the tube.",
    .examples = "coolbeans pause emails 15m\n"
                "coolbeans pause emails 0",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "5s",
    .has_json = true,
    .run = run_pause,
};

/* ---- clear ---- */

struct clear_options {
    const char *state, *grep;
};

static bool is_confirmed(struct cli *cli, const struct ctl_clear *c)
{
    bool has_grep = ((const struct clear_options *)cli->options)->grep != NULL;
    fprintf(stderr, "This deletes %" PRIu64 " %s job%s of %s%s.\n", c->count,
            c->state != 0 ? ctl_text_state(c->state) : "ready, delayed or buried",
            ctl_text_plural(c->count), c->tube, has_grep ? ", selected by --grep" : "");
    if (c->dead_letters + c->retrying > 0) {
        fprintf(stderr, "That includes %" PRIu64 " dead letter%s and %" PRIu64 " retrying job%s.\n",
                c->dead_letters, ctl_text_plural(c->dead_letters), c->retrying,
                ctl_text_plural(c->retrying));
    }
    return cli_confirm(cli, CLI_ASK, "Continue?");
}

static bool clear_with_progress(struct ctl_queue *q, struct ctl_clear *c)
{
    bool overwrites = isatty(STDERR_FILENO);
    uint64_t told_ns = uv_hrtime();
    bool ok;
    while ((ok = ctl_clear_batch(c, q)) && ctl_clear_next(c) != 0) {
        if (uv_hrtime() - told_ns >= (overwrites ? CB_NS_PER_S / 10 : CB_NS_PER_S)) {
            told_ns = uv_hrtime();
            fprintf(stderr, "%" PRIu64 " of %" PRIu64 "%c", c->deleted, c->count,
                    overwrites ? '\r' : '\n');
        }
    }
    fputs(overwrites ? "\033[K" : "", stderr);
    if (!ok) {
        cb_buf_printf(q->error, ". At least %" PRIu64 " were deleted; run it again for the rest",
                      c->deleted);
    }
    return ok;
}

static enum cli_exit run_clear(struct cli *cli)
{
    const struct clear_options *o = cli->options;
    uint32_t state = 0;
    if (!ctl_text_check_tube(cli->operands[0], &cli->error) ||
        !ctl_text_read_state(o->state, &state, &cli->error) ||
        !ctl_text_check_grep(o->grep, &cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    struct ctl_clear c = {0};
    bool ok = q != NULL && ctl_clear_list(&c, q, cli->operands[0], state, o->grep);
    const struct wire_status *leader = ok ? ctl_leader_status(q->leader) : NULL;
    if (leader != NULL) {
        ctl_status_warn_of_migration(leader);
    }
    ok = ok && (c.count == 0 || (is_confirmed(cli, &c) && clear_with_progress(q, &c)));
    if (ok) {
        print_count(cli, "deleted", c.deleted);
    }
    if (ok && c.deleted < c.count) {
        fprintf(stderr, "The other %" PRIu64 " were reserved, deleted or changed meanwhile.\n",
                c.count - c.deleted);
    }
    ctl_clear_fini(&c);
    return ok ? CLI_DONE : CLI_FAILED;
}

static const struct cb_option clear_flags[] = {
    {CLI_OPTION(clear_options, state, "state", STRING, "STATE"), .def = "any",
     .help = "only ready, delayed or buried jobs"},
    {CLI_OPTION(clear_options, grep, "grep", STRING, "TEXT"),
     .help = "only jobs with TEXT anywhere in their body"},
};

const struct cli_command cmd_clear = {
    .name = "clear",
    .operands = "TUBE",
    .least = 1,
    .most = 1,
    .summary = "delete the jobs of a tube",
    .description = "Counts the jobs of a tube, prompts for confirmation, and deletes exactly "
                   "those. Keeps a job that is reserved by then, or has left the given state.",
    .examples = "coolbeans clear emails --state buried\n"
                "coolbeans clear emails --grep example.org",
    .effect = CLI_CHANGES,
    .needs = CLI_NODES | CLI_PROXY,
    .timeout = "5s",
    .has_json = true,
    .has_yes = true,
    CLI_OPTIONS(clear_options, clear_flags),
    .run = run_clear,
};
