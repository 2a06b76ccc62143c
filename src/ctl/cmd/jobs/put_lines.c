#include "ctl/cmd/jobs/put_lines.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/cli_lines.h"
#include "ctl/jobs/jobs_change.h"

#define WINDOW CTL_BATCH_MAX      /* limits the puts without a reply */
#define CHUNK_SIZE (256 * CB_KIB) /* limits one read, and the puts that wait to be sent */

enum outcome { STORED, REFUSED, IN_DOUBT };

/* Consecutive lines with one outcome. Blank lines between them have none. */
struct range {
    enum outcome outcome;
    uint64_t first, last;
};

struct pending {
    uint64_t line;
    uint64_t end; /* the put is complete once this number of bytes is sent */
};

struct run {
    struct cli *cli;
    struct beanstalk *server;
    struct wire_job_row job;
    struct cli_lines input;
    uint64_t next_line; /* the first that has no put */
    bool is_reading, has_failed, has_lost_output;

    struct cb_buf unsent;
    uint64_t sent_bytes;
    struct pending pending[WINDOW]; /* a ring */
    uint64_t n_queued, n_answered;
    uint64_t timeout_ns, deadline_ns; /* of the next reply */

    /* Nothing is queued after the first failure, so only one window can have mixed outcomes. */
    struct range ranges[WINDOW + 1];
    size_t n_ranges;
};

static int interrupt_fd = -1;

static uint64_t now_ns(void)
{
    return cb_clock_monotonic_ns(cb_clock_system());
}

static uint64_t count_pending(const struct run *r)
{
    return r->n_queued - r->n_answered;
}

/* Gives the oldest pending put its outcome. Returns its line. */
static uint64_t finish_put(struct run *r, enum outcome outcome)
{
    CB_ASSERT(count_pending(r) > 0);
    uint64_t line = r->pending[r->n_answered++ % WINDOW].line;
    if (r->n_ranges == 0 || r->ranges[r->n_ranges - 1].outcome != outcome) {
        CB_ASSERT(r->n_ranges <= WINDOW);
        r->ranges[r->n_ranges++] = (struct range){.outcome = outcome, .first = line};
    }
    r->ranges[r->n_ranges - 1].last = line;
    return line;
}

/* ---- failures; the caller has put the cause into the command's `error` ---- */

/* The lines that were read before are still put. */
static void stop_reading(struct run *r)
{
    cli_print_error(r->cli);
    r->is_reading = false;
    r->has_failed = true;
}

/* A server discards a put of which it has only a part. */
static void stop_sending(struct run *r)
{
    stop_reading(r);
    cb_buf_clear(&r->unsent);
    while (count_pending(r) > 0 && r->pending[(r->n_queued - 1) % WINDOW].end > r->sent_bytes) {
        r->next_line = r->pending[--r->n_queued % WINDOW].line;
    }
}

static void give_up(struct run *r)
{
    stop_sending(r);
    while (count_pending(r) > 0) {
        (void)finish_put(r, IN_DOUBT);
    }
}

/* ---- input ---- */

static void read_input(struct run *r)
{
    ssize_t n = read(STDIN_FILENO, cb_buf_reserve(&r->input.in, CHUNK_SIZE), CHUNK_SIZE);
    if (n >= 0) {
        cb_buf_commit(&r->input.in, (size_t)n);
        r->input.has_ended = n == 0;
    } else if (errno != EINTR && errno != EAGAIN) {
        cb_buf_printf(&r->cli->error, "cannot read standard input: %s", strerror(errno));
        stop_reading(r);
    }
}

static void queue_put(struct run *r)
{
    if (count_pending(r) == 0) {
        /* The connection may have closed while the input paused, which leaves nothing in doubt. */
        if (!beanstalk_is_open(r->server)) {
            cb_buf_append_str(&r->cli->error, "the server has closed the connection");
            stop_reading(r);
            return;
        }
        r->deadline_ns = now_ns() + r->timeout_ns;
    }
    ctl_queue_append_put(&r->unsent, &r->job);
    r->pending[r->n_queued++ % WINDOW] =
        (struct pending){r->input.n_taken, r->sent_bytes + cb_buf_len(&r->unsent)};
    r->next_line = r->input.n_taken + 1;
}

static void refuse_line(struct run *r, enum cli_lines_result why)
{
    struct cb_buf *error = &r->cli->error;
    r->next_line = r->input.n_taken + 1;
    cb_buf_printf(error, "line %" PRIu64 " was refused: ", r->next_line);
    if (why == CLI_LINES_UTF16) {
        cb_buf_append_str(error, "the input is UTF-16 or binary; save it as UTF-8 text");
    } else if (why == CLI_LINES_LONE_CR) {
        cb_buf_append_str(error, "it has a CR without an LF; end each line with LF or CRLF");
    } else {
        cb_buf_printf(error, "it is longer than the largest job, of %zu bytes", r->input.len_max);
    }
    stop_reading(r);
}

