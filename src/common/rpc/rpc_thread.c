#include "common/rpc/rpc_thread.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"

/* Limits how long tasks that cause further tasks keep the loop from its other work. */
#define FOLLOW_UP_ROUNDS 3

struct rpc_thread {
    pthread_mutex_t lock; /* guards `inbox` */
    struct rpc_tasks inbox;
    /* An eventfd. With libuv 1.44's uv_async_t, a receiver that preempts the sender spins. */
    int wakeup_fd;
    uv_poll_t wakeup;
    struct rpc_tasks *follow_ups; /* may be NULL */

    /* Only after rpc_thread_start. */
    pthread_t id;
    uv_loop_t own_loop;
    struct rpc_task stop;

    char buffer[64 * CB_KIB];
};

/* --- queues of tasks --- */

static void append(struct rpc_tasks *tasks, struct rpc_tasks more)
{
    if (tasks->first == NULL) {
        tasks->first = more.first;
    } else {
        tasks->last->next = more.first;
    }
    tasks->last = more.last;
}

void rpc_tasks_push(struct rpc_tasks *tasks, struct rpc_task *task)
{
    task->next = NULL;
    append(tasks, (struct rpc_tasks){task, task});
}

struct rpc_task *rpc_tasks_pop(struct rpc_tasks *tasks)
{
    struct rpc_task *task = tasks->first;
    if (task != NULL) {
        tasks->first = task->next;
    }
    return task;
}

struct rpc_tasks rpc_tasks_take(struct rpc_tasks *tasks)
{
    struct rpc_tasks all = *tasks;
    *tasks = (struct rpc_tasks){0};
    return all;
}

void rpc_tasks_run(struct rpc_tasks tasks)
{
    for (struct rpc_task *task; (task = rpc_tasks_pop(&tasks)) != NULL;) {
        task->run(task);
    }
}

/* --- the inbox --- */

void rpc_thread_post_all(struct rpc_thread *t, struct rpc_tasks tasks)
{
    if (tasks.first == NULL) {
        return;
    }
    CB_ASSERT(pthread_mutex_lock(&t->lock) == 0);
    bool was_empty = t->inbox.first == NULL;
    append(&t->inbox, tasks);
    CB_ASSERT(pthread_mutex_unlock(&t->lock) == 0);
    if (was_empty) {
        CB_ASSERT(eventfd_write(t->wakeup_fd, 1) == 0);
    }
}

void rpc_thread_post(struct rpc_thread *t,
                     struct rpc_task *task,
                     void (*run)(struct rpc_task *task))
{
    *task = (struct rpc_task){.run = run};
    rpc_thread_post_all(t, (struct rpc_tasks){task, task});
}

static void on_wakeup(uv_poll_t *wakeup, int status, int events)
{
    struct rpc_thread *t = wakeup->data;
    eventfd_t count;
    (void)events;
    CB_ASSERT(status == 0);
    (void)eventfd_read(t->wakeup_fd, &count); /* first, or a later post's wake-up would be lost */
    CB_ASSERT(pthread_mutex_lock(&t->lock) == 0);
    struct rpc_tasks tasks = rpc_tasks_take(&t->inbox);
    CB_ASSERT(pthread_mutex_unlock(&t->lock) == 0);
    rpc_tasks_run(tasks);
    for (int i = 0; t->follow_ups != NULL && i < FOLLOW_UP_ROUNDS; i++) {
        rpc_tasks_run(rpc_tasks_take(t->follow_ups));
    }
}

static void open_inbox(struct rpc_thread *t, uv_loop_t *loop)
{
    t->wakeup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (t->wakeup_fd < 0) {
        cb_die("cannot create an eventfd for gRPC (%s); raise the limit of open files",
               strerror(errno));
    }
    CB_ASSERT(pthread_mutex_init(&t->lock, NULL) == 0);
    CB_ASSERT(uv_poll_init(loop, &t->wakeup, t->wakeup_fd) == 0);
    t->wakeup.data = t;
    CB_ASSERT(uv_poll_start(&t->wakeup, UV_READABLE, on_wakeup) == 0);
}

static void destroy(struct rpc_thread *t)
{
    CB_ASSERT(t->inbox.first == NULL && pthread_mutex_destroy(&t->lock) == 0);
    (void)close(t->wakeup_fd);
    cb_free(t);
}

uv_loop_t *rpc_thread_loop(struct rpc_thread *t)
{
    return t->wakeup.loop;
}

uv_buf_t rpc_thread_buffer(struct rpc_thread *t)
{
    return uv_buf_init(t->buffer, sizeof t->buffer);
}

/* --- the caller's thread --- */

struct rpc_thread *rpc_thread_adopt(uv_loop_t *loop, struct rpc_tasks *follow_ups)
{
    struct rpc_thread *t = cb_calloc(1, sizeof *t);
    t->follow_ups = follow_ups;
    open_inbox(t, loop);
    return t;
}

static void on_released(uv_handle_t *wakeup)
{
    destroy(wakeup->data);
}

void rpc_thread_release(struct rpc_thread *t)
{
    uv_close((uv_handle_t *)&t->wakeup, on_released);
}

/* --- new threads --- */

pthread_t rpc_thread_spawn(const char *name, void *(*run)(void *arg), void *arg)
{
    pthread_t id;
    int error = pthread_create(&id, NULL, run, arg);
    if (error != 0) {
        cb_die("cannot start a thread for gRPC (%s); raise the limit of processes",
               strerror(error));
    }
    (void)pthread_setname_np(id, name); /* fails without /proc */
    return id;
}

static void *run_loop(void *loop)
{
    (void)uv_run(loop, UV_RUN_DEFAULT);
    return NULL;
}

struct rpc_thread *rpc_thread_start(const char *name)
{
    struct rpc_thread *t = cb_calloc(1, sizeof *t);
    int error = uv_loop_init(&t->own_loop);
    if (error != 0) {
        cb_die("cannot create an event loop for gRPC (%s); raise the limit of open files",
               uv_strerror(error));
    }
    open_inbox(t, &t->own_loop);
    t->id = rpc_thread_spawn(name, run_loop, &t->own_loop);
    return t;
}

static void close_inbox(struct rpc_task *stop)
{
    uv_close((uv_handle_t *)&CB_CONTAINER(stop, struct rpc_thread, stop)->wakeup, NULL);
}

void rpc_thread_stop(struct rpc_thread *t)
{
    rpc_thread_post(t, &t->stop, close_inbox);
    CB_ASSERT(pthread_join(t->id, NULL) == 0);
    CB_ASSERT(uv_loop_close(&t->own_loop) == 0);
    destroy(t);
}
