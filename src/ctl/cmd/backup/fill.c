#include "ctl/cmd/backup/fill.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"

/* A batch is written whole before its answers are read, so it must fit into what a proxy takes. */
#define BATCH_JOBS (CB_CLIENT_PIPELINE_MAX / 8)
#define BATCH_BYTES (256 * CB_KIB)
#define LANES 16
#define LANE_JOBS (BATCH_JOBS / LANES)
/* Ten years: the delay of a job that no worker may get until it is buried or deleted. */
#define PARKED_S 315360000u
/* The pause around a batch of burials, should this process die within it. */
#define GUARD_S 60u
#define GAP_TUBE "coolbeans.restore"

struct placed {
    uint64_t id; /* in the archive; once it is put, in the cluster */
    uint64_t rank;
    uint32_t pri, delay_s;
    bool is_buried, is_gap;
    bool needs_kick; /* it is ready, and is put with the delay that it once had */
    char tube[CB_TUBE_NAME_MAX + 1];
};

struct fill {
    struct archive_sink sink;
    struct fill_config *config;
    struct beanstalk *proxy;
    struct beanstalk lanes[LANES]; /* further connections, for burials */
    struct cb_buf commands;
    struct placed batch[BATCH_JOBS];
    size_t n_batch;
    struct cb_buf buried; /* of struct placed */
    uint64_t last_id;     /* that was asked for */
    uint64_t n_put, last_put;
    bool is_refused;
};

static uint32_t seconds_until(uint64_t then_ns)
{
    return archive_seconds_until(then_ns, cb_clock_wall_ns(cb_clock_system()));
}

static bool send_commands(struct fill *f, struct beanstalk *to)
{
    bool ok = beanstalk_send(to, cb_buf_span(&f->commands));
    cb_buf_clear(&f->commands);
    return ok;
}

/* For commands that fail only when somebody else has taken the job, which is then theirs. */
static bool skip_replies(struct beanstalk *from, size_t n)
{
    while (n > 0 && beanstalk_read(from)) {
        n--;
    }
    return n == 0;
}

static bool run_commands(struct fill *f, size_t n)
{
    return send_commands(f, f->proxy) && skip_replies(f->proxy, n);
}

/* ---- puts ---- */

static void note_put(struct fill *f, struct placed *p)
{
    uint64_t id = beanstalk_number(f->proxy);
    f->config->keeps_ids = f->config->keeps_ids && id == p->id;
    if (p->is_gap) {
        cb_buf_printf(&f->commands, "delete %" PRIu64 "\r\n", id);
        return;
    }
    f->n_put++;
    f->last_put = p->id;
    p->id = id;
    if (p->needs_kick) {
        cb_buf_printf(&f->commands, "kick-job %" PRIu64 "\r\n", id);
    }
    if (p->is_buried) {
        cb_buf_append(&f->buried, p, sizeof(*p));
    }
}

static bool flush(struct fill *f)
{
    size_t n_more = 0;
    bool ok = send_commands(f, f->proxy);
    for (struct placed *p = f->batch; ok && p < f->batch + f->n_batch; p++) {
        ok = beanstalk_read(f->proxy) && beanstalk_expect(f->proxy, "USING") &&
             beanstalk_read(f->proxy);
        if (ok && beanstalk_said(f->proxy, "INSERTED")) {
            note_put(f, p);
            n_more += p->is_gap || p->needs_kick;
        } else if (ok && !f->is_refused) {
            f->is_refused = true;
            cb_buf_printf(f->proxy->error, "the cluster answered job %" PRIu64 " with ", p->id);
            ctl_text_preview(f->proxy->error, cb_span_str(f->proxy->line), 0, 40);
            cb_buf_append_str(f->proxy->error, "; see 'coolbeans status'");
        }
    }
    f->n_batch = 0;
    return ok && run_commands(f, n_more) && !f->is_refused;
}

static bool put(struct fill *f, const struct archive_job *job, bool is_gap)
{
    struct placed *p = &f->batch[f->n_batch++];
    *p = (struct placed){.id = job->id,
                         .rank = job->rank,
                         .pri = job->pri,
                         .delay_s = job->delay_s,
                         .is_buried = job->state == ARCHIVE_BURIED,
                         .is_gap = is_gap};
    memcpy(p->tube, job->tube.ptr, job->tube.len);
    uint32_t delay_s = is_gap || p->is_buried ? PARKED_S : seconds_until(job->due_ns);
    p->needs_kick = delay_s == 0 && job->delay_s > 0;
    delay_s = p->needs_kick ? job->delay_s : delay_s;
    cb_buf_printf(&f->commands, "use %s\r\nput %u %u %u %zu\r\n", p->tube, job->pri, delay_s,
                  job->ttr_s, job->body.len);
    cb_buf_append(&f->commands, job->body.ptr, job->body.len);
    cb_buf_append_str(&f->commands, "\r\n");
    f->last_id = job->id;
    return (f->n_batch < BATCH_JOBS && cb_buf_len(&f->commands) < BATCH_BYTES) || flush(f);
}

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    struct fill *f = CB_CONTAINER(s, struct fill, sink);
    bool ok = true;
    while (ok && f->config->keeps_ids && f->last_id + 1 < job->id) {
        ok = put(f, &(struct archive_job){.id = f->last_id + 1, .tube = cb_span_str(GAP_TUBE)},
                 true);
    }
    return ok && put(f, job, false);
}

