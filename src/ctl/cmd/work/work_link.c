#include "ctl/cmd/work/work_link.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_step.h"
#include "common/beanstalk/beanstalk.h"

/* The most that beanstalkd's -z allows. */
#define BODY_MAX (1024 * CB_MIB)
/* Limits the memory that the input keeps after a large body. */
#define KEPT_INPUT_MAX (128 * CB_KIB)

struct reply {
    struct cb_span keyword, body;
    uint64_t number; /* after the keyword */
    size_t len;
};

void work_link_reset(struct work_link *l)
{
    cb_buf_fini(&l->in);
    cb_buf_fini(&l->out);
    (void)snprintf(l->name, sizeof(l->name), "%s", l->tube);
    l->step = l->ns != NULL ? WORK_STEP_CLUSTER : WORK_STEP_USE_ERRORS;
    l->n_expected = 0;
    l->has_reply_begun = false;
}

void work_link_drop_job(struct work_link *l)
{
    cb_buf_fini(&l->body);
    cb_buf_fini(&l->error);
}

void work_link_fini(struct work_link *l)
{
    work_link_reset(l);
    work_link_drop_job(l);
}

/* ---- requests ---- */

/* Ends a command. */
static void expect(struct work_link *l, enum work_action request, enum work_link_role role)
{
    CB_ASSERT(l->n_expected < WORK_LINK_REPLIES_MAX);
    cb_buf_append_str(&l->out, "\r\n");
    l->expected[l->n_expected++] = (struct work_link_expected){request, role};
}

static void write_step(struct work_link *l)
{
    /* beanstalkd would keep each error text as a job. A proxy refuses the
     * probe's body. */
    static const char *const commands[] = {[WORK_STEP_CLUSTER] = "coolbeans-cluster",
                                           [WORK_STEP_NAMESPACE] = "coolbeans-namespace",
                                           [WORK_STEP_USE_ERRORS] = ("use " CB_ERRORS_TUBE),
                                           [WORK_STEP_PROBE] = "put 0 2147483647 1 5\r\nprobe",
                                           [WORK_STEP_DELETE_PROBE] = "delete ",
                                           [WORK_STEP_USE] = "use ",
                                           [WORK_STEP_WATCH] = "watch ",
                                           [WORK_STEP_IGNORE] = "ignore default"};
    CB_ASSERT(l->step < WORK_STEP_DONE);
    cb_buf_append_str(&l->out, commands[l->step]);
    if (l->step == WORK_STEP_USE || l->step == WORK_STEP_WATCH) {
        cb_buf_append_str(&l->out, l->name);
    } else if (l->step == WORK_STEP_DELETE_PROBE) {
        cb_buf_printf(&l->out, "%" PRIu64, l->probe_id);
    }
}

static void write_error(struct work_link *l, enum work_action request)
{
    char head[32];
    if (cb_buf_len(&l->error) == 0) { /* it is buried before a run */
        cb_buf_append_str(&l->error, "its workers died or disconnected in all of its tries; "
                                     "fix the cause, then run 'coolbeans redrive'");
    }
    if (!l->takes_errors) {
        return;
    }
    struct cb_span text = cb_buf_span(&l->error);
    (void)snprintf(head, sizeof(head), "error %" PRIu64 " ", l->id);
    cb_buf_append_str(&l->out, "use " CB_ERRORS_TUBE);
    expect(l, request, WORK_ROLE_PART);
    cb_buf_printf(&l->out, "put 0 %d 1 %zu\r\n%s", INT32_MAX, strlen(head) + text.len, head);
    cb_buf_append(&l->out, text.ptr, text.len);
    expect(l, request, WORK_ROLE_PART);
    cb_buf_printf(&l->out, "use %s", l->name);
    expect(l, request, WORK_ROLE_PART);
}

void work_link_send(struct work_link *l, const struct work_slot *s)
{
    static const char *const keywords[] = {
        [WORK_STATS] = "stats-job",         [WORK_TOUCH] = "touch",
        [WORK_RESERVE_JOB] = "reserve-job", [WORK_DELETE] = "delete",
        [WORK_RELEASE] = "release",         [WORK_BURY] = "bury",
        [WORK_HAND_BACK] = "kick-job"};
    enum work_action request = s->request;
    bool is_failure = request == WORK_RELEASE || request == WORK_BURY;
    CB_ASSERT(request == WORK_GREET || (request > WORK_GREET && l->step == WORK_STEP_DONE));
    if (is_failure) {
        write_error(l, request);
    } else if (request == WORK_HAND_BACK) {
        cb_buf_printf(&l->out, "bury %" PRIu64 " %" PRIu64, l->id, s->job.stats.pri);
        expect(l, request, WORK_ROLE_PART);
    } else if (request == WORK_STATS && l->counts_workers) {
        cb_buf_printf(&l->out, "stats-tube %s", l->name);
        expect(l, request, WORK_ROLE_WORKERS);
    }
    if (request == WORK_GREET) {
        write_step(l);
    } else if (request == WORK_RESERVE) {
        cb_buf_printf(&l->out, "reserve-with-timeout %d", WORK_RESERVE_S);
    } else {
        cb_buf_printf(&l->out, "%s %" PRIu64, keywords[request], l->id);
    }
    if (is_failure) {
        cb_buf_printf(&l->out, " %" PRIu64 "%s", s->job.stats.pri,
                      request == WORK_RELEASE ? " 0" : "");
    }
    expect(l, request, WORK_ROLE_RESULT);
}

