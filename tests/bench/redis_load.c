/* The load of 'coolbeans bench' for a queue made of Redis' lists, at equal cost for the generator.
 *
 * A put is LPUSH; a reserve moves the job to a list of those at work (BLMOVE), a delete removes it
 * there (LREM): no job is lost with a worker. After each of them WAIT 1: a replica has it too.
 * waitaof_load sends WAITAOF 1 1 instead: the primary and a replica have it on disk. */
#include <inttypes.h>
#include <string.h>

#include "common/base/cb_assert.h"
#include "ctl/bench/bench.h"

#ifdef WAITAOF
#define PROGRAM "waitaof_load"
#define WAIT_FOR_ONE "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$5\r\n10000\r\n"
#define REPLY_PARTS 4 /* the command's reply, an array's header, and its two counts */
#else
#define PROGRAM "redis_load"
#define WAIT_FOR_ONE "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$5\r\n10000\r\n"
#define REPLY_PARTS 2
#endif
#define AT_WORK "-work"

static void append_word(struct cb_buf *out, const char *word)
{
    cb_buf_printf(out, "$%zu\r\n%s\r\n", strlen(word), word);
}

static void append_lists(const struct bench_speech *s, struct cb_buf *out)
{
    const char *tube = s->plan->tube;
    append_word(out, tube);
    cb_buf_printf(out, "$%zu\r\n%s" AT_WORK "\r\n", strlen(tube) + strlen(AT_WORK), tube);
}

static unsigned
prepare(const struct bench_speech *s, enum bench_role role, unsigned number, struct cb_buf *out)
{
    (void)s;
    (void)role;
    (void)number;
    (void)out;
    return 0;
}

/* A job is known by its body, and that by its mark. */
static void
ask(const struct bench_speech *s, enum bench_op op, const struct bench_job *job, struct cb_buf *out)
{
    if (op == BENCH_PUT) {
        bench_template_append(&s->put, job->mark_ns, out);
    } else if (op == BENCH_DELETE) {
        bench_template_append(&s->remove, job->id, out);
    } else if (op == BENCH_RESERVE) {
        cb_buf_append_str(out, "*6\r\n$6\r\nBLMOVE\r\n");
        append_lists(s, out);
        cb_buf_append_str(out, "$5\r\nRIGHT\r\n$4\r\nLEFT\r\n$1\r\n0\r\n");
    } else if (op == BENCH_TAKE || op == BENCH_LOOK) {
        cb_buf_append_str(out, op == BENCH_TAKE ? "*3\r\n$3\r\nDEL\r\n" : "*3\r\n$6\r\nEXISTS\r\n");
        append_lists(s, out);
    } else {
        cb_die("a Redis list has no such command: use put, consume or cycle");
    }
    cb_buf_append_str(out, WAIT_FOR_ONE);
}

static uint64_t body_len(const char *line)
{
    uint64_t len = 0;
    return line[0] == '$' && bench_parse_number(line + 1, &len) && len <= UINT32_MAX ? len + 2 : 0;
}

static void read_first(const struct bench_reader *r, enum bench_op op, struct bench_answer *out)
{
    uint64_t n = 0;
    bool is_number = r->line[0] == ':' && bench_parse_number(r->line + 1, &n);
    out->job.id = out->job.mark_ns = bench_mark(r);
    out->is_none = op == BENCH_TAKE || (op == BENCH_LOOK && n == 0); /* DEL leaves nothing */
    out->is_good = op == BENCH_RESERVE ? body_len(r->line) > 0 : is_number;
    if (!out->is_good || (op == BENCH_DELETE && n != 1)) {
        bench_answer_refuse(out, r->line);
    }
}

/* Two replies: that of the command, and how many replicas have it. */
static enum bench_read
read_answer(struct bench_reader *r, enum bench_op op, struct cb_span *in, struct bench_answer *out)
{
    enum bench_read got = BENCH_READ_WHOLE;
    for (; r->parts < REPLY_PARTS; r->parts++) {
        got = bench_reader_take(r, in, body_len);
        if (got != BENCH_READ_WHOLE) {
            return got;
        }
        if (r->parts == 0) {
            read_first(r, op, out);
        } else if (strcmp(r->line, "*2") != 0 && (r->line[0] != ':' || r->line[1] == '0')) {
            bench_answer_refuse(out, "not-replicated");
        }
    }
    r->parts = 0;
    return got;
}

static void init(struct bench_speech *s, const struct bench_plan *plan)
{
    if (plan->tubes > 1) {
        cb_die("--tubes: there is one list here");
    }
    *s = (struct bench_speech){.prepare = prepare, .ask = ask, .read = read_answer, .plan = plan};
    cb_buf_append_str(&s->put.text, "*3\r\n$5\r\nLPUSH\r\n");
    append_word(&s->put.text, plan->tube);
    /* With -1, LREM searches from the tail, where the oldest jobs are. */
    cb_buf_printf(&s->remove.text, "*4\r\n$4\r\nLREM\r\n$%zu\r\n%s" AT_WORK "\r\n$2\r\n-1\r\n",
                  strlen(plan->tube) + strlen(AT_WORK), plan->tube);
    struct bench_template *both[] = {&s->put, &s->remove};
    for (unsigned i = 0; i < 2; i++) {
        cb_buf_printf(&both[i]->text, "$%" PRIu64 "\r\n", plan->body_len);
        bench_template_body(both[i], plan->body_len);
        cb_buf_append_str(&both[i]->text, "\r\n");
    }
}

int main(int argc, char **argv)
{
    static const struct bench_dialect dialect = {
        .program = PROGRAM,
        .summary = "Loads a queue made of Redis' lists, as 'coolbeans bench' loads beanstalkd's.",
        .init = init,
    };
    return bench_main(argc, argv, &dialect);
}
