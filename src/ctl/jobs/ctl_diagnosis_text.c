/* The sentences of a diagnosis. They state what was measured, and do not guess its reason. */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_policy_text.h"
#include "ctl/jobs/ctl_diagnosis.h"
#include "ctl/jobs/ctl_failure.h"
#include "ctl/jobs/ctl_groups.h"
#include "ctl/jobs/ctl_json.h"

static const struct wording {
    const char *name, *label, *advice;
    const char *command, *arguments; /* before and after the tube */
    bool names_job;                  /* then the command shows that job, if it is known */
} wordings[] = {
    /* clang-format off */
    [TUBE_OK] = {NULL, "", "Raise the cap, or remove jobs", "policy show", "", false},
    [TUBE_FAILED] = {"failed", "failed",
        "Fix the cause, then redrive or delete the jobs", "jobs", " --failed", false},
    [TUBE_RETRYING] = {"retrying", "retrying",
        "Read the errors. If workers release jobs only to wait, set count-releases=errors",
        "jobs", " --retrying", false},
    [TUBE_PAUSED] = {"paused", "paused", "Wait, or resume the tube", "pause", " 0", false},
    [TUBE_LOOPING] = {"looping", "looping",
        "Read its error first. If only this job fails, bury it; otherwise set backoff",
        "jobs", "", true},
    [TUBE_POSTPONED] = {"postponed", "postponed",
        "Check what the workers wait for, such as a lock", "jobs", " --state delayed", false},
    [TUBE_NO_WORKERS] = {"no_workers", "no workers",
        "Start its workers, or correct a misspelled tube name", "workers", "", false},
    [TUBE_HELD] = {"held", "held", "If the worker hangs, restart it", "workers", "", true},
    [TUBE_BLOCKED] = {"blocked", "blocked",
        "The group continues when that job succeeds or is deleted", "policy show", "", true},
    [TUBE_GROUPS_CLOSED] = {"groups_closed", "groups closed",
        "List the groups, with the time left", "policy show", "", false},
    [TUBE_LIMITED] = {"limited", "limited",
        "More workers do not help; check the policy", "policy show", "", false},
    [TUBE_BEHIND] = {"behind", "behind",
        "Add workers, or check what is being put", "jobs", " --sort newest", false},
    /* clang-format on */
};

/* For a symptom that the state does not explain. */
static const struct wording restart_watchers = {
    .advice = "Restart the workers that take no jobs", .command = "workers", .arguments = ""};
static const struct wording find_failures = {
    .advice = "Check whether one worker fails, or all", .command = "workers", .arguments = ""};
static const struct wording limit_attempts = {
    .advice = "Read the errors, and set max-attempts unless jobs may be retried for ever",
    .command = "jobs",
    .arguments = " --retrying"};
static const struct wording raise_ttr = {
    .advice = "If the workers hang, restart them. Otherwise raise the TTR, or touch the jobs",
    .command = "workers",
    .arguments = ""};
static const struct wording stop_expiry = {
    .advice = "Unless that is intended, add workers or raise expire",
    .command = "policy show",
    .arguments = ""};

/* ---- facts; each sentence begins with a space ---- */

static void describe_stall(struct cb_buf *out, const struct wire_tube_row *t)
{
    const struct wire_tube_progress *p = &t->progress;
    cb_buf_printf(out, " Jobs wait, and no run has begun or ended for %s",
                  ctl_text_time(p->stopped_ms).text);
    if (p->longest_run_ms >= 1000) {
        cb_buf_printf(out, "; earlier runs took up to %s", ctl_text_time(p->longest_run_ms).text);
    }
    cb_buf_append_str(out, ".");
}

static void describe_lateness(struct cb_buf *out, const struct wire_tube_row *t)
{
    cb_buf_printf(out, " A job has waited for %s, and max-wait is %s.",
                  ctl_text_time(t->longest_wait_ms).text, ctl_text_time(t->max_wait_ms).text);
}

