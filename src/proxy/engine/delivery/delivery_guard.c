/* A guard against reissued job ids.
 *
 * A cluster that has lost committed entries issues job ids again. A worker that lost its connection
 * may reconnect and delete the job that it has finished, and that id can now belong to a new job.
 * The proxy therefore remembers the jobs of the connections that it closed, and replies NOT_FOUND
 * to the first delete of each by a connection that has not reserved it. At worst, a job runs
 * twice. */
#include "common/base/cb_hash.h"
#include "proxy/engine/delivery/delivery_internal.h"

/* Limits the time in which a legitimate delete of a new job can be refused. */
#define GUARD_NS (3600 * CB_NS_PER_S)

/* A delete from another namespace must not use up a job's guard. */
static uint64_t key_of(struct cb_span ns, uint64_t job)
{
    return ns.len > 0 ? cb_hash_seeded(ns.ptr, ns.len, job) : job;
}

void delivery_note_interrupted(struct delivery *d, struct cb_span ns, uint64_t job)
{
    uint64_t key = key_of(ns, job);
    cb_buf_append(&d->interrupted, &key, sizeof key);
}

void delivery_forget_interrupted(struct delivery *d)
{
    cb_buf_fini(&d->interrupted);
}

static void guard(struct delivery *d, uint64_t key)
{
    if (key != 0 && cb_map_get(&d->guarded, key) == NULL) {
        cb_map_put(&d->guarded, key, d);
    }
}

void delivery_guard_ids(struct delivery *d)
{
    const struct cb_span keys = cb_buf_span(&d->interrupted);
    const struct session_range open = session_requests(d->session);
    if (d->env->now_ns >= d->guarded_until_ns) {
        cb_map_fini(&d->guarded);
        cb_map_init(&d->guarded);
    }
    for (size_t at = 0; at < keys.len; at += sizeof(uint64_t)) {
        uint64_t key;
        memcpy(&key, keys.ptr + at, sizeof key);
        guard(d, key);
    }
    /* These deletes got no reply, so their clients may retry them. */
    for (uint64_t n = open.first; n < open.end; n++) {
        const struct cb_command *command = &session_request_at(d->session, n)->wire.command;
        if (command->op == CB_OP_DELETE || command->op == CB_OP_DELETE_IN) {
            guard(d, key_of(command->tube, command->id));
        }
    }
    delivery_forget_interrupted(d);
    cb_buf_clear(&d->received_jobs); /* these ids can now be those of other puts */
    d->guarded_until_ns = d->env->now_ns + GUARD_NS;
}

bool delivery_is_guarded(const struct delivery *d, struct cb_span ns, uint64_t job)
{
    return d->env->now_ns < d->guarded_until_ns && job != 0 &&
           cb_map_get(&d->guarded, key_of(ns, job)) != NULL;
}

void delivery_unguard(struct delivery *d, struct cb_span ns, uint64_t job)
{
    (void)cb_map_remove(&d->guarded, key_of(ns, job));
}
