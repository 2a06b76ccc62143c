/* coolbeans workers */
#include <inttypes.h>

#include "ctl/cli/cli_table.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_queue.h"

static void append_address(struct cb_buf *row, struct cb_span address)
{
    ctl_text_escape(row, address.len > 0 ? address : cb_span_str("-"), SIZE_MAX);
    cb_buf_append_str(row, "\t");
}

static void append_rest(struct cb_buf *row, uint32_t all, uint32_t named)
{
    if (all > named) {
        cb_buf_printf(row, " and %" PRIu32 " more", all - named);
    }
}

static void add_row(void *rows, const struct wire_worker_row *w)
{
    append_address(rows, w->address);
    append_address(rows, w->host);
    append_address(rows, w->proxy);
    cb_buf_printf(rows, "%s\t", ctl_json_worker_state(w));
    for (uint32_t i = 0; i < w->n_tubes; i++) {
        cb_buf_printf(rows, "%s%.*s", i > 0 ? "," : "", CTL_TEXT(w->tubes[i]));
    }
    append_rest(rows, w->watching, w->n_tubes);
    cb_buf_append_str(rows, w->n_jobs > 0 ? "\t" : "\t-");
    for (uint32_t i = 0; i < w->n_jobs; i++) {
        cb_buf_printf(rows, "%s%" PRIu64 " for %s", i > 0 ? ", " : "", w->jobs[i].id,
                      ctl_text_time(w->jobs[i].running_ms).text);
    }
    append_rest(rows, w->reserved, w->n_jobs);
    if (w->is_counted) {
        cb_buf_printf(rows, "\t%" PRIu64 "\t%" PRIu64 "\n", w->runs, w->failures);
    } else {
        cb_buf_append_str(rows, "\t-\t-\n");
    }
}

static void append_runs(struct cb_buf *row, uint64_t runs, uint64_t failures)
{
    cb_buf_printf(row, "\t%" PRIu64 "\t%" PRIu64, runs, failures);
}

static void print_hosts(struct cb_buf *out, const struct ctl_hosts *hosts)
{
    if (hosts->n == 0) {
        return;
    }
    struct cli_table table = {.align = "<>"};
    uint32_t minutes = hosts->window_s / 60;
    cb_buf_printf(&table.rows,
                  "HOST\tWORKERS\tRUNS/%" PRIu32 "M\tFAILED/%" PRIu32 "M\tRUNS/1M\tFAILED/1M\n",
                  minutes, minutes);
    for (const struct ctl_host *h = hosts->rows; h < hosts->rows + hosts->n; h++) {
        append_address(&table.rows, cb_span_str(h->name));
        cb_buf_printf(&table.rows, "%" PRIu64, h->workers);
        append_runs(&table.rows, h->runs, h->failures);
        append_runs(&table.rows, h->minute_runs, h->minute_failures);
        cb_buf_append_str(&table.rows, "\n");
    }
    cli_table_flush(&table, out);
    cb_buf_append_str(out, "\n");
}

static bool print_table(struct cli *cli, struct ctl_queue *q, const char *tube)
{
    struct cli_table table = {.align = "<<<<<<>"};
    struct ctl_workers all = {
        .tube = tube, .limit = UINT64_MAX, .visit = add_row, .data = &table.rows};
    cb_buf_append_str(&table.rows, "CLIENT\tHOST\tPROXY\tSTATE\tTUBES\tJOBS\tRUNS\tFAILED\n");
    if (!ctl_queue_workers(q, &all)) {
        cb_buf_fini(&table.rows);
        return false;
    }
    print_hosts(&cli->out, &all.hosts);
    cli_table_flush(&table, &cli->out);
    cli_flush(cli);
    if (all.hosts.window_s == 0) {
        fputs("The runs of each host are unknown until the leader is upgraded to 0.10.0.\n",
              stderr);
    } else if (all.hosts.is_incomplete) {
        fputs("There are too many hosts or tubes to show every host with all its runs.\n", stderr);
    }
    if (all.unlisted > 0) {
        fprintf(stderr, "Not listed: %" PRIu64 " polling worker%s without a job so far.\n",
                all.unlisted, ctl_text_plural(all.unlisted));
    }
    return true;
}

static bool print_json(struct cli *cli, struct ctl_queue *q, const char *tube)
{
    json_t *workers = ctl_json_workers(q, tube, UINT64_MAX, UINT64_MAX);
    if (workers != NULL) {
        cli_print_json(cli, workers);
    }
    return workers != NULL;
}

static enum cli_exit run(struct cli *cli)
{
    const char *tube = cli->operands[0];
    if (tube != NULL && !ctl_text_check_tube(tube, &cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    bool ok = q != NULL && (cli->json ? print_json : print_table)(cli, q, tube != NULL ? tube : "");
    return ok ? CLI_DONE : CLI_FAILED;
}

const struct cli_command cmd_workers = {
    .name = "workers",
    .operands = "[TUBE]",
    .most = 1,
    .summary = "list workers with their hosts, tubes and current jobs",
    .description = "Lists the workers' hosts with their runs and failures of the last five minutes "
                   "and the last minute, the most suspect first. It then lists the connections "
                   "that have reserved a job or waited for one. With TUBE, it counts only that "
                   "tube's runs for a host, and lists only the connections that watch it or have "
                   "lately served it.",
    .examples = "coolbeans workers emails",
    .effect = CLI_READS,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES,
    .timeout = "5s",
    .has_json = true,
    .run = run,
};
