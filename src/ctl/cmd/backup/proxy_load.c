#include "ctl/cmd/backup/proxy_load.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <uv.h>

#include "common/base/cb_mem.h"
#include "common/base/cb_sort.h"
#include "common/sys/cb_random.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_proxy.h"
#include "ctl/client/ctl_resolve.h"
#include "ctl/cmd/backup/fill.h"
#include "ctl/cmd/backup/load_policies.h"

/* A batch is written before its replies are read, so it must fit into a proxy's pipeline. */
#define BATCH_JOBS (CB_CLIENT_PIPELINE_MAX / 8)
#define BATCH_BYTES (256 * CB_KIB)
/* Ten years: the delay of a job that no worker may get before it is buried or deleted. */
#define PARKED_S 315360000u
/* Limits the pause around a batch of burials, in case this process is killed during it. */
#define GUARD_S 60u
/* No command chooses an id, so an unused id costs a put and a delete. This limits their number. */
#define GAPS_MAX 500000
#define LOCK_TRIES 10
#define LOCK_WAIT_MS 300
#define OWN_TUBE "coolbeans.restore"

struct placed {
    uint64_t id; /* in the source; after the put, in the cluster */
    uint64_t rank, due_ns;
    uint32_t pri, delay_s;
    bool is_buried, is_gap, is_twin;
    bool needs_kick; /* it is ready, but is put with its original delay */
    char tube[CB_TUBE_NAME_MAX + 1];
};

struct proxy_load {
    struct archive_sink sink;
    struct backup_run *r;
    struct beanstalk proxy;
    bool keeps_ids, may_have_policies, is_refused;
    struct cb_buf commands;
    struct placed batch[BATCH_JOBS];
    size_t n_batch;
    struct cb_buf buried;     /* of struct placed */
    uint64_t last_sent;       /* the source's id */
    uint64_t n_put, last_put; /* acknowledged jobs, and the source's id of the last one */
    uint64_t highest;         /* the highest id received */
    uint64_t n_twins;         /* puts that an existing job absorbed */
    uint64_t n_missing;       /* puts that a deleted job absorbed */
    uint64_t n_unknown;       /* puts that were sent but have no reply */
};

static volatile sig_atomic_t is_interrupted;

static void on_signal(int number)
{
    is_interrupted = 1;
    (void)signal(number, SIG_DFL);
}

static void defer_signal(int number)
{
    if (signal(number, on_signal) == SIG_IGN) {
        (void)signal(number, SIG_IGN);
    }
}

static bool may_continue(const struct proxy_load *l)
{
    return !is_interrupted || CB_FAIL(l->r->error, "interrupted");
}

static bool send_commands(struct proxy_load *l)
{
    bool ok = beanstalk_send(&l->proxy, cb_buf_span(&l->commands));
    cb_buf_clear(&l->commands);
    return ok;
}

/* Ignores the n replies: these commands fail only if another client has taken the job. */
static bool run_commands(struct proxy_load *l, size_t n)
{
    bool ok = send_commands(l);
    for (; ok && n > 0; n--) {
        ok = beanstalk_read(&l->proxy);
    }
    return ok;
}

static uint32_t seconds_until(uint64_t then_ns)
{
    return archive_seconds_until(then_ns, backup_run_now_ns());
}

/* ---- puts ---- */

