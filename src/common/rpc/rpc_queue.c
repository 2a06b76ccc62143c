/* Starts gRPC operations, and brings their completions to the event loop. */
#include <grpc/support/time.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_cork.h"
#include "common/rpc/rpc_runtime.h"

/* Waking a thread costs about as much as a send. The loop therefore starts operations itself until
 * one iteration sends on BUSY_SENDS streams, and then uses the I/O threads for BUSY_MS. */
#define BUSY_SENDS 8
#define BUSY_MS 100
/* Limits how long the poller holds a completion back to fill a batch. */
#define POLL_BATCH_MAX 32

/* --- tags --- */

static void deliver(struct rpc_task *task)
{
    struct rpc_tag *tag = CB_CONTAINER(task, struct rpc_tag, task);
    atomic_store_explicit(&tag->armed, false, memory_order_relaxed);
    tag->rpc->tags--;
    tag->done(tag, tag->ok);
}

void rpc_tag_init(struct rpc_tag *tag, void (*done)(struct rpc_tag *tag, bool ok))
{
    *tag = (struct rpc_tag){.task.run = deliver, .done = done};
}

void rpc_tag_arm(struct rpc *rpc, struct rpc_tag *tag)
{
    CB_ASSERT(!atomic_load_explicit(&tag->armed, memory_order_relaxed));
    rpc->tags++;
    tag->rpc = rpc;
    atomic_store_explicit(&tag->armed, true, memory_order_release);
}

/* --- any thread --- */

static void complete(struct rpc_tag *tag, bool ok, struct rpc_tasks *completed)
{
    CB_ASSERT(atomic_load_explicit(&tag->armed, memory_order_acquire));
    tag->ok = ok;
    rpc_tasks_push(completed, &tag->task);
}

/* A send usually completes at once. gRPC's cache then returns the completion without waking the
 * poller. It can also return that of another operation. */
static void start(grpc_call *call,
                  const grpc_op *ops,
                  size_t count,
                  struct rpc_tag *tag,
                  struct rpc_tasks *completed)
{
    grpc_completion_queue *queue = tag->rpc->queue;
    void *cached = NULL;
    int ok = 0;
    atomic_store_explicit(&tag->armed, true, memory_order_release); /* this thread's last use */
    grpc_completion_queue_thread_local_cache_init(queue);
    CB_ASSERT(grpc_call_start_batch(call, ops, count, tag, NULL) == GRPC_CALL_OK);
    if (grpc_completion_queue_thread_local_cache_flush(queue, &cached, &ok) == 1) {
        complete(cached, ok != 0, completed);
    }
}

/* --- the poller --- */

/* Waits for a completion, and adds further ones that are ready. Returns false after shutdown. */
static bool collect(struct rpc *rpc, struct rpc_tasks *completed)
{
    gpr_timespec deadline = gpr_inf_future(GPR_CLOCK_MONOTONIC);
    unsigned count = 0;
    do {
        grpc_event event = grpc_completion_queue_next(rpc->queue, deadline, NULL);
        if (event.type != GRPC_OP_COMPLETE) {
            return event.type != GRPC_QUEUE_SHUTDOWN;
        }
        complete(event.tag, event.success != 0, completed);
        deadline = gpr_inf_past(GPR_CLOCK_MONOTONIC);
    } while (++count < POLL_BATCH_MAX && atomic_load_explicit(&rpc->is_busy, memory_order_relaxed));
    return true;
}

void *rpc_queue_poll(void *arg)
{
    struct rpc *rpc = arg;
    struct rpc_tasks completed = {0};
    while (collect(rpc, &completed)) {
        rpc_thread_post_all(rpc->home, rpc_tasks_take(&completed));
    }
    rpc_tasks_push(&completed, &rpc->stopped);
    rpc_thread_post_all(rpc->home, completed);
    return NULL;
}

/* --- an I/O thread --- */

struct batch {
    struct rpc_task task;
    struct rpc_thread *home;
    struct rpc_tasks transfers;
};

static void run_batch(struct rpc_task *task)
{
    struct batch *b = CB_CONTAINER(task, struct batch, task);
    struct rpc_tasks completed = {0};
    for (struct rpc_task *next; (next = rpc_tasks_pop(&b->transfers)) != NULL;) {
        struct rpc_transfer *t = CB_CONTAINER(next, struct rpc_transfer, tag.task);
        /* The stream can complete and be freed before `start` returns. */
        grpc_op op = t->op;
        grpc_call *call = t->call;
        const struct rpc_cork *cork = t->cork;
        grpc_call_ref(call);
        start(call, &op, 1, &t->tag, &completed);
        rpc_cork_push(cork);
        grpc_call_unref(call);
    }
    rpc_thread_post_all(b->home, completed);
    cb_free(b);
}

/* --- the event loop --- */

static void on_idle(uv_idle_t *idle)
{
    (void)idle;
}

static void request_flush(struct rpc *rpc)
{
    CB_ASSERT(uv_idle_start(&rpc->idle, on_idle) == 0);
}

void rpc_defer(struct rpc *rpc, struct rpc_tag *tag)
{
    rpc_tag_arm(rpc, tag);
    complete(tag, true, &rpc->deferred);
    request_flush(rpc);
}

void rpc_start_batch(
    struct rpc *rpc, grpc_call *call, const grpc_op *ops, size_t count, struct rpc_tag *tag)
{
    rpc_tag_arm(rpc, tag);
    start(call, ops, count, tag, &rpc->deferred);
    if (rpc->deferred.first != NULL) {
        request_flush(rpc);
    }
}

static bool update_busy(struct rpc *rpc, const grpc_op *op)
{
    uint64_t now_ms = uv_now(rpc_loop(rpc));
    if (op->op == GRPC_OP_SEND_MESSAGE && ++rpc->sends >= BUSY_SENDS) {
        rpc->busy_until_ms = now_ms + BUSY_MS;
    }
    bool is_busy = now_ms < rpc->busy_until_ms;
    atomic_store_explicit(&rpc->is_busy, is_busy, memory_order_relaxed);
    return is_busy;
}

void rpc_start_transfer(struct rpc *rpc, struct rpc_io *io, struct rpc_transfer *t)
{
    if (io != NULL && update_busy(rpc, &t->op)) {
        rpc_tag_arm(rpc, &t->tag);
        rpc_tasks_push(&io->pending, &t->tag.task);
        request_flush(rpc);
    } else {
        rpc_start_batch(rpc, t->call, &t->op, 1, &t->tag);
        rpc_cork_push(t->cork);
    }
}

/* Tags that the callbacks defer wait for the next iteration, so that a sender who is never blocked
 * cannot keep the loop from its other work. */
void rpc_queue_flush(uv_check_t *check)
{
    struct rpc *rpc = check->data;
    rpc_tasks_run(rpc_tasks_take(&rpc->deferred));
    for (struct rpc_io *io = rpc->io; io < rpc->io + rpc->n_io; io++) {
        if (io->pending.first != NULL) {
            struct batch *b = cb_malloc(sizeof *b);
            *b = (struct batch){.home = rpc->home, .transfers = rpc_tasks_take(&io->pending)};
            rpc_thread_post(io->thread, &b->task, run_batch);
        }
    }
    rpc->sends = 0;
    if (rpc->deferred.first == NULL) {
        CB_ASSERT(uv_idle_stop(&rpc->idle) == 0);
    }
}
