#include "ctl/bench/bench_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "ctl/cli/cli_table.h"

static const struct {
    const char *name; /* in the table */
    const char *key;  /* in JSON, in microseconds */
    unsigned per_10000;
} quantiles[] = {
    {"p50", "p50_us", 5000},     {"p90", "p90_us", 9000},       {"p99", "p99_us", 9900},
    {"p99.9", "p99_9_us", 9990}, {"p99.99", "p99_99_us", 9999},
};

#define QUANTILES (sizeof(quantiles) / sizeof(quantiles[0]))

void bench_report_time(uint64_t ns, char out[static 16])
{
    static const struct {
        uint64_t ns;
        const char *name;
    } units[] = {{1000000000, "s"}, {1000000, "ms"}, {1000, "us"}};
    unsigned unit = ns >= units[0].ns ? 0 : ns >= units[1].ns ? 1 : 2;
    double value = (double)ns / (double)units[unit].ns;
    int digits = value < 9.995 ? 2 : value < 99.95 ? 1 : 0;
    (void)snprintf(out, 16, "%.*f %s", digits, value, units[unit].name);
}

/* ---- for people ---- */

static void append_head(const struct bench_report *r, struct cb_buf *out)
{
    const struct bench_plan *p = r->plan;
    cb_buf_printf(out, "%s at %s for %.1f s:", r->command, p->address,
                  bench_figures_seconds(r->figures));
    static const char *const names[] = {
        [BENCH_PRODUCER] = "producers",
        [BENCH_CONSUMER] = "consumers",
        [BENCH_ALTERNATOR] = "client alone",
        [BENCH_RELEASER] = "that reserves and releases",
        [BENCH_SILENT] = "silent",
        [BENCH_CLEANER] = "",
        [BENCH_LOOKER] = "",
    };
    for (unsigned i = 0; i < BENCH_GROUPS; i++) {
        if (p->groups[i].count > 0) {
            cb_buf_printf(out, " %u %s,", p->groups[i].count, names[p->groups[i].role]);
        }
    }
    cb_buf_printf(out, " bodies of %" PRIu64 " bytes", p->body_len);
    if (p->rate > 0) {
        cb_buf_printf(out, ", %" PRIu64 " due a second", p->rate);
    }
    cb_buf_append_str(out, "\n\n");
}

static void append_row(const struct bench_figures *f, enum bench_op op, struct cb_buf *out)
{
    const struct bench_hist *h = &f->hists[op];
    char time[16];
    if (h->count == 0) {
        return;
    }
    cb_buf_printf(out, "%s\t%" PRIu64 "\t%.0f/s", bench_op_name(op), h->count,
                  (double)h->count / bench_figures_seconds(f));
    for (unsigned i = 0; i < QUANTILES; i++) {
        bench_report_time(bench_hist_quantile_ns(h, quantiles[i].per_10000), time);
        cb_buf_printf(out, "\t%s", time);
    }
    bench_report_time(h->max_ns, time);
    cb_buf_printf(out, "\t%s\n", time);
}

static void append_table(const struct bench_figures *f, struct cb_buf *out)
{
    struct cli_table table = {.align = "<>"};
    cb_buf_append_str(&table.rows, "\tcount\trate");
    for (unsigned i = 0; i < QUANTILES; i++) {
        cb_buf_printf(&table.rows, "\t%s", quantiles[i].name);
    }
    cb_buf_append_str(&table.rows, "\tmax\n");
    for (unsigned op = 0; op < BENCH_FIGURES; op++) {
        append_row(f, (enum bench_op)op, &table.rows);
    }
    cli_table_flush(&table, out);
}

static void append_errors(const struct bench_figures *f, struct cb_buf *out)
{
    cb_buf_printf(out, "\nerrors: %" PRIu64 "\n", f->n_errors);
    for (unsigned i = 0; i < BENCH_ERRORS_MAX && f->errors[i].count > 0; i++) {
        cb_buf_printf(out, "%11" PRIu64 "  %s\n", f->errors[i].count, f->errors[i].what);
    }
    if (f->unsent > 0) {
        cb_buf_printf(out,
                      "%" PRIu64 " operations were due and never sent: the server does not keep up "
                      "with that rate, or more connections are needed\n",
                      f->unsent);
    }
}

static void append_cpu(const struct bench_report *r, struct cb_buf *out)
{
    double thousands = (double)bench_figures_commands(r->figures) / 1000;
    if (r->cpu->n == 0 || thousands <= 0) {
        return;
    }
    cb_buf_append_str(out, "\nCPU time for 1,000 commands:\n");
    double all = 0;
    for (unsigned i = 0; i < r->cpu->n; i++) {
        const struct bench_server *s = &r->cpu->servers[i];
        double user = (double)s->user_ms / thousands;
        double system = (double)s->system_ms / thousands;
        all += user + system;
        cb_buf_printf(out, "%8.2f ms user %8.2f ms system  %s (%" PRIu64 ")\n", user, system,
                      s->name, s->pid);
    }
    cb_buf_printf(out, "%8.2f ms in all\n", all);
}