static int by_id(const void *a, const void *b)
{
    const struct placed *x = a;
    const struct placed *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* A job that waits for its burial can absorb a put. It must then run in place of that put's job.
 * Returns the number of commands that it appends. */
static size_t cancel_burial(struct proxy_load *l, const struct placed *twin)
{
    size_t n = cb_buf_len(&l->buried) / sizeof(*twin);
    struct placed *p = n > 0 ? bsearch(twin, l->buried.base, n, sizeof(*p), by_id) : NULL;
    if (p == NULL || !p->is_buried || twin->is_buried) {
        return 0;
    }
    p->is_buried = false;
    cb_buf_printf(&l->commands, "reserve-job %" PRIu64 "\r\nrelease %" PRIu64 " %u %u\r\n", p->id,
                  p->id, twin->pri, seconds_until(twin->due_ns));
    return 2;
}

/* Returns the number of follow-up commands that it appends. */
static size_t note_put(struct proxy_load *l, struct placed *p)
{
    uint64_t id = beanstalk_number(&l->proxy);
    l->keeps_ids = l->keeps_ids && id == p->id;
    l->n_put += !p->is_gap;
    l->last_put = p->is_gap ? l->last_put : p->id;
    p->id = id;
    if (id <= l->highest) { /* a policy returned an earlier job */
        p->is_twin = !p->is_gap;
        return p->is_twin ? cancel_burial(l, p) : 0;
    }
    l->highest = id;
    if (p->is_buried) {
        cb_buf_append(&l->buried, p, sizeof(*p));
    } else if (p->is_gap || p->needs_kick) {
        cb_buf_printf(&l->commands, "%s %" PRIu64 "\r\n", p->is_gap ? "delete" : "kick-job", id);
        return 1;
    }
    return 0;
}

/* dedup-window and resend-window also return the id of a job that has been deleted since. */
static bool count_twins(struct proxy_load *l)
{
    size_t n = 0;
    for (const struct placed *p = l->batch; p < l->batch + l->n_batch; p++) {
        if (p->is_twin) {
            cb_buf_printf(&l->commands, "stats-job %" PRIu64 "\r\n", p->id);
            n++;
        }
    }
    bool ok = send_commands(l);
    for (; ok && n > 0; n--) {
        ok = beanstalk_read(&l->proxy);
        l->n_twins += ok && beanstalk_said(&l->proxy, "OK");
        l->n_missing += ok && !beanstalk_said(&l->proxy, "OK");
    }
    return ok;
}

static bool flush(struct proxy_load *l)
{
    size_t n_more = 0;
    l->n_unknown = l->n_batch;
    bool ok = send_commands(l);
    for (struct placed *p = l->batch; ok && p < l->batch + l->n_batch; p++) {
        ok = beanstalk_read(&l->proxy) && beanstalk_expect(&l->proxy, "USING") &&
             beanstalk_read(&l->proxy);
        l->n_unknown -= ok;
        if (ok && beanstalk_said(&l->proxy, "INSERTED")) {
            n_more += note_put(l, p);
        } else if (ok && !l->is_refused) {
            l->is_refused = true;
            cb_buf_printf(l->r->error, "the cluster refused job %" PRIu64 " with ", p->id);
            ctl_text_preview(l->r->error, cb_span_str(l->proxy.line), 0, 40);
            cb_buf_append_str(l->r->error, "; check its limits and its free disk space");
        }
    }
    ok = ok && run_commands(l, n_more) && !l->is_refused && count_twins(l);
    l->n_batch = 0;
    return ok;
}

static bool put(struct proxy_load *l, const struct archive_job *job, bool is_gap)
{
    struct placed *p = &l->batch[l->n_batch++];
    *p = (struct placed){.id = job->id,
                         .rank = job->rank,
                         .due_ns = job->due_ns,
                         .pri = job->pri,
                         .delay_s = job->delay_s,
                         .is_buried = job->state == CB_STATE_BURIED,
                         .is_gap = is_gap};
    memcpy(p->tube, job->tube.ptr, job->tube.len);
    uint32_t delay_s = is_gap || p->is_buried ? PARKED_S : seconds_until(job->due_ns);
    p->needs_kick = delay_s == 0 && job->delay_s > 0;
    cb_buf_printf(&l->commands, "use %s\r\nput %u %u %u %zu\r\n", p->tube, job->pri,
                  p->needs_kick ? job->delay_s : delay_s, job->ttr_s, job->body.len);
    cb_buf_append(&l->commands, job->body.ptr, job->body.len);
    cb_buf_append_str(&l->commands, "\r\n");
    l->last_sent = job->id;
    return (l->n_batch < BATCH_JOBS && cb_buf_len(&l->commands) < BATCH_BYTES) ||
           (may_continue(l) && flush(l));
}

/* Uses up one id. Each body is different, so that no policy takes it for a duplicate. */
static bool put_gap(struct proxy_load *l, uint64_t id)
{
    const uint64_t body = backup_run_now_ns() + id;
    const struct archive_job job = {.id = id,
                                    .tube = cb_span_str(OWN_TUBE),
                                    .body = cb_span(&body, l->may_have_policies * sizeof(body))};
    return put(l, &job, true);
}

static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    struct proxy_load *l = CB_CONTAINER(s, struct proxy_load, sink);
    struct cb_span rest = backup_run_adds(l->r) ? CB_SPAN_NULL : head->pauses;
    struct archive_pause p;
    bool ok = true;
    while (ok && archive_pause_next(&rest, &p)) { /* watching creates the tube */
        if (fill_drops_pause(&p)) {
            continue;
        }
        cb_buf_printf(&l->commands, "watch %.*s\r\npause-tube %.*s %u\r\n", CTL_TEXT(p.tube),
                      CTL_TEXT(p.tube), seconds_until(p.until_ns));
        /* A server that knows this command also keeps the pause of a tube that becomes empty. */
        cb_buf_printf(&l->commands, "coolbeans-pause %.*s %u\r\n", CTL_TEXT(p.tube),
                      seconds_until(p.until_ns));
        ok = run_commands(l, 3);
    }
    /* The id of this put distinguishes new jobs from those that the cluster has or had. */
    return ok && (!l->may_have_policies || l->keeps_ids || (put_gap(l, 0) && flush(l)));
}

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    struct proxy_load *l = CB_CONTAINER(s, struct proxy_load, sink);
    bool ok = true;
    while (ok && l->keeps_ids && l->last_sent + 1 < job->id) {
        ok = put_gap(l, l->last_sent + 1);
    }
    return ok && put(l, job, false);
}

