/* The commands that change schedules: set, pause, resume, remove, apply and run. */
#include <inttypes.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "ctl/cli/cli_input.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_policies.h"
#include "ctl/cmd/schedule/placeholders.h"
#include "ctl/cmd/schedule/schedule_text.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_namespaces.h"

/* Limits a file. An escape makes four characters of one byte. */
#define FILE_SIZE_MAX (5 * CB_SCHEDULE_BYTES_MAX)

#define CHANGES_THE_CLUSTER                                                                        \
    .effect = CLI_CHANGES, .scope = CLI_SCOPED, .needs = CLI_NODES, .timeout = "5s",               \
    .has_json = true

struct run {
    struct cli *cli;
    struct ctl_schedule_change change;
    struct zone_files zones;
    struct ctl_schedules input;      /* set and apply */
    struct ctl_schedules planned;    /* see ctl_schedules_await_plans */
    struct ctl_schedule_pause pause; /* pause and resume */
};

static void run_fini(void *data)
{
    struct run *r = data;
    ctl_schedule_change_fini(&r->change);
    zone_files_fini(&r->zones);
    ctl_schedules_fini(&r->input);
    ctl_schedules_fini(&r->planned);
}

static struct run *run_create(struct cli *cli)
{
    struct run *r = cli_own(cli, sizeof(*r), run_fini);
    r->cli = cli;
    r->change = (struct ctl_schedule_change){.only = cli->operands[0], .data = r};
    return r;
}

/* ---- the change ---- */

/* Returns a definition with the leader's plan for its times, if that is known. */
static struct ctl_schedule with_plan(const struct run *r, const struct cb_schedule *s)
{
    const struct ctl_schedules *const listings[] = {&r->planned, &r->change.before};
    for (size_t i = 0; i < sizeof(listings) / sizeof(listings[0]); i++) {
        const struct ctl_schedule *row = ctl_schedules_find(listings[i], s->name);
        if (row != NULL && cb_schedule_has_same_times(&row->definition, s)) {
            return (struct ctl_schedule){.definition = *s, .progress = row->progress};
        }
    }
    return (struct ctl_schedule){.definition = *s};
}

/* Prints one side of a difference, or returns it for --json. `s` may be NULL. */
static json_t *report_side(struct run *r, const char *sign, const struct cb_schedule *s)
{
    if (s != NULL && r->cli->json) {
        const struct ctl_schedule row = with_plan(r, s);
        return ctl_schedule_json(&row, &r->zones);
    }
    if (s != NULL) {
        cb_buf_append_str(&r->cli->out, sign);
        schedule_text_append_line(&r->cli->out, s);
    }
    return json_null();
}

static void report_next(struct run *r)
{
    struct cb_span changes = cb_buf_span(&r->change.changes);
    const struct ctl_schedule *old =
        ctl_schedules_find(&r->change.before, cb_span_str(r->change.only));
    struct cb_schedule s;
    if (cb_schedule_take(&changes, &s).len == 0 && old != NULL) {
        s = old->definition;
    }
    if (s.tube.len > 0) {
        const struct ctl_schedule row = with_plan(r, &s);
        json_t *object = ctl_schedule_json(&row, &r->zones);
        schedule_text_append_next(&r->cli->out, object);
        json_decref(object);
    }
}

static void report(struct run *r)
{
    json_t *list = json_array();
    struct cb_schedule s;
    for (struct cb_span rest = cb_buf_span(&r->change.changes);
         cb_schedule_take(&rest, &s).len > 0;) {
        const struct ctl_schedule *old = ctl_schedules_find(&r->change.before, s.name);
        json_t *entry = json_object();
        ctl_json_set(entry, "name", ctl_json_text(s.name));
        ctl_json_set(entry, "before", report_side(r, "- ", old != NULL ? &old->definition : NULL));
        ctl_json_set(entry, "after", report_side(r, "+ ", s.tube.len > 0 ? &s : NULL));
        CB_ASSERT(json_array_append_new(list, entry) == 0);
    }
    if (r->cli->json) {
        cli_print_json(r->cli, json_pack("{so}", "changes", list));
        return;
    }
    cb_buf_append_str(&r->cli->out, json_array_size(list) == 0 ? "no change\n" : "");
    json_decref(list);
    if (r->change.only != NULL) {
        report_next(r);
    }
}

