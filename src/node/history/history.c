#include "node/history/history.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_list.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "node/history/history_collector.h"
#include "node/jsm/jsm_namespace.h"

#define TICK_MS 200
/* Events wait this long, so that most jobs end within one batch and are written only once. */
#define UPKEEP_MS 1000
/* A task that makes no progress for this long has hung. Calls and a stop must not wait for it. */
#define HUNG_MS 3000
#define CALLS_MAX 16
/* One batch fills while the thread has the other. The larger one holds 100,000 steps. */
#define BATCH_MIN (256 * CB_KIB)
#define BATCH_MAX (16 * CB_MIB)
#define BATCHES_IN_ROOM 8
#define NICENESS 10
/* Two clocks that differ by more leave open which one is right. */
#define CLOCKS_AGREE_NS CB_NS_PER_S

struct call {
    struct cb_list link;
    struct rpc_call *rpc; /* NULL once it has failed */
    struct history_question question;
};

struct history {
    struct history_config config;
    uv_timer_t tick;
    uv_async_t done;
    bool is_stopped;

    /* The next task. */
    struct history_collector collector;
    uint64_t policies_version;
    uint64_t upkeep_ms;
    struct cb_list calls;
    unsigned n_calls;

    /* The thread owns the task and the store while `is_running` is set. */
    uv_thread_t thread;
    uv_sem_t wake;
    atomic_bool is_running;
    bool is_busy; /* until the loop has taken the results */
    bool is_last_task;
    unsigned progress;
    uint64_t progress_ms;
    struct history_store *store;
    struct history_task task;
    struct call *call;

    struct history_counters counters; /* as of the last task */
    uint64_t task_memory_bytes;
};

/* ---- the thread ---- */

static void run(void *arg)
{
    struct history *h = arg;
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), NICENESS); /* it works without */
    for (bool is_last = false; !is_last;) {
        uv_sem_wait(&h->wake);
        is_last = h->is_last_task;
        history_store_run(h->store, &h->task);
        if (is_last) {
            history_store_destroy(h->store);
        }
        atomic_store(&h->is_running, false);
        CB_ASSERT(uv_async_send(&h->done) == 0);
    }
}

/* ---- tasks ---- */

static uint64_t now_ms(void)
{
    return uv_hrtime() / CB_NS_PER_MS; /* the loop does not run during a stop */
}

static bool has_hung(struct history *h)
{
    unsigned progress = atomic_load(&h->task.progress);
    h->progress_ms = progress != h->progress ? now_ms() : h->progress_ms;
    h->progress = progress;
    return h->is_busy && now_ms() - h->progress_ms >= HUNG_MS;
}

static struct budget_history budget_of(const struct history *h)
{
    const struct budget_disk disk = core_disk(h->config.core);
    return budget_history(&disk, h->counters.file_bytes, core_machine_is_summary(h->config.core));
}

static enum history_mode mode_of(const struct history *h, struct budget_history budget)
{
    return budget.must_yield                          ? HISTORY_YIELD
           : *h->config.bytes_max < HISTORY_BYTES_MIN ? HISTORY_OFF
           : budget.is_low                            ? HISTORY_LOW_DISK
                                                      : HISTORY_ON;
}

static void read_clocks(struct history *h)
{
    const struct prop_clock_word cluster = proposer_clock_tell(core_proposer(h->config.core));
    const struct wall_time wall = core_wall_time(h->config.core);
    struct history_task *t = &h->task;
    uint64_t cluster_ns = cb_max(cluster.now_ns, h->collector.last.stamp_ns);
    bool is_agreed = wall.earliest_ns != 0 && wall.latest_ns - wall.earliest_ns <= CLOCKS_AGREE_NS;
    uint64_t wall_ns = is_agreed ? wall.latest_ns : cb_clock_wall_ns(h->config.clock);
    t->now_ms = cluster_ns / CB_NS_PER_MS;
    t->to_wall_ms = (int64_t)(wall_ns - cluster_ns) / (int64_t)CB_NS_PER_MS;
    t->is_wall_agreed = is_agreed && cluster.knows;
}

static void keep_ended_ids(struct history_task *t, const struct jsm *m)
{
    struct jsm_job_view job;
    uint32_t n = 0;
    for (uint32_t i = 0; i < t->n_ids; i++) {
        if (!jsm_read_job(m, t->ids[i], &job)) {
            t->ids[n++] = t->ids[i];
        }
    }
    t->n_ids = n;
}