/* ---- burials ---- */

/* Buries jobs of one tube. The release restores a job's own delay, which can make it ready for a
 * moment, so the tube is paused meanwhile. */
static bool bury(struct proxy_load *l, const struct placed *jobs, size_t n)
{
    if (!beanstalk_ask(&l->proxy, "stats-tube %s", jobs->tube)) {
        return false;
    }
    uint64_t pause_s = beanstalk_stat_number(&l->proxy, "pause-time-left");
    bool needs_guard = pause_s < GUARD_S;
    if (needs_guard) {
        cb_buf_printf(&l->commands, "pause-tube %s %u\r\n", jobs->tube, GUARD_S);
    }
    for (const struct placed *p = jobs; p < jobs + n; p++) {
        cb_buf_printf(&l->commands,
                      "reserve-job %" PRIu64 "\r\nrelease %" PRIu64 " %u %u\r\nreserve-job %" PRIu64
                      "\r\nbury %" PRIu64 " %u\r\n",
                      p->id, p->id, p->pri, p->delay_s, p->id, p->id, p->pri);
    }
    return run_commands(l, needs_guard + 4 * n) &&
           (!needs_guard ||
            beanstalk_ask(&l->proxy, "pause-tube %s %" PRIu64, jobs->tube, pause_s));
}

static int by_tube_and_rank(const void *a, const void *b)
{
    const struct placed *x = a;
    const struct placed *y = b;
    int order = strcmp(x->tube, y->tube);
    return order != 0 ? order : (x->rank > y->rank) - (x->rank < y->rank);
}

static bool bury_all(struct proxy_load *l)
{
    struct placed *jobs = (void *)l->buried.base;
    size_t n = 0;
    for (size_t i = 0; i < cb_buf_len(&l->buried) / sizeof(*jobs); i++) {
        if (jobs[i].is_buried) {
            jobs[n++] = jobs[i];
        }
    }
    bool ok = true;
    cb_sort(jobs, n, sizeof(*jobs), by_tube_and_rank);
    for (size_t first = 0, i = 1; ok && i <= n; i++) {
        if (i == n || i - first == BATCH_JOBS || strcmp(jobs[i].tube, jobs[first].tube) != 0) {
            ok = may_continue(l) && bury(l, jobs + first, i - first);
            first = i;
        }
    }
    return ok;
}

static bool on_end(struct archive_sink *s, bool is_whole)
{
    struct proxy_load *l = CB_CONTAINER(s, struct proxy_load, sink);
    return is_whole && flush(l) && bury_all(l);
}

/* ---- the checks ---- */

/* Sets `is_known` if the cluster has that record of a load. It has none below feature level 3. */
static bool find_record(struct proxy_load *l, uint64_t id, bool *is_known)
{
    struct beanstalk *p = &l->proxy;
    if (!beanstalk_ask(p, "coolbeans-source %" PRIu64, id)) {
        return false;
    }
    l->may_have_policies =
        !beanstalk_said(p, "UNSUPPORTED") && !beanstalk_said(p, "UNKNOWN_COMMAND");
    if (!l->may_have_policies || beanstalk_said(p, "NOT_FOUND")) {
        return true;
    }
    *is_known = true;
    return beanstalk_expect(p, "OK");
}

