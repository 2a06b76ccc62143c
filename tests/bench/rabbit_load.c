/* The load of 'coolbeans bench' for a quorum queue of RabbitMQ (AMQP 0-9-1), at equal cost.
 *
 * A put is a publish that is confirmed. A consumer is sent one message at a time, and a reserve
 * waits for that. An acknowledgement has no answer, so a basic.qos is sent with it: a delete's time
 * is one round trip, and that of its replication shows in the next reserve. The queue --tube is
 * there before: peers.py makes it. */
#include <string.h>

#include "common/base/cb_assert.h"
#include "ctl/bench/bench.h"

enum { FRAME_METHOD = 1, FRAME_HEADER, FRAME_BODY, FRAME_END = 0xce };
enum { HEAD_SIZE = 7, FRAME_MAX = 131072, KEPT_SIZE = 64 };

/* The class in the upper half, the method in the lower. */
enum {
    START_OK = 10 << 16 | 11,
    TUNE_OK = 10 << 16 | 31,
    OPEN = 10 << 16 | 40,
    CLOSE = 10 << 16 | 50,
    CHANNEL_OPEN = 20 << 16 | 10,
    CHANNEL_CLOSE = 20 << 16 | 40,
    PURGE = 50 << 16 | 30,
    QOS = 60 << 16 | 10,
    CONSUME = 60 << 16 | 20,
    PUBLISH = 60 << 16 | 40,
    DELIVER = 60 << 16 | 60,
    ACK = 60 << 16 | 80,
    NACK = 60 << 16 | 120,
    CONFIRM = 85 << 16 | 10,
};

#define BYTES(literal) cb_span(literal, sizeof(literal) - 1)

static void append_number(struct cb_buf *out, uint64_t number, unsigned len)
{
    while (len-- > 0) {
        cb_buf_append(out, &(uint8_t){(uint8_t)(number >> 8 * len)}, 1);
    }
}

static uint64_t number_at(const char *p, unsigned len)
{
    uint64_t number = 0;
    for (unsigned i = 0; i < len; i++) {
        number = number << 8 | (uint8_t)p[i];
    }
    return number;
}

static void begin_frame(struct cb_buf *out, unsigned type, unsigned channel, uint64_t len)
{
    append_number(out, type, 1);
    append_number(out, channel, 2);
    append_number(out, len, 4);
}

static void append_method(struct cb_buf *out, uint32_t method, struct cb_span arguments)
{
    begin_frame(out, FRAME_METHOD, method >= CHANNEL_OPEN, 4 + arguments.len);
    append_number(out, method, 4);
    cb_buf_append(out, arguments.ptr, arguments.len);
    append_number(out, FRAME_END, 1);
}

/* A method whose arguments are `zeros` bytes, the queue's name, and `rest`. */
static void append_named(
    struct cb_buf *out, uint32_t method, unsigned zeros, const char *queue, struct cb_span rest)
{
    struct cb_buf arguments = CB_BUF_NULL;
    append_number(&arguments, strlen(queue), zeros + 1);
    cb_buf_append_str(&arguments, queue);
    cb_buf_append(&arguments, rest.ptr, rest.len);
    append_method(out, method, cb_buf_span(&arguments));
    cb_buf_fini(&arguments);
}

static void append_prefetch_one(struct cb_buf *out)
{
    append_method(out, QOS, BYTES("\0\0\0\0\0\1\0"));
}

static unsigned
prepare(const struct bench_speech *s, enum bench_role role, unsigned number, struct cb_buf *out)
{
    (void)number;
    cb_buf_append(out, "AMQP\0\0\11\1", 8);
    append_method(out, START_OK, BYTES("\0\0\0\0\5PLAIN\0\0\0\14\0bench\0bench\5en_US"));
    append_method(out, TUNE_OK, BYTES("\0\1\0\2\0\0\0\0")); /* a channel, FRAME_MAX, no heartbeat */
    append_method(out, OPEN, BYTES("\1/\0\0"));
    append_method(out, CHANNEL_OPEN, BYTES("\0"));
    append_method(out, CONFIRM, BYTES("\0"));
    if (role != BENCH_CONSUMER) {
        return 5;
    }
    append_prefetch_one(out);
    append_named(out, CONSUME, 2, s->plan->tube, BYTES("\1w\0\0\0\0\0")); /* its tag is "w" */
    return 7;
}

