/* The commands that look once: tubes, jobs, show. */
#include <inttypes.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "ctl/jobs/ctl_job_command.h"
#include "ctl/jobs/ctl_jobs.h"
#include "ctl/jobs/ctl_text.h"

#define FROM_BACKUP                                                                                \
    CTL_JOB_OPTION("from", STRING, where.backup, "FILE"),                                          \
        .help = "read this backup instead of a cluster"

/* ---- tubes ---- */

static void print_tubes(struct cb_buf *out, const struct ctl_tubes *tubes)
{
    int width = ctl_tubes_name_width(tubes);
    ctl_tubes_print_head(out, width);
    cb_buf_append_str(out, " WATCHING WAITING  PAUSED\n");
    for (size_t i = 0; i < tubes->n; i++) {
        const struct wire_tube_row *t = &tubes->rows[i];
        const struct ctl_time pause = ctl_text_time(t->pause_left_ms);
        ctl_tubes_print_row(out, width, t);
        cb_buf_printf(out, " %8" PRIu64 " %7" PRIu64 " %7s\n", t->watching, t->waiting,
                      t->pause_left_ms > 0 ? pause.text : "-");
    }
}

static void print_tubes_json(struct cb_buf *out, const struct ctl_tubes *tubes)
{
    cb_buf_append_str(out, "{\"tubes\":[");
    for (size_t i = 0; i < tubes->n; i++) {
        cb_buf_append_str(out, i > 0 ? ",\n" : "\n");
        ctl_json_write(out, ctl_json_tube(&tubes->rows[i]));
    }
    cb_buf_append_str(out, "]}\n");
}

static enum ctl_exit run_tubes(struct ctl_job_run *r)
{
    uint32_t order;
    if (!ctl_text_read_word(r->sort, ctl_tube_orders, &order, &r->queue.error)) {
        return CTL_EXIT_USAGE;
    }
    struct ctl_tubes tubes = {0};
    bool ok = ctl_queue_tubes(&r->queue, NULL, &tubes);
    if (ok) {
        ctl_tubes_filter(&tubes, r->words[0] != NULL ? r->words[0] : "");
        ctl_tubes_sort(&tubes, (enum ctl_tube_order)order);
        (r->json ? print_tubes_json : print_tubes)(&r->out, &tubes);
    }
    ctl_tubes_fini(&tubes);
    return ok ? CTL_EXIT_DONE : CTL_EXIT_FAILED;
}

int ctl_tubes_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans tubes",
        .operands = "[TEXT]",
        .summary = "Shows all tubes, or those with TEXT in their name.\n"
                   "OLDEST is the time since the put of the oldest ready job.",
        .most = 1,
        .lists = true,
        .options = {{CTL_JOB_OPTION("sort", STRING, sort, "KEY"), .def = "name",
                     .help = "by name, jobs, age or buried"},
                    {FROM_BACKUP}},
        .run = run_tubes,
    };
    return ctl_job_command_run(&command, argc, argv);
}

/* ---- jobs ---- */

#define JOBS_HEAD "        ID STATE      PRIORITY     AGE    LEFT RESERVES    SIZE  "

struct listing {
    struct ctl_job_run *run;
    size_t body_width;
    uint64_t n;
};

/* What a terminal has left of a line; elsewhere lines have no limit. */
static size_t body_width(void)
{
    const size_t taken = strlen(JOBS_HEAD "..."), least = 12;
    struct winsize size;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) {
        return SIZE_MAX;
    }
    return size.ws_col > taken + least ? size.ws_col - taken : least;
}

static void print_job(void *data, const struct wire_job_row *job)
{
    struct listing *l = data;
    struct cb_buf *out = &l->run->out;
    if (l->run->json) {
        cb_buf_append_str(out, l->n > 0 ? ",\n" : "\n");
        ctl_json_write(out, ctl_json_job(job));
    } else {
        const struct ctl_time left = ctl_text_time(job->left_ms);
        cb_buf_printf(out, "%10" PRIu64 " %-8s %10" PRIu64 " %7s %7s %8" PRIu64 " %7" PRIu64 "  ",
                      job->id, ctl_text_state(job->state), job->priority,
                      ctl_text_time(job->age_ms).text, job->left_ms > 0 ? left.text : "-",
                      job->reserves, job->size);
        ctl_text_preview(out, job->body, job->size, l->body_width);
        cb_buf_append_str(out, "\n");
    }
    l->n++;
    if (cb_buf_len(out) >= BUFSIZ) {
        ctl_job_flush(l->run);
    }
}

static bool read_query(struct ctl_job_run *r, struct wire_job_query *query)
{
    struct cb_buf *error = &r->queue.error;
    uint32_t age_s;
    if (!ctl_text_read_state(r->state, &query->state, error) ||
        !ctl_text_read_order(r->sort, &query->order, error) ||
        !ctl_text_read_seconds(r->older_than, &age_s, error)) {
        return false;
    }
    if (query->order == WIRE_ORDER_PRIORITY && query->state > WIRE_JOB_READY) {
        cb_buf_append_str(error, "only ready jobs are sorted by priority; try --priority-below");
        return false;
    }
    query->from = r->from;
    query->body_bytes = (uint32_t)r->body_bytes;
    query->min_age_ms = (uint64_t)age_s * 1000;
    query->priority_below = r->priority;
    return true;
}

