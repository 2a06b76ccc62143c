/* The sentences of a diagnosis. They state what was measured, and do not guess its reason. */
#include <inttypes.h>

#include "ctl/cli/ctl_text.h"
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
    [CTL_TUBE_OK] = {NULL, "", "Raise the cap, or remove jobs", "policy show", "", false},
    [CTL_TUBE_FAILED] = {"failed", "failed",
        "Fix the cause, then redrive or delete the jobs", "jobs", " --failed", false},
    [CTL_TUBE_RETRYING] = {"retrying", "retrying", "Read the errors", "jobs", " --retrying", false},
    [CTL_TUBE_PAUSED] = {"paused", "paused", "Wait, or resume the tube", "pause", " 0", false},
    [CTL_TUBE_LOOPING] = {"looping", "looping",
        "Bury or delete that job, and set max-attempts", "jobs", "", true},
    [CTL_TUBE_NO_WORKERS] = {"no_workers", "no workers",
        "Start its workers, or correct a misspelled tube name", "workers", "", false},
    [CTL_TUBE_HELD] = {"held", "held", "If the worker hangs, restart it", "workers", "", true},
    [CTL_TUBE_BLOCKED] = {"blocked", "blocked",
        "The group continues when that job succeeds or is deleted", "policy show", "", true},
    [CTL_TUBE_GROUPS_CLOSED] = {"groups_closed", "groups closed",
        "List the groups, with the time left", "policy show", "", false},
    [CTL_TUBE_LIMITED] = {"limited", "limited",
        "More workers do not help; check the policy", "policy show", "", false},
    [CTL_TUBE_BEHIND] = {"behind", "behind",
        "Add workers, or check what is being put", "jobs", " --sort newest", false},
    /* clang-format on */
};

/* ---- facts; each sentence begins with a space ---- */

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
    cb_buf_printf(out, " An ordered group has been blocked for %s",
                  ctl_text_time(s->id != 0 ? s->blocked_ms : t->groups.blocked_ms).text);
    if (s->id != 0) {
        cb_buf_printf(out, " by job %" PRIu64 ", which %s", s->id,
                      s->state == CB_STATE_BURIED     ? "is buried"
                      : s->state == CB_STATE_RESERVED ? "is running"
                                                      : "waits for its next attempt");
    }
    cb_buf_append_str(out, ".");
}

static void describe_backlog(struct cb_buf *out, const struct wire_tube_row *t)
{
    int64_t growth = ctl_diagnosis_growth(t);
    cb_buf_printf(out, " The oldest job has waited for %s%s.",
                  ctl_text_time(t->oldest_ready_ms).text,
                  t->flow.is_overtaken ? ", while more urgent jobs overtake it"
                  : t->flow.runs + t->reserved == 0 && t->flow.is_worker_active
                      ? ", while its worker serves another tube"
                      : "");
    if (growth > 0) {
        cb_buf_printf(out, " The backlog grows by %" PRId64 " a minute.", growth);
    } else if (growth < 0 && !t->flow.is_overtaken) {
        cb_buf_printf(out, " The backlog drains in about %s.",
                      ctl_text_time(ctl_diagnosis_drain_ms(t)).text);
    }
    if (t->flow.main_group.len > 0) {
        cb_buf_append_str(out, " Most ready jobs are in the group \"");
        ctl_text_escape(out, t->flow.main_group, SIZE_MAX);
        cb_buf_append_str(out, "\".");
    }
}

