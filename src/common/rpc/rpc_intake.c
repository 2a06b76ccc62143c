#include "common/rpc/rpc_intake.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/rpc/rpc.h"

/* A message of the default job size needs no turn. */
#define FREE_BYTES (128 * CB_KIB)
/* A frozen client loses its turn long before the sessions of those behind it expire. */
#define SILENCE_MS 3000

/* RFC 9113, 4.1 and 6.9 */
enum { STREAM_AT = 5, HEADER_LEN = 9, UPDATE_LEN = 13 };

struct rpc_intake {
    /* Under the lock. */
    struct cb_list link; /* in `line` */
    unsigned refs;
    uint64_t credit; /* that gRPC has given since the last receive began */

    unsigned turns;
    _Atomic unsigned silent_ms;
    uint8_t head[UPDATE_LEN]; /* of the next frame */
    size_t head_len;
    size_t rest; /* of the frame that is passing */
    struct cb_buf withheld;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct cb_list line = {&line, &line}; /* the first ones have their turn */
static atomic_bool is_held;

struct rpc_intake *rpc_intake_create(unsigned turns)
{
    struct rpc_intake *in = cb_calloc(1, sizeof *in);
    in->turns = turns;
    in->refs = 1;
    cb_list_init(&in->link);
    return in;
}

/* --- turns --- */

void rpc_hold_older_clients(bool on)
{
    atomic_store_explicit(&is_held, on, memory_order_relaxed);
}

void rpc_intake_heard(struct rpc_intake *in)
{
    if (in != NULL) {
        in->silent_ms = 0;
    }
}

void rpc_intake_waited(struct rpc_intake *in, unsigned ms)
{
    pthread_mutex_lock(&lock);
    in->silent_ms += ms;
    if (in->silent_ms >= SILENCE_MS) {
        cb_list_remove(&in->link);
    }
    pthread_mutex_unlock(&lock);
}

static bool has_turn(struct rpc_intake *in)
{
    unsigned ahead = 0;
    rpc_intake_heard(in); /* it has no reason to send while it waits */
    if (!cb_list_is_linked(&in->link)) {
        cb_list_push_back(&line, &in->link);
    }
    for (struct cb_list *it = line.next; it != &in->link && ahead < in->turns; it = it->next) {
        ahead++;
    }
    return ahead < in->turns && !is_held;
}

/* Ends the turn, and changes the number of references. */
static void restart(struct rpc_intake *in, int refs)
{
    if (in == NULL) {
        return;
    }
    pthread_mutex_lock(&lock);
    in->credit = 0;
    cb_list_remove(&in->link);
    in->refs += (unsigned)refs;
    bool is_unused = in->refs == 0;
    pthread_mutex_unlock(&lock);
    if (is_unused) {
        cb_buf_fini(&in->withheld);
        cb_free(in);
    }
}

void rpc_intake_ref(struct rpc_intake *in)
{
    restart(in, 1);
}

void rpc_intake_unref(struct rpc_intake *in)
{
    restart(in, -1);
}

void rpc_intake_restart(struct rpc_intake *in)
{
    restart(in, 0);
}

/* --- frames --- */

/* Only between two frames. */
static void release(struct rpc_intake *in, uint32_t new_credit, struct cb_buf *out)
{
    if (cb_buf_len(&in->withheld) == 0) {
        return;
    }
    pthread_mutex_lock(&lock);
    in->credit += in->refs > 1 ? new_credit : 0;
    bool may_send = in->credit <= FREE_BYTES || has_turn(in);
    pthread_mutex_unlock(&lock);
    if (may_send) {
        struct cb_span frames = cb_buf_span(&in->withheld);
        cb_buf_append(out, frames.ptr, frames.len);
        cb_buf_consume(&in->withheld, frames.len);
    }
}

static uint32_t number_at(const uint8_t *at)
{
    uint32_t number;
    memcpy(&number, at, sizeof number);
    return ntohl(number);
}

static bool is_update(const uint8_t *frame)
{
    static const uint8_t length_and_type[] = {0, 0, 4, 8};
    return memcmp(frame, length_and_type, sizeof length_and_type) == 0;
}

uint64_t rpc_intake_credit(struct cb_span bytes)
{
    uint64_t credit = 0;
    for (size_t at = 0; at < bytes.len; at += UPDATE_LEN) {
        if (bytes.len - at < UPDATE_LEN || !is_update(bytes.ptr + at)) {
            return 0;
        }
        credit += number_at(bytes.ptr + at + HEADER_LEN);
    }
    return credit;
}

static void take_head_byte(struct rpc_intake *in, uint8_t byte, struct cb_buf *out)
{
    in->head[in->head_len++] = byte;
    if (in->head_len == UPDATE_LEN) {
        cb_buf_append(&in->withheld, in->head, UPDATE_LEN);
        release(in, number_at(in->head + HEADER_LEN), out);
        in->head_len = 0;
    } else if (in->head_len == HEADER_LEN &&
               (!is_update(in->head) || number_at(in->head + STREAM_AT) == 0)) {
        release(in, 0, out);
        cb_buf_append(out, in->head, HEADER_LEN);
        in->rest = number_at(in->head) >> 8;
        in->head_len = 0;
    }
}

bool rpc_intake_filter(struct rpc_intake *in, struct cb_span bytes, struct cb_buf *out)
{
    for (size_t at = 0; at < bytes.len;) {
        size_t len = cb_min(in->rest, bytes.len - at);
        if (len == 0) {
            take_head_byte(in, bytes.ptr[at++], out);
        } else {
            cb_buf_append(out, bytes.ptr + at, len);
            in->rest -= len;
            at += len;
        }
    }
    if (in->rest == 0) {
        release(in, 0, out);
    }
    return cb_buf_len(&in->withheld) > 0;
}