void bench_report_text(const struct bench_report *r, struct cb_buf *out)
{
    append_head(r, out);
    append_table(r->figures, out);
    bench_report_picture(&r->figures->series, bench_op_name(r->figures->shown), out);
    append_errors(r->figures, out);
    append_cpu(r, out);
}

/* ---- for programs ---- */

/* The path of a unix socket can have any byte. No other text here needs an escape. */
static void json_address(const char *address, struct cb_buf *out)
{
    for (const uint8_t *c = (const uint8_t *)address; *c != 0; c++) {
        cb_buf_printf(out, *c < ' ' || *c == '"' || *c == '\\' ? "\\u%04x" : "%c", *c);
    }
}

static void json_command(const struct bench_figures *f, enum bench_op op, struct cb_buf *out)
{
    const struct bench_hist *h = &f->hists[op];
    cb_buf_printf(out, "\"%s\": {\"count\": %" PRIu64 ", \"rate\": %.1f", bench_op_name(op),
                  h->count, (double)h->count / bench_figures_seconds(f));
    for (unsigned i = 0; i < QUANTILES; i++) {
        cb_buf_printf(out, ", \"%s\": %.1f", quantiles[i].key,
                      (double)bench_hist_quantile_ns(h, quantiles[i].per_10000) / 1000);
    }
    cb_buf_printf(out, ", \"max_us\": %.1f}", (double)h->max_ns / 1000);
}

static void json_commands(const struct bench_figures *f, struct cb_buf *out)
{
    const char *before = "";
    cb_buf_append_str(out, " \"commands\": {");
    for (unsigned op = 0; op < BENCH_FIGURES; op++) {
        if (f->hists[op].count > 0) {
            cb_buf_printf(out, "%s\n  ", before);
            json_command(f, (enum bench_op)op, out);
            before = ",";
        }
    }
    cb_buf_append_str(out, "},\n");
}

static void json_slices(const struct bench_series *s, struct cb_buf *out)
{
    cb_buf_printf(out, " \"slice_seconds\": %.6f,\n \"slices\": [", (double)s->width_ns / 1e9);
    for (unsigned i = 0; i < s->n; i++) {
        const struct bench_hist *h = &s->slices[i];
        cb_buf_printf(out, "%s\n  {\"count\": %" PRIu64 ", \"p50_us\": %.1f, \"p99_us\": %.1f}",
                      i > 0 ? "," : "", h->count, (double)bench_hist_quantile_ns(h, 5000) / 1000,
                      (double)bench_hist_quantile_ns(h, 9900) / 1000);
    }
    cb_buf_append_str(out, "],\n");
}

static void json_errors(const struct bench_figures *f, struct cb_buf *out)
{
    cb_buf_printf(out, " \"errors\": %" PRIu64 ",\n \"replies\": {", f->n_errors);
    for (unsigned i = 0; i < BENCH_ERRORS_MAX && f->errors[i].count > 0; i++) {
        cb_buf_printf(out, "%s\"%s\": %" PRIu64, i > 0 ? ", " : "", f->errors[i].what,
                      f->errors[i].count);
    }
    cb_buf_printf(out, "},\n \"unsent\": %" PRIu64 ",\n", f->unsent);
}

static void json_servers(const struct bench_cpu *c, struct cb_buf *out)
{
    cb_buf_append_str(out, " \"servers\": [");
    for (unsigned i = 0; i < c->n; i++) {
        const struct bench_server *s = &c->servers[i];
        cb_buf_printf(out,
                      "%s\n  {\"pid\": %" PRIu64 ", \"name\": \"%s\", \"user_ms\": %" PRIu64
                      ", \"system_ms\": %" PRIu64 "}",
                      i > 0 ? "," : "", s->pid, s->name, s->user_ms, s->system_ms);
    }
    cb_buf_append_str(out, "]\n");
}

void bench_report_json(const struct bench_report *r, struct cb_buf *out)
{
    cb_buf_printf(out, "{\"command\": \"%s\",\n \"address\": \"", r->command);
    json_address(r->plan->address, out);
    cb_buf_printf(out, "\",\n \"tube\": \"%s\",\n \"seconds\": %.3f,\n", r->plan->tube,
                  bench_figures_seconds(r->figures));
    json_commands(r->figures, out);
    json_slices(&r->figures->series, out);
    json_errors(r->figures, out);
    json_servers(r->cpu, out);
    cb_buf_append_str(out, "}\n");
}