static void describe_failing(struct cb_buf *out, const struct wire_tube_row *t)
{
    bool is_looping = t->flow.suspect.role == WIRE_SUSPECT_LOOPS; /* that sentence has the cause */
    const char *cause = is_looping ? NULL : ctl_failure_explain(t->progress.last_cause);
    if (t->progress.first_failures > 0) {
        cb_buf_printf(
            out, " Of the latest jobs, %" PRIu32 " failed their first run and %" PRIu32 " finished",
            t->progress.first_failures, t->progress.finished);
    } else if (t->flow.failures >= t->progress.failed_jobs) {
        cb_buf_printf(out, " %" PRIu32 " of the last minute's %" PRIu64 " runs failed",
                      t->flow.failures, cb_max(t->flow.runs, t->flow.failures));
    } else {
        cb_buf_printf(out, " The last %" PRIu32 " jobs have all failed their first run",
                      t->progress.failed_jobs);
    }
    cb_buf_printf(out, "%s%s.", cause != NULL ? "; last time, " : "", cause != NULL ? cause : "");
}

/* More workers would not help such a tube. */
static bool is_behind_by_failures(const struct wire_tube_row *t, const struct diagnosis *d)
{
    return d->state == TUBE_BEHIND && t->flow.failures > 0 && diagnosis_finished(t) == 0;
}

static void describe_failed(struct cb_buf *out, const struct wire_tube_row *t)
{
    uint32_t n = t->progress.unusual_failures;
    cb_buf_printf(out, " Unusually many jobs have failed for good: %" PRIu32 " in the last %s.", n,
                  ctl_text_time(cb_max(t->progress.unusual_ms, 1000)).text);
}

static void describe_expiring(struct cb_buf *out, const struct wire_tube_row *t)
{
    if (t->progress.expired >= 2) {
        cb_buf_printf(out,
                      " In the last minute, %" PRIu32 " jobs expired and %" PRIu64 " finished.",
                      t->progress.expired, diagnosis_finished(t));
    } else {
        cb_buf_printf(out, " %" PRIu32 " of the latest jobs have expired.",
                      t->progress.expired_jobs);
    }
}

static void describe_limit(struct cb_buf *out, uint32_t throttle)
{
    cb_buf_append_str(out, throttle == CB_THROTTLE_CONCURRENCY
                               ? " Workers hold as many jobs as concurrency allows."
                           : throttle == CB_THROTTLE_RATE ? " The tube has reached its rate limit."
                           : throttle == CB_THROTTLE_EXPIRING
                               ? " Expired jobs are being removed first."
                           : throttle == WIRE_THROTTLE_GROUP
                               ? " The order or the limits of their groups hold the jobs back."
                               : " A policy holds the jobs back.");
}

static void describe_blocker(struct cb_buf *out, const struct wire_tube_row *t)
{
    const struct wire_tube_suspect *s = &t->flow.suspect;
    cb_buf_printf(out, " %s has been blocked for %s",
                  t->groups.held_last_jobs > 0 ? "A batch" : "An ordered group",
                  ctl_text_time(s->id != 0 ? s->blocked_ms : t->groups.blocked_ms).text);
    if (s->id != 0) {
        cb_buf_printf(out, " by job %" PRIu64 ", which %s", s->id,
                      s->state == CB_STATE_BURIED     ? "is buried"
                      : s->state == CB_STATE_RESERVED ? "is running"
                                                      : "waits for its next attempt");
    }
    cb_buf_append_str(out, ".");
}

static const char *backlog_cause(const struct wire_tube_row *t)
{
    if (t->flow.is_overtaken) {
        return ", while more urgent jobs overtake it";
    }
    bool is_elsewhere = t->flow.is_worker_active || t->progress.is_worker_elsewhere;
    return t->flow.runs + t->reserved == 0 && is_elsewhere
               ? ", while its worker serves another tube"
               : "";
}