static void
ask(const struct bench_speech *s, enum bench_op op, const struct bench_job *job, struct cb_buf *out)
{
    if (op == BENCH_PUT) {
        bench_template_append(&s->put, job->mark_ns, out);
    } else if (op == BENCH_DELETE) {
        append_prefetch_one(out); /* first, so that its answer comes before the next message */
        begin_frame(out, FRAME_METHOD, 1, 13);
        append_number(out, ACK, 4);
        append_number(out, job->id, 8);
        append_number(out, FRAME_END, 2); /* behind a zero: this message alone */
    } else if (op == BENCH_TAKE || op == BENCH_LOOK) {
        append_named(out, PURGE, 2, s->plan->tube, BYTES("\0"));
    } else if (op != BENCH_RESERVE) {
        cb_die("a quorum queue has no such command: use put or cycle");
    }
}

/* True when a frame is whole; its first KEPT_SIZE bytes are then in r->line. */
static bool take_frame(struct bench_reader *r, struct cb_span *in)
{
    while (in->len > 0) {
        bool is_head = r->line_len < HEAD_SIZE;
        size_t n = r->body_left < in->len ? r->body_left : in->len;
        if (r->line_len < KEPT_SIZE) {
            r->line[r->line_len++] = (char)in->ptr[0];
            n = 1;
        }
        *in = cb_span(in->ptr + n, in->len - n);
        r->body_left = is_head ? number_at(r->line + 3, 4) + 1 : r->body_left - n;
        if (r->body_left == 0) {
            r->line_len = 0;
            return true;
        }
    }
    return false;
}

static enum bench_read
read_answer(struct bench_reader *r, enum bench_op op, struct cb_span *in, struct bench_answer *out)
{
    const char *payload = r->line + HEAD_SIZE;
    while (take_frame(r, in)) {
        uint64_t method = r->line[0] == FRAME_METHOD ? number_at(payload, 4) : 0;
        if (method == CLOSE || method == CHANNEL_CLOSE || method == NACK) {
            return BENCH_READ_BROKEN;
        }
        if (method == DELIVER) {
            out->job.id = number_at(payload + 6, 8); /* behind the consumer's tag */
        } else if (r->line[0] != FRAME_HEADER) {
            memcpy(r->mark, payload, BENCH_MARK_LEN);
            r->mark_len = BENCH_MARK_LEN;
            out->job.mark_ns = bench_mark(r);
            out->is_none = op == BENCH_TAKE || (op == BENCH_LOOK && number_at(payload + 4, 4) == 0);
            out->is_good = (op == BENCH_RESERVE) == (r->line[0] == FRAME_BODY);
            return out->is_good ? BENCH_READ_WHOLE : BENCH_READ_BROKEN;
        }
    }
    return BENCH_READ_MORE;
}

static void init(struct bench_speech *s, const struct bench_plan *plan)
{
    if (plan->tubes > 1 || plan->groups[0].role == BENCH_ALTERNATOR || plan->body_len == 0 ||
        plan->body_len >= FRAME_MAX - HEAD_SIZE) {
        cb_die("there is one queue here, no --alone, and a body has 1 to 131,064 bytes");
    }
    *s = (struct bench_speech){
        .prepare = prepare, .ask = ask, .read = read_answer, .says_more = true, .plan = plan};
    struct cb_buf *text = &s->put.text;
    append_named(text, PUBLISH, 3, plan->tube, BYTES("\0"));
    begin_frame(text, FRAME_HEADER, 1, 14);
    append_number(text, PUBLISH >> 16 << 16, 4);
    append_number(text, plan->body_len, 8);
    append_number(text, FRAME_END, 3); /* behind two zeros: no properties */
    begin_frame(text, FRAME_BODY, 1, plan->body_len);
    bench_template_body(&s->put, plan->body_len);
    append_number(text, FRAME_END, 1);
}

int main(int argc, char **argv)
{
    static const struct bench_dialect dialect = {
        .program = "rabbit_load",
        .summary = "Loads a quorum queue of RabbitMQ, as 'coolbeans bench' loads beanstalkd's.",
        .init = init,
    };
    return bench_main(argc, argv, &dialect);
}
