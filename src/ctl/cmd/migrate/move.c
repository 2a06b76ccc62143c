#include "ctl/cmd/migrate/move.h"

#include <inttypes.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/cmd/migrate/cancel.h"
#include "ctl/cmd/migrate/hold.h"
#include "ctl/cmd/migrate/interrupt.h"
#include "ctl/cmd/migrate/journal.h"

#define POLL_MS 50
#define PROGRESS_NS (5 * CB_NS_PER_S)
/* Limits the jobs that one call moves beyond those it found, or producers could prolong it. */
#define LATE_JOBS_MAX 1000

struct move {
    struct migration *m;
    bool reorders_buried;
    struct hold hold;
    struct batch batch;
    struct journal journal;
    uint64_t new_ids[BATCH_MAX]; /* of the journal's jobs; 0: unknown */
    uint64_t budget;
    uint64_t shown_ns;
};

/* Lets a step run after a failure. restore_error then joins the two messages. */
static struct cb_buf set_error_aside(struct migration *m)
{
    struct cb_buf first = m->cli->error;
    cb_buf_init(&m->cli->error);
    return first;
}

static void restore_error(struct migration *m, struct cb_buf first)
{
    struct cb_buf *error = &m->cli->error;
    if (cb_buf_len(error) > 0) {
        cb_buf_printf(&first, "%s%.*s", cb_buf_len(&first) > 0 ? "; " : "",
                      CTL_TEXT(cb_buf_span(error)));
    }
    cb_buf_fini(error);
    *error = first;
}

/* ---- deleting the originals ---- */

/* Handles a delete that got NOT_FOUND: the job is gone, or a client has reserved it by its id. In
 * that case the copy must stay, because the journal makes a later run delete the original. */
static bool delete_contended(struct migration *m, uint64_t id, bool *is_gone)
{
    struct beanstalk *old = &m->old;
    for (uint64_t began_ns = uv_hrtime(); uv_hrtime() - began_ns < m->cli->timeout_ns;) {
        if (!beanstalk_ask(old, "stats-job %" PRIu64, id)) {
            return false;
        }
        if (beanstalk_said(old, "NOT_FOUND")) {
            *is_gone = true;
            return true;
        }
        uv_sleep(POLL_MS);
        if (!beanstalk_ask(old, "delete %" PRIu64, id) || beanstalk_said(old, "DELETED")) {
            return old->fd >= 0;
        }
    }
    return CB_FAIL(&m->cli->error,
                   "job %" PRIu64 " is in the cluster, but a client of %s has reserved the "
                   "original, so it may run twice",
                   id, m->address);
}

/* `jobs` are the journal's jobs if this run has loaded them. Otherwise it is NULL, and a missing
 * original says nothing about its copy, because the earlier run may have deleted it. */
static bool delete_originals(struct move *v, const struct archive_job *jobs)
{
    const struct journal *j = &v->journal;
    struct beanstalk *old = &v->m->old;
    struct cb_buf lines = CB_BUF_NULL;
    bool is_deleted[BATCH_MAX] = {false};
    for (uint32_t i = 0; i < j->n; i++) {
        cb_buf_printf(&lines, "delete %" PRIu64 "\r\n", j->ids[i]);
    }
    bool ok = beanstalk_send_pipelined(old, &lines);
    for (uint32_t i = 0; ok && i < j->n; i++) {
        ok = beanstalk_read(old) &&
             (beanstalk_said(old, "NOT_FOUND") || beanstalk_expect(old, "DELETED"));
        is_deleted[i] = beanstalk_said(old, "DELETED");
    }
    for (uint32_t i = 0; ok && i < j->n; i++) {
        bool is_gone = false;
        ok = is_deleted[i] || delete_contended(v->m, j->ids[i], &is_gone);
        if (is_gone && jobs != NULL) {
            cancel_copy(v->m, &jobs[i], v->new_ids[i]);
        }
    }
    return ok;
}

/* After a restart the journal's ids may name other jobs. Without a binlog they always do. */
static bool keep_surviving_jobs(struct move *v)
{
    struct journal *j = &v->journal;
    uint32_t kept = 0;
    for (uint32_t i = 0; v->m->server.has_binlog && i < j->n; i++) {
        if (!batch_read_stats(&v->batch, &v->m->old, j->ids[i], 1) ||
            !batch_read_bodies(&v->batch, &v->m->old)) {
            return false;
        }
        if (v->batch.n == 1 && journal_is_same_job(j, i, &v->batch.jobs[0])) {
            j->ids[kept++] = j->ids[i];
        }
    }
    j->n = kept;
    return true;
}