static void take_call(struct history *h, const struct jsm *m)
{
    struct cb_list *first = cb_list_first(&h->calls);
    h->call = first != NULL ? CB_CONTAINER(first, struct call, link) : NULL;
    h->task.question = h->call != NULL ? &h->call->question : NULL;
    if (h->call == NULL) {
        return;
    }
    struct history_question *q = &h->call->question;
    cb_list_remove(first);
    h->n_calls--;
    const struct replica_view *view = core_view(h->config.core);
    q->has_no_leader = view->role == REPLICA_LEADER
                           ? !proposer_is_serving(core_proposer(h->config.core))
                           : view->leader_id == 0;
    for (uint32_t i = 0; i < q->query.n_ids; i++) {
        struct jsm_job_view job;
        q->exists[i] = jsm_read_job(m, q->query.ids[i], &job);
        q->is_letter[i] = q->exists[i] && jsm_namespace_has_letter(cb_span_str(q->ns), &job);
        q->is_outside[i] = q->exists[i] && !q->is_letter[i] &&
                           !cb_namespace_contains(cb_span_str(q->ns), job.tube);
        q->created_ms[i] = q->exists[i] ? history_created_ms(jsm_stamp_ns(m) - job.age_ns) : 0;
    }
}

static void fail_calls(struct history *h, const char *why);

static void start_task(struct history *h)
{
    struct core *core = h->config.core;
    const struct jsm *m = core_machine_is_summary(core) ? NULL : core_machine(core);
    struct history_task *t = &h->task;
    if (h->is_busy || *h->config.cluster == 0) {
        return;
    }
    if (m == NULL) {
        fail_calls(h, "it is receiving the state");
    }
    const struct budget_history budget = budget_of(h);
    h->progress_ms = now_ms();
    h->collector.batch_max =
        cb_clamp(core_memory_free(core) / BATCHES_IN_ROOM, BATCH_MIN, BATCH_MAX);
    t->cluster = *h->config.cluster;
    t->mode = mode_of(h, budget);
    /* A size below the least one is often a mistaken unit, which must cost no records. */
    t->bytes_max = *h->config.bytes_max < HISTORY_BYTES_MIN
                       ? budget.bytes_max
                       : cb_min(*h->config.bytes_max, budget.bytes_max);
    t->does_upkeep = m != NULL && (t->is_behind || now_ms() >= h->upkeep_ms);
    if (t->does_upkeep) {
        h->upkeep_ms = now_ms() + UPKEEP_MS;
        keep_ended_ids(t, m);
    }
    read_clocks(h);
    history_collector_fill(&h->collector, t);
    take_call(h, m);
    h->task_memory_bytes += t->batch.cap;
    h->is_busy = true;
    atomic_store(&h->is_running, true);
    uv_sem_post(&h->wake);
}

static void fail_call(struct call *c, const char *why)
{
    if (c->rpc != NULL) {
        rpc_call_fail(c->rpc, RPC_UNAVAILABLE, why);
        c->rpc = NULL;
    }
}

static void destroy_call(struct call *c)
{
    wire_history_query_fini(&c->question.query);
    cb_buf_fini(&c->question.page);
    cb_free(c);
}

static void fail_calls(struct history *h, const char *why)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &h->calls)
    {
        cb_list_remove(it);
        fail_call(CB_CONTAINER(it, struct call, link), why);
        destroy_call(CB_CONTAINER(it, struct call, link));
    }
    h->n_calls = 0;
    if (h->call != NULL) {
        fail_call(h->call, why);
    }
}

static void finish_task(struct history *h)
{
    struct history_task *t = &h->task;
    struct call *c = h->call;
    if (c != NULL && c->rpc != NULL && c->question.failure[0] == '\0') {
        rpc_call_reply(c->rpc, &c->question.page);
    } else if (c != NULL) {
        fail_call(c, c->question.failure);
    }
    if (c != NULL) {
        destroy_call(c);
    }
    h->call = NULL;
    h->counters = t->counters;
    h->task_memory_bytes = t->memory_bytes;
    h->is_busy = false;
    history_collector_finish(&h->collector, t);
}

static bool is_urgent(const struct history *h)
{
    return h->n_calls > 0 || history_collector_is_urgent(&h->collector);
}

static void on_done(uv_async_t *async)
{
    struct history *h = async->data;
    if (h->is_busy && !atomic_load(&h->is_running)) {
        finish_task(h);
        if (is_urgent(h) || h->task.is_behind) {
            start_task(h);
        }
    }
}

static void on_tick(uv_timer_t *timer)
{
    struct history *h = timer->data;
    if (has_hung(h)) {
        fail_calls(h, "its history does not respond");
    } else if (is_urgent(h) || (h->collector.is_needed && now_ms() >= h->upkeep_ms) ||
               mode_of(h, budget_of(h)) != h->task.mode) {
        start_task(h);
    }
}

/* ---- from the state machine ---- */

