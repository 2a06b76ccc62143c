#include "ctl/cmd/migrate/batch.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_clock.h"

/* No further bodies are requested once a batch has this many bytes. */
#define BATCH_BYTES (4 * CB_MIB)
/* Limits by how many bodies a batch can exceed BATCH_BYTES. */
#define PEEKS_AT_ONCE 16

void batch_fini(struct batch *b)
{
    for (uint32_t i = 0; i < BATCH_MAX; i++) {
        cb_buf_fini(&b->bodies[i]);
    }
}

static uint32_t stat_u32(const struct beanstalk *old, const char *key)
{
    return (uint32_t)cb_min(beanstalk_stat_number(old, key), UINT32_MAX);
}

/* An unknown state counts as reserved, which is never moved. */
static enum cb_state read_state(const struct beanstalk *old)
{
    char state[16];
    beanstalk_stat(old, "state", state, sizeof(state));
    return strcmp(state, "ready") == 0     ? CB_STATE_READY
           : strcmp(state, "delayed") == 0 ? CB_STATE_DELAYED
           : strcmp(state, "buried") == 0  ? CB_STATE_BURIED
                                           : CB_STATE_RESERVED;
}

static void add_job(struct batch *b, const struct beanstalk *old)
{
    uint64_t now_ns = cb_clock_wall_ns(cb_clock_system());
    beanstalk_stat(old, "tube", b->tubes[b->n], sizeof(b->tubes[0]));
    b->jobs[b->n] = (struct archive_job){
        .id = beanstalk_stat_number(old, "id"),
        .state = read_state(old),
        .pri = stat_u32(old, "pri"),
        .delay_s = stat_u32(old, "delay"),
        .ttr_s = stat_u32(old, "ttr"),
        .created_ns = cb_excess(now_ns, stat_u32(old, "age") * CB_NS_PER_S),
        /* beanstalkd rounds down, and a job must not run early. */
        .due_ns = now_ns + (stat_u32(old, "time-left") + UINT64_C(1)) * CB_NS_PER_S,
        .counts = {[ARCHIVE_RESERVES] = stat_u32(old, "reserves"),
                   [ARCHIVE_TIMEOUTS] = stat_u32(old, "timeouts"),
                   [ARCHIVE_RELEASES] = stat_u32(old, "releases"),
                   [ARCHIVE_BURIES] = stat_u32(old, "buries"),
                   [ARCHIVE_KICKS] = stat_u32(old, "kicks")},
        .tube = cb_span_str(b->tubes[b->n]),
    };
    b->n++;
}

bool batch_read_stats(struct batch *b, struct beanstalk *old, uint64_t first_id, uint32_t n_ids)
{
    CB_ASSERT(n_ids <= BATCH_MAX);
    struct cb_buf lines = CB_BUF_NULL;
    for (uint32_t i = 0; i < n_ids; i++) {
        cb_buf_printf(&lines, "stats-job %" PRIu64 "\r\n", first_id + i);
    }
    bool ok = beanstalk_send_pipelined(old, &lines);
    b->n = 0;
    for (uint32_t i = 0; ok && i < n_ids; i++) {
        ok = beanstalk_read(old) &&
             (beanstalk_said(old, "NOT_FOUND") || beanstalk_expect(old, "OK"));
        if (ok && beanstalk_said(old, "OK")) {
            add_job(b, old);
        }
    }
    return ok;
}

bool batch_read_bodies(struct batch *b, struct beanstalk *old)
{
    uint32_t kept = 0;
    size_t bytes = 0;
    bool ok = true;
    for (uint32_t at = 0; ok && at < b->n && bytes < BATCH_BYTES;) {
        uint32_t end = (uint32_t)cb_min(at + PEEKS_AT_ONCE, b->n);
        struct cb_buf lines = CB_BUF_NULL;
        for (uint32_t i = at; i < end; i++) {
            cb_buf_printf(&lines, "peek %" PRIu64 "\r\n", b->jobs[i].id);
        }
        for (ok = beanstalk_send_pipelined(old, &lines); ok && at < end; at++) {
            ok = beanstalk_read(old) &&
                 (beanstalk_said(old, "NOT_FOUND") || beanstalk_expect(old, "FOUND"));
            if (ok && beanstalk_said(old, "FOUND")) {
                cb_buf_fini(&b->bodies[kept]);
                cb_buf_append(&b->bodies[kept], old->body.ptr, old->body.len);
                b->jobs[kept] = b->jobs[at];
                b->jobs[kept].body = cb_buf_span(&b->bodies[kept]);
                bytes += old->body.len;
                kept++;
            }
        }
    }
    b->n = kept;
    return ok;
}