static void warn_of_unreported_ids(const struct move *v)
{
    const char *before =
        "warning: if the last run was killed, it may not have printed the new ids of these jobs:";
    for (uint32_t i = 0; i < v->journal.n; i++) {
        if (!migration_keeps_id(v->m, v->journal.ids[i])) {
            fprintf(stderr, "%s %" PRIu64, before, v->journal.ids[i]);
            before = "";
        }
    }
    fputs(before[0] == '\0' ? "\n" : "", stderr);
}

static bool finish_last_batch(struct move *v)
{
    struct migration *m = v->m;
    if (!journal_read_pending(&v->journal, &m->record)) {
        return CB_FAIL(&m->cli->error,
                       "a newer release of coolbeans began this migration; use that release");
    }
    warn_of_unreported_ids(v);
    return v->journal.n == 0 ||
           ((v->journal.instance == m->server.instance || keep_surviving_jobs(v)) &&
            delete_originals(v, NULL));
}

/* Loads a pause of no length, which makes the journal obsolete. */
static bool close_journal(struct migration *m)
{
    const struct archive_pause none = {.tube = cb_span_str("default")};
    return ctl_load_pause(m->leader, m->record.id, ++m->record.position, &none);
}

/* ---- loading ---- */

/* With --json the line is printed too, because an interrupted run prints no result. */
static void report_new_id(struct migration *m, uint64_t id, uint64_t new_id)
{
    FILE *out = cli_notes(m->cli);
    m->renumbered++;
    if (m->cli->json) {
        json_array_append_new(m->new_ids, json_pack("[I,I]", (json_int_t)id, (json_int_t)new_id));
    }
    if (new_id != 0) {
        fprintf(out, "job %" PRIu64 " is now job %" PRIu64 "\n", id, new_id);
    } else {
        fprintf(out, "job %" PRIu64 " has a new id, which is unknown\n", id);
    }
}

/* After a failed load, only the jobs that are known to have arrived are reported. */
static void report_batch(struct move *v)
{
    struct migration *m = v->m;
    for (uint32_t i = 0; i < v->batch.n; i++) {
        uint64_t id = v->batch.jobs[i].id;
        if (v->new_ids[i] != 0 ? v->new_ids[i] != id
                               : i < v->journal.n && !migration_keeps_id(m, id)) {
            report_new_id(m, id, v->new_ids[i]);
        }
    }
    cli_flush(m->cli);
    m->moved += v->journal.n;
    if (uv_hrtime() - v->shown_ns >= PROGRESS_NS) {
        v->shown_ns = uv_hrtime();
        fprintf(stderr, "%" PRIu64 " jobs moved so far\n", m->moved);
    }
}

static uint32_t count_known_ids(const struct move *v)
{
    uint32_t n = 0;
    while (n < v->journal.n && v->new_ids[n] != 0) {
        n++;
    }
    return n;
}

/* The cluster reports a position as loaded without saying by whom. It was this command's resend
 * only if the cluster has this command's journal. */
static bool check_journal_is_ours(struct move *v, struct cb_span note)
{
    struct migration *m = v->m;
    bool is_certain = count_known_ids(v) == v->journal.n;
    struct ctl_source record;
    bool is_found;
    if (is_certain || !ctl_load_find(m->leader, m->record.id, &is_found, &record)) {
        return is_certain;
    }
    return (is_found && cb_span_eq(cb_span(record.note, record.note_len), note)) ||
           CB_FAIL(&m->cli->error, "another command has loaded jobs of %s at the same time",
                   m->address);
}

/* Afterwards, also after a failure, the journal lists the jobs that are known to have arrived. */
static bool load_batch(struct move *v)
{
    struct migration *m = v->m;
    const struct batch *b = &v->batch;
    v->journal.n = 0;
    memset(v->new_ids, 0, sizeof(v->new_ids));
    for (uint32_t i = 0; i < b->n; i++) {
        if (b->jobs[i].body.len > CB_JOB_SIZE_MAX) {
            return CB_FAIL(&m->cli->error,
                           "job %" PRIu64 " is larger than the cluster's limit of 4 MiB; "
                           "delete it with 'coolbeans delete %" PRIu64 " -a %s'",
                           b->jobs[i].id, b->jobs[i].id, m->address);
        }
    }
    v->journal = (struct journal){
        .instance = m->server.instance,
        .first = m->record.position + 1,
        .written_s = cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_S,
    };
    journal_list(&v->journal, b);
    struct cb_buf note = CB_BUF_NULL;
    journal_encode(&v->journal, &note);
    bool ok = ctl_load_jobs(m->leader, m->record.id, v->journal.first, b->jobs, b->n,
                            cb_buf_span(&note), v->new_ids, &v->journal.n);
    struct cb_buf cause = set_error_aside(m);
    if (!check_journal_is_ours(v, cb_buf_span(&note))) {
        v->journal.n = count_known_ids(v);
        ok = false;
    }
    restore_error(m, cause);
    cb_buf_fini(&note);
    m->record.position += b->n;
    return ok;
}

