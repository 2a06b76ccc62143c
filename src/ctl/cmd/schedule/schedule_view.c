/* The commands that read schedules: list, show and export. */
#include <inttypes.h>
#include <unistd.h>

#include "common/sys/cb_clock.h"
#include "ctl/cli/cli_table.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/cmd/schedule/schedule_text.h"

struct view {
    struct ctl_schedules all;
    struct zone_files zones;
};

static void view_fini(void *data)
{
    struct view *v = data;
    ctl_schedules_fini(&v->all);
    zone_files_fini(&v->zones);
}

/* Returns NULL on failure. */
static struct view *view_read(struct cli *cli, const char *from, uint32_t limit)
{
    struct view *v = cli_own(cli, sizeof(*v), view_fini);
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    return q != NULL && ctl_schedules_read(q->leader, from, limit, &v->all) ? v : NULL;
}

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "-";
}

/* A date would be cut off on a terminal of 80 columns. */
static void append_time(struct cb_buf *out, const char *date, int64_t at_s, bool is_next)
{
    int64_t left_s = at_s - (int64_t)(cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_S);
    if (at_s == 0 || !isatty(STDOUT_FILENO)) {
        cb_buf_printf(out, "\t%s", date);
    } else if (left_s > 0 || (left_s == 0 && is_next)) {
        cb_buf_printf(out, "\tin %s", ctl_text_time((uint64_t)left_s * 1000).text);
    } else {
        cb_buf_printf(out, "\t%s ago", ctl_text_time((uint64_t)-left_s * 1000).text);
    }
}

static void append_row(struct cb_buf *out,
                       const struct ctl_schedule *row,
                       const json_t *object,
                       struct zone_files *zones)
{
    const struct cb_schedule *s = &row->definition;
    const char *next = json_string_value(json_array_get(json_object_get(object, "next"), 0));
    cb_buf_printf(out, "%.*s\t%.*s\t", CTL_TEXT(s->name), CTL_TEXT(s->tube));
    if (s->every_s != 0) {
        cb_buf_printf(out, "every %s", text_of(object, "every"));
    } else {
        ctl_text_escape(out, s->cron, SIZE_MAX);
        cb_buf_printf(out, " %s", text_of(object, "zone"));
    }
    append_time(out, text_of(object, "last_due"), row->progress.last_due_s, false);
    cb_buf_printf(out, "\t%s", text_of(object, "last_event"));
    append_time(out, next != NULL ? next : "paused",
                next != NULL ? ctl_schedule_next_s(row, zones) : 0, true);
    cb_buf_printf(out, "\t%s\n", text_of(object, "last_job_state"));
}

static enum cli_exit run_list(struct cli *cli)
{
    struct view *v = view_read(cli, "", 0);
    if (v == NULL) {
        return CLI_FAILED;
    }
    json_t *list = json_array();
    for (const struct ctl_schedule *s = v->all.rows; s < v->all.rows + v->all.n; s++) {
        CB_ASSERT(json_array_append_new(list, ctl_schedule_json_with_progress(s, &v->zones)) == 0);
    }
    schedule_text_warn_of_zones(v->all.rows, v->all.n, &v->zones);
    if (cli->json) {
        cli_print_json(cli, json_pack("{so}", "schedules", list));
        return CLI_DONE;
    }
    struct cli_table table = {.align = "<"};
    cb_buf_append_str(&table.rows,
                      v->all.n > 0
                          ? "NAME\tTUBE\tWHEN\tLAST\tRESULT\tNEXT\tLAST-JOB\n"
                          : "There are no schedules; see 'coolbeans schedule set --help'.\n");
    for (uint32_t i = 0; i < v->all.n; i++) {
        append_row(&table.rows, &v->all.rows[i], json_array_get(list, i), &v->zones);
    }
    cli_table_flush(&table, &cli->out);
    json_decref(list);
    return CLI_DONE;
}

