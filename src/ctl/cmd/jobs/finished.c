#include "ctl/cmd/jobs/finished.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "ctl/cli/cli_table.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_record.h"

#define ROWS_ALIGNED 1000 /* limits the rows that are collected to find the columns' widths */

/* ---- jobs --finished ---- */

struct rows {
    struct cli *cli;
    struct cli_table table;
    size_t body_bytes;
    uint64_t n;
};

static void append_row(struct rows *rows, const struct wire_record *r)
{
    const struct wire_step *end = ctl_record_end(r);
    struct cb_buf *row = &rows->table.rows;
    cb_buf_printf(row, "%" PRIu64 "\t", r->id);
    ctl_text_escape(row, r->tube, SIZE_MAX);
    cb_buf_append_str(row, "\t");
    ctl_record_print_time(row, end->at_ms);
    cb_buf_printf(row, "\t%s\t%" PRIu32 "\t", ctl_record_step_text(end), end->attempt);
    ctl_record_print_error(row, ctl_record_error(r, end->attempt), CTL_RECORD_ERROR_WIDTH);
    cb_buf_append_str(row, "\t");
    if (!ctl_record_print_type(row, r->body)) {
        ctl_text_preview(row, cb_span(r->body.ptr, cb_min(r->body.len, rows->body_bytes)), r->size,
                         SIZE_MAX);
    }
    cb_buf_append_str(row, "\n");
}

static void print_record(void *data, const struct wire_record *r)
{
    struct rows *rows = data;
    struct cli *cli = rows->cli;
    if (cli->json) {
        cb_buf_append_str(&cli->out, rows->n > 0 ? ",\n" : "{\"jobs\":[\n");
        cli_json_append(&cli->out, ctl_record_json(r, rows->body_bytes));
    } else {
        append_row(rows, r);
    }
    if (++rows->n % ROWS_ALIGNED == 0) {
        cli_table_flush(&rows->table, &cli->out);
        cli_flush(cli);
    }
}

static void print_notes(struct cli *cli,
                        const struct wire_history_query *query,
                        const struct ctl_coverage *coverage)
{
    struct cb_buf note = CB_BUF_NULL;
    cb_buf_append_str(&note, query->tube[0] != '\0' ? "The history "
                                                    : "For tubes with 'keep', the history ");
    ctl_record_print_coverage(&note, coverage);
    cli_flush(cli);
    fprintf(stderr, "%.*s.\n", CTL_TEXT(cb_buf_span(&note)));
    if (query->from != 0) {
        fprintf(stderr, "The next page: --start %" PRIu64 ". All jobs: --limit 0.\n", query->from);
    }
    cb_buf_fini(&note);
}

bool finished_list(struct cli *cli,
                   struct ctl_queue *q,
                   struct ctl_history_listing *l,
                   size_t body_bytes)
{
    struct ctl_history *h = ctl_queue_history(q);
    const struct ctl_coverage *coverage = ctl_history_coverage(h);
    struct rows rows = {.cli = cli, .table.align = "><<<><", .body_bytes = body_bytes};
    cb_buf_append_str(&rows.table.rows,
                      cli->json ? "" : "ID\tTUBE\tENDED\tEND\tRESERVES\tERROR\tJOB\n");
    bool ok = ctl_history_list(h, l, print_record, &rows, &cli->error);
    /* An empty list would say that no job has finished. */
    if (ok && l->query.tube[0] != '\0' && coverage->kept_ms == 0 && coverage->is_recording) {
        cb_buf_printf(&cli->error,
                      "%s has no history; to start one, run: coolbeans policy set '%s' keep=24h%s. "
                      "A job that came from a tube with a history is listed there",
                      l->query.tube, l->query.tube, ctl_text_target_flags());
        ok = false;
    }
    if (ok && cli->json) {
        json_t *rest = ctl_json_count("next", l->query.from);
        struct cb_buf text = CB_BUF_NULL;
        ctl_record_json_coverage(rest, coverage);
        cli_json_append(&text, rest);
        cb_buf_consume(&text, strlen("{"));
        cb_buf_printf(&cli->out, "%s],%.*s\n", rows.n > 0 ? "" : "{\"jobs\":[",
                      CTL_TEXT(cb_buf_span(&text)));
        cb_buf_fini(&text);
    } else if (ok) {
        cli_table_flush(&rows.table, &cli->out);
        print_notes(cli, &l->query, coverage);
    }
    cb_buf_fini(&rows.table.rows);
    return ok;
}