/* ---- finding jobs ---- */

/* beanstalkd shows only the first job of each state, so its neighbours by id are moved with it. The
 * order of buried jobs is only visible one job at a time. */
static bool move_around(struct move *v, uint64_t id, enum cb_state state)
{
    struct batch *b = &v->batch;
    bool is_alone = state == CB_STATE_BURIED && !v->reorders_buried;
    if (!batch_read_stats(b, &v->m->old, is_alone ? id : id - id % BATCH_MAX,
                          is_alone ? 1 : BATCH_MAX)) {
        return false;
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < b->n; i++) {
        const struct archive_job *job = &b->jobs[i];
        if (job->state != CB_STATE_RESERVED && hold_find(&v->hold, b->tubes[i]) != NULL &&
            (job->state != CB_STATE_BURIED || is_alone || v->reorders_buried)) {
            b->jobs[kept++] = *job;
        }
    }
    b->n = kept;
    if (!batch_read_bodies(b, &v->m->old)) {
        return false;
    }
    v->budget = cb_excess(v->budget, cb_max(b->n, 1));
    if (b->n == 0) {
        return true;
    }
    /* The cluster does not keep the new ids, so they must be printed before the process ends. */
    interrupt_defer();
    bool is_loaded = load_batch(v);
    report_batch(v);
    interrupt_allow();
    /* A job that stayed on both servers would survive a client's delete of the original. */
    struct cb_buf cause = set_error_aside(v->m);
    bool is_deleted = v->journal.n == 0 || delete_originals(v, b->jobs);
    restore_error(v->m, cause);
    return is_loaded && is_deleted;
}

static bool move_tube(struct move *v, const char *tube, enum cb_state state)
{
    static const char *const peeks[] = {[CB_STATE_READY] = "peek-ready",
                                        [CB_STATE_DELAYED] = "peek-delayed",
                                        [CB_STATE_BURIED] = "peek-buried"};
    struct beanstalk *old = &v->m->old;
    bool ok = beanstalk_ask(old, "use %s", tube) && beanstalk_expect(old, "USING");
    while (ok && v->budget > 0 && (ok = beanstalk_ask(old, "%s", peeks[state])) &&
           !beanstalk_said(old, "NOT_FOUND")) {
        ok = beanstalk_expect(old, "FOUND") && move_around(v, beanstalk_number(old), state);
    }
    return ok;
}

/* Ready jobs go first, because workers are waiting for them. Pauses go before any job. */
static bool move_round(struct move *v)
{
    static const enum cb_state states[] = {CB_STATE_READY, CB_STATE_DELAYED, CB_STATE_BURIED};
    bool ok = hold_all(&v->hold, v->m) && hold_copy_pauses(&v->hold, v->m);
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        for (const struct hold_tube *t = v->hold.first; ok && t != NULL; t = t->next) {
            ok = move_tube(v, t->name, states[i]);
        }
    }
    return ok && beanstalk_source_delete_probes(&v->m->old) && migration_refresh(v->m);
}

/* Workers finish or release their reserved jobs, and get no new ones from the held tubes. */
static bool move_until_empty(struct move *v)
{
    struct migration *m = v->m;
    bool ok = move_round(v);
    if (ok && m->server.reserved > 0) {
        fprintf(stderr, "waiting: workers have reserved %" PRIu64 " of the jobs on %s\n",
                m->server.reserved, m->address);
    }
    for (uint64_t began_ns = uv_hrtime(); ok && beanstalk_source_jobs(&m->server) > 0 &&
                                          v->budget > 0 &&
                                          uv_hrtime() - began_ns < m->cli->timeout_ns;) {
        uv_sleep(POLL_MS);
        ok = move_round(v);
    }
    return ok;
}

bool move_all(struct migration *m, bool reorders_buried)
{
    struct move *v = cb_calloc(1, sizeof(*v));
    v->m = m;
    v->reorders_buried = reorders_buried;
    v->budget = beanstalk_source_jobs(&m->server) + LATE_JOBS_MAX;
    v->shown_ns = uv_hrtime();
    /* Tubes are held first, because a restart of beanstalkd ends the holds of a killed run. */
    bool ok = hold_all(&v->hold, m) && finish_last_batch(v) && move_until_empty(v) &&
              hold_copy_pauses(&v->hold, m) && close_journal(m) && hold_end(&v->hold, m);
    hold_fini(&v->hold);
    batch_fini(&v->batch);
    cb_free(v);
    return ok;
}
