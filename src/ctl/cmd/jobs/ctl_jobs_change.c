/* The commands that change something: put, delete, kick, bury, pause, clear. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/client/ctl_status.h"
#include "ctl/cmd/jobs/selection.h"
#include "ctl/jobs/ctl_clear.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_move.h"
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

static void print_result(struct cli *cli, const char *verb, uint64_t done, uint64_t selected)
{
    print_count(cli, verb, done);
    if (done < selected) {
        cli_flush(cli);
        fprintf(stderr, "The other %" PRIu64 " were reserved, deleted or changed meanwhile.\n",
                selected - done);
    }
}

static void warn_of_migration(struct ctl_queue *q)
{
    const struct wire_status *leader = ctl_leader_status(q->leader);
    if (leader != NULL) {
        ctl_status_warn_of_migration(leader);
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
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(put_options, put_flags),
    .run = run_put,
};

/* ---- delete, bury, kick ---- */

struct delete_options {
    bool force;
};

struct bury_options {
    bool force;
    const char *state;
    struct selection_options selection;
};

struct kick_options {
    bool force;
    const char *state, *tube;
    struct selection_options selection;
    uint64_t limit;
};

#define FORCE_FLAG(options)                                                                        \
    {                                                                                              \
        CLI_OPTION(options, force, "force", FLAG, NULL),                                           \
            .help = "take a reserved job from its worker, which may still be running it"           \
    }

struct change {
    const char *verb;
    enum cb_op op;
};

static const struct change deleting = {"deleted", CB_OP_JOB_DELETE};
static const struct change burying = {"buried", CB_OP_JOB_BURY};
static const struct change kicking = {"kicked", CB_OP_JOB_KICK};

/* Only the nodes can list jobs, or take one from its worker. Otherwise a proxy or a beanstalkd is
 * enough. */
static struct ctl_queue *open_with_nodes(struct cli *cli)
{
    struct cli_command *command = cli_own(cli, sizeof(*command), NULL);
    *command = *cli->command;
    command->needs = CLI_NODES | CLI_PROXY | CLI_PREFERS_NODES;
    cli->command = command;
    return ctl_queue_open(cli, NULL);
}

static bool change_by_force(struct ctl_queue *q, const struct change *change, uint64_t id)
{
    struct ctl_job job;
    if (!q->access->read(q, id, false, &job)) {
        return false;
    }
    if (job.row.state != CB_STATE_RESERVED) {
        return q->access->change(q, change->op, id);
    }
    if (!ctl_admin_check_release(q->leader, q->targets, change->op, "--force")) {
        return false;
    }
    enum ctl_move_result result = ctl_move_job(q, change->op, &job);
    if (result == CTL_MOVE_OUTDATED) {
        cb_buf_printf(
            q->error,
            "job %" PRIu64
            " was left unchanged, because its reservation has just ended; run the command again",
            id);
    } else if (result == CTL_MOVE_DONE) {
        fprintf(stderr,
                "warning: job %" PRIu64 " was reserved; its worker may still be running it\n", id);
    }
    return result == CTL_MOVE_DONE;
}

/* A mistyped id stops everything before it begins. A job that refuses does not stop the others. */
static enum cli_exit change_each(struct cli *cli, const struct change *change, bool force)
{
    uint64_t id, n = 0, done = 0;
    for (; cli->operands[n] != NULL; n++) {
        if (!ctl_text_read_number(cli->operands[n], "a job's id", &id, &cli->error)) {
            return CLI_USAGE;
        }
    }
    struct ctl_queue *q = force ? open_with_nodes(cli) : ctl_queue_open(cli, NULL);
    if (q == NULL) {
        return CLI_FAILED;
    }
    for (uint64_t i = 0; i < n; i++) {
        id = strtoull(cli->operands[i], NULL, 10);
        done += force ? change_by_force(q, change, id) : q->access->change(q, change->op, id);
        if (q->targets->uses_nodes ? q->is_lost : q->proxy.fd < 0) {
            return CLI_FAILED; /* without an answer no count would be true */
        }
        cli_print_error(cli);
    }
    print_count(cli, change->verb, done);
    return done == n ? CLI_DONE : CLI_FAILED;
}

static enum cli_exit run_delete(struct cli *cli)
{
    return change_each(cli, &deleting, ((const struct delete_options *)cli->options)->force);
}

static bool looks_like_id(const char *text)
{
    return text[strspn(text, "0123456789")] == '\0';
}

