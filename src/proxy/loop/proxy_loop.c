#include "proxy/loop/proxy_loop.h"

#include <signal.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/sys/cb_trace.h"

#define TICK_MS 1000

static void on_timer(uv_timer_t *handle)
{
    struct proxy_loop *p = handle->data;
    p->timer_ns = 0; /* the end of the turn does the work and sets the timer again */
}

static void on_prepare(uv_prepare_t *handle)
{
    struct proxy_loop *p = handle->data;
    p->callbacks.end_turn(p->callbacks.ctx);
    cb_trace_turn(&p->turn_cpu_ns);
}

static void on_check(uv_check_t *handle)
{
    struct proxy_loop *p = handle->data;
    p->callbacks.end_turn(p->callbacks.ctx);
}

static void on_tick(uv_timer_t *handle)
{
    struct proxy_loop *p = handle->data;
    p->callbacks.tick(p->callbacks.ctx);
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct proxy_loop *p = handle->data;
    p->callbacks.signal(p->callbacks.ctx, number);
}

void proxy_loop_init(struct proxy_loop *p)
{
    *p = (struct proxy_loop){.timer_ns = 0};
    int e = uv_loop_init(&p->uv);
    if (e != 0) {
        cb_die("coolbeans-proxy: cannot create the event loop: %s", uv_strerror(e));
    }
}

static void catch_signals(struct proxy_loop *p)
{
    static const int numbers[PROXY_LOOP_SIGNALS] = {SIGTERM, SIGINT, SIGUSR1, SIGUSR2, SIGHUP};
    for (size_t i = 0; i < PROXY_LOOP_SIGNALS; i++) {
        int e = uv_signal_init(&p->uv, &p->signals[i]);
        p->signals[i].data = p;
        e = e != 0 ? e : uv_signal_start(&p->signals[i], on_signal, numbers[i]);
        if (e != 0) {
            cb_die("coolbeans-proxy: cannot handle signal %d: %s", numbers[i], uv_strerror(e));
        }
    }
}

void proxy_loop_start(struct proxy_loop *p, const struct proxy_loop_callbacks *callbacks)
{
    p->callbacks = *callbacks;
    /* None of these can fail on a fresh loop. */
    (void)uv_prepare_init(&p->uv, &p->prepare);
    (void)uv_check_init(&p->uv, &p->check);
    (void)uv_timer_init(&p->uv, &p->timer);
    (void)uv_timer_init(&p->uv, &p->ticker);
    p->prepare.data = p->check.data = p->timer.data = p->ticker.data = p;
    (void)uv_prepare_start(&p->prepare, on_prepare);
    (void)uv_check_start(&p->check, on_check);
    catch_signals(p);
}

void proxy_loop_start_ticks(struct proxy_loop *p)
{
    (void)uv_timer_start(&p->ticker, on_tick, 0, TICK_MS); /* fails only while closing */
}

void proxy_loop_wake_at(struct proxy_loop *p, uint64_t wake_ns, uint64_t now_ns)
{
    if (wake_ns == p->timer_ns) {
        return;
    }
    p->timer_ns = wake_ns;
    uint64_t wait_ms = wake_ns > now_ns ? (wake_ns - now_ns + CB_NS_PER_MS - 1) / CB_NS_PER_MS : 0;
    (void)uv_timer_start(&p->timer, on_timer, wait_ms, 0); /* fails only while closing */
}

void proxy_loop_run(struct proxy_loop *p)
{
    (void)uv_run(&p->uv, UV_RUN_DEFAULT);
    int e = uv_loop_close(&p->uv);
    CB_ASSERT(e == 0);
}

void proxy_loop_stop(struct proxy_loop *p)
{
    uv_close((uv_handle_t *)&p->prepare, NULL);
    uv_close((uv_handle_t *)&p->check, NULL);
    uv_close((uv_handle_t *)&p->timer, NULL);
    uv_close((uv_handle_t *)&p->ticker, NULL);
    for (size_t i = 0; i < PROXY_LOOP_SIGNALS; i++) {
        uv_close((uv_handle_t *)&p->signals[i], NULL);
    }
}