static bool warn_of_ordered_tubes(const struct run *r, struct ctl_queue *q)
{
    struct ctl_policies policies = {0};
    bool ok = r->input.n == 0 || ctl_policies_read(q->leader, &policies);
    for (uint32_t i = 0; ok && i < r->input.n; i++) {
        const struct cb_schedule *s = &r->input.rows[i].definition;
        if (r->input.rows[i].has_default_ttr &&
            cb_policy_is_ordered(cb_policies_match(&policies.set, s->tube))) {
            fprintf(stderr,
                    "warning: %.*s: the tube %.*s is ordered, so a hung worker blocks the job's "
                    "group for the default TTR of %s; set --ttr\n",
                    CTL_TEXT(s->name), CTL_TEXT(s->tube),
                    ctl_text_time((uint64_t)s->ttr * 1000).text);
        }
    }
    ctl_policies_fini(&policies);
    return ok;
}

static enum cli_exit change(struct run *r)
{
    if (r->change.only != NULL && !schedule_text_check_name(r->change.only, &r->cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *queue = ctl_queue_open(r->cli, NULL);
    if (queue == NULL || !warn_of_ordered_tubes(r, queue) ||
        !ctl_schedules_change(queue, &r->change)) {
        return r->change.is_unknown ? CLI_UNKNOWN : CLI_FAILED;
    }
    ctl_schedules_await_plans(queue->leader, &r->change, &r->planned);
    report(r);
    const struct ctl_schedules *now =
        cb_buf_len(&r->change.changes) > 0 ? &r->planned : &r->change.before;
    schedule_text_warn_of_zones(now->rows, now->n, &r->zones);
    return CLI_DONE;
}

/* A pause stays, so that a deployment cannot undo what an operator did during an incident. */
static void define(struct cb_schedule s, const struct ctl_schedules *before, struct cb_buf *changes)
{
    const struct ctl_schedule *old = ctl_schedules_find(before, s.name);
    s.is_paused |= old != NULL && old->definition.is_paused;
    if (old == NULL || !ctl_schedule_is_same(&old->definition, &s)) {
        cb_schedule_put(changes, &s);
    }
}

/* ---- set ---- */

static bool edit_set(void *data, const struct ctl_schedules *before, struct cb_buf *changes)
{
    define(((const struct run *)data)->input.rows[0].definition, before, changes);
    return true;
}

static bool read_body(struct cli *cli, struct cb_buf *body)
{
    if (cli->operands[1] != NULL && strcmp(cli->operands[1], "-") != 0) {
        cb_buf_append_str(body, cli->operands[1]);
        return true;
    }
    if (isatty(STDIN_FILENO)) {
        fputs("Type the body, then press Ctrl-D.\n", stderr);
    }
    bool ok = cli_input_read("-", CB_JOB_SIZE_MAX, body, &cli->error);
    /* The program before the pipe has probably failed. */
    if (ok && cb_buf_len(body) == 0) {
        cb_buf_append_str(&cli->error,
                          "standard input is empty; for an empty body, give '' as BODY");
    }
    return ok && cb_buf_len(body) > 0;
}

static enum cli_exit run_set(struct cli *cli)
{
    struct run *r = run_create(cli);
    struct ctl_schedule *row = cb_calloc(1, sizeof(*row));
    r->input = (struct ctl_schedules){.rows = row, .n = 1};
    r->change.edit = edit_set;
    if (!schedule_text_parse(cli->operands[0], cli->options, &r->zones, row, &cli->error)) {
        return CLI_USAGE;
    }
    if (!read_body(cli, &r->input.bytes)) {
        return CLI_FAILED;
    }
    row->definition.body =
        placeholders_normalize((char *)r->input.bytes.base, cb_buf_len(&r->input.bytes));
    return schedule_text_check_body(row->definition.body, &cli->error) ? change(r) : CLI_FAILED;
}

const struct cli_command cmd_schedule_set = {
    .name = "schedule set",
    .operands = "NAME [BODY]",
    .least = 1,
    .most = 2,
    .summary = "put a job at fixed times, as cron would",
    .description =
        "Creates or replaces a schedule, and prints its next three times. The cluster puts one job "
        "for each due time, also across failovers. A paused schedule stays paused.\n\n"
        "If BODY is missing or -, reads the body from standard input. In the body, {{time}} "
        "becomes the due time in UTC, and {{uuid}} a new UUID for each run.",
    .examples = "coolbeans schedule set nightly --cron '0 2 * * *' --tube reports '{{time}}'\n"
                "coolbeans schedule set poll --every 30s --overlap skip --tube feeds refresh",
    CHANGES_THE_CLUSTER,
    CLI_OPTIONS(schedule_options, schedule_flags),
    .run = run_set,
};

/* ---- pause, resume and remove ---- */

static enum cli_exit set_paused(struct cli *cli, bool is_paused)
{
    struct run *r = run_create(cli);
    r->pause = (struct ctl_schedule_pause){cli->operands[0], is_paused, &cli->error};
    r->change = ctl_schedule_pause_change(&r->pause);
    return change(r);
}

static enum cli_exit run_pause(struct cli *cli)
{
    return set_paused(cli, true);
}

static enum cli_exit run_resume(struct cli *cli)
{
    return set_paused(cli, false);
}

const struct cli_command cmd_schedule_pause = {
    .name = "schedule pause",
    .operands = "NAME",
    .least = 1,
    .most = 1,
    .summary = "stop a schedule until it is resumed",
    .description = "Stops a schedule until 'schedule resume'. Its existing jobs stay.",
    .examples = "coolbeans schedule pause nightly",
    CHANGES_THE_CLUSTER,
    .run = run_pause,
};

const struct cli_command cmd_schedule_resume = {
    .name = "schedule resume",
    .operands = "NAME",
    .least = 1,
    .most = 1,
    .summary = "continue a paused schedule",
    .description = "Continues a schedule with its next due time. No run of the pause is made up.",
    .examples = "coolbeans schedule resume nightly",
    CHANGES_THE_CLUSTER,
    .run = run_resume,
};

static bool edit_remove(void *data, const struct ctl_schedules *before, struct cb_buf *changes)
{
    const struct cb_schedule removal = {.name =
                                            cb_span_str(((const struct run *)data)->change.only)};
    if (ctl_schedules_find(before, removal.name) != NULL) {
        cb_schedule_put(changes, &removal);
    }
    return true;
}

static enum cli_exit run_remove(struct cli *cli)
{
    struct run *r = run_create(cli);
    r->change.edit = edit_remove;
    enum cli_exit status = change(r);
    /* A repeated removal succeeds, but a mistyped name must not go unnoticed. */
    if (status == CLI_DONE &&
        ctl_schedules_require(&r->change.before, r->change.only, &cli->error) == NULL) {
        cli_print_error(cli);
    }
    return status;
}

const struct cli_command cmd_schedule_remove = {
    .name = "schedule remove",
    .operands = "NAME",
    .least = 1,
    .most = 1,
    .summary = "remove a schedule",
    .description = "Removes a schedule, and prints its definition. Its existing jobs stay.",
    .examples = "coolbeans schedule remove nightly",
    CHANGES_THE_CLUSTER,
    .run = run_remove,
};

/* ---- apply ---- */

struct apply_options {
    bool is_dry;
};

/* A schedule belongs to its tube's namespace, so one that is replaced by name can be lost too. */
static bool approve(const struct run *r, const struct ctl_schedules *before, uint32_t n_removed)
{
    struct ctl_namespaces n = {.only = r->cli->ns};
    struct cb_buf losses = CB_BUF_NULL;
    for (uint32_t i = 0; i < before->n; i++) {
        ctl_namespaces_add(&n, &n.in_cluster, before->rows[i].definition.tube);
    }
    for (uint32_t i = 0; i < r->input.n; i++) {
        ctl_namespaces_add(&n, &n.in_file, r->input.rows[i].definition.tube);
    }
    ctl_namespaces_finish(&n, "schedules", &losses);
    /* The file is probably from a failed export, or for another cluster. */
    if (n_removed > before->n - n_removed) {
        cb_buf_printf(&losses, "This removes %u of %u schedules.\n", n_removed, before->n);
    }
    fprintf(stderr, "%.*s", CTL_TEXT(cb_buf_span(&losses)));
    bool ok =
        cb_buf_len(&losses) == 0 || r->change.is_dry || cli_confirm(r->cli, CLI_ASK, "Continue?");
    cb_buf_fini(&losses);
    return ok;
}

static bool edit_apply(void *data, const struct ctl_schedules *before, struct cb_buf *changes)
{
    struct run *r = data;
    const struct ctl_schedules *file = &r->input;
    uint32_t n_removed = 0;
    for (uint32_t i = 0, k = 0; i < before->n || k < file->n;) {
        int order = i == before->n ? 1
                    : k == file->n ? -1
                                   : cb_schedule_compare_names(before->rows[i].definition.name,
                                                               file->rows[k].definition.name);
        if (order < 0) {
            cb_schedule_put(changes,
                            &(struct cb_schedule){.name = before->rows[i].definition.name});
        } else {
            define(file->rows[k++].definition, before, changes);
        }
        i += order <= 0;
        n_removed += order < 0;
    }
    return approve(r, before, n_removed);
}

static void note_kept_pauses(const struct run *r)
{
    for (uint32_t i = 0; i < r->input.n; i++) {
        const struct cb_schedule *s = &r->input.rows[i].definition;
        const struct ctl_schedule *old = ctl_schedules_find(&r->change.before, s->name);
        if (old != NULL && old->definition.is_paused && !s->is_paused) {
            fprintf(stderr, "Note: %.*s stays paused until 'coolbeans schedule resume'.\n",
                    CTL_TEXT(s->name));
        }
    }
}

static enum cli_exit run_apply(struct cli *cli)
{
    struct run *r = run_create(cli);
    const char *path = cli->operands[0];
    r->change.only = NULL;
    r->change.edit = edit_apply;
    r->change.is_dry = ((const struct apply_options *)cli->options)->is_dry;
    if (!cli_input_read(path, FILE_SIZE_MAX, &r->input.bytes, &cli->error) ||
        !schedule_text_parse_file(cli_input_name(path), &r->input, &r->zones, &cli->error)) {
        return CLI_FAILED;
    }
    enum cli_exit status = change(r);
    note_kept_pauses(r);
    return status;
}

static const struct cb_option apply_flags[] = {
    {CLI_OPTION(apply_options, is_dry, "dry-run", FLAG, NULL),
     .help = "print the differences, but change nothing"},
};

const struct cli_command cmd_schedule_apply = {
    .name = "schedule apply",
    .operands = "FILE",
    .least = 1,
    .most = 1,
    .summary = "replace all schedules by those of a file",
    .description = "Replaces all schedules by those of FILE, and prints the differences. Each line "
                   "has the arguments of 'schedule set', quoted as for a shell; # starts a "
                   "comment. A FILE of - is standard input. A mistake in FILE changes nothing. The "
                   "command prompts for confirmation if it would remove most schedules, or "
                   "those of a namespace that FILE does not mention.",
    .examples = "coolbeans schedule apply schedules.txt --dry-run\n"
                "coolbeans schedule apply schedules.txt",
    CHANGES_THE_CLUSTER,
    .has_yes = true,
    CLI_OPTIONS(apply_options, apply_flags),
    .run = run_apply,
};

/* ---- run ---- */

static enum cli_exit run_now(struct cli *cli)
{
    struct run *r = run_create(cli);
    const char *name = cli->operands[0];
    if (!schedule_text_check_name(name, &cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    const struct ctl_schedule *s =
        q != NULL ? ctl_schedules_read_one(q->leader, name, &r->change.before) : NULL;
    if (s == NULL) {
        return CLI_FAILED;
    }
    uint64_t id = 0;
    enum ctl_schedule_run result =
        ctl_schedule_run(q->leader, &s->definition, s->progress.counts[CB_SCHEDULE_MANUAL], &id);
    if (result != CTL_SCHEDULE_RAN) {
        return result == CTL_SCHEDULE_UNKNOWN ? CLI_UNKNOWN : CLI_FAILED;
    }
    cb_buf_printf(&cli->out, cli->json ? "{\"id\":%" PRIu64 "}\n" : "%" PRIu64 "\n", id);
    return CLI_DONE;
}

const struct cli_command cmd_schedule_run = {
    .name = "schedule run",
    .operands = "NAME",
    .least = 1,
    .most = 1,
    .summary = "put a schedule's job now",
    .description = "Puts one extra job of a schedule, even a paused one, and prints its id. "
                   "{{time}} is the current time. With --overlap skip, the command fails while the "
                   "previous job is unfinished.",
    .examples = "coolbeans schedule run nightly",
    CHANGES_THE_CLUSTER,
    .run = run_now,
};
