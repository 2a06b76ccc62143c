#include "node/loop/loop.h"

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_trace.h"

/* ---- timers ---- */

static void on_timer(uv_timer_t *uv)
{
    struct loop_timer *t = uv->data;
    if (t->read(t->clock) < t->at_ns) {
        loop_timer_set(t, t->at_ns);
    } else {
        t->fire(t);
    }
}

void loop_timer_init(struct loop_timer *t, uv_loop_t *loop)
{
    CB_ASSERT(uv_timer_init(loop, &t->uv) == 0);
    t->uv.data = t;
}

/* At least 1 ms: a timer that sets itself to 0 would keep libuv from its sockets. */
void loop_timer_set(struct loop_timer *t, uint64_t at_ns)
{
    t->at_ns = at_ns;
    if (at_ns == LOOP_NEVER) {
        CB_ASSERT(uv_timer_stop(&t->uv) == 0);
        return;
    }
    uint64_t now = t->read(t->clock);
    uint64_t ms = at_ns > now ? (at_ns - now + CB_NS_PER_MS - 1) / CB_NS_PER_MS : 1;
    uv_update_time(t->uv.loop);
    CB_ASSERT(uv_timer_start(&t->uv, on_timer, ms, 0) == 0);
}

/* ---- threads ---- */

struct work {
    uv_work_t uv;
    const char *step;
    void (*run)(void *arg);
    void (*done)(void *arg);
    void *arg;
};

static void run_work(uv_work_t *uv)
{
    const struct work *w = uv->data;
    uint64_t begun_ns = uv_hrtime();
    w->run(w->arg);
    cb_trace(w->step, uv_hrtime() - begun_ns);
}

static void on_work_done(uv_work_t *uv, int status)
{
    CB_ASSERT(status == 0);
    struct work *w = uv->data;
    w->done(w->arg);
    cb_free(w);
}

void loop_work(
    uv_loop_t *loop, const char *step, void (*run)(void *arg), void (*done)(void *arg), void *arg)
{
    struct work *w = cb_calloc(1, sizeof(*w));
    *w = (struct work){.step = step, .run = run, .done = done, .arg = arg};
    w->uv.data = w;
    CB_ASSERT(uv_queue_work(loop, &w->uv, run_work, on_work_done) == 0);
}

static void on_wake_closed(uv_handle_t *wake)
{
    uv_stop(wake->loop);
}

static void on_wake(uv_async_t *wake)
{
    uv_close((uv_handle_t *)wake, on_wake_closed);
}

static void run_loop(void *loop)
{
    uv_run(loop, UV_RUN_DEFAULT);
}

void loop_run_beside(uv_loop_t *loop, void (*run)(void *arg), void *arg)
{
    uv_async_t wake;
    uv_thread_t thread;
    CB_ASSERT(uv_async_init(loop, &wake, on_wake) == 0);
    if (uv_thread_create(&thread, run_loop, loop) != 0) {
        cb_die("cannot start a thread: raise the limit on tasks or memory");
    }
    run(arg);
    CB_ASSERT(uv_async_send(&wake) == 0);
    CB_ASSERT(uv_thread_join(&thread) == 0);
}
