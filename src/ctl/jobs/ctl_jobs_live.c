/* The commands that keep looking: top, tail. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_mem.h"
#include "ctl/jobs/ctl_job_command.h"
#include "ctl/jobs/ctl_jobs.h"
#include "ctl/jobs/ctl_text.h"

/* ---- top ---- */

#define CLEAR_SCREEN "\033[H\033[J"
#define LINES_AROUND_TABLE 4

struct movement {
    const struct wire_tube_row *tube;
    double puts, deletes; /* a second */
};

/* A tube that ended and was made again counts from 0. */
static double rate(uint64_t before, uint64_t now, double seconds)
{
    return (double)(now >= before ? now - before : now) / seconds;
}

static int busiest_first(const void *a, const void *b)
{
    const struct movement *x = a, *y = b;
    double faster = (x->puts + x->deletes) - (y->puts + y->deletes);
    if (faster > 0 || faster < 0) {
        return faster > 0 ? -1 : 1;
    }
    if (ctl_tube_jobs(x->tube) != ctl_tube_jobs(y->tube)) {
        return ctl_tube_jobs(x->tube) > ctl_tube_jobs(y->tube) ? -1 : 1;
    }
    return x->tube < y->tube ? -1 : x->tube > y->tube;
}

/* One for each tube of `now`; the caller frees them. */
static struct movement *
compare(const struct ctl_tubes *before, const struct ctl_tubes *now, double seconds)
{
    struct movement *moves = cb_calloc(now->n + 1, sizeof(*moves));
    for (size_t i = 0; i < now->n; i++) {
        const struct wire_tube_row *t = &now->rows[i];
        const struct wire_tube_row *old = ctl_tubes_find(before, t->name);
        moves[i] = (struct movement){
            .tube = t,
            .puts = rate(old != NULL ? old->puts : 0, t->puts, seconds),
            .deletes = rate(old != NULL ? old->deletes : 0, t->deletes, seconds),
        };
    }
    qsort(moves, now->n, sizeof(*moves), busiest_first);
    return moves;
}

static void
print_top(struct ctl_job_run *r, const struct ctl_tubes *now, const struct movement *moves)
{
    struct winsize size;
    size_t n = now->n;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > LINES_AROUND_TABLE) {
        size_t room = (size_t)size.ws_row - LINES_AROUND_TABLE;
        n = n < room ? n : room;
        cb_buf_append_str(&r->out, CLEAR_SCREEN);
    }
    const struct wire_tube_row all = ctl_tubes_total(now);
    int width = ctl_tubes_name_width(now);
    cb_buf_printf(&r->out,
                  "%zu tube%s: %" PRIu64 " ready, %" PRIu64 " reserved, %" PRIu64
                  " delayed, %" PRIu64 " buried\n\n",
                  now->n, ctl_text_plural(now->n), all.ready, all.reserved, all.delayed,
                  all.buried);
    ctl_tubes_print_head(&r->out, width);
    cb_buf_append_str(&r->out, "     PUT/S  DELETE/S\n");
    for (size_t i = 0; i < n; i++) {
        ctl_tubes_print_row(&r->out, width, moves[i].tube);
        cb_buf_printf(&r->out, " %9.1f %9.1f%s\n", moves[i].puts, moves[i].deletes,
                      moves[i].tube->pause_left_ms > 0 ? "  paused" : "");
    }
}

static void
print_top_json(struct ctl_job_run *r, const struct ctl_tubes *now, const struct movement *moves)
{
    json_t *tubes = json_array();
    for (size_t i = 0; i < now->n; i++) {
        json_t *tube = ctl_json_tube(moves[i].tube);
        ctl_json_set(tube, "puts_per_s", json_real(moves[i].puts));
        ctl_json_set(tube, "deletes_per_s", json_real(moves[i].deletes));
        json_array_append_new(tubes, tube);
    }
    ctl_job_print_json(r, json_pack("{s:o}", "tubes", tubes));
}