/* Queues the lines that were read. Returns true if it could queue more after another read. */
static bool queue_lines(struct run *r)
{
    while (r->is_reading && count_pending(r) < WINDOW && cb_buf_len(&r->unsent) < CHUNK_SIZE) {
        enum cli_lines_result result = cli_lines_take(&r->input, &r->job.body);
        if (result == CLI_LINES_NEEDS_INPUT) {
            return true;
        }
        if (result == CLI_LINES_LINE) {
            queue_put(r);
        } else if (result == CLI_LINES_END) {
            r->is_reading = false;
        } else {
            refuse_line(r, result);
        }
    }
    return false;
}

/* ---- the connection ---- */

/* It must not block: a server stops reading while its replies are not read. */
static void send_puts(struct run *r)
{
    const struct cb_span bytes = cb_buf_span(&r->unsent);
    ssize_t n = send(r->server->fd, bytes.ptr, bytes.len, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n >= 0) {
        cb_buf_consume(&r->unsent, (size_t)n);
        r->sent_bytes += (uint64_t)n;
    } else if (errno != EINTR && errno != EAGAIN) {
        cb_buf_printf(&r->cli->error, "cannot send to %s: %s", r->server->address, strerror(errno));
        stop_sending(r);
    }
}

static bool has_reply(const struct beanstalk *server)
{
    const struct cb_span in = cb_buf_span(&server->in);
    size_t at = server->reply.len;
    return in.len > at && (in.len - at >= CB_LINE_MAX || memchr(in.ptr + at, '\n', in.len - at));
}

/* Returns false if the connection is closed. */
static bool take_reply(struct run *r, struct cb_buf *ids)
{
    if (!beanstalk_read(r->server)) {
        return false;
    }
    const char *refusal = ctl_queue_put_refusal(r->server);
    if (refusal != NULL) {
        uint64_t line = finish_put(r, REFUSED);
        if (r->n_ranges <= 2 && r->ranges[r->n_ranges - 1].first == line) {
            cb_buf_printf(&r->cli->error, "line %" PRIu64 " was refused: %s", line, refusal);
        }
        stop_sending(r);
        return true;
    }
    if (!beanstalk_expect(r->server, "INSERTED")) {
        return false;
    }
    uint64_t line = finish_put(r, STORED);
    uint64_t id = beanstalk_number(r->server);
    if (r->cli->json) {
        cb_buf_printf(ids, "{\"line\":%" PRIu64 ",\"id\":%" PRIu64 "}\n", line, id);
    } else {
        cb_buf_printf(ids, "%" PRIu64 "\n", id);
    }
    return true;
}

/* cli_flush would exit on a failure, without the outcome of the lines. */
static void print(struct run *r, struct cb_buf *text)
{
    const struct cb_span s = cb_buf_span(text);
    if (s.len > 0 && !r->has_lost_output && fwrite(s.ptr, 1, s.len, stdout) != s.len) {
        r->has_lost_output = true;
        cb_buf_printf(&r->cli->error, "cannot write the output: %s", strerror(errno));
        stop_sending(r);
    }
    cb_buf_fini(text);
}

static void receive_replies(struct run *r)
{
    struct cb_buf ids = CB_BUF_NULL;
    bool is_open = beanstalk_receive(r->server);
    while (is_open && count_pending(r) > 0 && has_reply(r->server)) {
        is_open = take_reply(r, &ids);
    }
    if (!is_open) {
        give_up(r);
    }
    print(r, &ids);
    r->deadline_ns = now_ns() + r->timeout_ns;
}

/* ---- the loop ---- */

static void on_interrupt(int number)
{
    (void)number;
    int saved = errno;
    (void)eventfd_write(interrupt_fd, 1);
    errno = saved;
}

