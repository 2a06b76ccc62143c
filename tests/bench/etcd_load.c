/* The puts of 'coolbeans bench' for etcd, each under a key of its own.
 *
 * It speaks as much of gRPC over HTTP/2 as one call at a time needs: a library would cost the
 * generator more than it pays for the other peers, etcd's JSON gateway the server. */
#include "common/base/cb_assert.h"
#include "common/base/cb_bytes.h"
#include "ctl/bench/bench.h"

#define HEAD_LEN 9
#define END_STREAM 1
#define ACK 1
#define END_HEADERS 4
#define CONNECTIONS_MAX 1024
#define BODY_MAX 16000 /* what one frame takes */

enum frame { DATA, HEADERS, SETTINGS = 4, GOAWAY = 7, WINDOW_UPDATE };

/* HPACK: POST, http, then path and content type as literals. */
static const char call[] = "\x83\x86\x04\x14/etcdserverpb.KV/Put\x0f\x10\x10"
                           "application/grpc";

static void put_be(struct cb_buf *out, uint64_t v, unsigned len)
{
    while (len-- > 0) {
        cb_put_u8(out, (uint8_t)(v >> 8 * len));
    }
}

static void
put_head(struct cb_buf *out, size_t len, enum frame type, uint8_t flags, uint32_t stream)
{
    put_be(out, len, 3);
    put_be(out, type, 1);
    put_be(out, flags, 1);
    put_be(out, stream, 4);
}

static unsigned
prepare(const struct bench_speech *s, enum bench_role role, unsigned number, struct cb_buf *out)
{
    if (role != BENCH_PRODUCER || number >= CONNECTIONS_MAX || s->plan->body_len > BODY_MAX) {
        cb_die("etcd is no queue: use put with --keep, at most %d producers and %d bytes",
               CONNECTIONS_MAX, BODY_MAX);
    }
    cb_buf_append_str(out, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    put_head(out, 0, SETTINGS, 0, 0);
    put_head(out, 4, WINDOW_UPDATE, 0, 0);
    put_be(out, 1 << 30, 4); /* room for all answers of a run */
    return 1;
}

static void
ask(const struct bench_speech *s, enum bench_op op, const struct bench_job *job, struct cb_buf *out)
{
    static uint32_t calls[CONNECTIONS_MAX];
    CB_ASSERT(op == BENCH_PUT);
    uint32_t stream = 2 * calls[job->asker % CONNECTIONS_MAX]++ + 1;
    size_t len = 14 + cb_buf_len(&s->put.text);
    if (stream == 1) {
        put_head(out, 0, SETTINGS, ACK, 0);
    }
    put_head(out, sizeof call - 1, HEADERS, END_HEADERS, stream);
    cb_buf_append_str(out, call);
    put_head(out, 5 + len, DATA, END_STREAM, stream);
    put_be(out, len, 5);
    cb_buf_append_str(out, "\x0a\x0c"); /* PutRequest.key, of 12 bytes */
    put_be(out, job->mark_ns, 8);
    put_be(out, job->asker, 4);
    bench_template_append(&s->put, job->mark_ns, out);
}

/* True when a whole frame has passed; its head is in `line`. */
static bool take_frame(struct bench_reader *r, struct cb_span *in)
{
    for (; in->len > 0 && r->line_len < HEAD_LEN; *in = cb_span(in->ptr + 1, in->len - 1)) {
        r->body_left = r->line_len < 3 ? r->body_left << 8 | *in->ptr : r->body_left;
        r->line[r->line_len++] = (char)*in->ptr;
    }
    size_t len = in->len < r->body_left ? in->len : (size_t)r->body_left;
    *in = cb_span(in->ptr + len, in->len - len);
    r->body_left -= len;
    return r->line_len == HEAD_LEN && r->body_left == 0;
}

/* A call that fails has no message. */
static enum bench_read
read_answer(struct bench_reader *r, enum bench_op op, struct cb_span *in, struct bench_answer *out)
{
    while (take_frame(r, in)) {
        char type = r->line[3];
        r->line_len = 0;
        out->is_good |= type == DATA || op == BENCH_PREPARE;
        if (type == GOAWAY) {
            return BENCH_READ_BROKEN;
        }
        if (op == BENCH_PREPARE || (type == HEADERS && (r->line[4] & END_STREAM) != 0)) {
            if (!out->is_good) {
                bench_answer_refuse(out, "refused");
            }
            return BENCH_READ_WHOLE;
        }
    }
    return BENCH_READ_MORE;
}

static void init(struct bench_speech *s, const struct bench_plan *plan)
{
    *s = (struct bench_speech){
        .prepare = prepare, .ask = ask, .read = read_answer, .says_more = true, .plan = plan};
    cb_put_u8(&s->put.text, 0x12); /* PutRequest.value */
    cb_put_varint(&s->put.text, plan->body_len);
    bench_template_body(&s->put, plan->body_len);
}

int main(int argc, char **argv)
{
    static const struct bench_dialect dialect = {
        .program = "etcd_load",
        .summary = "Puts keys into etcd, as 'coolbeans bench put' puts jobs.",
        .init = init,
    };
    return bench_main(argc, argv, &dialect);
}