static void describe_wait(struct cb_buf *out, const struct wire_tube_row *t)
{
    const struct wire_tube_suspect *s = &t->flow.suspect;
    const char *failure = ctl_failure_explain(s->cause);
    switch (ctl_diagnose(t).wait) {
    case CTL_TUBE_PAUSED:
        cb_buf_printf(out, " The tube is paused for another %s.",
                      ctl_text_time(t->pause_left_ms).text);
        break;
    case CTL_TUBE_LOOPING:
        cb_buf_printf(out, " Job %" PRIu64 " has been reserved %" PRIu32 " times; last time, %s.",
                      s->id, s->reserves, failure != NULL ? failure : "it failed");
        break;
    case CTL_TUBE_NO_WORKERS:
        cb_buf_printf(out, " No worker has taken a job for %s. %s",
                      ctl_text_time(ctl_diagnosis_idle_ms(t)).text,
                      t->flow.quiet_ms != 0 ? "Workers served this tube before."
                                            : "No earlier run is known under this tube's name.");
        break;
    case CTL_TUBE_HELD:
        cb_buf_printf(out, " Workers hold %" PRIu64 " job%s, and no run has ended for %s.",
                      t->reserved, ctl_text_plural(t->reserved),
                      ctl_text_time(t->flow.quiet_ms).text);
        if (s->holder.len > 0) {
            cb_buf_printf(out, " Job %" PRIu64 " is held by ", s->id);
            ctl_text_escape(out, s->holder, SIZE_MAX);
            cb_buf_append_str(out, ".");
        }
        break;
    case CTL_TUBE_BLOCKED:
        describe_blocker(out, t);
        break;
    case CTL_TUBE_GROUPS_CLOSED:
        cb_buf_printf(out, " Ready jobs wait in %" PRIu64 " closed group%s", t->groups.closed,
                      ctl_text_plural(t->groups.closed));
        if (t->groups.paused > 0) {
            cb_buf_printf(out, "; an operator has paused %" PRIu64 ".", t->groups.paused);
        } else {
            cb_buf_append_str(out, ", because of group-rate or group-backoff.");
        }
        break;
    case CTL_TUBE_LIMITED:
        describe_limit(out, t->throttle != 0 ? t->throttle : t->flow.recent_throttle);
        describe_backlog(out, t);
        break;
    case CTL_TUBE_BEHIND:
        describe_backlog(out, t);
        break;
    case CTL_TUBE_OK:
    case CTL_TUBE_FAILED:
    case CTL_TUBE_RETRYING:
        if (t->ready > t->dead_letters && ctl_tube_is_unwatched(t)) {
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
    if (t->flow.is_full) {
        cb_buf_append_str(
            &text, " Puts were refused at the max-jobs or max-bytes of the tube or its namespace.");
    }
    describe_wait(&text, t);
    describe_count(&text, t->dead_letters, "here after failing in another tube");
    describe_count(&text, t->failed_elsewhere, "in a dead-letter tube after failing here");
    bool is_named = t->buried == 1 && ctl_diagnose(t).wait == CTL_TUBE_BLOCKED &&
                    t->flow.suspect.state == CB_STATE_BURIED;
    describe_count(&text, is_named ? 0 : t->buried, "buried");
    describe_count(&text, t->retrying, "delayed after a failed attempt");
    take_sentences(out, &text);
}

void ctl_diagnosis_of_job(struct cb_buf *out,
                          const struct wire_tube_row *t,
                          const struct wire_job_row *job,
                          const struct wire_group_row *group)
{
    struct cb_buf text = CB_BUF_NULL;
    struct wire_tube_row own = *t; /* without what concerns only other groups */
    own.groups = (struct wire_tube_groups){0};
    if (own.flow.suspect.role == WIRE_SUSPECT_BLOCKS) {
        own.flow.suspect = (struct wire_tube_suspect){0};
    }
    if (job->condition == CB_CONDITION_FAILED) {
        cb_buf_append_str(&text, " It has failed, and is a dead letter.");
    } else if (t->pause_left_ms == 0 && group != NULL && group->gate != CB_GATE_OPEN) {
        cb_buf_printf(&text, " Its group is closed by %s for another %s.", ctl_group_gate(group),
                      ctl_text_time(group->gate_left_ms).text);
    } else if (t->pause_left_ms == 0 && group != NULL && group->blocker != 0 &&
               group->blocker != job->id) {
        cb_buf_printf(&text, " Job %" PRIu64 " of its group must finish first.", group->blocker);
    } else {
        describe_wait(&text, &own);
    }
    cb_buf_append_str(&text, cb_buf_len(&text) == 0 ? " No worker has reached it yet." : "");
    take_sentences(out, &text);
}

/* ---- the state and the next step ---- */

void ctl_diagnosis_label(struct cb_buf *out, const struct wire_tube_row *t)
{
    enum ctl_tube_state state = ctl_diagnose(t).state;
    cb_buf_append_str(out, !t->flow.is_full ? "" : state != CTL_TUBE_OK ? "full, " : "full");
    cb_buf_append_str(out, wordings[state].label);
}

/* Returns NULL if there is nothing to do. */
static const struct wording *wording_of(const struct wire_tube_row *t)
{
    enum ctl_tube_state state = ctl_diagnose(t).state;
    return state != CTL_TUBE_OK || t->flow.is_full ? &wordings[state] : NULL;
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
    cb_buf_append_str(out, ctl_text_namespace_flag());
}

void ctl_diagnosis_advice(struct cb_buf *out, const struct wire_tube_row *t)
{
    const struct wording *w = wording_of(t);
    if (t->flow.is_full && w != &wordings[CTL_TUBE_OK]) {
        cb_buf_printf(out, "%s. ", wordings[CTL_TUBE_OK].advice);
    }
    if (w != NULL) {
        cb_buf_printf(out, w == &wordings[CTL_TUBE_PAUSED] ? "%s: " : "%s. See: ", w->advice);
        append_command(out, t, w);
    }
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
    json_int_t job = w->names_job ? (json_int_t)t->flow.suspect.id : 0;
    return json_pack("{s:s?,s:b,s:s,s:o?,s:o,s:o}", "state", w->name, "full", t->flow.is_full,
                     "concern", concerns[ctl_diagnose(t).concern], "job",
                     job != 0 ? json_integer(job) : NULL, "facts", ctl_json_take_text(&facts),
                     "advice", ctl_json_take_text(&advice));
}