static void describe_backlog(struct cb_buf *out, const struct wire_tube_row *t)
{
    int64_t growth = diagnosis_growth(t);
    uint64_t age_ms =
        diagnosis_backlog_age_ms(t) > 0 ? diagnosis_backlog_age_ms(t) : t->oldest_ready_ms;
    if (!diagnosis_is_late(t)) {
        cb_buf_printf(out, " The oldest ready job is %s old%s.", ctl_text_time(age_ms).text,
                      backlog_cause(t));
    } else if (backlog_cause(t)[0] != '\0') {
        cb_buf_printf(out, " It waits%s.", backlog_cause(t) + strlen(","));
    }
    if (growth > 0) {
        cb_buf_printf(out, " The backlog grows by %" PRId64 " a minute.", growth);
    } else if (growth < 0 && !t->flow.is_overtaken) {
        cb_buf_printf(out, " The backlog drains in about %s.",
                      ctl_text_time(diagnosis_drain_ms(t)).text);
    }
    if (t->flow.main_group.len > 0 && t->groups.closed == 0) {
        cb_buf_append_str(out, " Most ready jobs are in the group \"");
        ctl_text_escape(out, t->flow.main_group, SIZE_MAX);
        cb_buf_append_str(out, "\".");
    }
}

/* A tube can be late before the rule for missing workers applies. */
static const char *stall_cause(const struct wire_tube_row *t)
{
    if (t->progress.is_worker_elsewhere) {
        return " Its worker serves another tube.";
    }
    return ctl_tube_is_unwatched(t) ? " No worker watches the tube."
                                    : " Workers are connected, but take no job.";
}

static void describe_held(struct cb_buf *out, const struct wire_tube_row *t, bool has_told_stall)
{
    const struct wire_tube_suspect *s = &t->flow.suspect;
    cb_buf_printf(out, " Workers hold %" PRIu64 " job%s", t->reserved,
                  ctl_text_plural(t->reserved));
    if (!has_told_stall && t->flow.quiet_ms != 0 && !diagnosis_has_overdue_run(t)) {
        cb_buf_printf(out, ", and no run has ended for %s", ctl_text_time(t->flow.quiet_ms).text);
    }
    cb_buf_append_str(out, t->throttle == CB_THROTTLE_CONCURRENCY ? "; concurrency allows no more."
                                                                  : ".");
    if (s->holder.len > 0) {
        cb_buf_printf(out, " Job %" PRIu64 " is held by ", s->id);
        ctl_text_escape(out, s->holder, SIZE_MAX);
        cb_buf_append_str(out, s->holder_host.len > 0 ? " on " : "");
        ctl_text_escape(out, s->holder_host, SIZE_MAX);
        cb_buf_append_str(out, ".");
    }
    if (diagnosis_has_overdue_run(t)) {
        cb_buf_printf(out, " Its run has taken %s, far longer than the tube's known runs.",
                      ctl_text_time(s->running_ms).text);
    }
}

static void describe_wait(struct cb_buf *out, const struct wire_tube_row *t, bool has_told_backlog)
{
    const struct wire_tube_suspect *s = &t->flow.suspect;
    const char *failure = ctl_failure_explain(s->cause);
    const struct diagnosis d = diagnose(t);
    switch (d.wait) {
    case TUBE_PAUSED:
        cb_buf_printf(out, " The tube is paused for another %s.",
                      ctl_text_time(t->pause_left_ms).text);
        break;
    case TUBE_LOOPING:
        cb_buf_printf(out, " Job %" PRIu64 " has been reserved %" PRIu32 " times; last time, %s.",
                      s->id, s->reserves, failure != NULL ? failure : "it failed");
        break;
    case TUBE_NO_WORKERS:
        cb_buf_printf(out, " Jobs have been ready for %s, and no worker has taken one. %s",
                      ctl_text_time(diagnosis_idle_ms(t)).text,
                      t->flow.quiet_ms != 0 ? "Workers served this tube before."
                                            : "No earlier run is known under this tube's name.");
        break;
    case TUBE_HELD:
        describe_held(out, t, diagnosis_has(&d, SYMPTOM_STALLED) && !diagnosis_is_late(t));
        break;
    case TUBE_BLOCKED:
        describe_blocker(out, t);
        break;
    case TUBE_GROUPS_CLOSED:
        cb_buf_printf(out, " Ready jobs wait in %" PRIu64 " closed group%s", t->groups.closed,
                      ctl_text_plural(t->groups.closed));
        if (t->groups.paused > 0) {
            cb_buf_printf(out, "; an operator has paused %" PRIu64 ".", t->groups.paused);
        } else {
            cb_buf_append_str(out, ", because of group-rate or group-backoff.");
        }
        break;
    case TUBE_LIMITED:
        describe_limit(out, t->throttle != 0 ? t->throttle : t->flow.recent_throttle);
        if (!has_told_backlog) {
            describe_backlog(out, t);
        }
        break;
    case TUBE_BEHIND:
        if (diagnosis_has(&d, SYMPTOM_STALLED)) {
            cb_buf_append_str(out, stall_cause(t));
        } else if (!has_told_backlog) {
            describe_backlog(out, t);
        }
        break;
    case TUBE_POSTPONED:
    case TUBE_OK:
    case TUBE_FAILED:
    case TUBE_RETRYING:
        if (diagnosis_has_work(t) && ctl_tube_is_unwatched(t)) {
            cb_buf_append_str(out, " No worker watches the tube.");
        }
    }
}

