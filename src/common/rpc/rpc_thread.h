/* A libuv loop with an inbox of tasks. Not for other folders.
 *
 * Posting a task is how the threads of this layer communicate. The object around a task belongs to
 * the receiver from then on, so objects need no locks (ADR 29).
 * Owns:     the inbox; after rpc_thread_start also the thread and its loop.
 * Threads:  any thread may post. The creator stops or releases it, after all other threads that
 *           post to it have been joined.
 * Errors:   the process exits if it cannot get a thread or a descriptor. */
#ifndef CB_COMMON_RPC_RPC_THREAD_H
#define CB_COMMON_RPC_RPC_THREAD_H

#include <pthread.h>
#include <uv.h>

struct rpc_task {
    struct rpc_task *next;
    void (*run)(struct rpc_task *task); /* may free the task, or post it again */
};

/* A queue of tasks. All zero is empty. */
struct rpc_tasks {
    struct rpc_task *first;
    struct rpc_task *last;
};

void rpc_tasks_push(struct rpc_tasks *tasks, struct rpc_task *task);
/* Removes and returns the oldest task, or NULL. */
struct rpc_task *rpc_tasks_pop(struct rpc_tasks *tasks);
/* Returns all tasks, and leaves `tasks` empty. */
struct rpc_tasks rpc_tasks_take(struct rpc_tasks *tasks);
void rpc_tasks_run(struct rpc_tasks tasks);

struct rpc_thread;

/* Starts a thread with a new loop. `name` has at most 15 characters, and appears in top -H. */
struct rpc_thread *rpc_thread_start(const char *name);
/* Waits until the thread has run its tasks and closed its handles, and frees it. */
void rpc_thread_stop(struct rpc_thread *t);

/* Adds an inbox to the calling thread's loop. The tasks in `follow_ups` (may be NULL) run right
 * after those of the inbox, for a few rounds. The caller runs any that remain. */
struct rpc_thread *rpc_thread_adopt(uv_loop_t *loop, struct rpc_tasks *follow_ups);
/* Closes that inbox. The loop frees it. */
void rpc_thread_release(struct rpc_thread *t);

/* Makes `t` call run(task). Tasks run in the order in which they were posted. */
void rpc_thread_post(struct rpc_thread *t,
                     struct rpc_task *task,
                     void (*run)(struct rpc_task *task));
/* Posts several tasks with at most one wake-up. */
void rpc_thread_post_all(struct rpc_thread *t, struct rpc_tasks tasks);

uv_loop_t *rpc_thread_loop(struct rpc_thread *t);
/* Returns the buffer that all reads on this thread share. */
uv_buf_t rpc_thread_buffer(struct rpc_thread *t);

/* Starts a named thread without a loop. */
pthread_t rpc_thread_spawn(const char *name, void *(*run)(void *arg), void *arg);

#endif