/* Watching makes a tube exist, so that it can be paused before it has a job. */
static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    struct fill *f = CB_CONTAINER(s, struct fill, sink);
    struct cb_span rest = f->config->keeps_pauses ? head->pauses : CB_SPAN_NULL;
    struct archive_pause p;
    bool ok = true;
    while (ok && archive_pause_next(&rest, &p)) {
        cb_buf_printf(&f->commands, "watch %.*s\r\npause-tube %.*s %u\r\n", CTL_TEXT(p.tube),
                      CTL_TEXT(p.tube), seconds_until(p.until_ns));
        ok = run_commands(f, 2);
    }
    return ok;
}

/* ---- burials ---- */

/* Only a release gives a parked job its own delay back, which some clients use when they release
 * it. */
static bool ask_to_hold(struct fill *f, struct beanstalk *lane, const struct placed *jobs, size_t n)
{
    for (const struct placed *p = jobs; p < jobs + n; p++) {
        cb_buf_printf(&f->commands,
                      "reserve-job %" PRIu64 "\r\nrelease %" PRIu64 " %u %u\r\nreserve-job %" PRIu64
                      "\r\n",
                      p->id, p->id, p->pri, p->delay_s, p->id);
    }
    return ctl_proxy_connect(lane, f->config->targets) && send_commands(f, lane);
}

static bool bury_held(struct fill *f, struct beanstalk *lane, const struct placed *jobs, size_t n)
{
    for (const struct placed *p = jobs; p < jobs + n; p++) {
        cb_buf_printf(&f->commands, "bury %" PRIu64 " %u\r\n", p->id, p->pri);
    }
    bool ok = send_commands(f, lane) && skip_replies(lane, 3 * n);
    for (const struct placed *p = jobs; ok && p < jobs + n; p++) {
        ok = beanstalk_read(lane);
        if (ok && !beanstalk_said(lane, "BURIED")) { /* a short ttr has run out meanwhile */
            cb_buf_printf(&f->commands, "reserve-job %" PRIu64 "\r\nbury %" PRIu64 " %u\r\n", p->id,
                          p->id, p->pri);
            ok = run_commands(f, 2);
        }
    }
    return ok;
}

/* A proxy reserves one job at a time for each connection. So all lanes reserve at once, and then
 * bury in turn, which keeps the order. */
static bool bury_in_lanes(struct fill *f, const struct placed *jobs, size_t n)
{
    bool ok = true;
    for (size_t i = 0; ok && i < n; i += LANE_JOBS) {
        ok = ask_to_hold(f, &f->lanes[i / LANE_JOBS], jobs + i, MIN(LANE_JOBS, n - i));
    }
    for (size_t i = 0; ok && i < n; i += LANE_JOBS) {
        ok = bury_held(f, &f->lanes[i / LANE_JOBS], jobs + i, MIN(LANE_JOBS, n - i));
    }
    return ok;
}

/* Jobs of one tube. They may be ready for a moment, so it is paused meanwhile. */
static bool bury(struct fill *f, const struct placed *jobs, size_t n)
{
    struct beanstalk *p = f->proxy;
    if (!beanstalk_ask(p, "stats-tube %s", jobs->tube) || !beanstalk_expect(p, "OK")) {
        return false;
    }
    uint64_t pause_s = beanstalk_stat_number(p, "pause-time-left");
    if (pause_s >= GUARD_S) {
        return bury_in_lanes(f, jobs, n);
    }
    return beanstalk_ask(p, "pause-tube %s %u", jobs->tube, GUARD_S) && bury_in_lanes(f, jobs, n) &&
           beanstalk_ask(p, "pause-tube %s %" PRIu64, jobs->tube, pause_s);
}

static int by_tube_and_rank(const void *a, const void *b)
{
    const struct placed *x = a;
    const struct placed *y = b;
    int order = strcmp(x->tube, y->tube);
    return order != 0 ? order : (x->rank > y->rank) - (x->rank < y->rank);
}

static bool bury_all(struct fill *f)
{
    struct placed *jobs = (void *)f->buried.base;
    size_t n = cb_buf_len(&f->buried) / sizeof(*jobs);
    bool ok = true;
    if (n > 0) {
        qsort(jobs, n, sizeof(*jobs), by_tube_and_rank);
    }
    for (size_t first = 0, i = 1; ok && i <= n; i++) {
        if (i == n || i - first == BATCH_JOBS || strcmp(jobs[i].tube, jobs[first].tube) != 0) {
            ok = bury(f, jobs + first, i - first);
            first = i;
        }
    }
    return ok;
}

static bool on_end(struct archive_sink *s, bool is_whole)
{
    struct fill *f = CB_CONTAINER(s, struct fill, sink);
    bool ok = is_whole && flush(f) && bury_all(f);
    if (!ok && f->n_put > 0) {
        cb_buf_printf(
            f->proxy->error,
            ". %" PRIu64 " jobs, up to the source's id %" PRIu64
            ", were put and stay, buried ones perhaps unburied; delete them before you try again",
            f->n_put, f->last_put);
    }
    for (size_t i = 0; i < LANES; i++) {
        beanstalk_close(&f->lanes[i]);
    }
    cb_buf_fini(&f->commands);
    cb_buf_fini(&f->buried);
    cb_free(f);
    return ok;
}

struct archive_sink *fill_sink(struct fill_config *config)
{
    struct fill *f = cb_calloc(1, sizeof(*f));
    f->sink = (struct archive_sink){on_begin, on_job, on_end};
    f->config = config;
    f->proxy = config->proxy;
    for (struct beanstalk *lane = f->lanes; lane < f->lanes + LANES; lane++) {
        *lane = (struct beanstalk){.fd = -1, .error = f->proxy->error};
    }
    return &f->sink;
}