static enum cli_exit
move_selected(struct cli *cli, const struct selection_options *o, struct ctl_move m)
{
    const char *verb = m.op == CB_OP_JOB_KICK ? kicking.verb : burying.verb;
    struct ctl_filter filter;
    if (!selection_parse(o, &filter, &cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *q = open_with_nodes(cli);
    bool ok =
        q != NULL && ctl_move_list(&m, q, &filter) && selection_note_ungrouped(q, m.tube, &filter);
    if (ok) {
        warn_of_migration(q);
    }
    bool has_begun = ok;
    for (uint64_t shown_ns = 0; ok && ctl_batch_next(&m.jobs) != 0;) {
        selection_show_progress(&shown_ns, m.jobs.done, m.jobs.count);
        ok = ctl_move_batch(&m, q);
    }
    selection_end_progress();
    if (ok) {
        print_result(cli, verb, m.jobs.done, m.jobs.count);
    } else if (has_begun) {
        cb_buf_printf(&cli->error, ". At least %" PRIu64 " were %s; run it again for the rest",
                      m.jobs.done, verb);
    }
    ctl_batch_fini(&m.jobs);
    return ok ? CLI_DONE : CLI_FAILED;
}

static enum cli_exit run_bury(struct cli *cli)
{
    const struct bury_options *o = cli->options;
    static const char *const states[] = {
        "any", [CB_STATE_READY] = "ready", [CB_STATE_DELAYED] = "delayed", NULL};
    struct ctl_move m = {.tube = cli->operands[0], .op = CB_OP_JOB_BURY, .limit = UINT64_MAX};
    if (!ctl_text_read_word(o->state, states, &m.state, &cli->error)) {
        return CLI_USAGE;
    }
    if (!selection_is_given(&o->selection) && m.state == 0 && looks_like_id(m.tube)) {
        return change_each(cli, &burying, o->force);
    }
    if (o->force) {
        return cli_usage(cli, "--force needs job ids");
    }
    if (!selection_is_given(&o->selection) || cli->operands[1] != NULL) {
        return cli_usage(cli, "expected job ids, or one tube with --group, --where or --grep");
    }
    return ctl_text_check_tube(m.tube, &cli->error) ? move_selected(cli, &o->selection, m)
                                                    : CLI_USAGE;
}

static enum cli_exit run_kick(struct cli *cli)
{
    const struct kick_options *o = cli->options;
    static const char *const states[] = {"buried", "delayed", NULL};
    char **rest = cli->operands;
    bool has_selection = selection_is_given(&o->selection);
    if (!has_selection && o->tube == NULL && *rest != NULL && looks_like_id(*rest)) {
        return change_each(cli, &kicking, o->force);
    }
    if (o->force) {
        return cli_usage(cli, "--force needs job ids");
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
    uint32_t state = is_delayed ? CB_STATE_DELAYED : CB_STATE_BURIED;
    if (has_selection) {
        return move_selected(
            cli, &o->selection,
            (struct ctl_move){.tube = tube, .op = CB_OP_JOB_KICK, .state = state, .limit = n});
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    if (q == NULL || !q->access->kick_tube(q, tube, state, &n)) {
        return CLI_FAILED;
    }
    print_count(cli, "kicked", n);
    return CLI_DONE;
}

static const struct cb_option delete_flags[] = {FORCE_FLAG(delete_options)};

const struct cli_command cmd_delete = {
    .name = "delete",
    .operands = "ID...",
    .least = 1,
    .most = INT_MAX,
    .summary = "delete jobs",
    .description = "Deletes jobs. A reserved job needs --force, and access to the nodes.",
    .examples = "coolbeans delete 17 18",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER | CLI_PREFERS_NODES,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(delete_options, delete_flags),
    .run = run_delete,
};

static const struct cb_option bury_flags[] = {
    SELECTION_FLAGS(bury_options),
    {CLI_OPTION(bury_options, state, "state", STRING, "STATE"), .def = "any",
     .help = "of the selected jobs, only the ready or the delayed ones"},
    FORCE_FLAG(bury_options),
};

const struct cli_command cmd_bury = {
    .name = "bury",
    .operands = "ID... | TUBE",
    .least = 1,
    .most = INT_MAX,
    .summary = "bury jobs until they are kicked",
    .description = "Buries jobs. A reserved job needs --force, and a TUBE needs --group, --where "
                   "or --grep. All of these need access to the nodes.",
    .examples = "coolbeans bury 17\n"
                "coolbeans bury exports --where tenant=7",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER | CLI_PREFERS_NODES,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(bury_options, bury_flags),
    .run = run_bury,
};

static const struct cb_option kick_flags[] = {
    {CLI_OPTION(kick_options, state, "state", STRING, "STATE"), .def = "buried",
     .help = "kick the tube's buried or delayed jobs"},
    {CLI_OPTION(kick_options, limit, "limit", NUMBER, "N"), .short_name = 'n', .min = 1,
     .max = UINT32_MAX, .help = "kick at most N jobs of the tube"},
    {CLI_OPTION(kick_options, tube, "tube", STRING, "TUBE"),
     .help = "the tube, if its name looks like an id"},
    SELECTION_FLAGS(kick_options),
    FORCE_FLAG(kick_options),
};

const struct cli_command cmd_kick = {
    .name = "kick",
    .operands = "ID... | TUBE",
    .most = INT_MAX,
    .summary = "make buried or delayed jobs ready",
    .description = "Makes buried or delayed jobs ready, by id or by tube. --force, --group, "
                   "--where and --grep need access to the nodes.",
    .examples = "coolbeans kick 17 18\n"
                "coolbeans kick emails --limit 100\n"
                "coolbeans kick exports --where tenant=7",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER | CLI_PREFERS_NODES,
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
    const char *warning = NULL;
    if (q == NULL || !q->access->pause(q, tube, seconds, &warning)) {
        return CLI_FAILED;
    }
    if (warning != NULL) {
        fprintf(stderr, "warning: %s: %s\n", tube, warning);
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
                   "of 0 resumes the tube. The pause also holds for a tube that is empty or does "
                   "not exist yet.",
    .examples = "coolbeans pause emails 15m\n"
                "coolbeans pause emails 0",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER | CLI_PREFERS_NODES,
    .timeout = "5s",
    .has_json = true,
    .run = run_pause,
};

/* ---- clear ---- */

struct clear_options {
    const char *state;
    struct selection_options selection;
};

static bool is_confirmed(struct cli *cli, const struct ctl_clear *c)
{
    bool has_selection =
        selection_is_given(&((const struct clear_options *)cli->options)->selection);
    fprintf(stderr, "This deletes %" PRIu64 " %s job%s of %s%s.\n", c->jobs.count,
            c->state != 0 ? ctl_text_state(c->state) : "ready, delayed or buried",
            ctl_text_plural(c->jobs.count), c->tube,
            has_selection ? ", matching the selection" : "");
    if (c->dead_letters + c->retrying > 0) {
        fprintf(stderr, "That includes %" PRIu64 " dead letter%s and %" PRIu64 " retrying job%s.\n",
                c->dead_letters, ctl_text_plural(c->dead_letters), c->retrying,
                ctl_text_plural(c->retrying));
    }
    return cli_confirm(cli, CLI_ASK, "Continue?");
}

static bool clear_with_progress(struct ctl_queue *q, struct ctl_clear *c)
{
    bool ok = true;
    for (uint64_t shown_ns = 0; ok && ctl_batch_next(&c->jobs) != 0;) {
        selection_show_progress(&shown_ns, c->jobs.done, c->jobs.count);
        ok = ctl_clear_batch(c, q);
    }
    selection_end_progress();
    if (!ok) {
        cb_buf_printf(q->error, ". At least %" PRIu64 " were deleted; run it again for the rest",
                      c->jobs.done);
    }
    return ok;
}

static enum cli_exit run_clear(struct cli *cli)
{
    const struct clear_options *o = cli->options;
    uint32_t state = 0;
    struct ctl_filter filter;
    if (!ctl_text_check_tube(cli->operands[0], &cli->error) ||
        !ctl_text_read_state(o->state, &state, &cli->error) ||
        !selection_parse(&o->selection, &filter, &cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    struct ctl_clear c = {0};
    bool ok = q != NULL && ctl_clear_list(&c, q, cli->operands[0], state, &filter) &&
              selection_note_ungrouped(q, c.tube, &filter);
    if (ok) {
        warn_of_migration(q);
    }
    ok = ok && (c.jobs.count == 0 || (is_confirmed(cli, &c) && clear_with_progress(q, &c)));
    if (ok) {
        print_result(cli, "deleted", c.jobs.done, c.jobs.count);
    }
    ctl_clear_fini(&c);
    return ok ? CLI_DONE : CLI_FAILED;
}

static const struct cb_option clear_flags[] = {
    {CLI_OPTION(clear_options, state, "state", STRING, "STATE"), .def = "any",
     .help = "only ready, delayed or buried jobs"},
    SELECTION_FLAGS(clear_options),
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
                "coolbeans clear exports --where tenant=7",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES | CLI_PROXY | CLI_PREFERS_NODES,
    .timeout = "5s",
    .has_json = true,
    .has_yes = true,
    CLI_OPTIONS(clear_options, clear_flags),
    .run = run_clear,
};