static void describe_count(struct cb_buf *out, uint64_t n, const char *predicate)
{
    if (n > 0) {
        cb_buf_printf(out, " %" PRIu64 " %s %s.", n, n == 1 ? "job is" : "jobs are", predicate);
    }
}

/* Moves sentences to `out`, without the first space. */
static void take_sentences(struct cb_buf *out, struct cb_buf *text)
{
    cb_buf_consume(text, cb_buf_len(text) > 0);
    cb_buf_append(out, cb_buf_span(text).ptr, cb_buf_len(text));
    cb_buf_fini(text);
}

void ctl_diagnosis_facts(struct cb_buf *out, const struct wire_tube_row *t)
{
    struct cb_buf text = CB_BUF_NULL;
    const struct diagnosis d = diagnose(t);
    if (diagnosis_is_late(t)) {
        describe_lateness(&text, t);
    } else if (diagnosis_has(&d, SYMPTOM_STALLED) && d.wait != TUBE_NO_WORKERS) {
        describe_stall(&text, t);
    }
    if (diagnosis_has(&d, SYMPTOM_FAILING) || is_behind_by_failures(t, &d)) {
        describe_failing(&text, t);
    }
    if (diagnosis_has(&d, SYMPTOM_FAILED)) {
        describe_failed(&text, t);
    }
    if (diagnosis_has(&d, SYMPTOM_BEHIND)) {
        describe_backlog(&text, t);
    }
    if (diagnosis_has(&d, SYMPTOM_EXPIRING)) {
        describe_expiring(&text, t);
    }
    if (t->flow.is_full) {
        cb_buf_append_str(
            &text, " Puts were refused at the max-jobs or max-bytes of the tube or its namespace.");
    }
    describe_wait(&text, t, diagnosis_has(&d, SYMPTOM_BEHIND));
    if (d.state == TUBE_POSTPONED) {
        cb_buf_printf(
            &text, " In the last minute, %" PRIu32 " runs postponed their job, and none finished.",
            t->progress.postponed);
    }
    describe_count(&text, t->dead_letters, "here after failing in another tube");
    describe_count(&text, t->failed_elsewhere, "in a dead-letter tube after failing here");
    bool is_named =
        t->buried == 1 && d.wait == TUBE_BLOCKED && t->flow.suspect.state == CB_STATE_BURIED;
    describe_count(&text, is_named ? 0 : t->buried, "buried");
    describe_count(&text, t->retrying, "delayed after a failed attempt");
    if (t->progress.endless_job != 0) {
        cb_buf_printf(&text, " Job %" PRIu64 " keeps failing, and no max-attempts limits it.",
                      t->progress.endless_job);
    }
    take_sentences(out, &text);
}

static void describe_batch(struct cb_buf *out, const struct wire_group_row *g)
{
    uint64_t left = ctl_group_batch_left(g);
    cb_buf_printf(out, " It is a last job, and waits for %" PRIu64 " other job%s of its group.",
                  left, ctl_text_plural(left));
    if (g->blocker != 0 && g->blocker_state == CB_STATE_BURIED) {
        cb_buf_printf(out, " Job %" PRIu64 " is buried; kick or delete it.", g->blocker);
    }
}