static struct history_state state_of(struct history *h, const struct jsm *m, bool is_new)
{
    bool has_policies = is_new || jsm_read_policies_version(m) != h->policies_version;
    h->policies_version = jsm_read_policies_version(m);
    return (struct history_state){.mark = {jsm_index(m), jsm_log_digest(m), jsm_stamp_ns(m)},
                                  .next_id = jsm_read_next_id(m),
                                  .policies = has_policies ? jsm_read_policies(m) : NULL};
}

static void on_event(void *data, const struct jsm_event *event)
{
    history_collector_event(&((struct history *)data)->collector, event);
}

static void on_applied(void *data, const struct replica_entry *entry, const struct jsm *m)
{
    struct history *h = data;
    const struct history_state state = state_of(h, m, entry == NULL);
    history_collector_applied(&h->collector, &state, entry == NULL);
    if (is_urgent(h)) {
        start_task(h);
    }
}

/* ---- from clients ---- */

static void on_call(void *ctx, struct rpc_call *rpc, struct cb_span request)
{
    struct history *h = ctx;
    struct call *c = cb_calloc(1, sizeof(*c));
    const struct wire_history_query *q = &c->question.query;
    enum wire_error decoded = wire_history_query_decode(&c->question.query, request);
    struct cb_span ns = rpc_call_namespace(rpc);
    memcpy(c->question.ns, ns.ptr, ns.len);
    if (decoded == WIRE_OK && !cb_namespace_enter(ns, c->question.query.tube)) {
        decoded = WIRE_BAD_RANGE;
    }
    if (decoded != WIRE_OK) {
        rpc_call_fail(rpc, RPC_INVALID_ARGUMENT, wire_error_text(decoded));
    } else if (h->is_stopped || *h->config.cluster == 0) {
        rpc_call_fail(rpc, RPC_UNAVAILABLE, "the node is starting or stopping");
    } else if (q->cluster != 0 && q->cluster != *h->config.cluster) {
        rpc_call_fail(rpc, RPC_FAILED_PRECONDITION, "it belongs to another cluster");
    } else if (h->n_calls == CALLS_MAX) {
        rpc_call_fail(rpc, RPC_RESOURCE_EXHAUSTED, "too many queries of the history at once");
    } else {
        c->rpc = rpc;
        cb_list_push_back(&h->calls, &c->link);
        h->n_calls++;
        start_task(h);
        return;
    }
    destroy_call(c);
}

/* ---- life ---- */

struct history *
history_create(uv_loop_t *loop, struct rpc_server *server, const struct history_config *config)
{
    struct history *h = cb_calloc(1, sizeof(*h));
    h->config = *config;
    h->store = history_store_create(config->data_dir);
    const struct history_state state = state_of(h, core_machine(config->core), true);
    h->collector.batch_max = BATCH_MAX;
    history_collector_start(&h->collector, &state);
    cb_list_init(&h->calls);
    CB_ASSERT(uv_sem_init(&h->wake, 0) == 0 && uv_async_init(loop, &h->done, on_done) == 0);
    CB_ASSERT(uv_timer_init(loop, &h->tick) == 0);
    CB_ASSERT(uv_timer_start(&h->tick, on_tick, TICK_MS, TICK_MS) == 0);
    h->done.data = h->tick.data = h;
    int rv = uv_thread_create(&h->thread, run, h);
    if (rv != 0) {
        cb_die("cannot start the history's thread: %s: raise the limit on threads or memory",
               uv_strerror(rv));
    }
    CB_ASSERT(pthread_detach(h->thread) == 0); /* a stop must not wait for a disk that hangs */
    const struct rpc_method method = {.path = WIRE_JOBS_LIST_HISTORY, .ctx = h, .on_call = on_call};
    rpc_server_add(server, &method, 1);
    core_watch(config->core, on_applied, h);
    core_watch_events(config->core, on_event);
    return h;
}

void history_stop(struct history *h)
{
    h->is_stopped = true;
    fail_calls(h, "the node is stopping");
}

static bool wait_for_task(struct history *h)
{
    while (atomic_load(&h->is_running) && !has_hung(h)) {
        uv_sleep(1);
    }
    if (h->is_busy && !atomic_load(&h->is_running)) {
        finish_task(h);
    }
    return !h->is_busy;
}

void history_close(struct history *h)
{
    if (wait_for_task(h) && h->collector.is_needed) {
        h->is_last_task = true;
        start_task(h);
        (void)wait_for_task(h); /* the next start notices what is missing */
    }
}

struct history_counters history_counters(const struct history *h)
{
    struct history_counters counters = h->counters;
    counters.dropped += h->collector.dropped;
    return counters;
}

uint64_t history_memory_bytes(const struct history *h)
{
    return h->collector.batch.cap + h->task_memory_bytes;
}