/* ---- the parser ---- */

enum parsed { PARSED_REPLY, PARSED_PART_OF_LINE, PARSED_PART_OF_BODY, PARSED_INVALID };

static bool is(const struct reply *r, const char *keyword)
{
    return cb_span_eq(r->keyword, cb_span_str(keyword));
}

static struct cb_span take_word(struct cb_span *line)
{
    struct cb_span word = cb_span_cut(line, ' ');
    if (word.ptr == NULL) {
        word = *line;
        line->len = 0;
    }
    return word;
}

/* Returns false unless `word` is a decimal number of 64 bits. */
static bool parse_number(struct cb_span word, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < word.len; i++) {
        unsigned digit = word.ptr[i] - (unsigned)'0';
        if (digit > 9 || *out > (UINT64_MAX - digit) / 10) {
            return false;
        }
        *out = *out * 10 + digit;
    }
    return word.len > 0;
}

/* `in` is not empty. The reply borrows from it. */
static enum parsed parse(struct cb_span in, struct reply *r)
{
    const uint8_t *end = memmem(in.ptr, cb_min(in.len, CB_LINE_MAX), "\r\n", 2);
    if (end == NULL) {
        return in.len < CB_LINE_MAX ? PARSED_PART_OF_LINE : PARSED_INVALID;
    }
    struct cb_span line = cb_span(in.ptr, (size_t)(end - in.ptr));
    *r = (struct reply){.len = line.len + 2};
    r->keyword = take_word(&line);
    bool has_number = parse_number(take_word(&line), &r->number);
    if (!is(r, "OK") && !is(r, "RESERVED")) {
        return PARSED_REPLY;
    }
    uint64_t body_len = r->number;
    if (!has_number || (is(r, "RESERVED") && !parse_number(line, &body_len)) ||
        body_len > BODY_MAX) {
        return PARSED_INVALID;
    }
    r->body = cb_span(end + 2, body_len);
    r->len += body_len + 2;
    if (in.len < r->len) {
        return PARSED_PART_OF_BODY;
    }
    return memcmp(in.ptr + r->len - 2, "\r\n", 2) == 0 ? PARSED_REPLY : PARSED_INVALID;
}

static uint64_t stat_number(const struct reply *r, const char *key)
{
    return beanstalk_stats_number(r->body, cb_span_str(key));
}

static struct work_stats read_stats(const struct reply *r)
{
    char state[16];
    beanstalk_stats_text(r->body, "state", state, sizeof(state));
    return (struct work_stats){.pri = stat_number(r, "pri"),
                               .ttr_ns =
                                   cb_clamp(stat_number(r, "ttr"), 1, UINT32_MAX) * CB_NS_PER_S,
                               .reserves = stat_number(r, "reserves"),
                               .releases = stat_number(r, "releases"),
                               .timeouts = stat_number(r, "timeouts"),
                               .buries = stat_number(r, "buries"),
                               .kicks = stat_number(r, "kicks"),
                               .max_attempts = stat_number(r, "max-attempts"),
                               .attempts_before = stat_number(r, "attempts-before"),
                               .is_reserved = strcmp(state, "reserved") == 0,
                               .is_buried = strcmp(state, "buried") == 0};
}

/* ---- replies ---- */

/* A namespace's listener takes the tube's own name, and any other needs the full one. */
static enum work_link_status name_tube(struct work_link *l, const struct reply *r)
{
    char of_listener[CB_NAMESPACE_NAME_MAX + 1];
    if (!is(r, "OK")) {
        return is(r, "UNKNOWN_COMMAND") ? WORK_LINK_NO_NAMESPACES : WORK_LINK_INVALID;
    }
    l->step = WORK_STEP_USE_ERRORS;
    beanstalk_stats_text(r->body, "namespace", of_listener, sizeof(of_listener));
    if (of_listener[0] != '\0') {
        return strcmp(of_listener, l->ns) == 0 ? WORK_LINK_OK : WORK_LINK_OTHER_NAMESPACE;
    }
    return cb_namespace_enter(cb_span_str(l->ns), l->name) ? WORK_LINK_OK : WORK_LINK_NAME_TOO_LONG;
}