void ctl_diagnosis_of_job(struct cb_buf *out,
                          const struct wire_tube_row *t,
                          const struct wire_job_row *job,
                          const struct wire_group_row *group)
{
    struct cb_buf text = CB_BUF_NULL;
    struct wire_tube_row own = *t; /* without what concerns only other groups */
    own.groups = (struct wire_tube_groups){.held_last_jobs = t->groups.held_last_jobs};
    if (own.flow.suspect.role == WIRE_SUSPECT_BLOCKS) {
        own.flow.suspect = (struct wire_tube_suspect){0};
    }
    if (job->condition == CB_CONDITION_FAILED) {
        cb_buf_append_str(&text, " It has failed, and is a dead letter.");
    } else if (job->is_last && group != NULL && group->held_last_jobs > 0) {
        describe_batch(&text, group);
    } else if (t->pause_left_ms == 0 && group != NULL && group->gate != CB_GATE_OPEN) {
        cb_buf_printf(&text, " Its group is closed by %s for another %s.", ctl_group_gate(group),
                      ctl_text_time(group->gate_left_ms).text);
    } else if (t->pause_left_ms == 0 && group != NULL && group->blocker != 0 &&
               group->blocker != job->id) {
        cb_buf_printf(&text, " Job %" PRIu64 " of its group must finish first.", group->blocker);
    } else {
        describe_wait(&text, &own, false);
    }
    cb_buf_append_str(&text, cb_buf_len(&text) == 0 ? " No worker has reached it yet." : "");
    take_sentences(out, &text);
}

/* ---- the state and the next step ---- */

const char *ctl_diagnosis_waits(const struct wire_tube_row *t)
{
    enum tube_state wait = diagnose(t).wait;
    if (t->ready == 0 || wait == TUBE_PAUSED) {
        return t->ready > 0 ? "paused" : NULL;
    }
    if (t->throttle != CB_THROTTLE_NONE) {
        return ctl_policy_throttle_name(t->throttle);
    }
    return wait == TUBE_NO_WORKERS || ctl_tube_is_unwatched(t) ? "unwatched" : "busy";
}

/* Returns the symptom that a person could not tell from the state, or SYMPTOM_NONE. */
static enum symptom unnamed_symptom(const struct diagnosis *d)
{
    static const enum symptom named_by[] = {
        [TUBE_FAILED] = SYMPTOM_FAILED,   [TUBE_LOOPING] = SYMPTOM_LOOPING,
        [TUBE_BLOCKED] = SYMPTOM_BLOCKED, [TUBE_NO_WORKERS] = SYMPTOM_STALLED,
        [TUBE_BEHIND] = SYMPTOM_NONE,
    };
    bool is_named = diagnosis_has(d, named_by[d->state]) || d->symptom == SYMPTOM_FULL ||
                    (d->state == TUBE_BEHIND && d->symptom == SYMPTOM_BEHIND);
    return is_named ? SYMPTOM_NONE : d->symptom;
}

void ctl_diagnosis_label(struct cb_buf *out, const struct wire_tube_row *t)
{
    const struct diagnosis d = diagnose(t);
    bool is_implied =
        d.state == TUBE_OK || (d.state == TUBE_BEHIND && d.symptom == SYMPTOM_STALLED);
    const char *words[] = {t->flow.is_full ? "full" : NULL, symptom_names[unnamed_symptom(&d)],
                           is_implied ? NULL : wordings[d.state].label};
    const char *separator = "";
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (words[i] != NULL) {
            cb_buf_printf(out, "%s%s", separator, words[i]);
            separator = ", ";
        }
    }
}

/* Returns NULL if there is nothing to do. */
static const struct wording *wording_of(const struct wire_tube_row *t)
{
    const struct diagnosis d = diagnose(t);
    enum symptom symptom = unnamed_symptom(&d);
    if (symptom == SYMPTOM_FAILED) {
        return &wordings[TUBE_FAILED];
    }
    if (symptom == SYMPTOM_STALLED && d.state == TUBE_BEHIND) {
        if (t->progress.is_worker_elsewhere) {
            return &wordings[TUBE_BEHIND];
        }
        return ctl_tube_is_unwatched(t) ? &wordings[TUBE_NO_WORKERS] : &restart_watchers;
    }
    bool is_failing = symptom == SYMPTOM_FAILING || is_behind_by_failures(t, &d);
    bool loops_by_ttr = d.state == TUBE_LOOPING && t->flow.suspect.cause == CB_FAILURE_TTR;
    if (loops_by_ttr || (is_failing && t->progress.last_cause == CB_FAILURE_TTR)) {
        return &raise_ttr;
    }
    if (is_failing && d.state != TUBE_RETRYING && d.state != TUBE_FAILED) {
        return &find_failures;
    }
    if (d.state == TUBE_RETRYING && t->progress.endless_job != 0) {
        return &limit_attempts;
    }
    if (symptom == SYMPTOM_EXPIRING && d.state != TUBE_NO_WORKERS && d.state != TUBE_HELD) {
        return &stop_expiry;
    }
    return d.state != TUBE_OK || t->flow.is_full ? &wordings[d.state] : NULL;
}