static bool check_source(struct proxy_load *l, const struct survey *s)
{
    bool is_known = false;
    bool ok = find_record(l, survey_record_id(s, NULL, 0), &is_known);
    const struct survey_tube *oldest = survey_oldest_tube(s, l->r->ns, &l->r->tubes);
    /* As in load_check_copies: an import refuses another copy of a queue that was loaded. */
    if (ok && oldest != NULL && l->r->binlog != NULL && !backup_run_adds(l->r)) {
        ok = find_record(l, oldest->first_digest, &is_known);
    }
    return ok && (!is_known || CB_FAIL(l->r->error,
                                       "the cluster has already loaded some or all jobs of "
                                       "%s, and a load through a proxy would duplicate them",
                                       l->r->operand));
}

/* Keeps two runs from both finding the cluster empty. The watch lasts until the run exits. Runs
 * that collide wait for a random time, so that one of them proceeds. */
static bool lock(struct proxy_load *l)
{
    struct beanstalk *p = &l->proxy;
    for (unsigned i = 0; i < LOCK_TRIES; i++) {
        if (!beanstalk_ask(p, "watch " OWN_TUBE) || !beanstalk_ask(p, "stats-tube " OWN_TUBE) ||
            !beanstalk_expect(p, "OK")) {
            return false;
        }
        if (beanstalk_stat_number(p, "current-watching") == 1) {
            return true;
        }
        if (!beanstalk_ask(p, "ignore " OWN_TUBE)) {
            return false;
        }
        uv_sleep((unsigned)(cb_random() % LOCK_WAIT_MS));
    }
    return CB_FAIL(l->r->error, "another restore or import is running; nothing was loaded");
}

static bool check_cluster(struct proxy_load *l, const struct survey *s)
{
    const struct backup_run *r = l->r;
    struct beanstalk *p = &l->proxy;
    if ((!backup_run_adds(r) && !lock(l)) || !beanstalk_ask(p, "stats") ||
        !beanstalk_expect(p, "OK")) {
        return false;
    }
    uint64_t held = beanstalk_stat_number(p, "current-jobs-ready") +
                    beanstalk_stat_number(p, "current-jobs-delayed") +
                    beanstalk_stat_number(p, "current-jobs-reserved") +
                    beanstalk_stat_number(p, "current-jobs-buried");
    l->keeps_ids = !backup_run_adds(r) && beanstalk_stat_number(p, "total-jobs") == 0 &&
                   s->last_id - s->jobs <= GAPS_MAX;
    return load_check_empty(r, held) &&
           load_check_proxy_size(&r->tally, p->address, beanstalk_stat_number(p, "max-job-size"),
                                 r->error) &&
           load_check_updates(r, s, p);
}

/* ---- the run ---- */

static void warn(const struct proxy_load *l, enum load_access why)
{
    static const char *const causes[] = {
        [LOAD_UNREACHABLE] = "no node accepts a connection from this command",
        [LOAD_NO_CERTIFICATE] = "there is no valid operator certificate",
        [LOAD_OLD_LEVEL] = "the cluster is below feature level 3",
    };
    fprintf(stderr,
            "warning: %s, so the jobs are put through the proxy at %s as new jobs.\n"
            "  Not kept: %sages, counters, policies and the order within groups.\n"
            "  This load cannot be resumed, and the cluster does not record it: repeating it can "
            "duplicate jobs.\n",
            causes[why], l->proxy.address, l->keeps_ids ? "the gap after the last id, " : "ids, ");
}