static enum ctl_exit run_jobs(struct ctl_job_run *r)
{
    struct wire_job_query query = ctl_queue_query(r->words[0]);
    struct wire_tube_row tube;
    uint64_t next_id;
    if (!read_query(r, &query)) {
        return CTL_EXIT_USAGE;
    }
    if (!ctl_queue_tube(&r->queue, query.tube, &tube, &next_id)) {
        return CTL_EXIT_FAILED;
    }
    struct listing l = {.run = r, .body_width = body_width()};
    cb_buf_append_str(&r->out, r->json ? "{\"jobs\":[" : JOBS_HEAD "BODY\n");
    if (!ctl_queue_jobs(&r->queue, &query, r->limit > 0 ? r->limit : UINT64_MAX, print_job, &l)) {
        return CTL_EXIT_FAILED;
    }
    if (r->json) {
        cb_buf_printf(&r->out, "],\"next\":%" PRIu64 "}\n", query.from);
    } else if (query.from != 0) {
        ctl_job_flush(r);
        fprintf(stderr, "The next page: --start %" PRIu64 ". All jobs: --limit 0.\n", query.from);
    }
    return CTL_EXIT_DONE;
}

int ctl_jobs_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans jobs",
        .operands = "TUBE",
        .summary = "Lists the jobs of a tube with the start of their bodies, and takes none.",
        .least = 1,
        .most = 1,
        .names_tube = true,
        .lists = true,
        .options = {{CTL_JOB_OPTION("state", STRING, state, "STATE"), .def = "any",
                     .help = "ready, reserved, delayed or buried"},
                    {CTL_JOB_OPTION("older-than", STRING, older_than, "TIME"), .def = "0s",
                     .help = "only jobs that were put so long ago"},
                    {CTL_JOB_OPTION("priority-below", NUMBER, priority, "N"), .min = 1,
                     .help = "only jobs that are more urgent than N"},
                    {CTL_JOB_OPTION("sort", STRING, sort, "ORDER"), .def = "oldest",
                     .help = "oldest, newest, or priority: the next 10000 that workers get"},
                    {CTL_JOB_OPTION("limit", NUMBER, limit, "N"), .short_name = 'n', .def = "50",
                     .help = "so many jobs; 0: all"},
                    {CTL_JOB_OPTION("start", NUMBER, from, "N"),
                     .help = "go on where the page before ended"},
                    {CTL_JOB_OPTION("body", SIZE, body_bytes, "SIZE"), .def = "200",
                     .max = CB_JOB_SIZE_MAX, .help = "so many bytes of each body"},
                    {FROM_BACKUP}},
        .run = run_jobs,
    };
    return ctl_job_command_run(&command, argc, argv);
}

/* ---- show ---- */

static void print_whole_job(struct cb_buf *out, const char *tube, const struct wire_job_row *j)
{
    cb_buf_printf(out, "id        %" PRIu64 "\ntube      %s\nstate     %s", j->id, tube,
                  ctl_text_state(j->state));
    if (j->state == WIRE_JOB_DELAYED || j->state == WIRE_JOB_RESERVED) {
        cb_buf_printf(out, ", %s left", ctl_text_time(j->left_ms).text);
    }
    cb_buf_printf(out, "\npriority  %" PRIu64 "\nage       %s\nttr       %s\n", j->priority,
                  ctl_text_time(j->age_ms).text, ctl_text_time(j->ttr * 1000).text);
    cb_buf_printf(out,
                  "history   reserves %" PRIu64 ", timeouts %" PRIu64 ", releases %" PRIu64
                  ", buries %" PRIu64 ", kicks %" PRIu64 "\n",
                  j->reserves, j->timeouts, j->releases, j->buries, j->kicks);
    cb_buf_printf(out, "size      %" PRIu64 " byte%s\n\n", j->size, ctl_text_plural(j->size));
    ctl_text_escape_lines(out, j->body);
    cb_buf_append_str(out, "\n");
}

static enum ctl_exit run_show(struct ctl_job_run *r)
{
    uint64_t id;
    struct ctl_job job;
    if (r->raw && (r->json || isatty(STDOUT_FILENO))) {
        cb_buf_append_str(&r->queue.error, "--raw is for a file or a pipe, and without --json");
        return CTL_EXIT_USAGE;
    }
    if (!ctl_text_read_number(r->words[0], "a job's id", &id, &r->queue.error)) {
        return CTL_EXIT_USAGE;
    }
    if (!ctl_queue_job(&r->queue, id, &job)) {
        return CTL_EXIT_FAILED;
    }
    if (r->raw) {
        cb_buf_append(&r->out, job.row.body.ptr, job.row.body.len);
    } else if (r->json) {
        json_t *object = ctl_json_job(&job.row);
        ctl_json_set(object, "tube", json_string(job.tube));
        ctl_job_print_json(r, object);
    } else {
        print_whole_job(&r->out, job.tube, &job.row);
    }
    return CTL_EXIT_DONE;
}

int ctl_show_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans show",
        .operands = "ID",
        .summary = "Shows a job: its state, what has happened to it, and its whole body.",
        .least = 1,
        .most = 1,
        .options = {{CTL_JOB_OPTION("raw", FLAG, raw, NULL),
                     .help = "write the body alone, byte for byte"}},
        .run = run_show,
    };
    return ctl_job_command_run(&command, argc, argv);
}
