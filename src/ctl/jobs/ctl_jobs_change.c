/* The commands that change something: put, delete, kick, bury, pause, clear. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>
#include <uv.h>

#include "ctl/jobs/ctl_job_command.h"
#include "ctl/jobs/ctl_jobs.h"
#include "ctl/jobs/ctl_text.h"

/* "kicked 3 jobs" or {"kicked":3}. */
static void print_count(struct ctl_job_run *r, const char *verb, uint64_t n)
{
    if (r->json) {
        ctl_job_print_json(r, ctl_json_count(verb, n));
    } else {
        cb_buf_printf(&r->out, "%s %" PRIu64 " job%s\n", verb, n, ctl_text_plural(n));
    }
}

/* ---- put ---- */

static bool read_body(struct cb_buf *body, struct cb_buf *error)
{
    if (isatty(STDIN_FILENO)) {
        fputs("Type the body; Ctrl-D ends it.\n", stderr);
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

static enum ctl_exit run_put(struct ctl_job_run *r)
{
    uint32_t delay, ttr;
    if (!ctl_text_read_seconds(r->delay, &delay, &r->queue.error) ||
        !ctl_text_read_seconds(r->ttr, &ttr, &r->queue.error)) {
        return CTL_EXIT_USAGE;
    }
    struct cb_buf input = CB_BUF_NULL;
    struct wire_job_row job = {.priority = r->priority, .delay = delay, .ttr = ttr};
    bool is_given = r->words[1] != NULL && strcmp(r->words[1], "-") != 0;
    bool ok = is_given || read_body(&input, &r->queue.error);
    job.body = is_given ? cb_span_str(r->words[1]) : cb_buf_span(&input);
    ok = ok && ctl_queue_put(&r->queue, r->words[0], &job);
    cb_buf_fini(&input);
    if (ok) {
        cb_buf_printf(&r->out, r->json ? "{\"id\":%" PRIu64 "}\n" : "%" PRIu64 "\n", job.id);
    }
    return ok ? CTL_EXIT_DONE : CTL_EXIT_FAILED;
}

int ctl_put_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans put",
        .operands = "TUBE [BODY]",
        .summary = "Puts a job and prints its id. Without BODY, or for -, it reads standard input.",
        .least = 1,
        .most = 2,
        .names_tube = true,
        .options = {{CTL_JOB_OPTION("priority", NUMBER, priority, "N"), .def = "1024",
                     .max = UINT32_MAX, .help = "0 is the most urgent"},
                    {CTL_JOB_OPTION("delay", STRING, delay, "TIME"), .def = "0s",
                     .help = "until it is ready"},
                    {CTL_JOB_OPTION("ttr", STRING, ttr, "TIME"), .def = "60s",
                     .help = "so long a worker may keep it"}},
        .run = run_put,
    };
    return ctl_job_command_run(&command, argc, argv);
}

/* ---- delete, bury, kick ---- */

/* A mistyped id stops everything before it begins. A job that refuses does not stop the others. */
static enum ctl_exit
change_each(struct ctl_job_run *r, bool (*change)(struct ctl_queue *, uint64_t), const char *verb)
{
    uint64_t id, n = 0, done = 0;
    for (; r->words[n] != NULL; n++) {
        if (!ctl_text_read_number(r->words[n], "a job's id", &id, &r->queue.error)) {
            return CTL_EXIT_USAGE;
        }
    }
    for (uint64_t i = 0; i < n; i++) {
        done += change(&r->queue, strtoull(r->words[i], NULL, 10));
        if (r->queue.proxy.socket == NULL) {
            return CTL_EXIT_FAILED; /* without an answer no count would be true */
        }
        ctl_job_complain(r);
    }
    print_count(r, verb, done);
    return done == n ? CTL_EXIT_DONE : CTL_EXIT_FAILED;
}

static enum ctl_exit run_delete(struct ctl_job_run *r)
{
    return change_each(r, ctl_queue_delete, "deleted");
}

static enum ctl_exit run_bury(struct ctl_job_run *r)
{
    return change_each(r, ctl_queue_bury, "buried");
}

static enum ctl_exit run_kick(struct ctl_job_run *r)
{
    static const char *const states[] = {"buried", "delayed", NULL};
    char **rest = r->words;
    if (r->tube == NULL && *rest != NULL && (*rest)[strspn(*rest, "0123456789")] == '\0') {
        return change_each(r, ctl_queue_kick, "kicked");
    }
    const char *tube = r->tube != NULL ? r->tube : *rest++;
    uint32_t is_delayed;
    if (tube == NULL || *rest != NULL) {
        cb_buf_append_str(&r->queue.error, "it takes ids, or one tube and perhaps --limit N");
        return CTL_EXIT_USAGE;
    }
    if (!ctl_text_check_tube(tube, &r->queue.error) ||
        !ctl_text_read_word(r->state, states, &is_delayed, &r->queue.error)) {
        return CTL_EXIT_USAGE;
    }
    uint64_t n = r->limit > 0 ? r->limit : UINT32_MAX;
    if (!ctl_queue_kick_tube(&r->queue, tube, is_delayed ? WIRE_JOB_DELAYED : WIRE_JOB_BURIED,
                             &n)) {
        return CTL_EXIT_FAILED;
    }
    print_count(r, "kicked", n);
    return CTL_EXIT_DONE;
}

int ctl_delete_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans delete",
        .operands = "ID...",
        .summary = "Deletes jobs that no worker holds.",
        .least = 1,
        .most = INT_MAX,
        .run = run_delete,
    };
    return ctl_job_command_run(&command, argc, argv);
}