static bool send_jobs(struct proxy_load *l, const char *verb)
{
    struct backup_run *r = l->r;
    uint64_t total = r->tally.jobs;
    defer_signal(SIGINT);
    defer_signal(SIGTERM);
    defer_signal(SIGHUP);
    if (!backup_run_pour(r, &l->sink)) {
        cb_buf_printf(r->error, ". %" PRIu64 " of %" PRIu64 " jobs were put", l->n_put, total);
        if (l->n_unknown > 0) {
            cb_buf_printf(r->error, ", and possibly up to %" PRIu64 " more", l->n_unknown);
        }
        if (l->n_put + l->n_unknown > 0) {
            cb_buf_printf(r->error,
                          ". The last acknowledged one has the source's id %" PRIu64
                          ". They stay in the cluster, buried ones possibly as delayed; delete "
                          "them with 'coolbeans clear' before you try again",
                          l->last_put);
        }
        return false;
    }
    if (l->n_twins > 0) {
        fprintf(
            stderr,
            "warning: jobs that the cluster's policies dropped as duplicates: %" PRIu64 "\n"
            "  In a tube with on-duplicate=update, each has replaced the body of a waiting job.\n",
            l->n_twins);
    }
    if (l->n_missing > 0) {
        uint64_t n_new = total - l->n_missing - l->n_twins;
        cb_buf_printf(r->error,
                      "%" PRIu64 " of %" PRIu64 " jobs were not %s, because a tube's dedup-window "
                      "or resend-window remembers their bodies from jobs that no longer exist. "
                      "Repeat the command "
                      "with --nodes HOST:PORT, or after the window has passed",
                      l->n_missing, total, verb);
        if (n_new > 0) {
            cb_buf_printf(r->error,
                          ". First delete the %" PRIu64 " job%s that this run has put, to avoid "
                          "duplicates",
                          n_new, ctl_text_plural(n_new));
        }
        return false;
    }
    r->renumbered = l->keeps_ids ? 0 : total;
    tally_print(&r->tally, verb, cli_notes(r->cli));
    fputs(l->keeps_ids ? "they have kept their ids\n" : "they have new ids\n", cli_notes(r->cli));
    return true;
}

/* Selects the cluster as a command does that needs only a proxy. */
static const struct ctl_targets *find_proxy(struct cli *cli)
{
    cli->needs = CLI_PROXY;
    const struct ctl_targets *t = ctl_resolve(cli);
    cli->needs = cli->command->needs;
    return t;
}

static bool check_settings(struct backup_run *r, const struct survey *survey)
{
    struct cb_policies policies = {0};
    bool ok = load_policies_select(r, cb_buf_span(&survey->policies), &policies);
    bool has_policies = policies.n > 0;
    cb_policies_fini(&policies);
    return ok && ((!has_policies && cb_buf_len(&survey->schedules) == 0) ||
                  CB_FAIL(r->error,
                          "%s has %s, which a proxy cannot restore. Nothing was loaded. Add "
                          "--nodes HOST:PORT or --no-%s",
                          r->operand, has_policies ? "policies" : "schedules",
                          has_policies ? "policies" : "schedules"));
}

bool proxy_load_is_allowed(const struct backup_run *r)
{
    return r->cli->nodes == NULL && r->again == NULL && r->id_map == NULL && r->ns.len == 0;
}

enum proxy_load_result proxy_load(struct backup_run *r,
                                  const char *verb,
                                  const struct survey *survey,
                                  const struct ctl_targets *t,
                                  enum load_access why)
{
    struct proxy_load *l = cb_malloc(sizeof(*l));
    *l = (struct proxy_load){.sink = {.begin = on_begin, .job = on_job, .end = on_end},
                             .r = r,
                             .proxy = {.fd = -1, .error = r->error}};
    struct cb_buf cause = *r->error;
    cb_buf_init(r->error);
    const struct ctl_targets *via = t != NULL && t->proxy[0] != '\0' ? t : find_proxy(r->cli);
    /* A reply to this read shows that the cluster has a leader. */
    bool ok =
        via != NULL && ctl_proxy_connect(&l->proxy, via) && beanstalk_ask(&l->proxy, "peek-buried");
    bool are_back = ok && t != NULL && why != LOAD_OLD_LEVEL && load_check_any_node(t);
    if (!are_back && !(ok && check_settings(r, survey) && check_source(l, survey))) {
        ok = CB_FAIL(r->error, ". The fallback to a proxy was tried because of this error: %.*s",
                     CTL_TEXT(cb_buf_span(&cause)));
    }
    ok = ok && !are_back && check_cluster(l, survey);
    if (ok) {
        warn(l, why);
        ok = send_jobs(l, verb);
    }
    beanstalk_close(&l->proxy);
    cb_buf_fini(&cause);
    cb_buf_fini(&l->commands);
    cb_buf_fini(&l->buried);
    cb_free(l);
    return are_back ? PROXY_LOAD_NODES_ARE_BACK : ok ? PROXY_LOAD_DONE : PROXY_LOAD_FAILED;
}