static enum ctl_exit run_top(struct ctl_job_run *r)
{
    struct ctl_tubes before = {0};
    bool ok = ctl_queue_tubes(&r->queue, NULL, &before);
    uint64_t before_ns = uv_hrtime();
    for (uint64_t shown = 0; ok && (r->limit == 0 || shown < r->limit); shown++) {
        struct ctl_tubes now = {0};
        uv_sleep((unsigned)(r->interval_ns / CB_NS_PER_MS));
        ok = ctl_queue_tubes(&r->queue, NULL, &now);
        uint64_t now_ns = uv_hrtime();
        if (ok) {
            ctl_tubes_filter(&now, r->words[0] != NULL ? r->words[0] : "");
            struct movement *moves = compare(&before, &now, (double)(now_ns - before_ns) / 1e9);
            (r->json ? print_top_json : print_top)(r, &now, moves);
            ctl_job_flush(r);
            cb_free(moves);
        }
        ctl_tubes_fini(&before);
        before = now;
        before_ns = now_ns;
    }
    ctl_tubes_fini(&before);
    return ok ? CTL_EXIT_DONE : CTL_EXIT_FAILED;
}

int ctl_top_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans top",
        .operands = "[TEXT]",
        .summary = "Shows the busiest tubes, or those with TEXT in their name, until Ctrl-C.",
        .most = 1,
        .lists = true,
        .options = {{CTL_JOB_OPTION("interval", DURATION, interval_ns, "TIME"), .def = "1s",
                     .min = 100 * CB_NS_PER_MS, .max = 3600 * CB_NS_PER_S,
                     .help = "between two tables"},
                    {CTL_JOB_OPTION("limit", NUMBER, limit, "N"), .short_name = 'n',
                     .help = "end after N tables"}},
        .run = run_top,
    };
    return ctl_job_command_run(&command, argc, argv);
}

/* ---- tail ---- */

struct tail {
    struct ctl_job_run *run;
    uint64_t left; /* jobs to show */
    bool has_begun, is_behind;
};

static bool print_page(void *data, const struct wire_job_page *page)
{
    struct tail *t = data;
    struct ctl_job_run *r = t->run;
    if (!t->has_begun) {
        fprintf(stderr, "Waiting for new jobs in %s; Ctrl-C ends it.\n", r->words[0]);
    }
    if (page->is_behind && !t->is_behind) {
        fputs("Jobs come faster than they are shown; some may be gone before their turn.\n",
              stderr);
    }
    t->has_begun = true;
    t->is_behind = page->is_behind;
    for (uint32_t i = 0; i < page->n_jobs && t->left > 0; i++, t->left--) {
        const struct wire_job_row *job = &page->jobs[i];
        if (r->json) {
            ctl_job_print_json(r, ctl_json_job(job));
        } else {
            cb_buf_printf(&r->out, "%" PRIu64 "  ", job->id);
            ctl_text_preview(&r->out, job->body, job->size, SIZE_MAX);
            cb_buf_append_str(&r->out, "\n");
        }
    }
    ctl_job_flush(r);
    return t->left > 0;
}

static enum ctl_exit run_tail(struct ctl_job_run *r)
{
    struct tail t = {.run = r, .left = r->limit > 0 ? r->limit : UINT64_MAX};
    struct wire_job_query query = ctl_queue_query(r->words[0]);
    query.body_bytes = (uint32_t)r->body_bytes;
    return ctl_queue_tail(&r->queue, &query, print_page, &t) ? CTL_EXIT_DONE : CTL_EXIT_FAILED;
}

int ctl_tail_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans tail",
        .operands = "TUBE",
        .summary = "Shows jobs as they are put, one a line, and takes none from the workers.\n"
                   "A job that is put and deleted during a change of leader may be missed.",
        .least = 1,
        .most = 1,
        .names_tube = true,
        .lists = true,
        .options = {{CTL_JOB_OPTION("limit", NUMBER, limit, "N"), .help = "end after N jobs"},
                    {CTL_JOB_OPTION("body", SIZE, body_bytes, "SIZE"), .def = "4k",
                     .max = CB_JOB_SIZE_MAX, .help = "so many bytes of each body"}},
        .run = run_tail,
    };
    return ctl_job_command_run(&command, argc, argv);
}