/* ---- show ---- */

static void
print_timeline(struct cb_buf *out, const struct wire_record *r, const struct ctl_coverage *coverage)
{
    ctl_record_print_steps(out, r);
    if (r->put_ms < coverage->since_ms || cb_buf_len(&coverage->problems) > 0) {
        cb_buf_printf(out, "%sThe history ",
                      r->put_ms < coverage->since_ms ? "Steps may be missing. " : "");
        ctl_record_print_coverage(out, coverage);
        cb_buf_append_str(out, ".\n");
    }
    cb_buf_append_str(out, "\n");
}

static void
print_finished(struct cb_buf *out, const struct wire_record *r, const struct ctl_coverage *coverage)
{
    cb_buf_printf(out, "id        %" PRIu64 "\ntube      ", r->id);
    ctl_text_escape(out, r->tube, SIZE_MAX);
    cb_buf_printf(out, "\nstate     finished: %s\n", ctl_record_step_text(ctl_record_end(r)));
    if (r->group.len > 0) {
        cb_buf_append_str(out, "group     ");
        ctl_text_escape(out, r->group, SIZE_MAX);
        cb_buf_append_str(out, "\n");
    }
    cb_buf_printf(out, "priority  %" PRIu64 "\nsize      %" PRIu64 " byte%s", r->priority, r->size,
                  ctl_text_plural(r->size));
    if (r->body.len < r->size) {
        cb_buf_printf(out, ", of which the history has %zu", r->body.len);
    }
    cb_buf_append_str(out, "\n\n");
    print_timeline(out, r, coverage);
    ctl_text_escape_lines(out, ctl_text_whole_characters(r->body, r->size));
    cb_buf_append_str(out, "\n");
}

bool finished_show(struct cli *cli, struct ctl_queue *q, uint64_t id, bool is_raw)
{
    const struct wire_record *r = ctl_history_find(ctl_queue_history(q), id, q->is_missing);
    const struct ctl_coverage *coverage = ctl_history_coverage(ctl_queue_history(q));
    if (r == NULL || r->position == 0) {
        if (q->is_missing) {
            ctl_record_explain_absence(&cli->error, id, coverage);
        }
        return false;
    }
    cb_buf_clear(&cli->error);
    if (is_raw && r->body.len < r->size) {
        return CB_FAIL(
            &cli->error,
            "job %" PRIu64 " has finished, and the history has only the start of its body", id);
    }
    if (is_raw) {
        cb_buf_append(&cli->out, r->body.ptr, r->body.len);
    } else if (cli->json) {
        json_t *object = ctl_record_json(r, SIZE_MAX);
        ctl_record_json_coverage(object, coverage);
        cli_print_json(cli, object);
    } else {
        print_finished(&cli->out, r, coverage);
    }
    return true;
}

void finished_add_timeline(struct cli *cli,
                           struct ctl_queue *q,
                           const struct wire_job_row *job,
                           json_t *object)
{
    const struct wire_record *r = ctl_history_find(ctl_queue_history(q), job->id, false);
    const struct ctl_coverage *coverage = ctl_history_coverage(ctl_queue_history(q));
    bool has_run = job->reserves > 0 || job->origin.len > 0 || job->kicks > 0;
    if (r == NULL && has_run && coverage->exists && cb_buf_len(&coverage->problems) > 0) {
        fprintf(stderr, "Note: the job's steps and error texts may be missing (%.*s).\n",
                CTL_TEXT(cb_buf_span(&coverage->problems)));
    }
    if (r == NULL) {
        return;
    }
    if (object != NULL) {
        ctl_record_json_steps(object, r);
        ctl_record_json_coverage(object, coverage);
    } else {
        print_timeline(&cli->out, r, coverage);
    }
}