const struct cli_command cmd_schedule_list = {
    .name = "schedule list",
    .summary = "list the schedules with their last and next run",
    .description = "Lists the schedules. Times are relative on a terminal, and otherwise in each "
                   "schedule's zone. RESULT is whether the "
                   "last run put a job, and LAST-JOB is the state of the latest job.",
    .examples = "coolbeans schedule list",
    .effect = CLI_READS,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES,
    .timeout = "5s",
    .has_json = true,
    .run = run_list,
};

static void
append_progress(struct cb_buf *out, const struct cb_schedule_progress *p, const json_t *object)
{
    static const char *const results[CB_SCHEDULE_EVENTS] = {
        [CB_SCHEDULE_RUN] = "on time",
        [CB_SCHEDULE_SKIPPED] = "skipped, because the last job was unfinished",
        [CB_SCHEDULE_MISSED] = "missed",
        [CB_SCHEDULE_LATE] = "late",
        [CB_SCHEDULE_REFUSED] = "refused; it is retried while the tube or the cluster is full",
    };
    if (p->last_due_s != 0) {
        cb_buf_printf(out, "last: %s, %s\n", text_of(object, "last_due"), results[p->last_event]);
    }
    if (p->last_job != 0) {
        const char *state = json_string_value(json_object_get(object, "last_job_state"));
        cb_buf_printf(out, "last job: %" PRIu64 "%s%s\n", p->last_job, state != NULL ? ", " : "",
                      state != NULL ? state : "");
    }
    for (size_t i = 0; i < CB_SCHEDULE_EVENTS; i++) {
        cb_buf_printf(out, "%s %" PRIu64 " %s", i == 0 ? "counts:" : ",", p->counts[i],
                      cb_schedule_event_names[i]);
    }
    cb_buf_append_str(out, "\n");
}

static enum cli_exit run_show(struct cli *cli)
{
    const char *name = cli->operands[0];
    if (!schedule_text_check_name(name, &cli->error)) {
        return CLI_USAGE;
    }
    struct view *v = view_read(cli, name, 1);
    const struct ctl_schedule *s =
        v != NULL ? ctl_schedules_require(&v->all, name, &cli->error) : NULL;
    if (s == NULL) {
        return CLI_FAILED;
    }
    json_t *object = ctl_schedule_json_with_progress(s, &v->zones);
    schedule_text_warn_of_zones(s, 1, &v->zones);
    if (cli->json) {
        cli_print_json(cli, object);
        return CLI_DONE;
    }
    schedule_text_append_line(&cli->out, &s->definition);
    schedule_text_append_next(&cli->out, object);
    append_progress(&cli->out, &s->progress, object);
    json_decref(object);
    return CLI_DONE;
}

const struct cli_command cmd_schedule_show = {
    .name = "schedule show",
    .operands = "NAME",
    .least = 1,
    .most = 1,
    .summary = "show a schedule, its next times and its counts",
    .description =
        "Shows a schedule's definition, its next three times, its last run and job, and how "
        "many runs were skipped, missed, late or refused.",
    .examples = "coolbeans schedule show nightly",
    .effect = CLI_READS,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES,
    .timeout = "5s",
    .has_json = true,
    .run = run_show,
};

static enum cli_exit run_export(struct cli *cli)
{
    const struct view *v = view_read(cli, "", 0);
    for (uint32_t i = 0; v != NULL && i < v->all.n; i++) {
        schedule_text_append_line(&cli->out, &v->all.rows[i].definition);
    }
    return v != NULL ? CLI_DONE : CLI_FAILED;
}

const struct cli_command cmd_schedule_export = {
    .name = "schedule export",
    .summary = "print all schedules in the format of 'schedule apply'",
    .description = "Prints one line for each schedule, with the arguments of 'schedule set'.",
    .examples = "coolbeans schedule export > schedules.txt",
    .effect = CLI_READS,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES,
    .timeout = "5s",
    .run = run_export,
};