static enum work_link_status finish_step(struct work_link *l, const struct reply *r)
{
    enum work_link_step step = l->step++;
    if (step == WORK_STEP_NAMESPACE || (step == WORK_STEP_CLUSTER && !is(r, "UNKNOWN_COMMAND"))) {
        return name_tube(l, r);
    }
    if ((step == WORK_STEP_USE_ERRORS && !is(r, "USING")) ||
        (step == WORK_STEP_WATCH && !is(r, "WATCHING"))) {
        return WORK_LINK_INVALID;
    }
    if (step == WORK_STEP_PROBE) {
        l->takes_errors = is(r, "BAD_FORMAT");
        l->probe_id = r->number;
        l->step = is(r, "INSERTED") ? WORK_STEP_DELETE_PROBE : WORK_STEP_USE;
    }
    if (step == WORK_STEP_WATCH && strcmp(l->name, "default") == 0) {
        l->step = WORK_STEP_DONE;
    }
    return WORK_LINK_OK;
}

static enum work_link_status take_job(struct work_link *l, const struct reply *r)
{
    if (is(r, "RESERVED")) {
        CB_ASSERT(cb_buf_len(&l->body) == 0);
        l->id = r->number;
        cb_buf_append(&l->body, r->body.ptr, r->body.len);
    } else if (!is(r, "TIMED_OUT")) {
        return is(r, "UNKNOWN_COMMAND") ? WORK_LINK_CANNOT_RESERVE : WORK_LINK_INVALID;
    }
    return WORK_LINK_OK;
}

static enum work_reply
classify(const struct work_link *l, enum work_action request, const struct reply *r)
{
    static const char *const successes[] = {
        [WORK_RESERVE] = "RESERVED",     [WORK_STATS] = "OK",        [WORK_TOUCH] = "TOUCHED",
        [WORK_RESERVE_JOB] = "RESERVED", [WORK_DELETE] = "DELETED",  [WORK_RELEASE] = "RELEASED",
        [WORK_BURY] = "BURIED",          [WORK_HAND_BACK] = "KICKED"};
    if (request == WORK_GREET && l->step == WORK_STEP_DELETE_PROBE) {
        return WORK_PROBE_KEPT;
    }
    if (request == WORK_GREET) {
        return l->step == WORK_STEP_DONE ? WORK_OK : WORK_INCOMPLETE;
    }
    if (request == WORK_RESERVE_JOB && is(r, "RESERVED")) {
        return cb_span_eq(r->body, cb_buf_span(&l->body)) ? WORK_OK : WORK_OTHER_JOB;
    }
    /* A server that lacks memory, or whose policy ends the job, buries it at a release. */
    if (is(r, successes[request]) || (request == WORK_RELEASE && is(r, "BURIED"))) {
        return WORK_OK;
    }
    return is(r, "NOT_FOUND") ? WORK_NOT_FOUND : WORK_REFUSED;
}

static enum work_link_status
take_reply(struct work_link *l, struct work_slot *s, const struct reply *r, uint64_t now_ns)
{
    struct work_link_expected e = l->expected[0];
    memmove(l->expected, l->expected + 1, --l->n_expected * sizeof(e));
    if (e.role == WORK_ROLE_WORKERS) {
        l->n_workers = is(r, "OK") ? stat_number(r, "current-watching") : UINT64_MAX;
    }
    if (e.role != WORK_ROLE_RESULT) {
        return WORK_LINK_OK;
    }
    enum work_link_status status = WORK_LINK_OK;
    struct work_stats stats = {0};
    if (e.request == WORK_GREET) {
        status = finish_step(l, r);
    } else if (e.request == WORK_RESERVE) {
        status = take_job(l, r);
    } else if (e.request == WORK_STATS) {
        stats = read_stats(r);
    }
    if (status == WORK_LINK_OK) {
        work_slot_on_reply(s, e.request, classify(l, e.request, r), &stats, now_ns);
    }
    return status;
}

enum work_link_status work_link_receive(struct work_link *l, struct work_slot *s, uint64_t now_ns)
{
    enum work_link_status status = WORK_LINK_OK;
    while (status == WORK_LINK_OK && cb_buf_len(&l->in) > 0) {
        struct reply r;
        enum parsed parsed = parse(cb_buf_span(&l->in), &r);
        if (l->n_expected == 0 || parsed == PARSED_INVALID) {
            return WORK_LINK_INVALID;
        }
        if (parsed != PARSED_REPLY) {
            bool ends_wait = l->expected[0].request == WORK_RESERVE && !l->has_reply_begun;
            if (parsed == PARSED_PART_OF_BODY || ends_wait) {
                work_slot_on_progress(s, now_ns);
            }
            l->has_reply_begun = true;
            break;
        }
        l->has_reply_begun = false;
        status = take_reply(l, s, &r, now_ns);
        cb_buf_consume(&l->in, r.len);
    }
    cb_buf_shrink(&l->in, KEPT_INPUT_MAX);
    return status;
}