int ctl_bury_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans bury",
        .operands = "ID...",
        .summary = "Sets jobs aside until they are kicked. That counts as one reserve of each.",
        .least = 1,
        .most = INT_MAX,
        .run = run_bury,
    };
    return ctl_job_command_run(&command, argc, argv);
}

int ctl_kick_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans kick",
        .operands = "ID... | TUBE",
        .summary = "Makes jobs ready: buried or delayed ones by id, or the buried ones of a tube.",
        .most = INT_MAX,
        .options = {{CTL_JOB_OPTION("state", STRING, state, "STATE"), .def = "buried",
                     .help = "which jobs of the tube: buried or delayed"},
                    {CTL_JOB_OPTION("limit", NUMBER, limit, "N"), .short_name = 'n', .min = 1,
                     .max = UINT32_MAX, .help = "at most N of them"},
                    {CTL_JOB_OPTION("tube", STRING, tube, "TUBE"),
                     .help = "for a tube whose name is a number"}},
        .run = run_kick,
    };
    return ctl_job_command_run(&command, argc, argv);
}

/* ---- pause ---- */

static enum ctl_exit run_pause(struct ctl_job_run *r)
{
    const char *tube = r->words[0];
    uint32_t seconds;
    if (!ctl_text_read_seconds(r->words[1], &seconds, &r->queue.error)) {
        return CTL_EXIT_USAGE;
    }
    if (!ctl_queue_pause(&r->queue, tube, seconds)) {
        return CTL_EXIT_FAILED;
    }
    uint64_t ms = (uint64_t)seconds * 1000;
    if (r->json) {
        ctl_job_print_json(r, ctl_json_count("pause_left_ms", ms));
    } else if (seconds > 0) {
        cb_buf_printf(&r->out, "paused %s for %s\n", tube, ctl_text_time(ms).text);
    } else {
        cb_buf_printf(&r->out, "resumed %s\n", tube);
    }
    return CTL_EXIT_DONE;
}

int ctl_pause_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans pause",
        .operands = "TUBE TIME",
        .summary = "Gives workers no job of a tube for TIME (90s, 15m, 2h, 7d). 0 ends a pause.",
        .least = 2,
        .most = 2,
        .names_tube = true,
        .run = run_pause,
    };
    return ctl_job_command_run(&command, argc, argv);
}

/* ---- clear ---- */

static bool is_confirmed(struct ctl_job_run *r, const struct ctl_clear *c)
{
    char answer[16] = "";
    fprintf(stderr, "This deletes %" PRIu64 " %s job%s of %s.\n", c->count,
            c->state != 0 ? ctl_text_state(c->state) : "ready, delayed or buried",
            ctl_text_plural(c->count), c->tube);
    if (r->yes) {
        return true;
    }
    if (!isatty(STDIN_FILENO)) {
        cb_buf_append_str(&r->queue.error, "nothing was deleted; without a terminal, add --yes");
        return false;
    }
    fputs("Go on? [y/N] ", stderr);
    if (fgets(answer, sizeof(answer), stdin) == NULL ||
        (strcasecmp(answer, "y\n") != 0 && strcasecmp(answer, "yes\n") != 0)) {
        cb_buf_append_str(&r->queue.error, "nothing was deleted");
        return false;
    }
    return true;
}

static bool clear_with_progress(struct ctl_queue *q, struct ctl_clear *c)
{
    bool overwrites = isatty(STDERR_FILENO);
    uint64_t told_ns = uv_hrtime();
    bool ok;
    while ((ok = ctl_queue_clear_batch(q, c)) && c->from != 0) {
        if (uv_hrtime() - told_ns >= (overwrites ? CB_NS_PER_S / 10 : CB_NS_PER_S)) {
            told_ns = uv_hrtime();
            fprintf(stderr, "%" PRIu64 " of %" PRIu64 "%c", c->deleted, c->count,
                    overwrites ? '\r' : '\n');
        }
    }
    fputs(overwrites ? "\033[K" : "", stderr);
    if (!ok) {
        cb_buf_printf(&q->error, ". At least %" PRIu64 " were deleted; run it again for the rest",
                      c->deleted);
    }
    return ok;
}

static enum ctl_exit run_clear(struct ctl_job_run *r)
{
    struct ctl_clear c = {.tube = r->words[0]};
    if (!ctl_text_read_state(r->state, &c.state, &r->queue.error)) {
        return CTL_EXIT_USAGE;
    }
    if (!ctl_queue_clear_count(&r->queue, &c) ||
        (c.count > 0 && !(is_confirmed(r, &c) && clear_with_progress(&r->queue, &c)))) {
        return CTL_EXIT_FAILED;
    }
    print_count(r, "deleted", c.deleted);
    return CTL_EXIT_DONE;
}

int ctl_clear_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans clear",
        .operands = "TUBE",
        .summary = "Counts the jobs of a tube, asks, and deletes them in small batches.\n"
                   "Reserved jobs stay, and so do those that are put after the count.",
        .least = 1,
        .most = 1,
        .names_tube = true,
        .lists = true,
        .changes = true,
        .options = {{CTL_JOB_OPTION("state", STRING, state, "STATE"), .def = "any",
                     .help = "only ready, delayed or buried jobs"},
                    {CTL_JOB_OPTION("yes", FLAG, yes, NULL), .short_name = 'y',
                     .help = "do not ask"}},
        .run = run_clear,
    };
    return ctl_job_command_run(&command, argc, argv);
}