/* The first signal waits for the replies, and the same signal again ends the process. */
static void catch_signals(void)
{
    const struct sigaction once = {.sa_handler = on_interrupt,
                                   .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
    const int numbers[] = {SIGINT, SIGTERM};
    interrupt_fd = eventfd(0, EFD_CLOEXEC);
    for (size_t i = 0; interrupt_fd >= 0 && i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        if (signal(numbers[i], SIG_IGN) != SIG_IGN) { /* as it is in a script's background job */
            CB_ASSERT(sigaction(numbers[i], &once, NULL) == 0);
        }
    }
    (void)signal(SIGPIPE, SIG_IGN);
}

static void wait_for_event(struct run *r, bool needs_input)
{
    enum { INTERRUPT, SERVER, INPUT, N };
    bool awaits_reply = count_pending(r) > 0;
    bool can_stop = r->is_reading || cb_buf_len(&r->unsent) > 0;
    struct pollfd fds[N] = {
        [INTERRUPT] = {.fd = can_stop ? interrupt_fd : -1, .events = POLLIN},
        [SERVER] = {.fd = awaits_reply ? r->server->fd : -1,
                    .events = cb_buf_len(&r->unsent) > 0 ? POLLIN | POLLOUT : POLLIN},
        [INPUT] = {.fd = needs_input ? STDIN_FILENO : -1, .events = POLLIN},
    };
    int left_ms = (int)(cb_excess(r->deadline_ns, now_ns()) / CB_NS_PER_MS) + 1;
    if (poll(fds, N, awaits_reply ? left_ms : -1) < 0) {
        CB_ASSERT(errno == EINTR || errno == ENOMEM);
    } else if (fds[INTERRUPT].revents != 0) {
        cb_buf_append_str(&r->cli->error, "interrupted by a signal");
        stop_sending(r);
    } else if ((fds[SERVER].revents & ~POLLOUT) != 0) {
        receive_replies(r);
    } else if (fds[SERVER].revents != 0) {
        send_puts(r);
    } else if (awaits_reply && now_ns() >= r->deadline_ns) {
        cb_buf_printf(
            &r->cli->error,
            "no reply from %s within --timeout; check the cluster with 'coolbeans status'",
            r->server->address);
        give_up(r);
    } else if (fds[INPUT].revents != 0) {
        read_input(r);
    }
}

/* ---- the report ---- */

/* Appends the ranges of one outcome to the error message. Returns them as JSON. */
static json_t *describe(const struct run *r, enum outcome outcome, const char *title)
{
    struct cb_buf *text = &r->cli->error;
    json_t *all = json_array();
    cb_buf_append_str(text, title);
    for (const struct range *x = r->ranges; x < r->ranges + r->n_ranges; x++) {
        if (x->outcome == outcome) {
            cb_buf_printf(text, "%s%" PRIu64, json_array_size(all) > 0 ? ", " : "", x->first);
            if (x->last > x->first) {
                cb_buf_printf(text, "-%" PRIu64, x->last);
            }
            json_array_append_new(all,
                                  json_pack("[II]", (json_int_t)x->first, (json_int_t)x->last));
        }
    }
    cb_buf_append_str(text, json_array_size(all) > 0 ? "; " : "none; ");
    return all;
}

static void report(struct run *r)
{
    /* Refused lines at the end need no separate treatment. */
    if (r->n_ranges > 0 && r->ranges[r->n_ranges - 1].outcome == REFUSED) {
        r->next_line = r->ranges[--r->n_ranges].first;
    }
    json_t *stored = describe(r, STORED, "lines stored: ");
    json_t *in_doubt = describe(r, IN_DOUBT, "in doubt: ");
    json_t *refused = describe(r, REFUSED, "to put again: ");
    cb_buf_printf(&r->cli->error,
                  "continue at line %" PRIu64 " of this input, as by adding '| tail -n +%" PRIu64
                  "' to it",
                  r->next_line, r->next_line);
    json_t *all = json_pack("{s:o,s:o,s:o,s:I}", "stored", stored, "in_doubt", in_doubt, "refused",
                            refused, "next_line", (json_int_t)r->next_line);
    if (r->cli->json && !r->has_lost_output) {
        cli_print_json(r->cli, all);
    } else {
        json_decref(all);
    }
}

static void run_fini(void *data)
{
    struct run *r = data;
    cb_buf_fini(&r->input.in);
    cb_buf_fini(&r->unsent);
}

bool put_lines(struct cli *cli, struct ctl_queue *q, const char *tube, struct wire_job_row job)
{
    struct run *r = cli_own(cli, sizeof(*r), run_fini);
    r->cli = cli;
    r->server = &q->proxy;
    r->job = job;
    r->next_line = 1;
    r->timeout_ns = q->targets->timeout_ns;
    (void)setvbuf(stdout, NULL, _IONBF, 0);
    /* If the server refused a long line, it would still store the lines in flight behind it. */
    r->is_reading = ctl_queue_begin_puts(q, tube) && beanstalk_ask(r->server, "stats");
    if (r->is_reading) {
        uint64_t len_max = beanstalk_stat_number(r->server, "max-job-size");
        r->input.len_max = len_max > 0 ? cb_min(len_max, CB_JOB_SIZE_MAX) : CB_JOB_SIZE_MAX;
        catch_signals();
    } else {
        stop_reading(r);
    }
    for (bool needs_input; (needs_input = queue_lines(r)) || count_pending(r) > 0;) {
        wait_for_event(r, needs_input);
    }
    if (r->has_failed) {
        report(r);
    }
    return !r->has_failed;
}