static void
append_command(struct cb_buf *out, const struct wire_tube_row *t, const struct wording *w)
{
    const char *quote = "";
    for (size_t i = 0; i < t->name.len; i++) {
        quote = strchr(";$()", t->name.ptr[i]) != NULL ? "'" : quote;
    }
    if (w->names_job && t->flow.suspect.id != 0) {
        cb_buf_printf(out, "coolbeans show %" PRIu64, t->flow.suspect.id);
    } else {
        cb_buf_printf(out, "coolbeans %s %s%.*s%s%s", w->command, quote, CTL_TEXT(t->name), quote,
                      w->arguments);
    }
    cb_buf_append_str(out, ctl_text_target_flags());
}

/* Without the key, a wait is either judged by a guess or excused for ever. */
static const char *max_wait_hint(const struct wire_tube_row *t)
{
    const struct diagnosis d = diagnose(t);
    if (t->max_wait_ms != 0) {
        return "";
    }
    if (d.state == TUBE_PAUSED || d.state == TUBE_LIMITED) {
        return ". To be warned of long waits, set max-wait";
    }
    bool is_notice =
        d.symptom == SYMPTOM_NONE && (d.state == TUBE_NO_WORKERS || d.state == TUBE_BEHIND);
    bool is_guessed = d.symptom == SYMPTOM_STALLED || d.symptom == SYMPTOM_BEHIND || is_notice;
    return is_guessed && !is_behind_by_failures(t, &d) ? ". If that is normal, set max-wait" : "";
}

static void
append_advice(struct cb_buf *out, const struct wire_tube_row *t, const char *current_command)
{
    const struct wording *w = wording_of(t);
    if (t->flow.is_full && w != &wordings[TUBE_OK]) {
        cb_buf_printf(out, "%s. ", wordings[TUBE_OK].advice);
    }
    const char *hint = max_wait_hint(t);
    if (w != NULL && strcmp(w->command, current_command) == 0 &&
        !(w->names_job && t->flow.suspect.id != 0)) {
        cb_buf_printf(out, "%s%s.", w->advice, hint);
    } else if (w != NULL) {
        cb_buf_printf(out, "%s%s. %s: ", w->advice, hint,
                      w == &wordings[TUBE_PAUSED] ? "To resume it" : "See");
        append_command(out, t, w);
    }
}

void ctl_diagnosis_advice(struct cb_buf *out, const struct wire_tube_row *t)
{
    append_advice(out, t, "");
}

void ctl_diagnosis_advice_in_policy(struct cb_buf *out, const struct wire_tube_row *t)
{
    append_advice(out, t, "policy show");
}

json_t *ctl_diagnosis_json(const struct wire_tube_row *t)
{
    static const char *const concerns[] = {"normal", "notice", "trouble"};
    const struct wording *w = wording_of(t);
    if (w == NULL) {
        return json_null();
    }
    struct cb_buf facts = CB_BUF_NULL;
    struct cb_buf advice = CB_BUF_NULL;
    ctl_diagnosis_facts(&facts, t);
    ctl_diagnosis_advice(&advice, t);
    const struct diagnosis d = diagnose(t);
    json_int_t job = wordings[d.state].names_job ? (json_int_t)t->flow.suspect.id : 0;
    return json_pack("{s:s?,s:s?,s:b,s:s,s:o?,s:o,s:o}", "state", wordings[d.state].name, "symptom",
                     symptom_names[d.symptom], "full", t->flow.is_full, "concern",
                     concerns[d.concern], "job", job != 0 ? json_integer(job) : NULL, "facts",
                     ctl_json_take_text(&facts), "advice", ctl_json_take_text(&advice));
}
