/* Late deletes after the cluster has gone back in time.
 *
 * The cluster then issues job ids again. A worker that lost its connection may reconnect and delete
 * the job that it has finished, and that id can now belong to a new job. The proxy therefore
 * remembers the jobs of the connections that it closed, and replies NOT_FOUND to the first delete
 * of each by a connection that has not reserved it. At worst, a job runs twice. */
#include "common/base/cb_hash.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_namespace.h"

/* Limits the time in which a legitimate delete of a new job can be taken for a late one. */
#define GUARD_NS (3600 * CB_NS_PER_S)

/* A delete from another namespace must not use up a job's guard. */
static uint64_t key_of(struct cb_span ns, uint64_t job)
{
    return ns.len > 0 ? cb_hash_seeded(ns.ptr, ns.len, job) : job;
}

static void note_interrupted(const struct engine_client *c, uint64_t job)
{
    uint64_t key = key_of(engine_namespace_name(c), job);
    cb_buf_append(&c->engine->late.interrupted, &key, sizeof key);
}

void engine_late_closing(struct engine_client *c)
{
    engine_jobs_each(c, note_interrupted);
}

void engine_late_attached(struct engine *e)
{
    cb_buf_fini(&e->late.interrupted);
}

static void guard(struct engine_late *late, uint64_t job)
{
    if (job != 0 && cb_map_get(&late->guarded, job) == NULL) {
        cb_map_put(&late->guarded, job, late);
    }
}

static void expire(struct engine *e)
{
    if (e->late.until_ns != 0 && e->now_ns >= e->late.until_ns) {
        cb_map_fini(&e->late.guarded);
        cb_map_init(&e->late.guarded);
        e->late.until_ns = 0;
    }
}

void engine_late_guard(struct engine *e)
{
    const struct cb_span jobs = cb_buf_span(&e->late.interrupted);
    expire(e);
    for (size_t at = 0; at < jobs.len; at += sizeof(uint64_t)) {
        uint64_t job;
        memcpy(&job, jobs.ptr + at, sizeof job);
        guard(&e->late, job);
    }
    /* These deletes got no reply, so their clients may retry them. */
    for (uint64_t n = e->queue.first; n < engine_queue_next(&e->queue); n++) {
        const struct cb_command *command = &engine_queue_get(&e->queue, n)->wire.command;
        if (command->op == CB_OP_DELETE || command->op == CB_OP_DELETE_IN) {
            guard(&e->late, key_of(command->tube, command->id));
        }
    }
    cb_buf_fini(&e->late.interrupted);
    e->late.until_ns = e->now_ns + GUARD_NS;
}

bool engine_late_take_delete(struct engine_client *c, uint64_t job)
{
    struct engine *e = c->engine;
    expire(e);
    return e->late.until_ns != 0 && job != 0 && !engine_jobs_may_contain(c, job) &&
           cb_map_remove(&e->late.guarded, key_of(engine_namespace_name(c), job)) != NULL;
}

void engine_late_fini(struct engine *e)
{
    cb_buf_fini(&e->late.interrupted);
    cb_map_fini(&e->late.guarded);
}
