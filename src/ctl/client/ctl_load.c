#include "ctl/client/ctl_load.h"

#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"

/* Limits the bodies in one call, except for the last. The reply must come within seconds. */
#define CALL_BYTES CB_MIB

static void take_source(struct ctl_source *out, uint64_t id, struct cb_reply *reply)
{
    const struct cb_progress *p = &reply->progress;
    *out = (struct ctl_source){.id = id,
                               .is_new = reply->code == CB_REPLY_DONE,
                               .position = p->position,
                               .last_id = p->last_id,
                               .ids_from = p->ids_from,
                               .ids_below = p->ids_below,
                               .note_len = p->note.len};
    if (p->note.len > 0) {
        memcpy(out->note, p->note.ptr, p->note.len);
    }
    cb_reply_fini(reply);
}

bool ctl_load_find(struct ctl_leader *l, uint64_t source, bool *found, struct ctl_source *out)
{
    struct cb_reply reply = {0};
    bool ok =
        ctl_admin_apply(l, &(struct cb_command){.op = CB_OP_LOAD_FIND, .token = source}, 1, &reply);
    *found = reply.code == CB_REPLY_REPEATED;
    take_source(out, source, &reply);
    return ok;
}

bool ctl_load_begin(struct ctl_leader *l,
                    uint64_t source,
                    uint64_t next_id,
                    bool must_be_empty,
                    struct cb_span note,
                    struct ctl_source *out)
{
    if (next_id > CB_ID_RAISED_MAX) {
        return CB_FAIL(ctl_leader_error(l),
                       "the job ids reach %" PRIu64 ", but a cluster accepts at most %" PRIu64,
                       next_id - 1, CB_ID_RAISED_MAX - 1);
    }
    const struct cb_command command = {.op = CB_OP_LOAD_BEGIN,
                                       .token = source,
                                       .id = next_id,
                                       .count = must_be_empty ? 0 : UINT32_MAX,
                                       .note = note};
    struct cb_reply reply;
    if (!ctl_admin_apply(l, &command, 1, &reply)) {
        return false;
    }
    take_source(out, source, &reply);
    return reply.code != CB_REPLY_REFUSED ||
           CB_FAIL(ctl_leader_error(l),
                   "the cluster has %" PRIu64
                   " job%s already, possibly the same ones; to load these too, use --add or --tube",
                   reply.count, ctl_text_plural(reply.count));
}

uint64_t ctl_load_export_source(uint64_t next_id)
{
    return cb_hash_seeded("export", strlen("export"), next_id) | 1;
}

static bool is_loaded(struct ctl_leader *l, const struct cb_reply *reply)
{
    if (reply->code == CB_REPLY_FULL) {
        return CB_FAIL(ctl_leader_error(l),
                       "the cluster is full (OUT_OF_MEMORY); 'coolbeans status' names the cause");
    }
    return reply->code == CB_REPLY_DONE || reply->code == CB_REPLY_REPEATED ||
           CB_FAIL(ctl_leader_error(l),
                   "the cluster's record of this load has changed; run the command again");
}

static struct cb_command command_of(const struct archive_job *job, uint64_t now_ns)
{
    return (struct cb_command){
        .op = CB_OP_LOAD_JOB,
        .id = job->id,
        .state = job->state == CB_STATE_RESERVED ? CB_STATE_READY : job->state,
        .tube = job->tube,
        .pri = job->pri,
        .delay = job->delay_s,
        .ttr = job->ttr_s,
        .age_ns = cb_excess(now_ns, job->created_ns),
        .left_ns = job->state == CB_STATE_DELAYED ? cb_excess(job->due_ns, now_ns) : 0,
        .reserves = job->counts[ARCHIVE_RESERVES],
        .timeouts = job->counts[ARCHIVE_TIMEOUTS],
        .releases = job->counts[ARCHIVE_RELEASES],
        .buries = job->counts[ARCHIVE_BURIES],
        .kicks = job->counts[ARCHIVE_KICKS],
        .body = job->body,
        .extras = job->extras,
    };
}

bool ctl_load_jobs(struct ctl_leader *l,
                   uint64_t source,
                   uint64_t first,
                   const struct archive_job *jobs,
                   uint32_t n,
                   struct cb_span note,
                   uint64_t *ids,
                   uint32_t *n_loaded)
{
    uint32_t most = (uint32_t)cb_min(n, CB_OPERATIONS_MAX);
    struct cb_command *commands = cb_calloc(most + 1, sizeof(*commands));
    struct cb_reply *replies = cb_calloc(most + 1, sizeof(*replies));
    memset(ids, 0, n * sizeof(*ids));
    bool ok = true;
    uint32_t at = 0;
    while (ok && at < n) {
        uint64_t now_ns = cb_clock_wall_ns(cb_clock_system());
        uint32_t count = 0;
        for (size_t bytes = 0; at + count < n && count < most && bytes < CALL_BYTES; count++) {
            commands[count] = command_of(&jobs[at + count], now_ns);
            commands[count].token = source;
            commands[count].position = first + at + count;
            commands[count].note = at + count == 0 ? note : CB_SPAN_NULL;
            bytes += commands[count].body.len + commands[count].extras.len;
        }
        ok = ctl_admin_apply(l, commands, count, replies);
        for (uint32_t i = 0; ok && i < count; i++) {
            ok = is_loaded(l, &replies[i]);
            ids[at] = replies[i].id;
            at += ok;
        }
    }
    if (n_loaded != NULL) {
        *n_loaded = at;
    }
    cb_free(commands);
    cb_free(replies);
    return ok;
}

/* A pause of no time changes nothing else. */
bool ctl_load_skip(struct ctl_leader *l,
                   uint64_t source,
                   uint64_t first,
                   const struct archive_job *jobs,
                   uint32_t n)
{
    CB_ASSERT(n > 0 && n <= CB_OPERATIONS_MAX);
    struct cb_command *commands = cb_calloc(n, sizeof(*commands));
    struct cb_reply *replies = cb_calloc(n, sizeof(*replies));
    for (uint32_t i = 0; i < n; i++) {
        commands[i] = (struct cb_command){
            .op = CB_OP_LOAD_PAUSE, .token = source, .position = first + i, .tube = jobs[i].tube};
    }
    bool ok = ctl_admin_apply(l, commands, n, replies);
    for (uint32_t i = 0; ok && i < n; i++) {
        ok = is_loaded(l, &replies[i]);
    }
    cb_free(replies);
    cb_free(commands);
    return ok;
}

bool ctl_load_pause(struct ctl_leader *l,
                    uint64_t source,
                    uint64_t position,
                    const struct archive_pause *pause)
{
    struct cb_command command = {
        .op = pause->group.len > 0 ? CB_OP_LOAD_GROUP_PAUSE : CB_OP_LOAD_PAUSE,
        .body = pause->group,
        .token = source,
        .position = position,
        .tube = pause->tube,
        .delay = archive_seconds_until(pause->until_ns, cb_clock_wall_ns(cb_clock_system())),
    };
    if (archive_pause_is_pattern(pause) && command.delay > 0) {
        command.op = CB_OP_LOAD_PATTERN_PAUSE;
        command.pattern = pause->tube;
        command.tube = CB_SPAN_NULL;
    } else if (archive_pause_is_pattern(pause)) {
        command.tube = cb_span_str("default"); /* only takes its position, at any feature level */
    }
    struct cb_reply reply;
    return ctl_admin_apply(l, &command, 1, &reply) && is_loaded(l, &reply);
}
