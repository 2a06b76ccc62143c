/* What careful applications (sim_app_sequence.c) rely on.
 *
 * P32: the effects of an ordered account follow the order of its puts.
 * P33: under on-duplicate=update, no worker gets a body that an acknowledged put has replaced. */
#include <inttypes.h>

#include "sim/sim_seen.h"

/* Covers the drift of the cluster's clock, and the time from a stamp to its entry's first apply. */
#define TTR_MARGIN_NS (100 * CB_NS_PER_MS)

static bool is_newer(struct seen_body a, struct seen_body b)
{
    return a.key == b.key && a.version > b.version;
}

static bool has_orphaned_put(const struct seen_tube *t, struct seen_body body)
{
    const struct seen_put *p = t->puts;
    while (p != NULL && !(seen_is_equal(p->body, body) && p->answered_ns == SEEN_NEVER &&
                          p->conn->is_orphaned)) {
        p = p->next;
    }
    return p != NULL;
}

/* Returns the excuse for a job that came back out of turn. `until_ns` is when that was seen. */
static enum sim_excuse excuse_return(const struct sim *s,
                                     const struct seen_tube *t,
                                     const struct seen_job *run,
                                     uint64_t until_ns)
{
    if (seen_incident_ns(s, MODEL_REQUEUED_IN_BULK, run->id, 0, until_ns) != 0) {
        return SIM_EXCUSE_requeued_in_bulk;
    }
    if (t->use == SEEN_VERSIONS) {
        return SIM_NO_EXCUSE; /* a late put is refused there */
    }
    if (seen_incident_ns(s, MODEL_LATE_PUT_AT_LIMIT, run->id, 0, until_ns) != 0) {
        return SIM_EXCUSE_late_put_at_limit;
    }
    return seen_incident_ns(s, MODEL_LATE_PUT_RELEASED, run->id, 0, until_ns) != 0 &&
                   has_orphaned_put(t, run->body)
               ? SIM_EXCUSE_late_put_unreported
               : SIM_NO_EXCUSE;
}

/* Returns the excuse for a run that went on after its job had returned. */
static enum sim_excuse excuse_run(const struct seen_tube *t, const struct seen_job *run)
{
    uint64_t ttr_ns = t->ttr_s * CB_NS_PER_S;
    if (run->effect_ns + TTR_MARGIN_NS > run->at_ns + ttr_ns) {
        return SIM_EXCUSE_overran;
    }
    if (run->has_closed || run->conn->was_reset) {
        return SIM_EXCUSE_worker_closed;
    }
    bool needed_confirmation = run->is_from_before_gap || run->grant.is_late;
    if (!needed_confirmation && run->effect_ns + TTR_MARGIN_NS > run->grant.applied_ns + ttr_ns) {
        return SIM_EXCUSE_slow_reply;
    }
    if (run->skipped_ns > 0 &&
        run->effect_ns + run->skipped_ns + TTR_MARGIN_NS > run->grant.applied_ns + ttr_ns) {
        return SIM_EXCUSE_clock_ahead;
    }
    return SIM_NO_EXCUSE;
}

static enum sim_excuse
excuse_late_effect(const struct sim *s, const struct seen_tube *t, const struct seen_job *run)
{
    enum sim_excuse excuse = excuse_run(t, run);
    /* The job of a lost connection waits for any client's delete, so also for that of an earlier
     * worker who overran. No server can tell the two apart. */
    for (const struct seen_job *other = t->jobs;
         other != NULL && excuse == SIM_NO_EXCUSE && run->has_lost_conn; other = other->next) {
        if (other->id == run->id && other->at_ns < run->at_ns && other->effect_ns != 0 &&
            other->effect_ns < run->effect_ns) {
            excuse = excuse_run(t, other);
        }
    }
    return excuse != SIM_NO_EXCUSE ? excuse : excuse_return(s, t, run, run->effect_ns);
}

static void check_order(struct sim *s, const struct seen_tube *t, const struct seen_job *run)
{
    const struct seen_job *later = t->jobs;
    while (later != NULL && !(later->effect_ns != 0 && later->effect_ns < run->effect_ns &&
                              is_newer(later->body, run->body))) {
        later = later->next;
    }
    s->counters.p32_effects++;
    s->counters.p32_after_loss += run->has_lost_conn && !run->has_closed;
    if (later == NULL) {
        return;
    }
    if (!sim_excuse(s, excuse_late_effect(s, t, run))) {
        sim_fail(s, "P32",
                 "account %u of %s got entry %u from job %" PRIu64 " at %" PRIu64
                 " ms, after entry %u",
                 run->body.key, t->name, run->body.version, run->id, run->effect_ns / CB_NS_PER_MS,
                 later->body.version);
    }
}

static void check_body(struct sim *s, const struct seen_tube *t, const struct seen_job *run)
{
    const struct seen_put *newer = t->puts;
    while (newer != NULL && !(newer->id != 0 && newer->answered_ns < run->asked_ns &&
                              is_newer(newer->body, run->body))) {
        newer = newer->next;
    }
    s->counters.p33_runs++;
    if (newer == NULL) {
        return;
    }
    if (!sim_excuse(s, excuse_return(s, t, run, run->at_ns))) {
        sim_fail(s, "P33",
                 "at %" PRIu64 " ms, job %" PRIu64
                 " of %s ran version %u of key %u, which version %u "
                 "had replaced by %" PRIu64 " ms",
                 run->at_ns / CB_NS_PER_MS, run->id, t->name, run->body.version, run->body.key,
                 newer->body.version, newer->answered_ns / CB_NS_PER_MS);
    }
}

void seen_check_effects(struct sim *s, const struct seen_tube *t)
{
    for (const struct seen_job *j = t->jobs; j != NULL; j = j->next) {
        /* Such a run is rarely overtaken, so the order of the effects alone would hide it. */
        if (t->use == SEEN_LEDGER && j->grant.is_late) {
            sim_fail(s, "P32",
                     "at %" PRIu64 " ms, a worker got job %" PRIu64
                     " of %s unconfirmed, after a slow commit had used half of its TTR",
                     j->at_ns / CB_NS_PER_MS, j->id, t->name);
        }
        if (t->use == SEEN_LEDGER && j->effect_ns != 0) {
            check_order(s, t, j);
        } else if (t->use == SEEN_VERSIONS && j->how == SEEN_RUN) {
            check_body(s, t, j);
        }
    }
}
